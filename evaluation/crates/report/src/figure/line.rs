//! What the figures that compare combinations show of each: one run, or all runs of a combination.

use std::collections::BTreeMap;

use evaluation_analysis::{
    curve::{Curve, Repeated},
    inference::Interval,
};
use evaluation_drawing::{data::Point, drawing::Drawing, palette::Ink};
use loadgen_record::{quantity::counted, statistics::Distribution};

/// With fewer runs, an interval is so wide that it hides the result. The runs themselves are drawn instead.
pub(super) const MIN_RUNS: usize = 5;

/// The data of one combination.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Line {
    /// The short name: `A`, `B`, …
    pub letter: char,
    /// The keys of the matrix with their values.
    pub settings: BTreeMap<String, String>,
    /// Its name in legends.
    pub label: String,
    /// The number of its runs.
    pub runs: usize,
    /// The nodes that vote, and the workers.
    pub size: (u32, u32),
    /// The results under each load.
    pub curve: Curve,
    /// The throughput after the warm-up, per second.
    pub throughput: Option<Repeated>,
    /// The median latency of the successes after the warm-up, ms.
    pub p50_ms: Option<f64>,
    /// Their 99th percentile, ms.
    pub p99_ms: Option<f64>,
    /// The share of the requests that succeeded, percent.
    pub succeeded: Option<f64>,
    /// Each node's share of the seals, percent.
    pub shares: BTreeMap<u64, Repeated>,
    /// Jain's index of these shares.
    pub evenness: Option<f64>,
    /// The downtime after all faults of a type, ms.
    pub outages: BTreeMap<String, Distribution>,
    /// The median of each of these distributions, ms.
    pub medians: BTreeMap<String, Interval>,
    /// What must be read beside each of them.
    pub context: BTreeMap<String, DowntimeContext>,
    /// The active and queued sealing tasks of its nodes, in one run.
    pub tasks: Vec<NodeTasks>,
}

/// What the lower bounds of the downtime after some faults leave out.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct DowntimeContext {
    /// The median of the upper bounds.
    pub at_most_ms: Option<f64>,
    /// The median of the noise.
    pub noise_ms: Option<f64>,
    /// The longest later outage.
    pub later_ms: Option<f64>,
}

/// The sealing tasks of a node.
#[derive(Debug, Clone, PartialEq)]
pub struct NodeTasks {
    /// The number of the node.
    pub node: u64,
    /// Times since the load began, s, with the number of tasks then.
    pub tasks: Vec<(f64, f64)>,
}

impl Line {
    /// Its name in a sentence: `round_robin`, or `nodes = 3, tls = false`.
    pub(super) fn name(&self) -> String {
        let name = match &Vec::from_iter(&self.settings)[..] {
            [] => self.label.clone(),
            [(_, value)]
                if value.contains(char::is_alphabetic)
                    && !value.starts_with(char::is_numeric)
                    && value.parse::<bool>().is_err() =>
            {
                value.trim_matches(['{', '}', ' ']).replace('"', "")
            }
            settings => brief(settings.iter().copied()),
        };
        name.chars().take(100).collect()
    }

    /// The peak throughput if the load has several rates, or else the mean one.
    pub(super) fn headline_throughput(&self) -> Option<&Repeated> {
        self.curve.peak().map(|peak| &peak.throughput).or(self.throughput.as_ref())
    }
}

/// Settings without the names of their tables: `nodes = 3, tls = false`.
pub(super) fn brief<'a>(settings: impl Iterator<Item = (&'a String, &'a String)>) -> String {
    let each = settings.map(|(key, value)| {
        format!("{} = {value}", key.split_once('.').map_or(key.as_str(), |(_, key)| key))
    });
    Vec::from_iter(each).join(", ")
}

/// The combinations with the lowest and the highest value of a figure; `None` if none has it.
pub(super) fn extremes(lines: &[Line], of: impl Fn(&Line) -> Option<f64>) -> Option<[(&Line, f64); 2]> {
    let mut all = Vec::from_iter(lines.iter().filter_map(|line| Some((line, of(line)?))));
    all.sort_by(|a, b| a.1.total_cmp(&b.1));
    Some([*all.first()?, *all.last()?])
}

/// How the figures of these combinations vary between runs, and how that is drawn.
pub(super) fn method(lines: &[Line]) -> String {
    let runs = lines.iter().map(|line| line.runs).max().unwrap_or(0);
    match runs {
        0 => "bars are 95 % intervals".to_owned(),
        1 if lines.len() == 1 => "one run".to_owned(),
        1 => "one run each, so small differences may be noise".to_owned(),
        MIN_RUNS.. => format!("means of {}, with 95 % intervals", counted(runs as u64, "run")),
        _ => format!("means of {}; small dots are the runs", counted(runs as u64, "run")),
    }
}

/// A figure as a point of a plot, with its interval if that is drawn.
pub(super) fn point(x: f64, figure: &Repeated) -> Point {
    Point { x, y: figure.value(), interval: figure.interval.bounds.filter(|_| figure.runs.len() >= MIN_RUNS) }
}

/// What is drawn of a figure besides its mean: the ends of its interval, or its runs.
pub(super) fn spread(figure: &Repeated) -> Vec<f64> {
    match figure.runs.len() {
        1 => Vec::new(),
        2..MIN_RUNS => figure.runs.clone(),
        _ => figure.interval.bounds.map_or_else(Vec::new, |(low, high)| vec![low, high]),
    }
}

/// Draws that. `at` gives the place of a value, and of the run with this index.
pub(super) fn draw_spread(
    drawing: &mut Drawing,
    figure: &Repeated,
    ink: Ink,
    at: impl Fn(f64, Option<usize>) -> (f64, f64),
) {
    let values = spread(figure).into_iter();
    if (2..MIN_RUNS).contains(&figure.runs.len()) {
        values.enumerate().for_each(|(run, value)| drawing.dot(at(value, Some(run)), 2.0, ink.thin(0.6)));
    } else if values.len() > 0 {
        drawing.line(values.map(|value| at(value, None)).collect(), 1.4, ink.thin(0.7));
    }
}

//! Figures that compare the combinations of an experiment: throughput and latency against offered load, the
//! distribution of
//! outages, and how sealing tasks are spread over the nodes.

use std::collections::BTreeMap;

use evaluation_analysis::inference::Interval;
use evaluation_drawing::{
    drawing::Drawing,
    palette::{self, Ink},
};
use loadgen_record::{
    quantity::{duration, thousands},
    statistics::Distribution,
};

use super::{
    Sketch,
    ecdf::{self, Curve, Panel},
    overlay::heading,
    plot::{self, LEFT, Mark, Plot, RIGHT},
    scale::{Scale, logarithmic_bounds, nice},
};

const HEIGHT: f64 = 230.0;
/// The height of a panel with the tasks of one combination.
const LOW: f64 = 92.0;

type Latency = fn(&LoadPoint) -> Option<Interval>;
/// The quantiles of latency that have panels.
const LATENCIES: [(&str, Latency); 2] = [("p99", |point| point.p99_ms), ("p50", |point| point.p50_ms)];

/// The data of one combination.
#[derive(Debug, Clone, PartialEq)]
pub struct Line {
    /// The short name: `A`, `B`, …
    pub letter: char,
    /// Its name in legends.
    pub label: String,
    /// The results under each load.
    pub points: Vec<LoadPoint>,
    /// *unavailable* after all faults of a type, ms.
    pub outages: BTreeMap<String, Distribution>,
    /// The median of each of these distributions, ms.
    pub medians: BTreeMap<String, Interval>,
    /// The sealing tasks of its nodes, in one run.
    pub tasks: Vec<NodeTasks>,
}

/// The results of a cluster under one load.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct LoadPoint {
    /// Operations that were due, a second.
    pub offered: f64,
    /// Those of them that were answered, a second.
    pub answered: Interval,
    /// The median of their latency, ms.
    pub p50_ms: Option<Interval>,
    /// The 99th percentile, ms.
    pub p99_ms: Option<Interval>,
}

/// The sealing tasks of a node.
#[derive(Debug, Clone, PartialEq)]
pub struct NodeTasks {
    /// The number of the node.
    pub node: u64,
    /// Times since the load began, s, with the number of tasks then.
    pub tasks: Vec<(f64, f64)>,
}

/// All figures that have something to compare.
pub(super) fn sketches(lines: &[Line]) -> Vec<Sketch> {
    let labels: Vec<String> = lines.iter().map(|line| format!("{}  {}", line.letter, line.label)).collect();
    let load = load(lines, &labels).map(|drawing| {
        let caption = "Throughput and latency against the offered load, with 95 % intervals.";
        Sketch::new("experiment-load", caption, drawing)
    });
    let outages = outages(lines, &labels).map(|drawing| {
        let caption = "CDF of downtime, by fault type. \
                       Bars are 95 % intervals of the medians.";
        Sketch::new("experiment-ecdf", caption, drawing)
    });
    let tasks = tasks(lines, &labels).map(|drawing| {
        let caption = "Active and queued sealing tasks on each node, second by second, in the first run of each combination.";
        Sketch::new("experiment-tasks", caption, drawing)
    });
    [load, outages, tasks].into_iter().flatten().collect()
}

fn load(lines: &[Line], labels: &[String]) -> Option<Drawing> {
    if lines.iter().all(|line| line.points.len() < 2) {
        return None;
    }
    let points = || lines.iter().flat_map(|line| &line.points);
    let most = points().map(|point| point.offered).fold(0.0, f64::max);
    let most = (most / nice(most / 10.0)).ceil() * nice(most / 10.0);
    let x = Scale::linear((0.0, most), (LEFT, RIGHT));
    let mut drawing = Drawing::new();
    let mut y = heading(&mut drawing, "Throughput and latency against offered load", labels) + 32.0;

    plot::heading(&mut drawing, y, "Throughput (requests/s)", &[(Mark::Dashes, palette::OFFERED, "all")]);
    let top = y + 12.0;
    let plot = Plot { x, y: Scale::linear((0.0, most), (top + HEIGHT, top)) };
    plot.linear_grid(&mut drawing, 5, |value| thousands(value as u64));
    drawing.dashes(&[plot.at(0.0, 0.0), plot.at(most, most)], (6.0, 3.5), 1.5, palette::OFFERED);
    curves(&mut drawing, &plot, lines, |point| Some(point.answered));
    plot.frame(&mut drawing);
    y = top + HEIGHT + 40.0;

    for (name, of) in LATENCIES {
        plot::heading(&mut drawing, y, &format!("Latency ({name})"), &[]);
        let ends = points().filter_map(of).flat_map(|Interval { value, bounds }| {
            let (low, high) = bounds.unwrap_or((value, value));
            [low, value, high]
        });
        let top = y + 12.0;
        let bounds = logarithmic_bounds(ends.filter(|value| value.is_finite()));
        let plot = Plot { x, y: Scale::logarithmic(bounds, (top + HEIGHT, top)) };
        plot.logarithmic_grid(&mut drawing, duration);
        curves(&mut drawing, &plot, lines, of);
        plot.frame(&mut drawing);
        y = top + HEIGHT + 40.0;
    }
    plot::time_axis(&mut drawing, &x, y - 40.0, "offered load (requests/s)");
    drawing.height = y + 10.0;
    Some(drawing)
}

/// A line for each combination, with the intervals of its points.
fn curves(drawing: &mut Drawing, plot: &Plot, lines: &[Line], of: impl Fn(&LoadPoint) -> Option<Interval>) {
    for (place, line) in lines.iter().enumerate() {
        let ink = palette::run(place);
        let mut curve = Vec::with_capacity(line.points.len());
        for point in &line.points {
            let Some(Interval { value, bounds }) = of(point) else { continue };
            let at = plot.at(point.offered, value);
            if let Some((low, high)) = bounds {
                let ends = vec![plot.at(point.offered, low), plot.at(point.offered, high)];
                drawing.line(ends, 1.2, ink.thin(0.6));
            }
            drawing.dot(at, 3.5, ink);
            curve.push(at);
        }
        drawing.piece(&mut curve, 1.8, ink);
    }
}

/// The distributions of each type of fault. Even a few faults show a large difference.
fn outages(lines: &[Line], labels: &[String]) -> Option<Drawing> {
    let has_any = |(_, values): &(&String, &Distribution)| values.count() > 0;
    let mut kinds: Vec<&String> =
        lines.iter().flat_map(|line| line.outages.iter().filter(has_any)).map(|(kind, _)| kind).collect();
    kinds.sort_unstable();
    kinds.dedup();
    let panel = |kind: &String| {
        let title = format!("{kind}: downtime");
        let mut panel = Panel { title, legend: Vec::new(), curves: Vec::new(), medians: Vec::new() };
        for (place, line) in lines.iter().enumerate() {
            let Some(values) = line.outages.get(kind).filter(|values| values.count() > 0) else { continue };
            let ink = palette::run(place);
            panel.legend.push((Mark::Line, ink, format!("{} (n = {})", line.letter, values.count())));
            let marks = Some(format!("{} ", line.letter));
            panel.curves.push(Curve { values, ink, dashed: false, marks });
            let median = line.medians.get(kind).and_then(|median| median.bounds);
            panel.medians.extend(median.map(|ends| (ends, ink)));
        }
        panel
    };
    let panels: Vec<Panel<'_>> = kinds.into_iter().map(panel).collect();
    (!panels.is_empty()).then(|| {
        let mut drawing = Drawing::new();
        let y = heading(&mut drawing, "Downtime per fault (CDF)", labels);
        ecdf::stack(&mut drawing, y + 32.0, &panels);
        drawing
    })
}

/// A panel for each combination, with a line for each node.
fn tasks(lines: &[Line], labels: &[String]) -> Option<Drawing> {
    let samples = || lines.iter().flat_map(|line| &line.tasks).flat_map(|node| &node.tasks);
    let most = samples().map(|(_, tasks)| *tasks).fold(0.0, f64::max);
    if most == 0.0 {
        return None;
    }
    let last_s = samples().map(|(at_s, _)| *at_s).fold(1.0, f64::max);
    let x = Scale::linear((0.0, last_s), (LEFT, RIGHT));
    let mut drawing = Drawing::new();
    let mut y = heading(&mut drawing, "Sealing tasks on each node", labels) + 32.0;
    for line in lines {
        let names: Vec<String> = line.tasks.iter().map(|node| format!("n{}", node.node)).collect();
        let names = names.iter().enumerate();
        let legend: Vec<(Mark, Ink, &str)> =
            names.map(|(place, name)| (Mark::Line, palette::node(place), name.as_str())).collect();
        plot::heading(&mut drawing, y, &line.letter.to_string(), &legend);
        let top = y + 12.0;
        let plot = Plot { x, y: Scale::linear((0.0, most.max(4.0)), (top + LOW, top)) };
        plot.linear_grid(&mut drawing, 3, |value| thousands(value as u64));
        for (place, node) in line.tasks.iter().enumerate() {
            for piece in node.tasks.chunk_by(|one, next| next.0 - one.0 <= super::nodes::GAP_S) {
                let mut points = piece.iter().map(|(at_s, tasks)| plot.at(*at_s, *tasks)).collect();
                drawing.piece(&mut points, 1.4, palette::node(place));
            }
        }
        plot.frame(&mut drawing);
        y = top + LOW + 30.0;
    }
    plot::time_axis(&mut drawing, &x, y - 30.0, "time (s)");
    drawing.height = y + 20.0;
    Some(drawing)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn interval(value: f64) -> Interval {
        Interval { value, bounds: Some((value * 0.9, value * 1.1)) }
    }

    fn line(letter: char, slower: f64) -> Line {
        let point = |offered: f64| LoadPoint {
            offered,
            answered: interval(offered.min(300.0)),
            p50_ms: Some(interval(20.0 * slower)),
            p99_ms: Some(interval(offered * slower)),
        };
        let node = |node: u64| NodeTasks {
            node,
            tasks: (0..60).map(|s| (f64::from(s), slower + node as f64)).collect(),
        };
        Line {
            letter,
            label: format!("cluster.policy = {letter}"),
            points: [100.0, 200.0, 400.0].map(point).into(),
            outages: [("kill".to_owned(), (1..=30).map(|ms| f64::from(ms) * slower).collect())].into(),
            medians: [("kill".to_owned(), interval(15.0 * slower))].into(),
            tasks: [1, 2, 3].map(node).into(),
        }
    }

    #[test]
    fn there_is_a_figure_for_everything_that_was_measured_and_none_for_anything_else() {
        let names = |lines: &[Line]| -> Vec<String> {
            crate::figure::experiment(lines, None).unwrap().into_iter().map(|figure| figure.name).collect()
        };
        let all: Vec<Line> = ('A'..='H').map(|letter| line(letter, f64::from(letter as u32 - 64))).collect();
        assert_eq!(names(&all), ["experiment-load", "experiment-ecdf", "experiment-tasks"]);
        let nothing = Line { points: vec![], outages: BTreeMap::new(), tasks: vec![], ..line('A', 1.0) };
        assert!(names(&[nothing]).is_empty() && names(&[]).is_empty());
        // Whoever wrote the names: this must not take long.
        let endless = Line { label: "i".repeat(1 << 20), ..line('A', 1.0) };
        assert_eq!(names(&[endless]).len(), 3);
    }
}

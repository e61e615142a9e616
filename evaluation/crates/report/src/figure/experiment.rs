//! Chooses the figures that compare the combinations of an experiment, and draws two of them: the distribution of downtime,
//! and the queues of sealing tasks. A single run gets those about its load too.

use evaluation_analysis::{assessment::Assessment, curve::Repeated};
use evaluation_drawing::{
    data::linear,
    drawing::Drawing,
    palette::{self, Ink},
};
use loadgen_record::{
    quantity::{counted, thousands, time, times},
    read::RunDirectory,
    statistics::Distribution,
};

use super::{
    Sketch, cluster_size,
    ecdf::{self, Curve, Panel},
    line::{Line, MIN_RUNS, extremes},
    overlay::heading,
    plot::{self, LEFT, Mark, Plot, RIGHT},
    scale::Scale,
    shares, throughput,
};

/// The height of a panel with the tasks of one combination.
const LOW: f64 = 92.0;
/// The median of this many faults has a useful interval, however few the runs are.
const MANY_FAULTS: usize = 20;

/// The figures that state a result.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Kind {
    Shares,
    Downtime,
    Load,
    Size,
}

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Self::Shares => "experiment-shares",
            Self::Downtime => "experiment-ecdf",
            Self::Load => "experiment-load",
            Self::Size => "experiment-nodes",
        }
    }
}

/// The figures that have something to show, each with its result. The first one answers the experiment's question.
fn results(lines: &[Line]) -> Vec<(Kind, String)> {
    let has_rates = lines.iter().any(|line| line.curve.knee.is_some());
    let mut results = Vec::from_iter(
        [
            (Kind::Downtime, downtime(coloured(lines))),
            (Kind::Load, throughput::result(lines).filter(|_| has_rates)),
            (Kind::Size, cluster_size::result(lines)),
            (Kind::Shares, shares::result(lines)),
        ]
        .into_iter()
        .filter_map(|(kind, result)| Some((kind, result?))),
    );
    if lines.iter().any(|line| line.settings.contains_key("cluster.policy")) {
        results.sort_by_key(|(kind, _)| *kind != Kind::Shares);
    } else if results.iter().all(|(kind, _)| *kind == Kind::Shares) {
        results.splice(..0, throughput::result(lines).map(|result| (Kind::Load, result)));
    }
    results
}

/// The name of the figure that answers the question of an experiment, and that answer.
pub fn answer(lines: &[Line]) -> Option<(&'static str, String)> {
    results(lines).into_iter().next().map(|(kind, result)| (kind.name(), result))
}

/// The combinations that have a colour.
fn coloured(lines: &[Line]) -> &[Line] {
    &lines[..lines.len().min(palette::RUNS.len())]
}

/// All figures that have something to compare.
pub(super) fn sketches(all: &[Line]) -> Vec<Sketch> {
    let lines = coloured(all);
    let results = results(all).into_iter().filter_map(|(kind, result)| {
        let (what, drawing) = match kind {
            Kind::Shares => ("Each node's share of the seals", shares::draw(all, &result)),
            Kind::Downtime => ("CDF of downtime, by fault type", outages(lines, &result)),
            Kind::Load => ("Throughput, errors and latency by load", throughput::draw(lines, &result)?),
            Kind::Size => ("Throughput by number of nodes", cluster_size::draw(all, &result)),
        };
        Some(Sketch::new(kind.name(), format!("{what}: {result}."), drawing))
    });
    let caption = "Active and queued sealing tasks on each node, second by second, in the first run of each combination.";
    results.chain(tasks(lines).map(|drawing| Sketch::new("experiment-tasks", caption, drawing))).collect()
}

/// The figures of a run whose load has several rates, or consists mostly of seals.
pub(super) fn of_run(run: &RunDirectory, assessment: &Assessment) -> Vec<Sketch> {
    let load = &assessment.load;
    let lines = [Line {
        letter: 'A',
        label: run.manifest.scenario.clone(),
        runs: 1,
        curve: assessment.curve(),
        p50_ms: load.all.due.latencies.quantile_ms(0.5),
        p99_ms: load.all.due.latencies.quantile_ms(0.99),
        succeeded: load.all.due.success_rate().map(|share| 100.0 * share),
        shares: load
            .shares()
            .filter_map(|(node, share)| Some((node, Repeated::mean([100.0 * share], 100.0)?)))
            .collect(),
        evenness: load.evenness(),
        ..Line::default()
    }];
    let throughput = throughput::result(&lines).and_then(|result| {
        let drawing = throughput::draw(&lines, &result)?;
        Some(Sketch::new("throughput", format!("Throughput, errors and latency by load: {result}."), drawing))
    });
    let shares = shares::result(&lines).filter(|_| load.is_mostly_tasks()).map(|result| {
        Sketch::new(
            "shares",
            format!("Each node's share of the seals: {result}."),
            shares::draw(&lines, &result),
        )
    });
    throughput.into_iter().chain(shares).collect()
}

/// The types of faults that any combination had.
fn fault_kinds(lines: &[Line]) -> Vec<&String> {
    let has_any = |(_, values): &(&String, &Distribution)| values.count() > 0;
    let mut kinds = Vec::from_iter(
        lines.iter().flat_map(|line| line.outages.iter().filter(has_any)).map(|(kind, _)| kind),
    );
    kinds.sort_unstable();
    kinds.dedup();
    kinds
}

fn median(line: &Line, kind: &String) -> Option<f64> {
    line.outages.get(kind)?.quantile(0.5)
}

fn length(ms: f64) -> String {
    if ms.is_finite() { time(ms) } else { "no end".to_owned() }
}

/// The median downtime with both bounds, its noise, and the longest later outage.
fn in_context(line: &Line, kind: &String) -> Option<String> {
    let (least, context) = (median(line, kind)?, line.context.get(kind).copied().unwrap_or_default());
    let median = context
        .at_most_ms
        .filter(|ms| ms.is_finite())
        .map_or_else(|| length(least), |most| times(least, most.max(least)));
    let noise = context.noise_ms.map(|ms| {
        format!(" ({}noise: {} without a fault)", if least <= ms { "within " } else { "" }, length(ms))
    });
    let later = context.later_ms.map(|ms| format!(", longest later outage {}", length(ms)));
    Some(median + &noise.unwrap_or_default() + &later.unwrap_or_default())
}

/// The shortest and the longest median downtime after each type of fault; `None` without faults.
fn downtime(lines: &[Line]) -> Option<String> {
    let each = fault_kinds(lines).into_iter().filter_map(|kind| {
        let [(quick, short), (slow, long)] = extremes(lines, |line| median(line, kind))?;
        Some(match std::ptr::eq(quick, slow) {
            true => format!("after {kind}: {}", in_context(quick, kind)?),
            false => format!(
                "after {kind} (lower bound): from {}{} with {} to {} with {}",
                length(short),
                if quick.context.get(kind).and_then(|one| one.noise_ms).is_some_and(|ms| short <= ms) {
                    " (within noise)"
                } else {
                    ""
                },
                quick.name(),
                length(long),
                slow.name()
            ),
        })
    });
    let each = Vec::from_iter(each);
    (!each.is_empty()).then(|| format!("median downtime {}", each.join("; ")))
}

fn label(line: &Line) -> String {
    format!("{}  {}", line.letter, line.label)
}

/// The distributions of each type of fault. Even a few faults show a large difference.
fn outages<'a>(lines: &'a [Line], result: &str) -> Drawing {
    let panel = |kind: &'a String| {
        let title = format!("{kind}: downtime, lower bound");
        let mut panel = Panel { kind, title, legend: Vec::new(), curves: Vec::new(), medians: Vec::new() };
        for (place, line) in lines.iter().enumerate() {
            let Some(values) = line.outages.get(kind).filter(|values| values.count() > 0) else { continue };
            let ink = palette::run(place);
            panel.legend.push((Mark::Line, ink, format!("{} (n = {})", line.letter, values.count())));
            let marks = Some(format!("{} ", line.letter));
            panel.curves.push(Curve { name: line.name(), values, ink, dashed: false, marks });
            let interval =
                line.medians.get(kind).filter(|_| line.runs >= MIN_RUNS || values.count() >= MANY_FAULTS);
            panel.medians.extend(interval.and_then(|median| median.bounds).map(|ends| (ends, ink)));
        }
        panel
    };
    let panels: Vec<Panel<'_>> = fault_kinds(lines).into_iter().map(panel).collect();
    let mut details =
        "Each step is one fault; the curves show the share of the faults with at most this downtime"
            .to_owned();
    if let Some(fewest @ ..MANY_FAULTS) =
        panels.iter().flat_map(|panel| &panel.curves).map(|curve| curve.values.count()).min()
    {
        details += &format!("; with as few as {}, medians are rough", counted(fewest as u64, "fault"));
    }
    if panels.iter().any(|panel| !panel.medians.is_empty()) {
        details += "; bars are 95 % intervals of the medians";
    }
    let mut drawing = Drawing::default();
    let y = heading(
        &mut drawing,
        result,
        &[details],
        &Vec::from_iter(lines.iter().map(|line| {
            let each = fault_kinds(lines)
                .into_iter()
                .filter_map(|kind| Some(format!("{kind}: median {}", in_context(line, kind)?)));
            format!(
                "{}:  {}",
                plot::shortened(&label(line), 12.0, false, 620.0),
                Vec::from_iter(each).join("; ")
            )
        })),
    );
    ecdf::stack(&mut drawing, y + 32.0, &panels);
    drawing.panels.iter_mut().for_each(|panel| panel.x.name = "downtime, at least (ms)".to_owned());
    drawing
}

/// A panel for each combination, with a line for each node.
fn tasks(lines: &[Line]) -> Option<Drawing> {
    let samples = || lines.iter().flat_map(|line| &line.tasks).flat_map(|node| &node.tasks);
    let most = samples().map(|(_, tasks)| *tasks).fold(0.0, f64::max);
    if most == 0.0 {
        return None;
    }
    let last_s = samples().map(|(at_s, _)| *at_s).fold(1.0, f64::max);
    let x = Scale::linear((0.0, last_s), (LEFT, RIGHT));
    let mut drawing = Drawing::default();
    let result = format!("Up to {most} seals were active or queued at one node");
    let mut y = plot::title(
        &mut drawing,
        &result,
        &["Sampled once a second, in the first run of each combination".to_owned()],
    ) + 32.0;
    for line in lines {
        let names: Vec<String> = line.tasks.iter().map(|node| format!("n{}", node.node)).collect();
        let names = names.iter().enumerate();
        let legend: Vec<(Mark, Ink, &str)> = names
            .map(|(place, name)| (plot::node_mark(place), palette::node(place), name.as_str()))
            .collect();
        plot::heading(&mut drawing, y, &plot::shortened(&label(line), 13.0, true, 440.0), &legend);
        let top = y + 12.0;
        let plot = Plot { x, y: Scale::linear((0.0, most.max(4.0)), (top + LOW, top)) };
        plot.linear_grid(&mut drawing, 3, |value| thousands(value as u64));
        for (place, node) in line.tasks.iter().enumerate() {
            for piece in node.tasks.chunk_by(|one, next| next.0 - one.0 <= super::nodes::GAP_S) {
                let points = piece.iter().map(|(at_s, tasks)| plot.at(*at_s, *tasks)).collect();
                plot::node_line(&mut drawing, points, 1.4, place);
            }
        }
        let panel = plot::over_time(&mut drawing, linear(format!("seals at a node: {}", line.name())), &[]);
        for node in &line.tasks {
            panel.add(format!("n{}", node.node), node.tasks.iter().copied());
        }
        plot.frame(&mut drawing);
        y = top + LOW + 30.0;
    }
    plot::time_axis(&mut drawing, &x, y - 30.0, "time (s)");
    drawing.height = y + 20.0;
    Some(drawing)
}

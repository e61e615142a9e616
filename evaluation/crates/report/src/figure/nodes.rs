//! The state of the nodes, second by second: CPU, memory, open files, disk use, replication lag, sealing tasks.

use evaluation_analysis::{assessment::Assessment, failover::Failover};
use evaluation_drawing::{
    data::linear,
    drawing::Drawing,
    palette::{self, Ink},
};
use loadgen_record::{
    NodeSample,
    quantity::{bytes, thousands},
    read::RunDirectory,
};
use loadgen_scenario::NodeResource;

use super::{
    Sketch,
    columns::MAX_COLUMNS,
    plot::{self, LEFT, Mark, Plot, RIGHT},
    scale::{Scale, nice},
};

const HEIGHT: f64 = 110.0;
/// Samples further apart than this are not joined, s: the node did not answer in between.
pub(super) const GAP_S: f64 = 1.6;

/// The definition of a panel.
struct Panel {
    title: &'static str,
    /// Computes the value from a sample, and from the number of log entries by which the node lagged behind.
    value: fn(&NodeSample, u64) -> f64,
    /// The lowest possible upper end of its axis.
    least: f64,
    unit: &'static str,
}

const PANELS: [Panel; 4] = [
    Panel {
        title: "CPU (% of one core)",
        value: |sample, _| f64::from(sample.cpu_percent),
        least: 10.0,
        unit: " %",
    },
    Panel {
        title: "Memory",
        value: |sample, _| sample.memory_bytes as f64 / f64::from(1 << 20),
        least: 10.0,
        unit: " MiB",
    },
    Panel { title: "Replication lag (log entries)", value: |_, behind| behind as f64, least: 10.0, unit: "" },
    Panel {
        title: "Sealing tasks (active and queued)",
        value: |sample, _| f64::from(sample.tasks_active) + f64::from(sample.tasks_queued),
        least: 4.0,
        unit: "",
    },
];

/// The panels of `resources.csv`: title, resource, and the size and name of the unit.
const SAMPLED: [(&str, NodeResource, f64, &str); 2] =
    [("Open files", NodeResource::OpenFiles, 1.0, ""), ("Disk use", NodeResource::Disk, 1_048_576.0, " MiB")];

pub(super) fn sketch(run: &RunDirectory, assessment: &Assessment) -> Vec<Sketch> {
    let samples: Vec<(&NodeSample, u64)> =
        run.nodes.iter().zip(run.entries_behind()).filter(|(sample, _)| sample.at_s >= 0.0).collect();
    if samples.is_empty() {
        return Vec::new();
    }
    vec![Sketch::new("nodes", caption(run, &samples), draw(run, &samples, &assessment.failovers))]
}

/// The highest values of each node, for those who do not see the figure.
fn caption(run: &RunDirectory, samples: &[(&NodeSample, u64)]) -> String {
    let has_log = samples.iter().any(|(sample, _)| sample.applied > 0);
    let of_node = |id: u64| {
        let own = || samples.iter().filter(move |(sample, _)| sample.node == id);
        let cpu = own().map(|(sample, _)| sample.cpu_percent).fold(0.0, f32::max);
        let memory = own().map(|(sample, _)| sample.memory_bytes).max()?;
        let behind = own().map(|(_, behind)| *behind).max()?;
        let (memory, behind) = (bytes(memory), thousands(behind));
        let lag = if has_log { format!(", a lag of {behind}") } else { String::new() };
        Some(format!("{} {cpu:.0} % of a core, {memory}{lag}", run.label(id)))
    };
    let nodes: Vec<String> = run.node_ids().into_iter().filter_map(of_node).collect();
    let what = if has_log { ", memory and replication lag (log entries)" } else { " and memory" };
    let growth: Vec<String> =
        crate::words::growth(run).map(|(_, growth)| format!(" The {growth}.")).collect();
    format!("CPU{what} of every node. At most: {}.{}", nodes.join("; "), growth.concat())
}

fn draw(run: &RunDirectory, samples: &[(&NodeSample, u64)], failovers: &[Failover]) -> Drawing {
    let mut drawing = Drawing::default();
    let ids = run.node_ids();
    let names: Vec<String> = ids.iter().map(|id| super::lane::short_name(&run.label(*id))).collect();
    let legend: Vec<(Mark, Ink, &str)> = names
        .iter()
        .enumerate()
        .map(|(place, name)| (plot::node_mark(place), palette::node(place), name.as_str()))
        .collect();
    let last = samples.iter().map(|(sample, _)| sample.at_s).fold(run.end_s(), f64::max);
    let x = Scale::linear((0.0, last), (LEFT, RIGHT));
    drawing.head("Nodes", (LEFT, 28.0), 15.0);
    let mut y = 56.0;
    let reported = PANELS.map(|Panel { title, value, least, unit }| {
        let line = |id: &u64| {
            let own = samples.iter().filter(|(sample, _)| sample.node == *id);
            own.map(|(sample, behind)| (sample.at_s, value(sample, *behind))).collect()
        };
        (title, least, unit, ids.iter().map(line).collect::<Vec<Vec<_>>>())
    });
    let sampled = SAMPLED.map(|(title, resource, scale, unit)| {
        let line = |id: &u64| {
            let series = run.resources().series(*id, resource).into_iter();
            series
                .filter(|(at_s, _)| (0.0..=last).contains(at_s))
                .map(|(at_s, value)| (at_s, value / scale))
                .collect()
        };
        (title, 4.0, unit, ids.iter().map(line).collect::<Vec<Vec<_>>>())
    });
    for (title, least, unit, lines) in reported.into_iter().chain(sampled) {
        let highest = lines.iter().flatten().map(|(_, value)| *value).fold(0.0, f64::max);
        // All values are zero or missing.
        if highest == 0.0 {
            continue;
        }
        plot::heading(&mut drawing, y, title, &legend);
        let top = y + 14.0;
        let step = nice(highest.max(least) / 4.0);
        let ceiling = (highest.max(least) / step).ceil() * step;
        let plot = Plot { x, y: Scale::linear((0.0, ceiling), (top + HEIGHT, top)) };
        plot.linear_grid(&mut drawing, 4, |v| format!("{}{unit}", thousands(v as u64)));
        plot::shade(&mut drawing, &plot, &run.phases().warmups(), failovers);
        for (place, own) in lines.iter().enumerate() {
            // Of this many consecutive samples, only the highest one is drawn. Nobody could tell them apart, and the
            // page would be larger.
            let joined = own.len().div_ceil(MAX_COLUMNS).max(1);
            for piece in own.chunk_by(|one, next| next.0 - one.0 <= GAP_S) {
                let highest =
                    piece.chunks(joined).filter_map(|some| some.iter().max_by(|a, b| a.1.total_cmp(&b.1)));
                let points = highest.map(|&(at_s, value)| plot.at(at_s, value)).collect();
                plot::node_line(&mut drawing, points, 1.8, place);
            }
        }
        plot.frame(&mut drawing);
        let name = if unit == " MiB" { format!("{title} (MiB)") } else { title.to_owned() };
        let is_minor = drawing.panels.len() >= 2;
        let panel = plot::over_time(&mut drawing, linear(name), failovers);
        panel.is_minor = is_minor;
        for (id, own) in ids.iter().zip(lines) {
            // A point without a value interrupts the line.
            let pieces = own.chunk_by(|one, next| next.0 - one.0 <= GAP_S);
            let points =
                pieces.flat_map(|piece| [(piece[0].0, f64::NAN)].into_iter().chain(piece.iter().copied()));
            panel.add(run.label(*id), points.skip(1));
        }
        y = top + HEIGHT + 40.0;
    }
    let bottom = y - 40.0;
    plot::time_axis(&mut drawing, &x, bottom, "time (s)");
    drawing.height = bottom + 50.0;
    drawing
}

//! The lane of the timeline that shows the machine itself: the probe's syncs and timers, and the stalls.

use evaluation_analysis::assessment::Assessment;
use evaluation_drawing::{
    data::logarithmic,
    drawing::Drawing,
    palette::{self, Ink},
};
use loadgen_record::{MachineMetric, quantity::duration, read::RunDirectory};

use super::{
    plot::{self, Mark, Plot},
    scale::Scale,
};

const HEIGHT: f64 = 100.0;
/// The height of the marks for stalls.
const MARKS: f64 = 7.0;
/// The maximum number of columns. Each shows its longest measurement.
const MAX_COLUMNS: f64 = 360.0;
/// The probes record at least one measurement in a time of this length, s.
const MIN_COLUMN_S: f64 = 0.25;
/// Shorter measurements are drawn at the lower edge, ms.
const LOW_MS: f64 = 0.1;

const PROBES: [(MachineMetric, Ink, &str); 2] = [
    (MachineMetric::SyncMs, palette::MACHINE[0], "max fsync latency"),
    (MachineMetric::TimerLateMs, palette::MACHINE[1], "max timer delay"),
];

/// Draws the lane below `y`, if the machine was measured. Returns the lower edge of what is drawn by then.
pub fn lane(drawing: &mut Drawing, run: &RunDirectory, assessment: &Assessment, x: Scale, y: f64) -> f64 {
    if run.machine.is_empty() {
        return y;
    }
    let end_s = x.values().1;
    let width_s = (end_s / MAX_COLUMNS).max(MIN_COLUMN_S);
    let count = (end_s / width_s).ceil().max(1.0) as usize;
    let longest = PROBES.map(|(metric, ..)| {
        let mut columns: Vec<Option<f64>> = vec![None; count];
        for sample in run.machine.iter().filter(|sample| sample.metric == metric && sample.from_s >= 0.0) {
            if let Some(column) = columns.get_mut((sample.from_s / width_s) as usize) {
                *column = Some(sample.value.max(column.unwrap_or(LOW_MS)));
            }
        }
        columns
    });
    let mut legend: Vec<(Mark, Ink, &str)> = PROBES.map(|(_, ink, name)| (Mark::Dot, ink, name)).into();
    if !assessment.stalls.is_empty() {
        legend.insert(0, (Mark::Fill, palette::QUIET, "stalled"));
    }
    let y = y + 44.0;
    plot::heading(drawing, y, "Host disk and scheduler latency", &legend);
    let top = y + 14.0 + MARKS;
    let high = longest.iter().flatten().flatten().fold(10.0, |high: f64, ms| high.max(*ms));
    let plot =
        Plot { x, y: Scale::logarithmic((LOW_MS, 10_f64.powf(high.log10().ceil())), (top + HEIGHT, top)) };
    for ms in (-1..=high.log10().ceil() as i32).map(|power| 10_f64.powi(power)) {
        plot.grid_line(drawing, ms, Some(duration(ms)));
    }
    plot::shade(drawing, &plot, &run.phases().warmups(), &assessment.failovers);
    // Stalls that are closer than a pixel become one mark.
    let mut marks: Vec<(f64, f64)> = Vec::new();
    for stall in assessment.stalls.all().iter().filter(|stall| stall.to_s > 0.0 && stall.from_s < end_s) {
        let (left, right) = (x.at(stall.from_s), x.at(stall.to_s));
        match marks.last_mut() {
            Some(last) if left <= last.1 + 1.0 => last.1 = last.1.max(right),
            _ => marks.push((left, right.max(left + 1.0))),
        }
    }
    for (left, right) in marks {
        drawing.rect(left, top - MARKS, right, top - 1.0, palette::QUIET);
    }
    let panel = plot::over_time(drawing, logarithmic("host latency (ms)"), &[]);
    panel.is_minor = true;
    for (columns, (_, _, name)) in longest.iter().zip(PROBES) {
        panel.add(
            name,
            columns.iter().zip(0..).filter_map(|(ms, at)| Some(((f64::from(at) + 0.5) * width_s, (*ms)?))),
        );
    }
    for (columns, (_, ink, _)) in longest.iter().zip(PROBES) {
        for (place, ms) in columns.iter().enumerate() {
            if let Some(ms) = ms {
                drawing.dot(plot.at((place as f64 + 0.5) * width_s, *ms), 1.8, ink);
            }
        }
    }
    plot.frame(drawing);
    top + HEIGHT
}

//! Goodput against offered load: how many of the operations that were due in a second were answered. Only drawn for
//! loads with several rates.

use evaluation_analysis::{assessment::Assessment, failover::disturbed};
use evaluation_drawing::{
    drawing::{Anchor, Drawing},
    palette,
};
use evaluation_run::RunDirectory;
use loadgen_record::quantity::thousands;

use super::{
    Sketch,
    plot::{self, LEFT, Mark, Plot, RIGHT},
    scale::{Scale, linear_ticks, nice},
};

const HEIGHT: f64 = 300.0;
/// The minimum number of different rates after the warm-up.
const MIN_RATES: usize = 3;
/// Rates count as different if their ratio is at least this.
const APART: f64 = 1.1;
/// The maximum number of points. In long runs, each point covers several seconds.
const MAX_POINTS: f64 = 1000.0;

/// One sampling interval after the warm-up.
struct Point {
    offered: f64,
    answered: f64,
    /// A fault disturbed it.
    disturbed: bool,
}

pub(super) fn sketch(run: &RunDirectory, assessment: &Assessment) -> Vec<Sketch> {
    let scheduled = scheduled_rates(run);
    let mut rates: Vec<f64> = scheduled.iter().flatten().copied().collect();
    rates.sort_unstable_by(f64::total_cmp);
    rates.dedup_by(|next, kept| *next < *kept * APART);
    // A closed loop has no rates.
    if rates.len() < MIN_RATES || rates.last() == Some(&0.0) {
        return Vec::new();
    }
    let points = points(run, assessment, &scheduled);
    if points.iter().all(|point| point.offered == 0.0) {
        return Vec::new();
    }
    let best = points.iter().max_by(|a, b| a.answered.total_cmp(&b.answered));
    let most = best.map_or_else(String::new, |best| {
        let [answered, offered] = [best.answered, best.offered].map(|rate| thousands(rate as u64));
        format!(" Peak goodput: {answered} requests/s, of {offered} offered.")
    });
    let caption = format!("Successful requests per second at each offered rate.{most}");
    vec![Sketch::new("goodput", caption, draw(&points, width_s(run)))]
}

/// The length of a sampling interval.
fn width_s(run: &RunDirectory) -> f64 {
    (run.end_s() / MAX_POINTS).ceil().max(1.0)
}

/// The rate in the middle of each whole sampling interval; `None` in the warm-up.
fn scheduled_rates(run: &RunDirectory) -> Vec<Option<f64>> {
    let (phases, width_s) = (run.phases(), width_s(run));
    let count = (run.end_s() / width_s + 1e-9) as usize;
    (0..count).map(|place| phases.measured_rate((place as f64 + 0.5) * width_s)).collect()
}

fn points(run: &RunDirectory, assessment: &Assessment, scheduled: &[Option<f64>]) -> Vec<Point> {
    let width_s = width_s(run);
    let mut counts = vec![(0u64, 0u64); scheduled.len()];
    for operation in run.rows() {
        if let Some((offered, answered)) = counts.get_mut((operation.due_s() / width_s) as usize) {
            *offered += 1;
            *answered += u64::from(operation.latency_ns().is_some());
        }
    }
    let disturbed = disturbed(&assessment.failovers);
    let point = |(place, (offered, answered)): (usize, (u64, u64))| {
        let (from, to) = (place as f64 * width_s, (place + 1) as f64 * width_s);
        scheduled[place].map(|_| Point {
            offered: offered as f64 / width_s,
            answered: answered as f64 / width_s,
            disturbed: disturbed.iter().any(|stretch| stretch.0 < to && from < stretch.1),
        })
    };
    counts.into_iter().enumerate().filter_map(point).collect()
}

fn draw(points: &[Point], width_s: f64) -> Drawing {
    let mut drawing = Drawing::new();
    drawing.head("Goodput against offered load", (LEFT, 28.0), 15.0);
    let sample = format!("{width_s} s sample");
    let mut legend =
        vec![(Mark::Dashes, palette::OFFERED, "ideal"), (Mark::Dot, palette::P50, sample.as_str())];
    if points.iter().any(|point| point.disturbed) {
        legend.push((Mark::Dot, palette::FAULT, "during a fault"));
    }
    plot::heading(&mut drawing, 56.0, "Successful requests/s", &legend);
    let top = 70.0;
    let highest = points.iter().map(|point| point.offered).fold(10.0, f64::max);
    let step = nice(highest / 5.0);
    let ceiling = (highest / step).ceil() * step;
    let plot = Plot {
        x: Scale::linear((0.0, ceiling), (LEFT, RIGHT)),
        y: Scale::linear((0.0, ceiling), (top + HEIGHT, top)),
    };
    plot.linear_grid(&mut drawing, 5, |rate| thousands(rate as u64));
    drawing.dashes(&[plot.at(0.0, 0.0), plot.at(ceiling, ceiling)], (6.0, 3.5), 1.5, palette::OFFERED);
    for point in points {
        let ink = if point.disturbed { palette::FAULT } else { palette::P50 };
        drawing.dot(plot.at(point.offered, point.answered), 2.5, ink.thin(0.7));
    }
    plot.frame(&mut drawing);
    let bottom = top + HEIGHT;
    for tick in linear_ticks((0.0, ceiling), 10) {
        let at = plot.x.at(tick);
        drawing.line(vec![(at, bottom), (at, bottom + 5.0)], 1.0, palette::FRAME);
        drawing.say(thousands(tick as u64), (at, bottom + 19.0), Anchor::Middle, palette::QUIET);
    }
    let middle = (LEFT + RIGHT) / 2.0;
    drawing.say("offered load (requests/s)", (middle, bottom + 38.0), Anchor::Middle, palette::QUIET);
    drawing.height = bottom + 50.0;
    drawing
}

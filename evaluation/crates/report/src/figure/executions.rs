//! The lanes of the timeline for checks and test commands.

use std::collections::BTreeSet;

use evaluation_analysis::failover::Failover;
use evaluation_drawing::{
    data::logarithmic,
    drawing::{Anchor, Drawing},
    palette,
};
use loadgen_record::properties::{Ending, Execution};

use super::{
    plot::{self, LEFT, Mark, Plot, RIGHT},
    scale::Scale,
};

const MAX_LANES: usize = 16;
/// The height of a lane, with the name above its bars.
const HEIGHT: f64 = 32.0;
const MAX_NAME: usize = 80;

/// Draws a lane for each command below `y`, and returns where they end. What ran outside the load is at the edges.
pub(super) fn lanes(drawing: &mut Drawing, all: &[Execution], faults: &[Failover], x: Scale, y: f64) -> f64 {
    if all.is_empty() {
        return y;
    }
    let legend = [
        (Mark::Fill, palette::SUCCEEDED, "ok"),
        (Mark::Fill, palette::UNKNOWN, "no result"),
        (Mark::Fill, palette::FAILED, "failed"),
    ];
    plot::heading(drawing, y + 36.0, "Commands and checks", &legend);
    let panel = plot::over_time(drawing, logarithmic("duration of commands and checks (ms)"), faults);
    panel.is_scatter = true;
    for name in BTreeSet::from_iter(all.iter().map(|one| &one.name)).into_iter().take(MAX_LANES) {
        let own = all.iter().filter(|one| one.name == *name);
        panel.add(name, own.map(|one| (one.from_s, (one.to_s - one.from_s) * 1e3)));
    }
    let mut top = y + 48.0;
    for name in BTreeSet::from_iter(all.iter().map(|one| &one.name)).into_iter().take(MAX_LANES) {
        plot::shade(drawing, &Plot { x, y: Scale::linear((0.0, 1.0), (top + HEIGHT, top)) }, &[], faults);
        let label: String = loadgen_record::read::escape::line(name).chars().take(MAX_NAME).collect();
        drawing.say(&label, (LEFT + 4.0, top + 13.0), Anchor::Start, palette::QUIET);
        // Failures are drawn last, on top.
        let bars = all.iter().filter(|one| one.name == *name).map(|one| {
            let rank: usize = match one.ending {
                Ending::Ok => 0,
                Ending::Failed => 2,
                _ => 1,
            };
            (rank, [one.from_s, one.to_s].map(|at_s| x.at(at_s).clamp(LEFT, RIGHT - 2.0) as u32))
        });
        for (rank, edges) in BTreeSet::from_iter(bars) {
            let [left, right] = edges.map(f64::from);
            drawing.rect(left, top + 18.0, right.max(left + 2.0), top + HEIGHT - 3.0, legend[rank].1);
        }
        top += HEIGHT;
        drawing.line(vec![(LEFT, top), (RIGHT, top)], 1.0, palette::GRID);
    }
    top
}

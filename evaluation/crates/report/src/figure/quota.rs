//! Views used against quota: for every grant, the total number of views, and how many were used. The data comes from
//! the node with the longest log at the end.

use std::collections::BTreeMap;

use evaluation_analysis::assessment::Assessment;
use evaluation_drawing::{
    data::linear,
    drawing::{Anchor, Drawing, Text},
    palette,
};
use loadgen_record::{NodeReadback, quantity::thousands, read::RunDirectory};

use super::{
    Sketch,
    plot::{self, LEFT, Plot, RIGHT},
    scale::{Scale, nice},
};

const HEIGHT: f64 = 300.0;
/// The approximate maximum number of columns. With larger quotas, each column covers several values.
const MAX_COLUMNS: f64 = 20.0;

/// How many grants have a quota and a number of used views, both in steps of `step`.
struct Grants {
    step: u64,
    counts: BTreeMap<(u64, u64), u64>,
    /// The sums over all grants.
    quota: u64,
    used: u64,
}

pub(super) fn sketch(run: &RunDirectory, _: &Assessment) -> Vec<Sketch> {
    let nodes = run.readback.iter().flat_map(|readback| &readback.nodes);
    let Some(grants) = nodes.max_by_key(|node| node.applied).and_then(Grants::of) else { return Vec::new() };
    let caption = format!(
        "How many views of each grant were used: {} of {} in all, of {} grants.",
        thousands(grants.used),
        thousands(grants.quota),
        thousands(grants.counts.values().sum()),
    );
    vec![Sketch::new("quota", caption, draw(&grants))]
}

impl Grants {
    /// `None` if no views were granted.
    fn of(node: &NodeReadback) -> Option<Self> {
        let all = || {
            let grants = node.images.iter().flat_map(|image| &image.grants);
            // Nodes may report any value.
            grants.map(|grant| (grant.used.saturating_add(grant.left.into()), grant.used))
        };
        let highest = all().map(|(quota, _)| quota).max().filter(|quota| *quota > 0)?;
        let step = (nice(highest as f64 / MAX_COLUMNS) as u64).max(1);
        let mut counts: BTreeMap<(u64, u64), u64> = BTreeMap::new();
        let (mut quotas, mut views) = (0u64, 0u64);
        for (quota, used) in all().filter(|(quota, _)| *quota > 0) {
            *counts.entry((quota / step, used / step)).or_default() += 1;
            quotas = quotas.saturating_add(quota);
            views = views.saturating_add(used);
        }
        Some(Self { step, counts, quota: quotas, used: views })
    }
}

fn draw(grants: &Grants) -> Drawing {
    let mut drawing = Drawing::default();
    drawing.head("Views used against quota", (LEFT, 28.0), 15.0);
    let title = "Grants by views granted and used";
    plot::heading(&mut drawing, 56.0, title, &[]);
    let top = 70.0;
    let columns = grants.counts.keys().map(|cell| cell.0).max().unwrap_or(0) + 1;
    let most = grants.counts.values().copied().max().unwrap_or(1);
    let plot = Plot {
        x: Scale::linear((0.0, columns as f64), (LEFT, RIGHT)),
        y: Scale::linear((0.0, columns as f64), (top + HEIGHT, top)),
    };
    for (&(quota, used), &count) in &grants.counts {
        let ((left, bottom), (right, top)) =
            (plot.at(quota as f64, used as f64), plot.at(quota as f64 + 1.0, used as f64 + 1.0));
        let Some(ink) = palette::heat(count, most) else { continue };
        drawing.rect(left, top, right - 1.0, bottom - 1.0, ink);
        let is_dark = palette::HEAT[3..].contains(&ink);
        let text = Text {
            text: thousands(count),
            x: (left + right) / 2.0,
            y: (top + bottom) / 2.0 + 4.0,
            size: 11.0,
            bold: false,
            anchor: Anchor::Middle,
            ink: if is_dark { palette::ON_HEAT } else { palette::TEXT },
        };
        let (begin, end) = text.extent();
        if begin > left + 2.0 && end < right - 3.0 && bottom - top > 13.0 {
            drawing.text(text);
        }
    }
    let panel = drawing.panel(linear("views granted"), linear("grants"));
    for used in 0..columns {
        let cells = grants.counts.iter().filter(|(cell, _)| cell.1 == used);
        let points = cells.map(|(cell, count)| ((cell.0 * grants.step) as f64, *count as f64));
        panel.add(format!("{} used", used * grants.step), points);
    }
    // Nothing can lie above this line: more used than granted.
    let stairs = (0..columns).flat_map(|column| {
        let y = column as f64 + 1.0;
        [plot.at(column as f64, y), plot.at(column as f64 + 1.0, y)]
    });
    drawing.line(stairs.collect(), 1.5, palette::FAULT);
    plot.frame(&mut drawing);
    for column in 0..columns {
        let value = thousands(column * grants.step);
        let (x, y) = plot.at(column as f64 + 0.5, column as f64 + 0.5);
        drawing.say(value.clone(), (x, top + HEIGHT + 17.0), Anchor::Middle, palette::QUIET);
        drawing.say(value, (LEFT - 8.0, y + 4.0), Anchor::End, palette::QUIET);
    }
    let label = match grants.step {
        1 => "views granted (x) and used (y); the line is the quota".to_owned(),
        step => {
            format!("views granted (x) and used (y), in bins of {}; the line is the quota", thousands(step))
        }
    };
    drawing.say(label, ((LEFT + RIGHT) / 2.0, top + HEIGHT + 38.0), Anchor::Middle, palette::QUIET);
    drawing.height = top + HEIGHT + 50.0;
    drawing
}

//! Each node's share of the seals, for each combination, with the evenness and the latency that this gave.

use evaluation_drawing::{
    data::linear,
    drawing::{Anchor, Drawing},
    palette,
};
use loadgen_record::quantity::time;

use super::{
    line::{Line, draw_spread, extremes, method, point, spread},
    plot::{self, LEFT, Mark, Plot, RIGHT},
    scale::{Scale, round_up},
};

const HEIGHT: f64 = 250.0;
/// The maximum number of combinations side by side. Further ones get further panels.
const IN_A_PANEL: usize = 6;
/// The width that the share above a bar needs.
const LABEL: f64 = 44.0;

/// `None` unless several nodes could seal.
pub(super) fn result(lines: &[Line]) -> Option<String> {
    let [(uneven, least), (even, most)] = extremes(lines, |line| line.evenness)?;
    if let [line] = lines {
        let shares = || line.shares.values().map(|share| share.value());
        let (low, high) = (shares().fold(100.0, f64::min), shares().fold(0.0, f64::max));
        let nodes = line.shares.len();
        return Some(format!(
            "each of {nodes} nodes did {low:.1} to {high:.1} % of the seals: evenness {most:.3}"
        ));
    }
    let latency = extremes(lines, |line| line.p99_ms).map(|[(quick, short), (slow, long)]| {
        format!(
            "; p99 latency from {} with {} to {} with {}",
            time(short),
            quick.name(),
            time(long),
            slow.name()
        )
    });
    let evenness = match [most, least].map(|value| format!("{value:.3}")) {
        [most, least] if most == least => format!("evenness {most} with all"),
        [most, least] => {
            format!("evenness from {most} with {} down to {least} with {}", even.name(), uneven.name())
        }
    };
    Some(evenness + &latency.unwrap_or_default())
}

pub(super) fn draw(lines: &[Line], result: &str) -> Drawing {
    let mut drawing = Drawing::default();
    let details = format!(
        "Evenness is Jain's index: 1 if all nodes did the same, 1/n if one of n did everything; {}",
        method(lines)
    );
    let mut y = plot::title(&mut drawing, result, &[details]);
    let lines = Vec::from_iter(lines.iter().filter(|line| line.evenness.is_some()).take(4 * IN_A_PANEL));
    let shares = lines.iter().flat_map(|line| line.shares.values());
    let most = shares.flat_map(|share| spread(share).into_iter().chain([share.value()])).fold(0.0, f64::max);
    for panel in lines.chunks(IN_A_PANEL) {
        plot::heading(
            &mut drawing,
            y + 32.0,
            "Share of the completed seals",
            &[(Mark::Dashes, palette::OFFERED, "equal shares")],
        );
        let (top, bottom) = (y + 44.0, y + 44.0 + HEIGHT);
        let columns = lines.len().min(IN_A_PANEL) as f64;
        let plot = Plot {
            x: Scale::linear((0.0, columns), (LEFT, RIGHT)),
            y: Scale::linear((0.0, round_up(most * 1.12, 5)), (bottom, top)),
        };
        plot.linear_grid(&mut drawing, 5, |percent| format!("{} %", plot::plain(percent)));
        for (place, line) in panel.iter().enumerate() {
            group(&mut drawing, &plot, line, [0.06, 0.94].map(|edge| plot.x.at(place as f64 + edge)));
        }
        plot.frame(&mut drawing);
        y = bottom + 88.0;
    }
    let panel = drawing.panel(linear("node"), linear("share of the seals (%)"));
    for line in lines {
        panel.add(line.name(), line.shares.iter().map(|(node, share)| point(*node as f64, share)));
    }
    drawing.height = y + 12.0;
    drawing
}

/// The bars of a combination between two edges, and its name and figures below them.
fn group(drawing: &mut Drawing, plot: &Plot, line: &Line, [left, right]: [f64; 2]) {
    let (width, (_, bottom)) = ((right - left) / line.shares.len() as f64, plot.edges());
    let equal = plot.y.at(100.0 / line.shares.len() as f64);
    for (place, (node, share)) in line.shares.iter().enumerate() {
        let middle = left + (place as f64 + 0.5) * width;
        drawing.rect(
            middle - 0.42 * width,
            plot.y.at(share.value()),
            middle + 0.42 * width,
            bottom,
            palette::SUCCEEDED,
        );
        draw_spread(drawing, share, palette::TEXT, |value, _| (middle, plot.y.at(value)));
        if width >= LABEL {
            let top = plot.y.at(spread(share).into_iter().fold(share.value(), f64::max));
            // The line of equal shares must not cross the label.
            let above = if top - equal < 22.0 { top.min(equal) } else { top };
            drawing.say(
                format!("{:.1}", share.value()),
                (middle, above - 7.0),
                Anchor::Middle,
                palette::TEXT,
            );
        }
        if width >= LABEL * 0.6 {
            drawing.say(format!("n{node}"), (middle, bottom + 15.0), Anchor::Middle, palette::QUIET);
        }
    }

    drawing.dashes(&[(left, equal), (right, equal)], (6.0, 3.5), 1.2, palette::OFFERED);
    let figures = [
        Some(line.name()),
        line.evenness.map(|evenness| format!("evenness {evenness:.3}")),
        line.p50_ms.zip(line.p99_ms).map(|(p50, p99)| format!("p50 {}, p99 {}", time(p50), time(p99))),
        line.succeeded.map(|percent| format!("{} succeeded", crate::words::success_rate(percent / 100.0))),
    ];
    for (row, text) in figures.into_iter().flatten().enumerate() {
        let (text, ink) = (
            plot::shortened(&text, 12.0, false, (right - left) * 1.12),
            if row == 0 { palette::TEXT } else { palette::QUIET },
        );
        drawing.say(text, ((left + right) / 2.0, bottom + 36.0 + 16.0 * row as f64), Anchor::Middle, ink);
    }
}

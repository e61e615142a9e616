//! Throughput by the number of nodes.

use std::collections::{BTreeMap, BTreeSet};

use evaluation_drawing::{
    data::linear,
    drawing::{Anchor, Drawing},
    palette,
};
use loadgen_record::quantity::{counted, rate};

use super::{
    line::{Line, brief, draw_spread, extremes, method, point, spread},
    overlay::heading,
    plot::{self, LEFT, Plot, RIGHT},
    scale::{Scale, round_up},
};

const HEIGHT: f64 = 320.0;
/// The height of a label beside a point.
const LABEL: f64 = 14.0;

fn nodes(line: &Line) -> u32 {
    line.size.0 + line.size.1
}

fn throughput(line: &Line) -> Option<f64> {
    Some(line.headline_throughput()?.value())
}

/// The throughput of the smallest cluster, the best one and the largest one. `None` if all have the same size.
pub(super) fn result(lines: &[Line]) -> Option<String> {
    let [(_, fewest), (_, most)] = extremes(lines, |line| throughput(line).map(|_| f64::from(nodes(line))))?;
    let best = |count: Option<f64>| {
        let among = |line: &Line| {
            throughput(line).filter(|_| count.is_none_or(|count| f64::from(nodes(line)) == count))
        };
        extremes(lines, among).map(|[_, best]| best)
    };
    let (first, top, last) = (best(Some(fewest))?, best(None)?, best(Some(most))?);
    let mut shown = vec![first, top, last];
    shown.dedup_by_key(|(line, _)| nodes(line));
    let each = shown.iter().map(|(line, value)| {
        let at_least = if line.curve.keeps_up { "at least " } else { "" };
        format!("{at_least}{} with {}", rate(*value), counted(nodes(line).into(), "node"))
    });
    let what = if top.0.curve.knee.is_some() { "peak throughput" } else { "throughput" };
    (fewest < most).then(|| format!("{what} is {}", Vec::from_iter(each).join(", ")))
}

/// A curve for each set of the other settings. If workers are added, the number of voters is one of those.
pub(super) fn draw(lines: &[Line], result: &str) -> Drawing {
    let has_workers = lines.iter().any(|line| line.size.1 != lines[0].size.1);
    let size_key = if has_workers { "cluster.workers" } else { "cluster.nodes" };
    let mut series: BTreeMap<String, Vec<&Line>> = BTreeMap::new();
    for line in lines.iter().filter(|line| throughput(line).is_some()) {
        series.entry(brief(line.settings.iter().filter(|(key, _)| *key != size_key))).or_default().push(line);
    }
    let mut series = Vec::from_iter(series.into_iter().take(palette::RUNS.len()));
    let labels = series.iter().filter(|(name, _)| !name.is_empty());
    let labels = Vec::from_iter(
        labels.map(|(name, _)| format!("{name}{}", if has_workers { ", and workers" } else { "" })),
    );
    let mut details = method(lines);
    if lines.iter().any(|line| line.curve.keeps_up) {
        details += "; ≥ marks a cluster that kept up with the highest load, and may manage more";
    }
    let mut drawing = Drawing::default();
    let y = heading(&mut drawing, result, &[details], &labels) + 30.0;
    plot::heading(&mut drawing, y, "Throughput (successes/s)", &[]);

    let sizes: BTreeSet<u32> = lines.iter().map(nodes).collect();
    let [first, last] = [sizes.first(), sizes.last()].map(|size| f64::from(size.copied().unwrap_or(1)));
    let figures = lines.iter().filter_map(Line::headline_throughput);
    let most =
        figures.flat_map(|figure| spread(figure).into_iter().chain([figure.value()])).fold(0.0, f64::max);
    let (top, bottom) = (y + 12.0, y + 12.0 + HEIGHT);
    let margin = (last - first) / 8.0;
    let plot = Plot {
        x: Scale::linear((first - margin, last + margin), (LEFT, RIGHT)),
        y: Scale::linear((0.0, round_up(most * 1.05, 5)), (bottom, top)),
    };
    plot.linear_grid(&mut drawing, 5, plot::count);
    plot.frame(&mut drawing);
    let (mut values, mut falling) = (Vec::new(), Vec::new());
    let label = if has_workers { "number of nodes, workers included" } else { "number of nodes" };
    let panel = drawing.panel(linear(label), linear("throughput (successes/s)"));
    for (name, own) in &mut series {
        own.sort_by_key(|line| nodes(line));
        panel.add(
            &*name,
            own.iter().filter_map(|one| Some(point(nodes(one).into(), one.headline_throughput()?))),
        );
    }
    for (place, (_, own)) in series.into_iter().enumerate() {
        let (ink, mut curve) = (palette::run(place), Vec::new());
        for (line, figure) in own.into_iter().filter_map(|line| Some((line, line.headline_throughput()?))) {
            let at = plot.at(nodes(line).into(), figure.value());
            draw_spread(&mut drawing, figure, ink, |value, _| plot.at(nodes(line).into(), value));
            drawing.dot(at, 4.5, ink);
            curve.push(at);
            values.push((
                at,
                format!("{}{}", if line.curve.keeps_up { "≥ " } else { "" }, rate(figure.value())),
                ink,
            ));
        }
        // A falling curve would cross a label on the right.
        falling.extend(curve.windows(2).filter(|pair| pair[1].1 > pair[0].1).map(|pair| pair[0]));
        drawing.piece(&mut curve, 1.8, ink);
    }
    // Each value stands below its point, and below the values of higher points of the same size.
    values.sort_by(|a, b| a.0.0.total_cmp(&b.0.0).then(a.0.1.total_cmp(&b.0.1)));
    let mut last = (f64::NAN, 0.0);
    for ((x, y), text, ink) in values {
        let (off, anchor) =
            if falling.contains(&(x, y)) { (-8.0, Anchor::End) } else { (8.0, Anchor::Start) };
        let y = (y + LABEL).min(bottom - 4.0);
        last = (x, if last.0 == x { y.max(last.1 + LABEL) } else { y });
        drawing.say(text, (x + off, last.1), anchor, ink);
    }
    for size in sizes {
        let x = plot.x.at(size.into());
        drawing.line(vec![(x, bottom), (x, bottom + 5.0)], 1.0, palette::FRAME);
        drawing.say(size.to_string(), (x, bottom + 19.0), Anchor::Middle, palette::QUIET);
    }
    drawing.say(label, ((LEFT + RIGHT) / 2.0, bottom + 38.0), Anchor::Middle, palette::QUIET);
    drawing.height = bottom + 50.0;
    drawing
}

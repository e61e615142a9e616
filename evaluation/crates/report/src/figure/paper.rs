//! Draws the points of a plot for a column of a paper: without a title, and with series that differ in grey too.

use evaluation_drawing::{
    data::{Axis, Panel, Series},
    drawing::{Anchor, Drawing, Shape},
    font::text_width,
    paint::Canvas,
    palette::{self, Ink},
};

use super::{
    plot::{self, Plot},
    scale::{Scale, decade_ticks, linear_ticks, logarithmic_bounds, round_up},
};

const LEFT: f64 = 50.0;
const RIGHT: f64 = Canvas::COLUMN.width - 16.0;
/// The height of a panel, and of a row of text.
const HEIGHT: f64 = 140.0;
const ROW: f64 = 16.0;
/// The length of a line in the legend.
const SAMPLE: f64 = 28.0;
/// A line has at most this many markers.
const MARKERS: usize = 8;
/// The lengths of dashes and gaps. With one marker more than patterns, thirty series differ.
const DASHES: [(f64, f64); 5] = [(f64::MAX, 0.0), (7.0, 3.5), (1.5, 3.0), (12.0, 4.0), (4.0, 5.0)];
/// The corners of each marker, the angle of the first one in turns, and whether it is filled.
const SHAPES: [(u32, f64, bool); 6] = [
    (16, 0.0, true),
    (4, 0.125, false),
    (3, 0.75, true),
    (4, 0.0, false),
    (4, 0.125, true),
    (3, 0.25, false),
];

/// The panels of a plot, one below the other, and its remarks.
pub(super) fn draw(source: &Drawing) -> Drawing {
    let panels = source.panels.iter().filter(|panel| !panel.is_minor && !panel.series.is_empty());
    let panels = Vec::from_iter(panels);
    let mut names: Vec<&str> = Vec::new();
    for series in panels.iter().flat_map(|panel| &panel.series) {
        if !names.contains(&series.name.as_str()) {
            names.push(&series.name);
        }
    }
    let mut drawing = Drawing::default();
    let mut y = legend(&mut drawing, &names, &panels);
    for (place, panel) in panels.iter().enumerate() {
        let alike = || panels.iter().filter(|other| other.x == panel.x);
        let values = alike().flat_map(|panel| &panel.series).flat_map(|series| &series.points);
        let x = scale(&panel.x, values.map(|point| point.x), (LEFT, RIGHT), false);
        y = chart(&mut drawing, panel, &names, x, y + ROW + 4.0);
        if panels.get(place + 1).is_none_or(|next| next.x != panel.x) {
            let is_whole = alike().flat_map(|panel| &panel.series).flat_map(|series| &series.points);
            let is_whole = is_whole.into_iter().all(|point| point.x.fract() == 0.0);
            for tick in ticks(&panel.x, &x, 6).filter(|tick| !is_whole || tick.fract() == 0.0) {
                drawing.line(vec![(x.at(tick), y), (x.at(tick), y + 4.0)], 1.0, palette::FRAME);
                let last = Canvas::COLUMN.width - 1.0 - text_width(&number(tick), 12.0, false) / 2.0;
                drawing.say(
                    number(tick),
                    (x.at(tick).min(last), y + ROW + 1.0),
                    Anchor::Middle,
                    palette::TEXT,
                );
            }
            y += 2.0 * ROW + 1.0;
            drawing.say(fitted(&panel.x.name), ((LEFT + RIGHT) / 2.0, y), Anchor::Middle, palette::TEXT);
        }
        y += 4.0;
    }
    for remark in &source.remarks {
        y += ROW;
        drawing.say(fitted(remark), (4.0, y), Anchor::Start, palette::TEXT);
    }
    drawing.height = y.max(ROW) + 4.0;
    drawing
}

fn fitted(text: &str) -> String {
    plot::shortened(text, 12.0, false, RIGHT - SAMPLE - 8.0)
}

/// Names the series and the spans, in as many rows as they need. Returns the last baseline.
fn legend(drawing: &mut Drawing, names: &[&str], panels: &[&Panel]) -> f64 {
    let mut spans =
        Vec::from_iter(panels.iter().flat_map(|panel| &panel.spans).map(|(name, _)| name.as_str()));
    spans.sort_unstable();
    spans.dedup();
    let series =
        names.iter().enumerate().filter(|_| names.len() > 1).map(|(place, name)| (Some(place), name));
    let (mut x, mut y) = (f64::INFINITY, -4.0);
    for (place, name) in series.chain(spans.iter().map(|name| (None, name))) {
        let text = fitted(name);
        let width = SAMPLE + 4.0 + text_width(&text, 12.0, false);
        if x + width > Canvas::COLUMN.width - 2.0 {
            (x, y) = (4.0, y + ROW);
        }
        match place {
            Some(place) => {
                let ends = [(x, y - 4.0), (x + SAMPLE, y - 4.0)];
                drawing.dashes(&ends, DASHES[place % DASHES.len()], 1.4, palette::run(place));
                marker(drawing, (x + SAMPLE / 2.0, y - 4.0), place, 1.0);
            }
            None => drawing.rect(x, y - 10.0, x + SAMPLE, y + 1.0, SPAN),
        }
        drawing.say(text, (x + SAMPLE + 4.0, y), Anchor::Start, palette::TEXT);
        x += width + 12.0;
    }
    y
}

const SPAN: Ink = palette::QUIET.thin(0.2);

/// Draws a panel below its heading at `y`. Returns its lower edge.
fn chart(drawing: &mut Drawing, panel: &Panel, names: &[&str], x: Scale, y: f64) -> f64 {
    drawing.say(fitted(&panel.y.name), (4.0, y), Anchor::Start, palette::TEXT);
    let (top, bottom) = (y + 12.0, y + 12.0 + HEIGHT);
    let points = panel.series.iter().flat_map(|series| &series.points);
    let values = points.flat_map(|point| [point.y, point.interval.map_or(point.y, |(_, high)| high)]);
    let plot = Plot { x, y: scale(&panel.y, values, (bottom, top), true) };
    panel.spans.iter().for_each(|(_, span)| plot.band(drawing, *span, SPAN));
    ticks(&panel.y, &plot.y, 4).for_each(|tick| plot.grid_line(drawing, tick, Some(number(tick))));
    plot.frame(drawing);
    for series in &panel.series {
        let place = names.iter().position(|name| *name == series.name).unwrap_or(0);
        line(drawing, &plot, series, (place, names.len()), panel.is_scatter);
    }
    bottom
}

fn line(drawing: &mut Drawing, plot: &Plot, series: &Series, (place, of): (usize, usize), is_scatter: bool) {
    let ink = palette::run(place);
    for piece in series.points.split(|point| !point.y.is_finite()).filter(|_| !is_scatter) {
        let piece = Vec::from_iter(piece.iter().map(|point| plot.at(point.x, point.y)));
        drawing.dashes(&piece, DASHES[place % DASHES.len()], 1.4, ink);
    }
    let points = Vec::from_iter(series.points.iter().filter(|point| point.y.is_finite()));
    let every = if is_scatter { 1 } else { points.len().div_ceil(MARKERS).max(1) };
    // Series that run together have their markers in different places.
    for point in points.iter().skip(every * place / of).step_by(every) {
        if let Some((low, high)) = point.interval {
            drawing.line(vec![plot.at(point.x, low), plot.at(point.x, high)], 1.0, ink);
        }
        marker(drawing, plot.at(point.x, point.y), place, if is_scatter { 0.55 } else { 1.0 });
    }
}

fn marker(drawing: &mut Drawing, (x, y): (f64, f64), place: usize, size: f64) {
    let (corners, turn, is_filled) = SHAPES[place % SHAPES.len()];
    let radius = size * if corners > 4 { 3.4 } else { 4.6 };
    let outline = |radius: f64| {
        let angles =
            (0..corners).map(|at| (turn + f64::from(at) / f64::from(corners)) * std::f64::consts::TAU);
        angles.map(|angle| (x + radius * angle.cos(), y + radius * angle.sin())).collect()
    };
    drawing.shapes.push(Shape::Polygon(outline(radius), palette::run(place)));
    drawing.shapes.extend((!is_filled).then(|| Shape::Polygon(outline(0.55 * radius), palette::PAPER)));
}

/// An axis that holds these values. A vertical one begins at 0, and ends at a round value.
fn scale(axis: &Axis, values: impl Iterator<Item = f64>, pixels: (f64, f64), is_vertical: bool) -> Scale {
    let values = values.filter(|value| value.is_finite());
    if axis.is_logarithmic {
        return Scale::logarithmic(logarithmic_bounds(values), pixels);
    }
    let (low, high) = values.fold((f64::MAX, f64::MIN), |(low, high), one| (low.min(one), high.max(one)));
    let margin = if high > low { (high - low) / 30.0 } else { 1.0 };
    Scale::linear(if is_vertical { (0.0, round_up(high, 4)) } else { (low - margin, high + margin) }, pixels)
}

fn ticks(axis: &Axis, scale: &Scale, count: usize) -> impl Iterator<Item = f64> {
    let decades = || decade_ticks(scale.values()).into_iter().filter(|tick| tick.1).map(|tick| tick.0);
    if axis.is_logarithmic { decades().collect() } else { linear_ticks(scale.values(), count) }.into_iter()
}

/// At most five characters, which fit beside a panel.
fn number(value: f64) -> String {
    match value.abs() {
        1e6.. => plot::plain(value / 1e6) + "M",
        1e4.. => plot::plain(value / 1e3) + "k",
        _ => plot::plain(value),
    }
}

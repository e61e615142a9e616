//! One panel: axes, grid, bands, and a legend above.

use evaluation_analysis::failover::Failover;
use evaluation_drawing::{
    data::{Axis, Panel, linear},
    drawing::{Anchor, Drawing, Text, WIDTH},
    font::text_width,
    palette::{self, Ink},
};
use loadgen_record::{
    quantity::{duration, thousands},
    read::escape,
};

use super::scale::{Scale, decade_ticks, linear_ticks, logarithmic_ticks};

/// If there are more faults, they get no lines and words, which would cover the data.
pub const MANY_FAULTS: usize = 24;

/// The left edge of panels. The labels of the axis are to the left of it.
pub const LEFT: f64 = 76.0;
/// Where panels end, right.
pub const RIGHT: f64 = WIDTH - 36.0;

/// More characters fit into no title, however narrow they are.
const MAX_LETTERS: usize = 600;

/// How one entry of a legend looks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    /// A filled square.
    Fill,
    /// A line.
    Line,
    /// A dashed line.
    Dashes,
    /// A point.
    Dot,
    /// A ring around a point.
    Ring,
}

/// A panel with both its axes.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Plot {
    /// The horizontal axis.
    pub x: Scale,
    /// The vertical axis.
    pub y: Scale,
}

impl Plot {
    /// The position of a pair of values.
    pub fn at(&self, x: f64, y: f64) -> (f64, f64) {
        (self.x.at(x), self.y.at(y))
    }

    /// The upper and lower edge, pixels.
    pub fn edges(&self) -> (f64, f64) {
        let (bottom, top) = self.y.pixels();
        (top, bottom)
    }

    /// Horizontal grid lines of a linear axis with their labels.
    pub fn linear_grid(&self, drawing: &mut Drawing, count: usize, label: impl Fn(f64) -> String) {
        for tick in linear_ticks(self.y.values(), count) {
            self.grid_line(drawing, tick, Some(label(tick)));
        }
    }

    /// Horizontal grid lines of a logarithmic axis with their labels.
    pub fn logarithmic_grid(&self, drawing: &mut Drawing, label: impl Fn(f64) -> String) {
        for (tick, written) in logarithmic_ticks(self.y.values()) {
            self.grid_line(drawing, tick, written.then(|| label(tick)));
        }
    }

    /// The same for a low panel, which has space for few labels.
    pub fn decade_grid(&self, drawing: &mut Drawing, label: impl Fn(f64) -> String) {
        for (tick, written) in decade_ticks(self.y.values()) {
            self.grid_line(drawing, tick, written.then(|| label(tick)));
        }
    }

    /// One horizontal grid line. Without a label, it is fainter.
    pub fn grid_line(&self, drawing: &mut Drawing, value: f64, label: Option<String>) {
        let y = self.y.at(value);
        let (left, right) = self.x.pixels();
        let ink = if label.is_some() { palette::GRID } else { palette::GRID.thin(0.5) };
        drawing.line(vec![(left, y), (right, y)], 1.0, ink);
        if let Some(label) = label {
            drawing.say(label, (left - 8.0, y + 4.0), Anchor::End, palette::QUIET);
        }
    }

    /// Vertical grid lines of a logarithmic axis; their labels are those of [`duration_axis`].
    pub fn upright_grid(&self, drawing: &mut Drawing) {
        let (top, bottom) = self.edges();
        for (tick, written) in logarithmic_ticks(self.x.values()) {
            let ink = if written { palette::GRID } else { palette::GRID.thin(0.5) };
            drawing.line(vec![(self.x.at(tick), top), (self.x.at(tick), bottom)], 1.0, ink);
        }
    }

    /// Left and lower edge.
    pub fn frame(&self, drawing: &mut Drawing) {
        let (left, right) = self.x.pixels();
        let (top, bottom) = self.edges();
        drawing.line(vec![(left, top), (left, bottom), (right, bottom)], 1.0, palette::FRAME);
    }

    /// A vertical line from edge to edge.
    pub fn upright(&self, drawing: &mut Drawing, x: f64, dashed: bool, ink: Ink) {
        let (top, bottom) = self.edges();
        let points = [(self.x.at(x), top), (self.x.at(x), bottom)];
        if dashed {
            drawing.dashes(&points, (4.0, 4.0), 1.0, ink);
        } else {
            drawing.line(points.to_vec(), 1.2, ink);
        }
    }

    /// Shades a stretch of the panel.
    pub fn band(&self, drawing: &mut Drawing, (from, to): (f64, f64), ink: Ink) {
        let (top, bottom) = self.edges();
        let (left, right) = (self.x.at(from), self.x.at(to));
        if right > left {
            drawing.rect(left, top, right, bottom, ink);
        }
    }
}

/// A time axis under the lowest panel.
pub fn time_axis(drawing: &mut Drawing, x: &Scale, y: f64, label: &str) {
    for tick in linear_ticks(x.values(), 12) {
        let at = x.at(tick);
        drawing.line(vec![(at, y), (at, y + 5.0)], 1.0, palette::FRAME);
        drawing.say(plain(tick), (at, y + 19.0), Anchor::Middle, palette::QUIET);
    }
    let (left, right) = x.pixels();
    drawing.say(label, ((left + right) / 2.0, y + 38.0), Anchor::Middle, palette::QUIET);
}

/// A logarithmic axis of durations, ms, under a panel.
pub fn duration_axis(drawing: &mut Drawing, x: &Scale, y: f64, label: &str) {
    for (tick, written) in logarithmic_ticks(x.values()) {
        let at = x.at(tick);
        drawing.line(vec![(at, y), (at, y + if written { 5.0 } else { 3.0 })], 1.0, palette::FRAME);
        if written {
            drawing.say(duration(tick), (at, y + 19.0), Anchor::Middle, palette::QUIET);
        }
    }
    let (left, right) = x.pixels();
    drawing.say(label, ((left + right) / 2.0, y + 38.0), Anchor::Middle, palette::QUIET);
}

/// A number without unnecessary digits.
pub fn plain(value: f64) -> String {
    let text = format!("{value:.3}");
    let text = text.trim_end_matches('0').trim_end_matches('.');
    if text == "-0" { "0".to_owned() } else { text.to_owned() }
}

/// The title of a figure, which states its result, and smaller lines below it. Returns the last baseline.
pub fn title(drawing: &mut Drawing, result: &str, details: &[String]) -> f64 {
    let mut letters = result.chars();
    let result = String::from_iter(letters.next().into_iter().flat_map(char::to_uppercase).chain(letters));
    let mut y = 6.0;
    for line in wrap(&result, 17.0, true, RIGHT - LEFT) {
        y += 23.0;
        drawing.head(line, (LEFT, y), 17.0);
    }
    for line in details.iter().flat_map(|detail| wrap(detail, 12.0, false, RIGHT - LEFT)) {
        y += 18.0;
        drawing.say(line, (LEFT, y), Anchor::Start, palette::QUIET);
    }
    y
}

/// Breaks a text into lines of this width. What does not fit into three is left out.
pub fn wrap(text: &str, size: f64, bold: bool, width: f64) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in escape::line(&String::from_iter(text.chars().take(MAX_LETTERS))).split_terminator(' ') {
        match lines.last_mut().filter(|line| text_width(&format!("{line} {word}"), size, bold) <= width) {
            Some(line) => *line += &format!(" {word}"),
            None => lines.push(word.to_owned()),
        }
    }
    if lines.len() > 3 {
        let rest = lines.split_off(2).join(" ");
        lines.push(rest);
    }
    lines.iter().map(|line| shortened(line, size, bold, width)).collect()
}

/// As much of a text as fits this width, pixels. Users' names can have any length.
pub fn shortened(text: &str, size: f64, bold: bool, width: f64) -> String {
    let mut text = escape::line(&String::from_iter(text.chars().take(MAX_LETTERS)));
    while text_width(&text, size, bold) > width && text != "…" {
        text.truncate(text.trim_end_matches('…').trim_end().len());
        text.pop();
        text.push('…');
    }
    text
}

/// The labels of an axis of rates.
pub fn count(value: f64) -> String {
    if value.fract() == 0.0 { thousands(value as u64) } else { plain(value) }
}

/// A panel's heading at the left and its legend at the right of one line.
pub fn heading(drawing: &mut Drawing, y: f64, title: &str, entries: &[(Mark, Ink, &str)]) {
    heading_between(drawing, (LEFT, RIGHT), y, title, entries);
}

/// The same for a panel between these edges.
pub fn heading_between(
    drawing: &mut Drawing,
    (left, right): (f64, f64),
    y: f64,
    title: &str,
    entries: &[(Mark, Ink, &str)],
) {
    drawing.head(title, (left, y), 13.0);
    let mut x = right;
    for (mark, ink, label) in entries.iter().rev() {
        let text = Text {
            text: (*label).to_owned(),
            x,
            y,
            size: 12.0,
            bold: false,
            anchor: Anchor::End,
            ink: palette::TEXT,
        };
        let (begins, _) = text.extent();
        drawing.text(text);
        let (to, from, middle) = (begins - 6.0, begins - 24.0, y - 4.5);
        match mark {
            Mark::Fill => drawing.rect(to - 12.0, middle - 6.0, to, middle + 6.0, *ink),
            Mark::Line => drawing.line(vec![(from, middle), (to, middle)], 2.2, *ink),
            Mark::Dashes => drawing.dashes(&[(from, middle), (to, middle)], (4.5, 2.5), 1.6, *ink),
            Mark::Dot => drawing.dot((to - 5.0, middle), 4.0, *ink),
            Mark::Ring => ring(drawing, (to - 6.0, middle), 6.0, *ink),
        }
        x = from - 16.0;
    }
}

/// An empty circle.
pub fn ring(drawing: &mut Drawing, (x, y): (f64, f64), radius: f64, ink: Ink) {
    let angles = (0..=24).map(|step| f64::from(step) * std::f64::consts::TAU / 24.0);
    drawing.line(
        angles.map(|angle| (x + radius * angle.cos(), y + radius * angle.sin())).collect(),
        1.6,
        ink,
    );
}

/// Shades the warm-up and faults over the height of a panel. A fault begins with a line, and its healing is a dashed
/// one. If
/// there are many faults, they are only shaded.
pub fn shade(drawing: &mut Drawing, plot: &Plot, warmups: &[(f64, f64)], failovers: &[Failover]) {
    for &warmup in warmups {
        plot.band(drawing, warmup, palette::QUIET.thin(0.10));
    }
    for fault in failovers {
        let to = fault.healed_s.unwrap_or(f64::INFINITY);
        plot.band(drawing, (fault.asked_s, to), palette::FAULT.thin(0.10));
        if failovers.len() > MANY_FAULTS {
            continue;
        }
        plot.upright(drawing, fault.asked_s, false, palette::FAULT.thin(0.8));
        if fault.healed_s.is_some() {
            plot.upright(drawing, to, true, palette::FAULT.thin(0.8));
        }
    }
}

/// Begins to note the points of a panel over the time of a run with these faults.
pub fn over_time<'a>(drawing: &'a mut Drawing, y: Axis, failovers: &[Failover]) -> &'a mut Panel {
    let panel = drawing.panel(linear("time (s)"), y);
    let span = |fault: &Failover| (fault.asked_s, fault.healed_s.unwrap_or(f64::INFINITY));
    panel.spans.extend(failovers.iter().map(|fault| ("fault".to_owned(), span(fault))));
    panel
}

/// The legend of a node's line. There are too many nodes for colours alone.
pub fn node_mark(place: usize) -> Mark {
    if place % palette::NODES.len() < palette::NODES.len() / 2 { Mark::Line } else { Mark::Dashes }
}

/// Draws a piece of that line.
pub fn node_line(drawing: &mut Drawing, mut points: Vec<(f64, f64)>, width: f64, place: usize) {
    match node_mark(place) {
        Mark::Dashes if points.len() > 1 => drawing.dashes(&points, (6.0, 3.0), width, palette::node(place)),
        _ => drawing.piece(&mut points, width, palette::node(place)),
    }
}

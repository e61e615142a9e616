//! Cumulative distributions for faults of the same type, with one panel per type and a common axis.

use evaluation_analysis::{assessment::Assessment, failover::KindFigures};
use evaluation_drawing::{
    data::{linear, logarithmic},
    drawing::Drawing,
    palette::{self, Ink},
};
use loadgen_record::{quantity::time, read::RunDirectory, statistics::Distribution};

use super::{
    Sketch,
    plot::{self, LEFT, Mark, Plot, RIGHT},
    scale::{Scale, logarithmic_bounds},
    strip::{Note, Strip},
};

/// With fewer faults, no distribution is drawn. Each fault would be a step of more than a tenth, and the worst one
/// would be the
/// 90th percentile.
pub const LEAST: usize = 10;

const HEIGHT: f64 = 230.0;
/// The marked quantiles.
pub const MARKS: [(&str, f64); 3] = [("median", 0.5), ("p99", 0.99), ("worst", 1.0)];

/// A curve of a panel.
pub struct Curve<'a> {
    /// Its name in the table of points.
    pub name: String,
    /// The values of the curve.
    pub values: &'a Distribution,
    /// The colour of the curve.
    pub ink: Ink,
    /// Whether it is an additional curve, drawn less prominently.
    pub dashed: bool,
    /// The prefix of its marks. `None` if it has no marks.
    pub marks: Option<String>,
}

/// A panel with the curves of one type of fault.
pub struct Panel<'a> {
    /// The group of its faults.
    pub kind: &'a str,
    /// The heading of the panel.
    pub title: String,
    /// The entries of the legend.
    pub legend: Vec<(Mark, Ink, String)>,
    /// The curves, in the order of painting.
    pub curves: Vec<Curve<'a>>,
    /// The ends of the intervals of some medians, in the colours of their curves.
    pub medians: Vec<((f64, f64), Ink)>,
}

/// Whether there are enough faults of a kind.
pub fn is_drawn(kind: &KindFigures) -> bool {
    kind.faults >= LEAST
}

pub(super) fn sketch(_: &RunDirectory, Assessment { kinds, .. }: &Assessment) -> Vec<Sketch> {
    let caption = format!("CDF of downtime and election time, by fault type: {}.", result(kinds));
    draw(kinds).map(|drawing| Sketch::new("ecdf", caption, drawing)).into_iter().collect()
}

/// A panel for each kind with enough faults; `None` if there is none.
fn draw(kinds: &[KindFigures]) -> Option<Drawing> {
    let panels: Vec<Panel<'_>> = kinds.iter().filter(|kind| is_drawn(kind)).map(panel).collect();
    (!panels.is_empty()).then(|| {
        let mut drawing = Drawing::default();
        let details =
            "Each step is one fault; the curves show the share of the faults with at most this duration";
        let y = plot::title(&mut drawing, &result(kinds), &[details.to_owned()]);
        stack(&mut drawing, y + 30.0, &panels);
        drawing
    })
}

/// `downtime after kill, 100 faults: median 12 ms, p99 45 ms, worst 51 ms`.
fn result(kinds: &[KindFigures]) -> String {
    let sentences = kinds.iter().filter(|kind| is_drawn(kind)).map(|kind| {
        let marks =
            Vec::from_iter(marks(&kind.unavailable).map(|(name, _, ms)| format!("{name} {}", words(ms))));
        format!("{}, {} faults: {}", kind.kind, kind.faults, marks.join(", "))
    });
    format!("downtime after {}", Vec::from_iter(sentences).join("; "))
}

fn panel(kind: &KindFigures) -> Panel<'_> {
    let entry = |mark, ink, name: &str, values: &Distribution| {
        let text = match values.endless() {
            0 => format!("{name} (n = {})", values.count()),
            n => format!("{name} (n = {}; {n} did not end)", values.count()),
        };
        (mark, ink, text)
    };
    let (mut legend, mut curves) = (Vec::new(), Vec::new());
    for (name, values, ink) in [
        ("downtime, at least", &kind.unavailable, palette::DOWNTIME),
        ("noise", &kind.noise, palette::QUIET),
        ("election, at least", &kind.elect_at_least, palette::PHASES[1]),
    ] {
        let dashed = !curves.is_empty();
        if values.count() > 0 {
            legend.push(entry(if dashed { Mark::Dashes } else { Mark::Line }, ink, name, values));
            curves.push(Curve {
                name: name.to_owned(),
                values,
                ink,
                dashed,
                marks: (!dashed).then(String::new),
            });
        }
    }
    Panel {
        kind: &kind.kind,
        title: format!("{}: {} faults", kind.kind, kind.faults),
        legend,
        curves,
        medians: Vec::new(),
    }
}

/// Draws panels over a common axis, starting at `top`. Returns the height of the drawing.
pub fn stack(drawing: &mut Drawing, top: f64, panels: &[Panel<'_>]) {
    let values = panels.iter().flat_map(|panel| &panel.curves).flat_map(|curve| curve.values.sorted());
    let bounds = logarithmic_bounds(values.copied().filter(|value| value.is_finite()));
    let x = Scale::logarithmic(bounds, (LEFT, RIGHT));
    let mut y = top;
    for panel in panels {
        let bottom = chart(drawing, y, panel, x);
        plot::duration_axis(drawing, &x, bottom, "duration (log scale)");
        y = bottom + 80.0;
    }
    drawing.height = y - 30.0;
}

/// Draws a panel. Returns its lower edge.
fn chart(drawing: &mut Drawing, y: f64, panel: &Panel<'_>, x: Scale) -> f64 {
    let legend: Vec<(Mark, Ink, &str)> =
        panel.legend.iter().map(|(mark, ink, text)| (*mark, *ink, text.as_str())).collect();
    plot::heading(drawing, y, &panel.title, &legend);
    let notes: Vec<Note> = panel.curves.iter().flat_map(notes).collect();
    let strip = Strip::place(&notes, &x);
    let top = y + 12.0 + strip.height();
    let plot = Plot { x, y: Scale::linear((0.0, 100.0), (top + HEIGHT, top)) };
    plot.linear_grid(drawing, 5, |part| format!("{part:.0} %"));
    plot.upright_grid(drawing);
    strip.draw(drawing, y + 9.0, &plot);
    for ((low, high), ink) in &panel.medians {
        drawing.line(vec![plot.at(*low, 50.0), plot.at(*high, 50.0)], 6.0, ink.thin(0.4));
    }
    for curve in &panel.curves {
        let points =
            Vec::from_iter(steps(curve.values, x.values().1).into_iter().map(|(x, y)| plot.at(x, y)));
        if curve.dashed {
            drawing.dashes(&points, (6.0, 3.5), 1.6, curve.ink);
        } else {
            drawing.line(points, 2.2, curve.ink);
        }
        if curve.marks.is_some() {
            for (_, q, ms) in marks(curve.values).filter(|(.., ms)| ms.is_finite()) {
                drawing.dot(plot.at(ms, q * 100.0), 4.5, curve.ink);
            }
        }
    }
    plot.frame(drawing);
    let noted = drawing
        .panel(logarithmic("duration (ms)"), linear(format!("{}: share of the faults (%)", panel.kind)));
    for curve in &panel.curves {
        noted.add(&curve.name, steps(curve.values, x.values().1));
    }
    top + HEIGHT
}

/// The marks of a curve, as far as they exist.
fn notes(curve: &Curve<'_>) -> Vec<Note> {
    let Some(before) = &curve.marks else { return Vec::new() };
    let note = |(name, _, ms): (&str, f64, f64)| Note {
        from: ms,
        to: ms,
        text: format!("{before}{name} {}", time(ms)),
        bracket: false,
        ink: curve.ink,
    };
    marks(curve.values).filter(|(.., ms)| ms.is_finite()).map(note).collect()
}

/// The quantiles of which there are enough faults, with their values. Of a few, only the median says anything.
fn marks(values: &Distribution) -> impl Iterator<Item = (&'static str, f64, f64)> {
    let marks = MARKS.into_iter().take(if values.count() < LEAST { 1 } else { MARKS.len() });
    marks.filter_map(|(name, q)| Some((name, q, values.supported_quantile(q)?)))
}

fn words(ms: f64) -> String {
    if ms.is_finite() { time(ms) } else { "never ended".to_owned() }
}

/// The steps of a curve, from 0 to the percentage that ended. If some did not end, it continues to `right`.
fn steps(values: &Distribution, right: f64) -> Vec<(f64, f64)> {
    let count = values.count() as f64;
    let mut points = Vec::with_capacity(2 * values.count() + 1);
    let mut part = 0.0;
    for (place, &value) in values.sorted().iter().enumerate() {
        if value.is_infinite() {
            points.push((right, part));
            break;
        }
        points.push((value, part));
        part = (place + 1) as f64 / count * 100.0;
        points.push((value, part));
    }
    points
}

//! Draws a counter-example.
//!
//! A drawing has no ids, styles or background, and its text has the colour of the page. So a page can have many, in a
//! light or a dark theme.

use std::collections::BTreeMap;

use crate::{
    Anomaly, Dependency, Operation, Type,
    analysis::{MAX_DRAWN, moment},
    value::shorten,
};

const WIDTH: usize = 860;
const MARGIN: usize = 10;
/// The width of a character, rounded up.
const CHARACTER: usize = 8;
const LINE: usize = 17;
const GREY: &str = "#888888";
const BLUE: &str = "#3d8bd9";
const GREEN: &str = "#2e9e6b";
const AMBER: &str = "#c98a12";
const RED: &str = "#e0554d";

impl Anomaly {
    /// The counter-example as an `<svg>` element: a graph for a cycle, and otherwise bars on a time axis.
    pub fn svg(&self) -> String {
        let mut canvas = Canvas::default();
        let drawn = &self.operations[..self.operations.len().min(MAX_DRAWN)];
        let mut height =
            if self.edges.is_empty() { canvas.timeline(drawn) } else { canvas.cycle(self, drawn) };
        if drawn.len() < self.operations.len() {
            height += LINE;
            canvas.text(MARGIN, height, "", &format!("and {} more", self.operations.len() - drawn.len()));
        }
        let (height, title) = (height + MARGIN, escape(&format!("{}: {}", self.name, self.explanation)));
        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" role=\"img\" width=\"{WIDTH}\" height=\"{height}\" \
             viewBox=\"0 0 {WIDTH} {height}\" font-family=\"ui-monospace, 'DejaVu Sans Mono', monospace\" \
             font-size=\"13\" fill=\"currentColor\"><title>{title}</title>{}</svg>",
            canvas.0
        )
    }
}

fn escape(text: &str) -> String {
    shorten(text, usize::MAX)
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
}

/// As much of a text as fits between two positions.
fn fit(text: &str, left: usize, right: usize) -> String {
    shorten(text, (right - left) / CHARACTER)
}

fn outcome_colour(outcome: Type) -> &'static str {
    match outcome {
        Type::Ok => BLUE,
        Type::Fail => RED,
        Type::Invoke | Type::Info => AMBER,
    }
}

#[derive(Default)]
struct Canvas(String);

impl Canvas {
    fn text(&mut self, x: usize, y: usize, attributes: &str, text: &str) {
        self.0 += &format!(r#"<text x="{x}" y="{y}" {attributes}>{}</text>"#, escape(text));
    }

    fn path(&mut self, path: &str, colour: &str, attributes: &str) {
        self.0 += &format!(r#"<path d="{path}" fill="none" stroke="{colour}" {attributes}/>"#);
    }

    fn shape(&mut self, [x, y, width, height]: [usize; 4], opacity: f32, operation: &Operation) {
        let colour = outcome_colour(operation.outcome);
        self.0 += &format!(
            "<rect x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{height}\" rx=\"3\" fill=\"{colour}\" \
             fill-opacity=\"{opacity}\" stroke=\"{colour}\"><title>{}</title></rect>",
            escape(&operation.to_string())
        );
    }

    /// Draws a row for each operation, grouped by process. Returns the height.
    fn timeline(&mut self, operations: &[Operation]) -> usize {
        const ROW: usize = 44;
        let (left, right) = (170, WIDTH - MARGIN);
        // Events are evenly spaced: their order matters, and an operation may be a millionth as long as a gap.
        let ends = |one: &Operation| {
            [Some((one.start_index, one.start)), one.end_index.map(|index| (index, one.end))]
        };
        let events: BTreeMap<u64, Option<u64>> = operations.iter().flat_map(ends).flatten().collect();
        let step = (right - left - 50) / events.len().max(1);
        let x = |index: u64| left + 50 + step * events.range(..index).count();
        let bottom = MARGIN + ROW * operations.len();
        for (at, (index, time)) in events.iter().enumerate() {
            self.path(&format!("M{} {MARGIN}V{}", x(*index), bottom + 5), GREY, r#"stroke-opacity="0.25""#);
            if at % 100_usize.div_ceil(step.max(1)) == 0 && x(*index) + 45 < WIDTH {
                self.text(
                    x(*index),
                    bottom + 18,
                    r#"text-anchor="middle" font-size="11""#,
                    &moment(*time, *index),
                );
            }
        }
        self.path(&format!("M{left} {bottom}H{right}m-7 -4l7 4l-7 4"), GREY, "");
        self.text(MARGIN, bottom + 18, r#"font-size="11" opacity="0.75""#, "time, not to scale");

        let mut rows: Vec<&Operation> = operations.iter().collect();
        rows.sort_by_key(|one| {
            (operations.iter().position(|first| first.process == one.process), one.start_index)
        });
        for (row, operation) in rows.iter().enumerate() {
            let top = MARGIN + ROW * row;
            if row == 0 || rows[row - 1].process != operation.process {
                self.path(&format!("M{MARGIN} {top}H{right}"), GREY, r#"stroke-opacity="0.4""#);
                let process = fit(&format!("process {}", operation.process), MARGIN, left);
                self.text(MARGIN, top + LINE, r#"font-weight="bold""#, &process);
            }
            if let Some(node) = &operation.node {
                self.text(MARGIN, top + 2 * LINE, "", &fit(&format!("on {node}"), MARGIN, left));
            }
            // An operation of unknown outcome may take effect at any later time.
            let start = x(operation.start_index);
            let end = operation.end_index.filter(|_| operation.outcome != Type::Info).map_or(right, x);
            self.shape([start, top + 24, end.saturating_sub(start), 12], 0.6, operation);
            let label = fit(&format!("{} ({})", operation.text, operation.outcome.name()), left, right);
            self.text(start.min(right - CHARACTER * label.chars().count()), top + LINE, "", &label);
        }
        bottom + 20
    }

    /// Draws the transactions one below the other, and the last edge back to the top. Returns the height.
    fn cycle(&mut self, anomaly: &Anomaly, operations: &[Operation]) -> usize {
        const GAP: usize = 44;
        let (left, right, arrow) = (50, WIDTH - MARGIN, 80);
        let mut top = MARGIN;
        for (at, (operation, edge)) in operations.iter().zip(&anomaly.edges).enumerate() {
            let text: Vec<char> = operation.text.chars().collect();
            let lines = text.chunks((right - left - 2 * MARGIN) / CHARACTER);
            let height = LINE * (lines.len() + 1) + MARGIN;
            self.shape([left, top, right - left, height], 0.12, operation);
            let heading = format!("T{}: {} ({})", at + 1, operation.who(), operation.how());
            self.text(
                left + MARGIN,
                top + LINE,
                r#"font-weight="bold""#,
                &fit(&heading, left + MARGIN, right),
            );
            for (row, line) in lines.enumerate() {
                self.text(left + MARGIN, top + LINE * (row + 2), "", &String::from_iter(line));
            }
            top += height;
            let colour = match edge.kind {
                Dependency::Ww => BLUE,
                Dependency::Wr => GREEN,
                Dependency::Rw => RED,
                Dependency::Realtime => AMBER,
            };
            let path = match edge.to {
                0 => format!("M{arrow} {top}v{}H20V{}H{}m-8 -5l8 5l-8 5", GAP / 2, MARGIN + 20, left - 2),
                _ => format!("M{arrow} {top}v{}m-5 -8l5 8l5 -8", GAP - 2),
            };
            self.path(&path, colour, r#"stroke-width="2""#);
            let (kind, y) = (edge.kind.name(), top + GAP / 2 + 4);
            self.text(arrow + 14, y, &format!(r#"font-weight="bold" fill="{colour}""#), kind);
            let x = arrow + 22 + CHARACTER * kind.len();
            self.text(x, y, "", &fit(&edge.label, x, right));
            top += GAP;
        }
        top - MARGIN
    }
}

//! A drawing: shapes in the order of painting, with positions in pixels. `paint` turns it into a picture.

use loadgen_record::read::escape;

use crate::{
    data::{Axis, Panel},
    palette::Ink,
};

/// How wide a figure for a screen is, pixels.
pub const WIDTH: f64 = 1200.0;

/// The position of a text relative to its point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Anchor {
    /// The text begins at the point.
    Start,
    /// The text is centred on the point.
    Middle,
    /// The text ends at the point.
    End,
}

/// A text; its point lies on the baseline.
#[derive(Debug, Clone, PartialEq)]
pub struct Text {
    /// The text itself.
    pub text: String,
    /// The horizontal position, pixels.
    pub x: f64,
    /// The vertical position of the baseline, pixels from the top.
    pub y: f64,
    /// Height of its letter M-square (em), pixels.
    pub size: f64,
    /// Whether the letters are bold.
    pub bold: bool,
    /// How the text is aligned with its point.
    pub anchor: Anchor,
    /// The colour of the letters.
    pub ink: Ink,
}

impl Text {
    /// Its left and right edge.
    pub fn extent(&self) -> (f64, f64) {
        let width = crate::font::text_width(&self.text, self.size, self.bold);
        match self.anchor {
            Anchor::Start => (self.x, self.x + width),
            Anchor::Middle => (self.x - width / 2.0, self.x + width / 2.0),
            Anchor::End => (self.x - width, self.x),
        }
    }
}

/// A shape of a drawing.
#[derive(Debug, Clone, PartialEq)]
pub enum Shape {
    /// A filled rectangle: left, top, right, bottom.
    Rect([f64; 4], Ink),
    /// A filled polygon.
    Polygon(Vec<(f64, f64)>, Ink),
    /// An open line of a width.
    Line(Vec<(f64, f64)>, f64, Ink),
    /// A filled circle: centre, radius.
    Dot((f64, f64), f64, Ink),
    /// A line of text.
    Text(Text),
}

/// A figure before it is painted.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Drawing {
    /// How high it is, pixels.
    pub height: f64,
    /// Its shapes, in the order of painting.
    pub shapes: Vec<Shape>,
    /// The points that the shapes show.
    pub panels: Vec<Panel>,
    /// What must be read with these points.
    pub remarks: Vec<String>,
}

impl Drawing {
    /// Begins to note the points of a further panel.
    pub fn panel(&mut self, x: Axis, y: Axis) -> &mut Panel {
        let (series, spans) = (Vec::new(), Vec::new());
        self.panels.push_mut(Panel { x, y, series, spans, is_scatter: false, is_minor: false })
    }

    /// Adds a filled rectangle.
    pub fn rect(&mut self, x0: f64, y0: f64, x1: f64, y1: f64, ink: Ink) {
        self.shapes.push(Shape::Rect([x0, y0, x1, y1], ink));
    }

    /// Adds a line through these points.
    pub fn line(&mut self, points: Vec<(f64, f64)>, width: f64, ink: Ink) {
        self.shapes.push(Shape::Line(points, width, ink));
    }

    /// A dashed line: `on` pixels drawn, `off` pixels left out.
    pub fn dashes(&mut self, points: &[(f64, f64)], (on, off): (f64, f64), width: f64, ink: Ink) {
        let (mut left, mut drawing) = (on, true);
        let mut dash: Vec<(f64, f64)> = points.first().copied().into_iter().collect();
        for pair in points.windows(2) {
            let ((mut x, mut y), (to_x, to_y)) = (pair[0], pair[1]);
            loop {
                let rest = (to_x - x).hypot(to_y - y);
                if rest < left {
                    left -= rest;
                    dash.push((to_x, to_y));
                    break;
                }
                x += (to_x - x) * left / rest;
                y += (to_y - y) * left / rest;
                dash.push((x, y));
                if drawing {
                    self.line(std::mem::take(&mut dash), width, ink);
                }
                dash = vec![(x, y)];
                drawing = !drawing;
                left = if drawing { on } else { off };
            }
        }
        if drawing && dash.len() > 1 {
            self.line(dash, width, ink);
        }
    }

    /// Adds a filled circle.
    pub fn dot(&mut self, at: (f64, f64), radius: f64, ink: Ink) {
        self.shapes.push(Shape::Dot(at, radius, ink));
    }

    /// Adds a piece of a line between two gaps, or a dot if it has one point. Empties `piece`.
    pub fn piece(&mut self, piece: &mut Vec<(f64, f64)>, width: f64, ink: Ink) {
        match piece.as_slice() {
            [] => {}
            [lone] => self.dot(*lone, width, ink),
            _ => self.line(piece.clone(), width, ink),
        }
        piece.clear();
    }

    /// Adds a line of text.
    pub fn text(&mut self, mut text: Text) {
        // XML cannot contain control characters.
        text.text = escape::line(&text.text);
        self.shapes.push(Shape::Text(text));
    }

    /// Adds a line of text in the usual size.
    pub fn say(&mut self, text: impl Into<String>, (x, y): (f64, f64), anchor: Anchor, ink: Ink) {
        self.text(Text { text: text.into(), x, y, size: 12.0, bold: false, anchor, ink });
    }

    /// Adds a bold line of text.
    pub fn head(&mut self, text: impl Into<String>, (x, y): (f64, f64), size: f64) {
        self.text(Text {
            text: text.into(),
            x,
            y,
            size,
            bold: true,
            anchor: Anchor::Start,
            ink: crate::palette::TEXT,
        });
    }
}

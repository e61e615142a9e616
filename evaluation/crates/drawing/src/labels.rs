//! Keeps lines out of labels.

use crate::drawing::{Drawing, Shape};

/// The free space around a label, pixels.
const MARGIN: f64 = 1.5;

type Point = (f64, f64);

impl Drawing {
    /// Interrupts every line where it would cross a label.
    pub fn clear_labels(&mut self) {
        let boxes = Vec::from_iter(self.shapes.iter().filter_map(|shape| {
            let Shape::Text(text) = shape else { return None };
            let (left, right) = text.extent();
            Some([left - MARGIN, text.y - 0.76 * text.size - MARGIN, right + MARGIN, text.y + MARGIN])
        }));
        for shape in std::mem::take(&mut self.shapes) {
            let Shape::Line(points, width, ink) = shape else {
                self.shapes.push(shape);
                continue;
            };
            let mut piece = Vec::from_iter(points.first().copied());
            for &[from, to] in points.array_windows() {
                let at = |share: f64| (from.0 + share * (to.0 - from.0), from.1 + share * (to.1 - from.1));
                let mut hidden = Vec::from_iter(boxes.iter().filter_map(|edges| inside(from, to, edges)));
                hidden.sort_by(|a, b| a.0.total_cmp(&b.0));
                let mut done = 0.0;
                for (begin, end) in hidden {
                    piece.extend((begin > done).then(|| at(begin)));
                    done = end.max(done);
                    let before = std::mem::replace(&mut piece, vec![at(done)]);
                    self.shapes.extend((before.len() > 1).then_some(Shape::Line(before, width, ink)));
                }
                piece.extend((done < 1.0).then_some(to));
            }
            self.shapes.extend((piece.len() > 1).then_some(Shape::Line(piece, width, ink)));
        }
    }
}

/// The part of a segment that lies in a box, as shares of its length (Liang and Barsky).
fn inside(from: Point, to: Point, &[left, top, right, bottom]: &[f64; 4]) -> Option<(f64, f64)> {
    let (mut begin, mut end) = (0.0_f64, 1.0_f64);
    for (start, length, low, high) in
        [(from.0, to.0 - from.0, left, right), (from.1, to.1 - from.1, top, bottom)]
    {
        if length == 0.0 {
            (low < start && start < high).then_some(())?;
        } else {
            let [a, b] = [low, high].map(|edge| (edge - start) / length);
            (begin, end) = (begin.max(a.min(b)), end.min(a.max(b)));
        }
    }
    (begin < end).then_some((begin, end))
}

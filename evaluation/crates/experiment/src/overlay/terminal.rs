//! The table, for a terminal.

use std::{fmt::Write, path::Path};

use evaluation_report::terminal::table;
use evaluation_run::escape::line;

use super::Overlay;

/// Runs, differences, the table, and the path of the page.
pub fn render(overlay: &Overlay, html: &Path) -> String {
    let mut out = String::new();
    // Writing to a string cannot fail.
    for layer in &overlay.layers {
        let _ = writeln!(out, "{}: {}", line(&layer.label()), layer.assessment.judgement.verdict.name());
    }
    for (title, list) in overlay.differences.listed() {
        let _ = writeln!(out, "\n{title}");
        for difference in list {
            let _ = writeln!(out, "  - {}", line(difference));
        }
    }
    if let Some(caveat) = overlay.caveat() {
        let _ = writeln!(out, "\nmeasured in a {caveat}");
    }
    let (shown, left_out) = overlay.shown_and_folded();
    for group in shown {
        let mut rows = vec![overlay.columns()];
        for row in &group.rows {
            let mut cells = vec![row.name()];
            for (place, cell) in row.cells.iter().enumerate() {
                cells.push(cell.words.clone());
                if place > 0 {
                    cells.push(cell.ratio_words());
                }
            }
            rows.push(cells);
        }
        let _ = writeln!(out, "\n{}\n{}", line(&group.name), table(&rows));
    }
    if !left_out.is_empty() {
        let _ = writeln!(out, "\neach of {} faults: in the page", left_out.len());
    }
    let _ = writeln!(out, "\noverlay: {}", line(&html.display().to_string()));
    out
}

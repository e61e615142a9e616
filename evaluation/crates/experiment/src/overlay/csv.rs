//! `overlay.csv`: one row for each metric and run. Missing values are empty.

use super::{
    Overlay,
    table::{Group, Row},
};

const HEADER: [&str; 11] =
    ["fault", "figure", "unit", "run", "name", "driver", "value", "ratio", "words", "kind", "verdict"];

/// Renders the table.
pub fn render(overlay: &Overlay) -> String {
    let rows = overlay
        .groups
        .iter()
        .flat_map(|group| group.rows.iter().flat_map(move |row| records(overlay, group, row)));
    evaluation_report::csv::text([HEADER.map(str::to_owned)].into_iter().chain(rows))
}

fn records(overlay: &Overlay, group: &Group, row: &Row) -> Vec<[String; 11]> {
    let number = |value: Option<f64>| value.map_or_else(String::new, |v| rounded(v).to_string());
    overlay
        .layers
        .iter()
        .zip(&row.cells)
        .map(|(layer, cell)| {
            [
                group.fault.map_or_else(String::new, |index| index.to_string()),
                row.figure.to_owned(),
                row.unit.to_owned(),
                layer.letter.to_string(),
                layer.run.manifest.name.clone(),
                layer.run.manifest.driver.clone(),
                number(cell.value),
                number(cell.ratio),
                cell.words.clone(),
                group.kind.clone().unwrap_or_default(),
                layer.assessment.judgement.verdict.name().to_owned(),
            ]
        })
        .collect()
}

/// Six decimal places: ratios close to 1 need them, and no value has more that matter.
pub fn rounded(value: f64) -> f64 {
    (value * 1e6).round() / 1e6
}

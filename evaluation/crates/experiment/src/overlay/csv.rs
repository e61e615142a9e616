//! `overlay.csv`: one row for each metric and run. Missing values are empty.

use evaluation_run::escape::cell as text;

use super::{
    Overlay,
    table::{Group, Row},
};

const HEADER: [&str; 11] =
    ["fault", "figure", "unit", "run", "name", "driver", "value", "ratio", "words", "kind", "verdict"];

/// Renders the table.
pub fn render(overlay: &Overlay) -> String {
    let mut writer = csv::Writer::from_writer(Vec::new());
    // Writing to memory cannot fail, and every row is as long as the header.
    let _ = writer.write_record(HEADER);
    for group in &overlay.groups {
        for row in &group.rows {
            for record in records(overlay, group, row) {
                let _ = writer.write_record(record);
            }
        }
    }
    String::from_utf8(writer.into_inner().unwrap_or_default()).unwrap_or_default()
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
                text(&layer.run.manifest.name),
                text(&layer.run.manifest.driver),
                number(cell.value),
                number(cell.ratio),
                text(&cell.words),
                text(group.kind.as_deref().unwrap_or_default()),
                layer.assessment.judgement.verdict.name().to_owned(),
            ]
        })
        .collect()
}

/// Six decimal places: ratios close to 1 need them, and no value has more that matter.
pub fn rounded(value: f64) -> f64 {
    (value * 1e6).round() / 1e6
}

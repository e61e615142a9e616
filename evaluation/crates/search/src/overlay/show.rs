//! Presents an overlay: for people, as CSV and as JSON.

use std::path::Path;

use evaluation_report::{
    csv,
    csv::{digits, rounded},
    document::{self, Document, Format},
    environment,
    figure::Figure,
    file, link,
    table::{Cell, Column, Table},
    words::MANY_FAULTS,
};
use maud::html;
use serde_json::json;

use super::{Layer, Overlay, table::Group};

impl Overlay {
    /// For a terminal, with the path of the page.
    pub fn text(&self, html: &Path) -> String {
        self.render(Format::Terminal, &[], html)
    }

    /// For people. `html` is the path of the page.
    pub(super) fn render(&self, format: Format, figures: &[Figure], html: &Path) -> String {
        let title = self.title();
        // Single faults would hide the rest if there are many.
        let many = self.groups.iter().filter(|group| group.fault.is_some()).count() > MANY_FAULTS;
        let (shown, folded): (Vec<_>, Vec<_>) =
            self.groups.iter().partition(|group| !many || group.fault.is_none());
        let groups = |out: &mut Document, groups: &[&Group]| {
            groups.iter().for_each(|group| out.titled(&group.name, &self.table(group)));
        };
        Document::write(format, &title, |out| {
            out.heading(1, &title);
            out.html(&html! { p.quiet {
                "Times count from the beginning of each run's first stage. Figures are defined as in the runs' own "
                "reports; nothing is judged here."
            } });
            out.warning("These runs had different scenarios:", &self.differences.scenarios);
            out.warning("Apart from the driver, these differ as well:", &self.differences.circumstances);
            out.table("Runs", &self.runs(html.parent().unwrap_or(html)));
            if let Some(caveat) = self.layers.iter().find_map(|layer| layer.run.caveat) {
                out.note(&format!("Measured in a {caveat}."));
            }
            for remark in crate::runs::remarks(self.layers.iter().map(|layer| &layer.run)) {
                out.note(&remark);
            }
            if format == Format::Terminal {
                groups(out, &shown);
                if many {
                    out.note(&format!("each of {} faults: in the page", folded.len()));
                }
                return out.note(&format!("overlay: {}", html.display()));
            }
            if format == Format::Html {
                out.heading(2, "Figures");
                out.figures(figures);
            }
            out.heading(2, "Side by side");
            groups(out, &shown);
            if many {
                out.folded(&format!("Each of {} faults", folded.len()), |out| groups(out, &folded));
            }
            out.note(
                "B / A: the figure of B divided by that of A. There is none if one of them is missing, or only known to be \
                 at least so much, or if that of A is 0. ± is the resolution. One run of each is only an example.",
            );
            out.heading(2, "Environment");
            out.table("Environment", &self.environment());
        })
    }

    fn runs(&self, folder: &Path) -> Table {
        let row = |(place, layer): (usize, &Layer)| {
            let run = &layer.run;
            [
                Cell::trace(layer.letter, place),
                Cell::link(layer.description(), link(folder, &run.path.join(file::HTML))),
                Cell::mark(run.verdict.name(), run.verdict),
                Cell::from(&run.started),
            ]
        };
        let table = Table::default().columns(Column::Short, ["", "run", "verdict", "started"]);
        table.rows(self.layers.iter().enumerate().map(row))
    }

    /// The name of each figure, and then `A`, `B`, `B / A`, `C`, `C / A`.
    fn table(&self, group: &Group) -> Table {
        /// The first run is compared with nothing.
        fn without_first_ratio(pairs: impl Iterator<Item = [String; 2]>) -> impl Iterator<Item = String> {
            pairs.flatten().enumerate().filter(|(place, _)| *place != 1).map(|(_, text)| text)
        }
        let names = self.layers.iter().map(|layer| [layer.letter.into(), format!("{} / A", layer.letter)]);
        let rows = group.rows.iter().map(|row| {
            let cells = row.cells.iter().map(|cell| [cell.words.clone(), cell.ratio_words()]);
            [row.figure.replace('_', " ")].into_iter().chain(without_first_ratio(cells))
        });
        let table = Table::default().columns(Column::Short, [""]);
        table.columns(Column::Number, without_first_ratio(names)).rows(rows)
    }

    /// Properties of the runs, with a column for each run.
    fn environment(&self) -> Table {
        let of_runs = Vec::from_iter(self.layers.iter().map(|layer| environment::facts(&layer.recording)));
        let mut rows: Vec<Vec<String>> = Vec::new();
        for (column, facts) in (1..).zip(of_runs) {
            let mut next = 0;
            for (name, value) in facts {
                // A name that some runs lack is placed next to its neighbours.
                let place = rows.iter().position(|row| row[0] == name).unwrap_or_else(|| {
                    let missing = self.layers.iter().map(|_| "–".to_owned());
                    rows.insert(next, [name.to_owned()].into_iter().chain(missing).collect());
                    next
                });
                rows[place][column] = value;
                next = place + 1;
            }
        }
        let letters = self.layers.iter().map(|layer| layer.letter);
        Table::default().columns(Column::Short, [""]).columns(Column::Text, letters).rows(rows)
    }

    /// One row for each figure and run. Missing values are empty.
    pub(super) fn csv(&self) -> String {
        let mut rows = Vec::new();
        for group in &self.groups {
            for row in &group.rows {
                rows.extend(self.layers.iter().zip(&row.cells).map(|(layer, cell)| {
                    [
                        group.fault.map_or_else(String::new, |index| index.to_string()),
                        row.figure.clone(),
                        row.unit.to_owned(),
                        layer.letter.to_string(),
                        layer.run.name.clone(),
                        layer.recording.manifest.driver.clone(),
                        digits(cell.value),
                        digits(cell.ratio),
                        cell.words.clone(),
                        group.kind.clone().unwrap_or_default(),
                        layer.run.verdict.name().to_owned(),
                    ]
                }));
            }
        }
        let head = [
            "fault", "figure", "unit", "run", "name", "driver", "value", "ratio", "words", "kind", "verdict",
        ];
        csv::table(head, rows)
    }

    /// Runs, differences and figures, for scripts. The lists of a figure have one entry for each run.
    pub fn json(&self, html: &Path) -> String {
        let runs = self.layers.iter().map(|Layer { letter, run, recording, .. }| {
            json!({
                "run": letter,
                "name": run.name,
                "scenario": run.scenario,
                "driver": recording.manifest.driver,
                "seed": recording.manifest.seed,
                "verdict": run.verdict.name(),
            })
        });
        let figures = self.groups.iter().flat_map(|group| {
            group.rows.iter().map(|row| {
                json!({
                    "fault": group.fault,
                    "kind": group.kind,
                    "figure": row.figure,
                    "unit": row.unit,
                    "values": Vec::from_iter(row.cells.iter().map(|cell| cell.value.map(rounded))),
                    "ratios": Vec::from_iter(row.cells.iter().map(|cell| cell.ratio.map(rounded))),
                    "words": Vec::from_iter(row.cells.iter().map(|cell| &cell.words)),
                })
            })
        });
        document::json(&json!({
            "format": 1,
            "html": html.to_string_lossy(),
            "runs": Vec::from_iter(runs),
            "differences": self.differences,
            "figures": Vec::from_iter(figures),
        }))
    }
}

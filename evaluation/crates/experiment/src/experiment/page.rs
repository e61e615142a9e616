//! `experiment.html` and `experiment.md`.

use std::{fmt::Write as _, path::Path};

use evaluation_report::{
    figure::{self, Figure, MAX_TRACES},
    file,
    markdown::{plain, row, table},
    page::{heading, inline, mark, page},
};
use maud::{Markup, html};

use super::{
    index,
    report::Made,
    table::{columns, name},
};
use crate::overlay::page::link;

/// The whole page, for the folder it will lie in.
pub(super) fn html(made: &Made, figures: &[Figure], folder: &Path) -> String {
    let (title, warnings) = (made.title(), [made.reasons(), made.warnings()].concat());
    let body = html! {
        h1 { (title) }
        div class={ "verdict " (made.verdict.name()) } {
            b { (made.verdict.name()) }
            @if !warnings.is_empty() { ul { @for warning in &warnings { li { (warning) } } } }
        }
        @if let Some(lead) = figures.first() { div.lead { (inline(lead)) } }
        (heading("Combinations"))
        (combinations(made))
        p.quiet {
            (made.legend()) " Every combination ran once, in random order, before any ran again. Ranges are 95 % confidence "
            "intervals, which assume independent runs. A single run has none."
            @if made.rows.len() > MAX_TRACES {
                " Plots with a colour for each combination show the first " (MAX_TRACES) ", because more cannot be told apart."
            }
        }
        @if figures.len() > 1 {
            (heading("Figures"))
            @for figure in &figures[1..] { (inline(figure)) }
        }
        (heading("Runs"))
        (runs(made, folder))
    };
    page(&title, &body, None)
}

fn combinations(made: &Made) -> Markup {
    let columns = columns(&made.rows);
    html! {
        div.wide tabindex="0" role="group" aria-label="Metrics by combination" { table {
            thead { tr {
                th scope="col" { "combination" } th.n scope="col" { "runs" } th scope="col" { "verdict" }
                @for quantity in &columns { th.n scope="col" { (quantity.to_string()) } }
            } }
            tbody { @for (place, row) in made.rows.iter().enumerate() { tr {
                td {
                    @if place < MAX_TRACES {
                        @let colour = format!("background: {}", figure::trace_colour(place));
                        span.swatch style=(colour) {} b { (row.line.letter) } " "
                    }
                    (row.line.label)
                }
                td.n { (row.runs) }
                td { (row.verdicts) }
                @for quantity in &columns {
                    td.n { (row.value(quantity)) br; span.quiet { (row.interval(quantity)) } }
                }
            } } }
        } }
    }
}

fn runs(made: &Made, folder: &Path) -> Markup {
    html! {
        div.wide tabindex="0" role="group" aria-label="Runs" { table {
            thead { tr {
                th scope="col" { "run" } th scope="col" { "combination" } th scope="col" { "verdict" }
            } }
            tbody { @for run in &made.measured { tr {
                td {
                    @match link(folder, &index::runs(folder).join(&run.name).join(file::HTML)) {
                        Some(href) => { a href=(href) { (run.name) } }
                        None => (run.name),
                    }
                }
                td { (name(&run.settings)) }
                td { (mark(run.verdict.name(), run.verdict.name())) }
            } } }
        } }
    }
}

/// The table of combinations.
pub(super) fn markdown(made: &Made) -> String {
    let mut out = String::new();
    // Writing to a string cannot fail.
    let _ = writeln!(out, "# {}: {}\n", made.verdict.name(), plain(&made.headline()));
    out.extend(made.answer().map(|(_, answer)| format!("Result: {}.\n\n", plain(&answer))));
    for warning in made.warnings() {
        let _ = writeln!(out, "- {}", plain(&warning));
    }
    let columns = columns(&made.rows);
    let names: Vec<String> = columns.iter().map(ToString::to_string).collect();
    let head: Vec<&str> =
        ["combination", "runs", "verdict"].into_iter().chain(names.iter().map(String::as_str)).collect();
    out.push('\n');
    table(&mut out, &head, 1);
    for one in &made.rows {
        let values = columns.iter().map(|quantity| match one.interval(quantity) {
            interval if interval.is_empty() => plain(&one.value(quantity)),
            interval => plain(&format!("{} ({interval})", one.value(quantity))),
        });
        let cells: Vec<String> = [plain(&one.line.label), one.runs.to_string(), one.verdicts.clone()]
            .into_iter()
            .chain(values)
            .collect();
        row(&mut out, &cells);
    }
    out + &format!("\n{}\n", made.legend())
}

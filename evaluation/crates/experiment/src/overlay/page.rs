//! `overlay.html`: one file that opens offline and reads from top to bottom.

use std::path::{Path, PathBuf};

use evaluation_report::{
    figure::{self, Figure},
    file,
    page::{heading, inline, mark, page},
};
use maud::{Markup, html};

use super::{Group, Layer, Overlay};

/// The whole page, for the folder it will lie in.
pub fn render(overlay: &Overlay, figures: &[Figure], folder: &Path) -> String {
    let title = overlay.title();
    let body = html! {
        h1 { (title) }
        p.quiet {
            "Times count from the beginning of each run's first stage. Figures are defined as in the runs' own "
            "reports; nothing is judged here."
        }
        (differences(overlay))
        (runs(overlay, folder))
        (heading("Figures"))
        @for figure in figures { (inline(figure)) }
        (table(overlay))
        (facts(overlay))
    };
    page(&title, &body, None)
}

fn differences(overlay: &Overlay) -> Markup {
    html! {
        @for (title, list) in overlay.differences.listed() {
            div.warning {
                p { b { (title) } }
                ul { @for difference in list { li { (difference) } } }
            }
        }
    }
}

fn runs(overlay: &Overlay, folder: &Path) -> Markup {
    html! {
        div.wide tabindex="0" role="group" aria-label="Runs" { table {
            thead { tr {
                td {} th scope="col" { "run" } th scope="col" { "driver" } th.n scope="col" { "seed" }
                th scope="col" { "started" } th scope="col" { "verdict" }
            } }
            tbody { @for (place, layer) in overlay.layers.iter().enumerate() { tr {
                td { (letter(place, layer)) }
                td { (name(layer, folder)) }
                td { (layer.driver()) }
                td.n { (layer.run.manifest.seed) }
                td { (layer.run.manifest.started) }
                td {
                    @let verdict = layer.assessment.judgement.verdict.name();
                    (mark(verdict, verdict))
                }
            } } }
        } }
    }
}

/// The letter of a run, with its colour.
fn letter(place: usize, layer: &Layer) -> Markup {
    let colour = format!("background: {}", figure::trace_colour(place));
    html! { span.swatch style=(colour) {} b { (layer.letter) } }
}

/// The name of a run, with a link to its report if there is one.
fn name(layer: &Layer, folder: &Path) -> Markup {
    let name = &layer.run.manifest.name;
    html! {
        @match link(folder, &layer.path.join(file::HTML)) {
            Some(href) => { a href=(href) { (name) } }
            None => (name),
        }
    }
}

/// The relative path from a folder to a file, if the file exists and the path is valid in a link.
pub fn link(folder: &Path, file: &Path) -> Option<String> {
    let (from, to) = (folder.canonicalize().ok()?, file.canonicalize().ok()?);
    let shared = from.components().zip(to.components()).take_while(|(a, b)| a == b).count();
    let mut way: PathBuf = from.components().skip(shared).map(|_| "..").collect();
    way.extend(to.components().skip(shared));
    let way = way.to_str()?.to_owned();
    let harmless = |c: char| c.is_alphanumeric() || matches!(c, '/' | '.' | '_' | '-');
    way.chars().all(harmless).then_some(way)
}

fn table(overlay: &Overlay) -> Markup {
    let (shown, folded) = overlay.shown_and_folded();
    html! {
        (heading("Side by side"))
        (groups(overlay, &shown))
        @if !folded.is_empty() {
            details { summary { "Each of " (folded.len()) " faults" } (groups(overlay, &folded)) }
        }
        p.quiet {
            b { "B / A" } ": the figure of B divided by that of A. There is none if one of them is missing, or only known to be at "
            "least so much, or if that of A is 0. ± is the resolution. One run of each is only an example."
        }
    }
}

fn groups(overlay: &Overlay, groups: &[&Group]) -> Markup {
    let columns = overlay.columns();
    html! {
        div.wide tabindex="0" role="group" aria-label="Metrics by run" { table {
            thead { tr { @for (place, name) in columns.iter().enumerate() {
                th.n[place > 0] scope="col" { (name) }
            } } }
            @for group in groups { tbody {
                tr.group { th scope="rowgroup" colspan=(columns.len()) { (group.name) } }
                @for row in &group.rows { tr {
                    td { (row.name()) }
                    @for (place, cell) in row.cells.iter().enumerate() {
                        td.n { (cell.words) }
                        @if place > 0 { td.n { b { (cell.ratio_words()) } } }
                    }
                } }
            } }
        } }
    }
}

fn facts(overlay: &Overlay) -> Markup {
    html! {
        (heading("Environment"))
        div.wide tabindex="0" role="group" aria-label="Environment" { table.facts {
            thead { tr {
                td {}
                @for (place, layer) in overlay.layers.iter().enumerate() { th scope="col" { (letter(place, layer)) } }
            } }
            tbody { @for (name, values) in overlay.facts() { tr {
                td.quiet { (name) }
                @for value in values { td { (value) } }
            } } }
        } }
    }
}

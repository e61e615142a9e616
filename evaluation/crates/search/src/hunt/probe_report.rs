//! What the probes have shown, for people. No I/O.

use evaluation_report::{
    document::{Document, Format},
    secret_assignments,
    table::{Column, Table},
};
use loadgen_record::quantity::counted;
use loadgen_run::atomicity::{Broken, Judgement, Probed};

use crate::batch::LEAST;

/// How many differences a terminal shows.
const MAX_SHOWN: usize = 8;
/// How many states to review are listed, and how many gaps.
const MAX_LISTED: usize = 20;

fn table<'a>(rows: impl IntoIterator<Item = &'a [String; 3]>) -> Table {
    let columns = Table::default().columns(Column::Text, ["effect", "expected", "found"]);
    columns.rows(rows.into_iter().cloned())
}

/// The rows that were expected and found, as lines for a terminal.
pub(crate) fn lines(Broken { deviation, .. }: &Broken) -> Vec<String> {
    table(deviation.differences.iter().take(MAX_SHOWN)).text().lines().map(str::to_owned).collect()
}

/// What the probes have covered and what not, as labels and texts.
pub(crate) fn remarks(
    Probed { probes, left, requests, broken, unchecked, .. }: &Probed,
) -> Vec<(&'static str, String)> {
    let more = if *left > 0 { format!("; {left} more did not fit --time-limit") } else { String::new() };
    let names = Vec::from_iter(requests.iter().map(String::as_str)).join(", ");
    let made = (*probes > 0).then(|| ("probes", format!("{} of {names}{more}", counted(*probes, "probe"))));
    let review = broken.iter().take(MAX_LISTED).map(|one| match one.runs {
        1 => ("review", one.text()),
        runs => ("review", format!("{}. That was so in only {} of {runs} probes", one.text(), one.failed)),
    });
    let gaps = unchecked.iter().take(MAX_LISTED).map(|why| ("not probed", why.clone()));
    let omitted =
        (broken.len().max(unchecked.len()) > MAX_LISTED).then(|| ("", "--json lists the others".to_owned()));
    made.into_iter().chain(review).chain(gaps).chain(omitted).collect()
}

/// The same in a few words, for the line of the verdict.
pub(crate) fn coverage(Probed { probes, left, is_cut_short, skipped, .. }: &Probed) -> String {
    let made = match (*left, is_cut_short) {
        (0, false) => counted(*probes, "probe"),
        (_, false) => format!("{probes} of {} probes", probes + left),
        (_, true) => format!("{}, which ended early", counted(*probes, "probe")),
    };
    if skipped.is_empty() {
        made
    } else {
        format!("{made}, but none of {}", counted(skipped.len() as u64, "request"))
    }
}

/// The bug report of a finding, whose saved `scenario` has this text.
pub(crate) fn document(broken: &Broken, scenario: &str, format: Format) -> String {
    let Broken { request, probe, response, deviation, lasted_s, failed, runs, signature, logs, .. } = broken;
    let title = format!("{request} {}", broken.predicate());
    Document::write(format, &title, |out| {
        out.heading(1, &title);
        out.table(
            "The rows that were expected and found",
            &table(deviation.differences.iter().chain(&deviation.agreements)),
        );
        let advice = match deviation.judgement {
            Judgement::DoneTwice => "",
            _ => " If a job repairs this later, raise client.timeouts.convergence.",
        };
        out.list(&[
            format!("The request was sent alone, with one fault: {probe}."),
            format!("The client got {response}."),
            format!("The expected rows are those that it changes each time without a fault. Nothing changed for {lasted_s:.0} s.{advice}"),
            format!("This happened in {failed} of {}.", counted((*runs).into(), "probe")),
        ]);
        out.heading(2, "What was logged because of it");
        if logs.is_empty() {
            out.note("Nothing but what is also logged without a fault.");
        } else {
            out.code(logs);
        }
        out.heading(2, "Reproduce");
        out.code(&[format!("{}evaluation replay {LEAST}", secret_assignments(scenario))]);
        out.note("If this is intended, add the following to the scenario:");
        let signature = toml::Value::from(&**signature);
        out.code(&[
            "[[hunt.accept]]".to_owned(),
            format!("signature = {signature}"),
            "reason = \"why\"".to_owned(),
        ]);
    })
}

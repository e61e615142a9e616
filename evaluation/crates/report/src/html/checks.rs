//! What the checks found.

use evaluation_analysis::{assessment::Assessment, check::CheckResult};
use loadgen_record::{quantity::thousands, read::RunDirectory};
use loadgen_scenario::HistoryCheck;
use maud::{Html, html};

use crate::{page::mark, words};

/// Which invariants a check looks at: `invariants 2, 3`.
fn invariants(check: HistoryCheck) -> String {
    let numbers: Vec<String> =
        evaluation_analysis::check::invariants(check).iter().map(u8::to_string).collect();
    format!("{} {}", if numbers.len() == 1 { "invariant" } else { "invariants" }, numbers.join(", "))
}

pub(super) fn checks(run: &RunDirectory, assessment: &Assessment) -> Html {
    if assessment.checks.is_empty() {
        return html! {};
    }
    html! {
        div.wide tabindex="0" role="group" aria-label="Checks" { table {
            thead { tr {
                th scope="col" { "check" } th scope="col" { "result" } th.n scope="col" { "examined" }
                th scope="col" { "property" }
            } }
            tbody { @for report in &assessment.checks { tr {
                th scope="row" { code { (report.check.name()) } @if !report.required { br; span.quiet { "not required" } } }
                td { (mark(if report.is_idle() { "idle" } else { report.result.name() }, words::status(report))) }
                td.n { (thousands(report.operations)) }
                td.text {
                    (evaluation_analysis::check::promise(report.check))
                    @if report.check != HistoryCheck::Consistency { " (" (invariants(report.check)) ")" }
                    @if let Some(effort) = &report.effort { br; span.quiet { (effort) } }
                }
            } } }
        } }
        @for report in &assessment.checks {
            @if let CheckResult::Fail { violations, examples } = &report.result {
                h3 { (report.check.name()) ": " (words::violations(*violations)) }
                @if *violations > examples.len() as u64 { p.quiet { "The first " (examples.len()) ":" } }
                @let drawings = match report.check {
                    HistoryCheck::Consistency => evaluation_analysis::check::drawings(run),
                    _ => Vec::new(),
                };
                ul.examples { @for (place, example) in examples.iter().enumerate() { li {
                    (counter_example(example))
                    @if let Some(svg) = drawings.get(place) { (Html::from_already_escaped(svg.clone())) }
                } } }
            }
        }
        @for (reason, checks) in words::inconclusive(&assessment.checks) {
            h3 { "Inconclusive: " (checks.join(", ")) }
            ul.examples { li { (reason) } }
        }
    }
}

/// A sentence, and under it the drawing, if there is one.
pub(super) fn counter_example(example: &str) -> Html {
    match example.split_once('\n') {
        None => html! { (example) },
        Some((sentence, drawing)) => html! { (sentence) pre tabindex="0" { (drawing) } },
    }
}

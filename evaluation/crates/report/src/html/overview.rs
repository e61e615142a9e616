//! The table on the first screen: downtime, throughput, errors and percentiles.

use evaluation_analysis::assessment::Assessment;
use loadgen_record::quantity::{rate, thousands};
use maud::{Html, html};

use crate::{file, tables::Request, words};

pub(super) fn table(assessment: &Assessment) -> Html {
    let (curve, Request { tally, throughput, .. }) = (assessment.curve(), Request::all(assessment));
    let is_measured = assessment.load.all.due.offered > 0;
    let mut cells: Vec<(String, String)> = Vec::new();
    if let Some(worst) = words::worst_impact(&assessment.failovers) {
        let which = if assessment.failovers.len() > 1 { ", worst fault" } else { "" };
        cells.push((format!("lost requests{which}"), thousands(worst.lost_work)));
        cells.push((format!("recovery{which}"), words::recover(worst)));
    }
    if let Some(longest) = words::longest_downtime(&assessment.failovers) {
        let which = if assessment.failovers.len() > 1 { "longest " } else { "" };
        let only = words::only_for(longest, assessment.names);
        let doubt = if words::follows_overload(assessment, longest) { "; overloaded before" } else { "" };
        cells.push((format!("{which}downtime{only}{doubt}"), words::unavailable(longest)));
    }
    let mut add = |name: &str, value| cells.push((name.to_owned(), value));
    if let Some((peak, knee)) = curve.peak().zip(curve.knee) {
        add("peak throughput", rate(peak.throughput.value()));
        add("knee", knee.to_string());
    } else if is_measured {
        add("offered", rate(assessment.load.all.offered));
        add("throughput", throughput);
    }
    add("succeeded", tally.success_rate().map_or_else(|| "–".to_owned(), words::success_rate));
    add("errors", thousands(tally.offered - tally.ok));
    for (name, q) in [("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("max", 1.0)] {
        add(name, tally.latencies.quantile_ms(q).map_or_else(|| "–".to_owned(), words::time));
    }
    html! {
        div.wide.overview tabindex="0" role="group" aria-label="Main figures" { table {
            thead { tr { @for (name, _) in &cells { th scope="col" { (name) } } } }
            tbody { tr { @for (_, value) in &cells { td.short { (value) } } } }
        } }
        p.quiet.overview {
            (thousands(tally.offered)) " requests " @if is_measured { "after" } @else { "in" } " the warm-up. "
            @if tally.ok < tally.offered { "Errors failed, timed out or were shed; latency is that of the successes. " }
            "More is in " a href=(file::TABLE) { (file::TABLE) } "."
        }
    }
}

//! The effect of every fault on waiting users.

use evaluation_analysis::{
    assessment::Assessment,
    failover::{Failover, KindFigures},
};
use loadgen_record::{
    quantity::thousands,
    read::{LogLine, RunDirectory, is_around},
};
use loadgen_scenario::client::OperationNames;
use maud::{Html, html};

use super::{folded, logs};
use crate::{
    figure::{Figure, LEAST_FOR_ECDF},
    page::inline,
    words,
};

/// How many log lines all faults share, and how many each gets at least.
const ALL_QUOTES: usize = 4000;
const MIN_QUOTES: usize = 60;
/// More lines than this are folded.
const FEW_QUOTES: usize = 25;

/// `near` are the close-ups of faults.
pub(super) fn failovers(run: &RunDirectory, assessment: &Assessment, near: &[&Figure]) -> Html {
    let failovers = &assessment.failovers;
    // Without a leader, there is no election.
    let first = usize::from(!run.scenario.cluster.names_leader());
    let each = format!("Each of the {} faults", failovers.len());
    html! {
        @if !failovers.is_empty() {
            @if let Some(note) = words::overload_note(assessment) { p { (note) } }
            (kinds(&assessment.kinds))
            (folded(failovers.len() > words::MANY_FAULTS, &each, &each_fault(run, failovers, near)))
            dl.quiet { @for (term, meaning) in &DEFINITIONS[first..] { dt { b { (term) } } dd { (meaning) } } }
        }
    }
}

/// The legend of the table of faults.
const DEFINITIONS: [(&str, &str); 6] = [
    (
        "election",
        "Time from the fault until there was a new leader. The fault took effect between its request and the first evidence \
         of it, hence two bounds. In limits: elect.",
    ),
    (
        "downtime",
        "The period that began with the fault, in which requests of one type were waiting and none succeeded. The lower \
         bound counts from the first blocked request, without the usual latency; the upper bound from the last response.",
    ),
    (
        "later outage",
        "The longest such period after that, for instance while the node rejoined. Limits on downtime count it too.",
    ),
    (
        "noise",
        "The longest such period in windows of equal length and load before the fault. Downtime may be chance unless \
         it clearly exceeds the noise: by a factor of 1.5 with 300 windows, or 4.6 with nine.",
    ),
    (
        "recovery",
        "Time from the fault until error rate and latency were as good as before. \
         Undecided if the next fault or the end of the load came first. In limits: recover.",
    ),
    (
        "lost requests",
        "Requests that failed, timed out or were shed, from those in flight until the system had settled. This is not data loss, which \
         the checks look for. In limits: lost_work.",
    ),
];

/// The distribution of the figures for each kind of fault that was injected several times.
fn kinds(kinds: &[KindFigures]) -> Html {
    let rows = words::kinds(kinds);
    html! {
        @if !rows.is_empty() {
            div.wide tabindex="0" role="group" aria-label="Faults by kind" { table {
                thead { tr { @for (place, name) in words::KINDS.into_iter().enumerate() {
                    th.n[place > 1] scope="col" { (name) }
                } } }
                tbody { @for cells in &rows { tr {
                    @for (place, cell) in cells.iter().enumerate() {
                        td.n[place > 1] { @if words::DOWNTIME.contains(&&*cells[1]) { b { (cell) } } @else { (cell) } }
                    }
                } } }
            } }
            p.quiet {
                "Each fault is one sample. An outage that never ended ranks as the worst. "
                @if kinds.iter().any(|kind| (2..LEAST_FOR_ECDF).contains(&kind.faults)) {
                    "No distribution is drawn of fewer than " (LEAST_FOR_ECDF) " faults of a kind: its 90th percentile "
                    "would be the worst of them."
                }
            }
        }
    }
}

/// The columns of the table of faults.
const COLUMNS: [&str; 8] =
    ["fault", "at", "healed at", "election", "downtime", "later outage", "recovery", "lost requests"];

fn each_fault(run: &RunDirectory, failovers: &[Failover], near: &[&Figure]) -> Html {
    let has_leader = run.scenario.cluster.names_leader();
    html! {
            div.wide tabindex="0" role="group" aria-label="Faults" { table {
                thead { tr { @for (place, name) in COLUMNS.into_iter().filter(|name| has_leader || *name != "election").enumerate() {
                    th.n[place > 0] scope="col" { (name) }
                } } }
                @for (place, fault) in failovers.iter().enumerate() { tbody id={ "fault-" (place) } {
                    (figures_of(fault, run.scenario.operation_names(), has_leader))
                    @let quotes = quotes(run, fault, failovers.len());
                    (close_up(COLUMNS.len() - usize::from(!has_leader), &quotes, near.iter().find(|figure| figure.name == format!("fault-{place}"))))
                } }
            } }
            h3 { "Downtime by operation" }
            div.wide tabindex="0" role="group" aria-label="Downtime by operation" { table {
                thead { tr {
                    th scope="col" { "fault" }
                    @for kind in failovers[0].unavailable_by_operation.keys() { th.n scope="col" { (run.scenario.operation_name(*kind)) } }
                } }
                tbody { @for fault in failovers { tr {
                    th scope="row" { (words::fault_name(fault)) }
                    @for stretch in fault.unavailable_by_operation.values() {
                        td.n { (words::unavailable(stretch)) br; span.quiet { (words::noise(stretch)) } }
                    }
                } } }
            } }
    }
}

fn figures_of(fault: &Failover, names: OperationNames, has_leader: bool) -> Html {
    html! { tr {
        th scope="row" { (words::fault_name(fault)) }
        td.n { (format!("{:.3} s", fault.injected_s)) }
        td.n {
            (words::healed(fault))
            @if let Some(caught_up) = words::caught_up(fault) { br; span.quiet { (caught_up) } }
        }
        @if has_leader { td.n { (words::elect(fault)) } }
        td.n {
            b { (words::with_name(&fault.unavailable, names)) } br;
            span.quiet { (words::noise(&fault.unavailable)) }
        }
        td.n {
            @if let Some(healing) = &fault.healing {
                (words::with_name(healing, names)) br;
                span.quiet { (words::noise(healing)) }
            } @else { "–" }
        }
        td.n { (words::recover(fault)) }
        td.n { (thousands(fault.lost_work)) }
    } }
}

/// The close-up of a fault, and what the nodes logged then. Nothing if there is neither.
fn close_up(columns: usize, quotes: &Html, figure: Option<&&Figure>) -> Html {
    html! {
        @if figure.is_some() || !super::is_empty(quotes) {
            tr { td.near colspan=(columns) {
                @if let Some(figure) = figure { (inline(figure)) }
                (quotes)
            } }
        }
    }
}

/// What the nodes logged around a fault and its healing, in a run with this number of `faults`.
fn quotes(run: &RunDirectory, fault: &Failover, faults: usize) -> Html {
    let end_s = fault.healed_s.unwrap_or(fault.injected_s);
    let near = |line: &&LogLine| is_around(line.at_s, line.at_s.max(fault.asked_s).min(end_s));
    let lines: Vec<&LogLine> = run.quotes.iter().filter(near).collect();
    let most = (ALL_QUOTES / faults).clamp(MIN_QUOTES, logs::MAX_LINES);
    logs::quote(run, &lines, most, lines.len() <= FEW_QUOTES)
}

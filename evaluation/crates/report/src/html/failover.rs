//! The effect of every fault on waiting users.

use evaluation_analysis::{
    assessment::Assessment,
    failover::{Failover, KindFigures},
};
use evaluation_run::{LogLine, RunDirectory, is_around};
use loadgen_record::quantity::thousands;
use maud::{Markup, html};

use super::folded;
use crate::{
    figure::{Figure, LEAST_FOR_ECDF},
    page::inline,
    words,
};

/// Maximum number of log lines that are quoted. If there are more, the first ones are.
const MAX_QUOTES: usize = 60;
/// More lines than this are folded.
const FEW_QUOTES: usize = 25;

/// `near` are the close-ups of faults.
pub(super) fn failovers(run: &RunDirectory, assessment: &Assessment, near: &[&Figure]) -> Markup {
    let failovers = &assessment.failovers;
    let each = format!("Each of the {} faults", failovers.len());
    html! {
        @if failovers.is_empty() {
            p { "No fault was injected during this run." }
        } @else {
            (kinds(&assessment.kinds))
            (folded(failovers.len() > words::MANY_FAULTS, &each, &each_fault(run, failovers, near)))
            p.quiet {
                b { "elect" } ": from the fault to the first leader with a higher term. "
                b { "unavailable" } ": the longest time in which users waited for one kind of operation and none of them got "
                "an answer, from the fault until service was good and stayed so. It lasted at least from when the first of them had to wait, and at most from "
                "one answer to the next. It is not an outage if nobody asked for anything. "
                b { "healing" } ": the same from then on, until the fault was healed and service was good again. "
                b { "noise" } ": the same in the last period before the fault that was as long and had as much load, and "
                "the worst of all such periods without a fault. A time that is not much longer is "
                b { "within noise" } ", that is, not distinguishable from no fault. It has to be 1.5 times as long if there "
                "were 300 such periods, and 4.6 times if there were only nine. "
                b { "recover" } ": from the fault to the first second that is about as good as before for every kind of "
                "operation, in steps of 100 ms "
                "and not before the end of the outage. In such a second, at most 5 % of the operations were not answered or "
                "took more than twice the earlier p99 (binomial test), and all of them together did not take twice as long "
                "(rank test), each with an error of 1 %. Undecided: the next fault came too early to tell. "
                b { "unanswered" } ": operations due between the fault and the recovery from its healing that were not answered in time; "
                code { "lost_work" } " in limits and files. Whether acknowledged writes were lost is up to the checks. "
                "A fault begins when it has taken effect, not when it was requested."
            }
        }
    }
}

/// The distribution of the figures for each kind of fault that was injected several times.
fn kinds(kinds: &[KindFigures]) -> Markup {
    let rows = words::kinds(kinds);
    html! {
        @if !rows.is_empty() {
            div.wide tabindex="0" role="group" aria-label="Faults by kind" { table {
                thead { tr { @for (place, name) in words::KINDS.into_iter().enumerate() {
                    th.n[place > 1] scope="col" { (name) }
                } } }
                tbody { @for cells in &rows { tr {
                    @for (place, cell) in cells.iter().enumerate() {
                        td.n[place > 1] { @if cells[1].starts_with("unavailable") { b { (cell) } } @else { (cell) } }
                    }
                } } }
            } }
            p.quiet {
                "Quantiles are values of single faults. What did not end counts as worse than everything else. "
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
    ["fault", "at", "healed at", "elect", "unavailable", "healing", "recover", "unanswered"];

fn each_fault(run: &RunDirectory, failovers: &[Failover], near: &[&Figure]) -> Markup {
    html! {
            div.wide tabindex="0" role="group" aria-label="Faults" { table {
                thead { tr { @for (place, name) in COLUMNS.into_iter().enumerate() {
                    th.n[place > 0] scope="col" { (name) }
                } } }
                @for (place, fault) in failovers.iter().enumerate() { tbody id={ "fault-" (place) } {
                    (figures_of(fault))
                    (from_near(run, fault, near.iter().find(|figure| figure.name == format!("fault-{place}"))))
                } }
            } }
            h3 { "Unavailable at the fault, by operation" }
            div.wide tabindex="0" role="group" aria-label="Unavailable, by operation" { table {
                thead { tr {
                    th scope="col" { "fault" }
                    @for kind in failovers[0].unavailable_by_operation.keys() { th.n scope="col" { (kind.name()) } }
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

fn figures_of(fault: &Failover) -> Markup {
    html! { tr {
        th scope="row" { (words::fault_name(fault)) }
        td.n { (format!("{:.3} s", fault.injected_s)) }
        td.n {
            (words::healed(fault))
            @if let Some(caught_up) = words::caught_up(fault) { br; span.quiet { (caught_up) } }
        }
        td.n { (words::elect(fault)) }
        td.n {
            b { (words::with_operation(&fault.unavailable)) } br;
            span.quiet { (words::noise(&fault.unavailable)) }
        }
        td.n {
            @if let Some(healing) = &fault.healing {
                (words::with_operation(healing)) br;
                span.quiet { (words::noise(healing)) }
            } @else { "–" }
        }
        td.n { (words::recover(fault)) }
        td.n { (thousands(fault.lost_work)) }
    } }
}

/// The close-up of a fault, and what the nodes logged then. Nothing if there is neither.
fn from_near(run: &RunDirectory, fault: &Failover, figure: Option<&&Figure>) -> Markup {
    let quotes = quotes(run, fault);
    html! {
        @if figure.is_some() || !quotes.0.is_empty() {
            tr { td.near colspan=(COLUMNS.len()) {
                @if let Some(figure) = figure { (inline(figure)) }
                (quotes)
            } }
        }
    }
}

/// What the nodes logged around a fault and its healing.
fn quotes(run: &RunDirectory, fault: &Failover) -> Markup {
    let moments = [Some(fault.injected_s), fault.healed_s];
    let near = |line: &&LogLine| moments.iter().flatten().any(|moment| is_around(line.at_s, *moment));
    let lines: Vec<&LogLine> = run.quotes.iter().filter(near).collect();
    let shown = &lines[..lines.len().min(MAX_QUOTES)];
    html! {
        @if !lines.is_empty() {
            details open[lines.len() <= FEW_QUOTES] {
                summary { "What the nodes logged around it, seconds since the fault" }
                pre.wrapped { @for line in shown {
                    (format!("{:+9.3}  n{}  {}\n", line.at_s - fault.injected_s, line.node, line.text))
                } }
                p.quiet {
                    @if lines.len() > shown.len() { (thousands((lines.len() - shown.len()) as u64)) " more lines are left out. " }
                    "Whole logs: "
                    @for (place, log) in run.logs.values().filter(|log| log.tail.is_ok()).enumerate() {
                        @if place > 0 { ", " }
                        a href=(log.path) { (log.path) }
                    }
                }
            }
        }
    }
}

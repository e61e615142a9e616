//! Quotes the logs of all nodes on the run's clock.

use loadgen_record::{
    quantity::thousands,
    read::{LogLine, RunDirectory},
};
use maud::{Html, html};

/// How many lines a quotation has at most.
pub(super) const MAX_LINES: usize = 600;

/// The first `most` of these lines. Nothing if there are none.
pub(super) fn quote(run: &RunDirectory, lines: &[&LogLine], most: usize, is_open: bool) -> Html {
    html! {
        @if !lines.is_empty() {
            details open[is_open] {
                summary { "Node logs (seconds since the load began)" }
                pre.wrapped { @for line in lines.iter().take(most) {
                    (format!("{:9.3}  {}  {}\n", line.at_s, run.label(line.node), line.text))
                } }
                p.quiet {
                    @if lines.len() > most { (thousands((lines.len() - most) as u64)) " more lines are left out. " }
                    "This is an excerpt, without frequent repeats. Whole logs: "
                    @for (place, log) in run.logs.values().filter(|log| log.tail.is_ok()).enumerate() {
                        @if place > 0 { ", " }
                        a href=(log.path) { (log.path) }
                    }
                }
            }
        }
    }
}

//! What ran where, and what it logged.

use loadgen_record::read::RunDirectory;
use maud::{Html, html};

use crate::{
    environment::{self, LogCell, NodeColumns},
    words,
};

pub(super) fn environment(run: &RunDirectory) -> Html {
    html! {
        dl { @for (name, value) in environment::facts(run) { dt { (name) } dd { (value) } } }
        @if !run.scenario.cluster.is_running() { (nodes(run)) }
        (logs(run))
    }
}

fn nodes(run: &RunDirectory) -> Html {
    let columns = NodeColumns::of(&run.manifest);
    html! {
        div.wide tabindex="0" role="group" aria-label="Nodes" { table {
            thead { tr {
                th scope="col" { "node" } th scope="col" { "client address" }
                @if columns.peers { th scope="col" { "cluster address" } }
                @if columns.containers { th scope="col" { "container" } }
                @if columns.logs { th scope="col" { "log" } }
            } }
            tbody { @for node in &run.manifest.nodes { tr {
                th scope="row" { (run.label(node.id)) }
                td { (node.client_address) }
                @if columns.peers { td { (words::or_dash(node.peer_address.as_deref())) } }
                @if columns.containers { td { code { (words::or_dash(node.container.as_deref())) } } }
                @if columns.logs { td { (log(&LogCell::of(run, node))) } }
            } } }
        } }
    }
}

fn log(cell: &LogCell) -> Html {
    html! {
        @match cell {
            LogCell::None => "–",
            LogCell::Link { path, size } => { a href=(path) { (path) } ", " (size) }
            LogCell::Missing { path, why } => { code { (path) } ", " (why) }
        }
    }
}

/// The end of every log that is not empty, folded.
fn logs(run: &RunDirectory) -> Html {
    let tails = run.logs.iter().filter_map(|(node, log)| Some((node, log.tail.as_ref().ok()?)));
    html! {
        @for (node, tail) in tails.filter(|(_, tail)| !tail.lines.is_empty()) {
            details {
                summary {
                    "Log of " (run.label(*node)) ", "
                    @if tail.whole { "whole" } @else { "its last lines" }
                }
                pre.wrapped { (tail.lines.join("\n")) }
            }
        }
    }
}

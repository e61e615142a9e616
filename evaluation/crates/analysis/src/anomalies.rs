//! Says where and when anomalies happened, and which fault was near. Nearness is no proof of cause.

use std::collections::{BTreeMap, BTreeSet};

use crate::check::{Located, anomalies};
use loadgen_record::{quantity::counted, read::RunDirectory};

use crate::failover::Failover;

/// The anomalies of one name near one fault.
#[derive(Debug)]
pub struct Episode<'a> {
    /// In order of time; never empty.
    pub anomalies: Vec<Located<'a>>,
    /// `during`, `before` or `after`, and the fault.
    pub fault: Option<(&'static str, &'a Failover)>,
}

impl Episode<'_> {
    /// The name of its anomalies.
    pub fn name(&self) -> String {
        self.anomalies[0].kind()
    }

    /// The times of its first and its last anomaly, s.
    pub fn span_s(&self) -> (f64, f64) {
        (self.anomalies[0].at_s, self.anomalies[self.anomalies.len() - 1].at_s)
    }

    /// The names of the nodes that were asked.
    pub fn nodes(&self) -> BTreeSet<&str> {
        self.anomalies.iter().filter_map(|one| one.operation.node.as_deref()).collect()
    }

    /// `during the kill of n1 at 2.0 s`; empty if no fault was near.
    pub fn context(&self) -> String {
        self.fault.map_or_else(String::new, |(when, fault)| {
            let kind = match fault.kind.as_str() {
                "kill" | "stop" | "restart" | "pause" | "partition" | "upgrade" | "power_cut" => {
                    fault.kind.replace('_', " ")
                }
                other => format!("{other} fault"),
            };
            format!("{when} the {kind} of {} at {:.1} s", fault.node_names(), fault.injected_s)
        })
    }

    /// `12 writes that n1 acknowledged from 2.1 to 3.0 s, during the partition of n1 at 2.0 s`.
    pub fn describe(&self, run: &RunDirectory) -> String {
        let nodes = Vec::from_iter(self.nodes().into_iter().map(|name| node_label(run, name))).join(", ");
        let count = self.anomalies.len() as u64;
        let what = if self.anomalies[0].is_loss() {
            format!("{} that {nodes} acknowledged", counted(count, "write"))
        } else {
            format!("{} at {nodes}", counted(count, "case"))
        };
        let [from, to] = <[f64; 2]>::from(self.span_s()).map(|at_s| format!("{at_s:.1}"));
        let when = if from == to { format!("at {from} s") } else { format!("from {from} to {to} s") };
        let comma = if self.fault.is_some() { ", " } else { "" };
        format!("{what} {when}{comma}{}", self.context())
    }
}

/// What sentences call the node with this name.
pub(crate) fn node_label<'a>(run: &'a RunDirectory, name: &'a str) -> &'a str {
    let mut labels = run.evidence.labels.iter();
    labels
        .find(|(id, _)| loadgen_record::process_name(**id) == name)
        .map_or(name, |(_, label)| label.as_str())
}

/// The fault that was active, preferably at the same node. Otherwise the next one for a write that was lost later, or
/// the last one.
fn nearest(anomaly: &Located<'_>, faults: &[Failover]) -> Option<(&'static str, usize)> {
    let node = anomaly.operation.node.as_deref().and_then(|name| name.strip_prefix('n')?.parse().ok());
    let healed_s = |at: &usize| faults[*at].healed_s.unwrap_or(f64::INFINITY);
    let begun = (0..faults.len()).filter(|at| faults[*at].injected_s <= anomaly.at_s);
    let active = begun.clone().filter(|at| anomaly.at_s <= healed_s(at));
    if let Some(at) = active.max_by_key(|at| node.is_some_and(|node| faults[*at].nodes.contains(&node))) {
        return Some(("during", at));
    }
    let seen_s = anomaly.answers().into_iter().map(|(_, at_s)| at_s).fold(f64::INFINITY, f64::min);
    match faults.iter().position(|fault| fault.injected_s > anomaly.at_s) {
        Some(next) if anomaly.is_loss() && faults[next].asked_s < seen_s => Some(("before", next)),
        _ => begun.max_by(|a, b| healed_s(a).total_cmp(&healed_s(b))).map(|last| ("after", last)),
    }
}

/// All anomalies of a run that has been checked: losses first, and then the largest episode first.
pub fn episodes<'a>(run: &'a RunDirectory, faults: &'a [Failover]) -> Vec<Episode<'a>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for one in anomalies(run) {
        groups.entry((one.kind(), one.is_loss(), nearest(&one, faults))).or_default().push(one);
    }
    let episodes = groups.into_iter().map(|((.., near), anomalies)| Episode {
        anomalies,
        fault: near.map(|(when, at)| (when, &faults[at])),
    });
    let mut episodes: Vec<_> = episodes.collect();
    episodes.sort_by_key(|one| std::cmp::Reverse((one.anomalies[0].is_loss(), one.anomalies.len())));
    episodes
}

//! Compares the evidence for faults with the rest of the run: the schedule, the nodes' samples and the history.

use std::{
    collections::{BTreeSet, HashMap},
    path::Path,
    time::Duration,
};

use loadgen_record::{
    Call, Event, EventKind, HistoryReader, HistoryRecord, NamedCall, NodeSample, Outcome, RecordError, Reply,
    evidence::{Evidence, EvidenceRow, finding},
    file, process_name,
    quantity::counted,
};
use loadgen_scenario::{
    Scenario,
    fault::{Capability, FaultKind},
};

/// How long a signal or a cut may take to reach every thread and connection, s.
const GRACE_S: f64 = 0.05;
/// In a random schedule, one in this many faults may find nothing to disturb.
const IDLE_ONE_IN: usize = 4;

/// The recordings with which the evidence is compared.
pub(crate) struct Audit<'a> {
    pub(crate) scenario: &'a Scenario,
    pub(crate) events: &'a [Event],
    pub(crate) samples: &'a [NodeSample],
    /// The maximum error of the times in the history.
    pub(crate) clock_error: Duration,
}

/// The time in which a fault was certainly active at a node.
struct Window<'a> {
    injection: &'a Event,
    from_s: f64,
    to_s: f64,
}

impl Window<'_> {
    fn covers(&self, from_s: f64, to_s: f64) -> bool {
        self.from_s <= from_s && to_s < self.to_s
    }
}

impl Audit<'_> {
    /// Completes the evidence, and writes it into a run directory that has its history.
    pub(crate) fn write(&self, folder: &Path, mut rows: Vec<EvidenceRow>) -> Result<(), RecordError> {
        self.judge_idle(&mut rows);
        self.add_reported_cpu(&mut rows);
        if !rows.is_empty() {
            // Whoever evaluates the history reports damage to it.
            let history = HistoryReader::open(&folder.join(file::HISTORY))?.map_while(Result::ok);
            rows.extend(self.contradictions(history));
        }
        Evidence::new(rows).write(folder)
    }

    fn windows(&self, is_wanted: impl Fn(&Event) -> bool) -> Vec<Window<'_>> {
        let error_s = self.clock_error.as_secs_f64();
        let of = |kind| self.events.iter().filter(move |event| event.event == kind);
        let windows = of(EventKind::Fault).filter(|event| is_wanted(event)).filter_map(|injection| {
            let heal = of(EventKind::Heal)
                .find(|heal| heal.fault == injection.fault && heal.node == injection.node)?;
            Some(Window {
                injection,
                from_s: injection.completed_s + GRACE_S + error_s,
                to_s: heal.invoked_s - error_s,
            })
        });
        windows.collect()
    }

    /// Decides which idle faults count as having had no effect. That is all of them, except for the few that a long random
    /// schedule is bound to draw, such as a cut between two followers. The rule does not ask for `[chaos]`, so that the
    /// schedule in a run directory gets the same verdict when it is run again.
    fn judge_idle(&self, rows: &mut [EvidenceRow]) {
        let faults = &self.scenario.faults;
        let effective: BTreeSet<usize> =
            rows.iter().filter(|row| row.what != finding::IDLE).map(|row| row.fault).collect();
        let are_few = faults.len().saturating_sub(effective.len()) * IDLE_ONE_IN <= faults.len();
        let are_links_used =
            rows.iter().any(|row| row.amount.is_some() && needs(&row.kind, Capability::Network));
        let uses_proxy = self.scenario.cluster.has_commands_on_shared_network();
        for row in rows.iter_mut().filter(|row| row.what == finding::IDLE) {
            let is_named = faults.get(row.fault).is_none_or(|fault| fault.target.to_string() == row.name);
            let may_be_bypassed = needs(&row.kind, Capability::Network) && !are_links_used;
            if are_few && !is_named && !may_be_bypassed {
                continue;
            }
            finding::NO_EFFECT.clone_into(&mut row.what);
            let why = row.subject.get_or_insert_default();
            why.push_str(
                "; choose another target, or lengthen the fault while the node is up and under load",
            );
            if may_be_bypassed && uses_proxy {
                why.push_str(
                    ". If the nodes do communicate, they bypass the proxy: set node.network = \"isolated\"",
                );
            }
        }
    }

    /// Adds the CPU use under a throttle of nodes that report it themselves.
    fn add_reported_cpu(&self, rows: &mut [EvidenceRow]) {
        for window in self.windows(|event| needs(&event.detail, Capability::Cpu)) {
            let Event { fault, node, .. } = *window.injection;
            // A sample describes the second before it.
            let samples = self
                .samples
                .iter()
                .filter(|sample| sample.node == node && window.covers(sample.at_s - 1.0, sample.at_s));
            let percents: Vec<f64> = samples.map(|sample| sample.cpu_percent.into()).collect();
            let row = rows.iter_mut().find(|row| Some(row.fault) == fault && row.node == node);
            if let Some(row) = row.filter(|row| row.what == finding::NOT_MEASURED && !percents.is_empty()) {
                "cpu_percent".clone_into(&mut row.what);
                row.amount =
                    Some((10.0 * percents.iter().sum::<f64>() / percents.len() as f64).round() / 10.0);
                row.subject = None;
            }
        }
    }

    /// Finds requests that were sent to a node, and succeeded, while a fault should have kept it from answering.
    fn contradictions(&self, history: impl Iterator<Item = HistoryRecord>) -> Vec<EvidenceRow> {
        // Kubernetes does not wait for the heal to replace a pod.
        let silences = |kind: FaultKind| {
            kind.properties().silences && !(kind.ends_process() && self.scenario.cluster.has_manifests())
        };
        let windows = self.windows(|event| FaultKind::named(&event.detail).is_some_and(silences));
        if windows.is_empty() {
            return Vec::new();
        }
        let nodes = || 1..=u64::from(self.scenario.cluster.nodes);
        let ids: HashMap<String, u64> = nodes().map(|id| (process_name(id), id)).collect();
        let fails_over = self.scenario.cluster.fails_over();
        let mut answers = vec![0; windows.len()];
        let mut in_flight = HashMap::new();
        for record in history {
            let at_s = record.at_ns() as f64 / 1e9;
            match record {
                HistoryRecord::Invoke { op, call: Call::Standard { node, .. }, .. }
                | HistoryRecord::InvokeNamed { op, call: NamedCall { node, .. }, .. } => {
                    in_flight.extend(ids.get(&node).map(|id| (op, (*id, at_s))));
                }
                // This history does not say which nodes were asked.
                HistoryRecord::Invoke { .. } => break,
                HistoryRecord::Complete { op, outcome, .. } => {
                    let Some((node, sent_s)) = in_flight.remove(&op) else { continue };
                    let silencing = |node| {
                        windows
                            .iter()
                            .position(|window| window.injection.node == node && window.covers(sent_s, at_s))
                    };
                    // A client may report a refusal without having reached the node.
                    if matches!(outcome, Outcome::Ok(reply) if reply != Reply::Refused)
                        && let Some(index) = silencing(node)
                        && (!fails_over || nodes().all(|other| silencing(other).is_some()))
                    {
                        answers[index] += 1;
                    }
                }
                HistoryRecord::Shed { .. } => {}
            }
        }
        let may_fail_over = !fails_over && self.scenario.cluster.nodes > 1;
        let contradicted = windows.iter().zip(answers).filter(|(_, count)| *count > 0);
        contradicted.map(|(window, count)| contradiction(window.injection, count, may_fail_over)).collect()
    }
}

fn needs(kind: &str, capability: Capability) -> bool {
    FaultKind::named(kind).is_some_and(|kind| kind.capability() == capability)
}

fn contradiction(injection: &Event, answers: u64, may_fail_over: bool) -> EvidenceRow {
    let name = process_name(injection.node);
    let failover = match may_fail_over {
        true => "If the client fails over to other nodes, set client.failover = true. ",
        false => "",
    };
    let remedy = match needs(&injection.detail, Capability::Network) {
        true => {
            "The client must connect to {{ host }}; with node.network = \"isolated\", no address bypasses a cut"
        }
        false => {
            "The client must ask a server that node.command runs itself: instead of `docker run`, use node.image or node.compose"
        }
    };
    EvidenceRow {
        fault: injection.fault.unwrap_or_default(),
        kind: injection.detail.clone(),
        node: injection.node,
        what: finding::CONTRADICTED.to_owned(),
        amount: None,
        subject: Some(format!(
            "{} to {name} succeeded during the fault. {failover}{remedy}",
            counted(answers, "request")
        )),
        name,
    }
}

#[cfg(test)]
mod tests {
    use loadgen_scenario::OperationKind;

    use super::*;

    fn scenario(failover: bool, faults: &[(&str, &str)]) -> Scenario {
        let mut text = format!(
            "version = 1\ncluster.nodes = 2\nnode.command = ['server']\nworkload.name = 'set'\n\
             client = {{ command = ['client'], failover = {failover} }}\nload.stages = [{{ for = '60s', rate = 1 }}]\n"
        );
        for (index, (kind, target)) in faults.iter().enumerate() {
            text +=
                &format!("[[fault]]\nat = '{index}1s'\ndo = '{kind}'\ntarget = '{target}'\nheal = '1s'\n");
        }
        Scenario::parse(&text, "test").unwrap()
    }

    fn audit<'a>(scenario: &'a Scenario, events: &'a [Event]) -> Audit<'a> {
        Audit { scenario, events, samples: &[], clock_error: Duration::ZERO }
    }

    /// Whether a request to n1 contradicts a fault that lasts from 2 s to 5 s.
    fn contradicts(kind: &str, nodes: &[u64], failover: bool, [sent_ms, done_ms]: [i64; 2]) -> bool {
        let event = |event, node, at_s| Event {
            event,
            fault: Some(0),
            node,
            term: None,
            invoked_s: at_s,
            completed_s: at_s + 0.5,
            detail: kind.to_owned(),
        };
        let events: Vec<Event> = nodes
            .iter()
            .flat_map(|node| [event(EventKind::Fault, *node, 1.5), event(EventKind::Heal, *node, 5.0)])
            .collect();
        let call =
            Call::Standard { node: "n1".into(), kind: OperationKind::View, key: None, value: "1".into() };
        let history = [
            HistoryRecord::Invoke { op: 0, due_ns: 0, at_ns: sent_ms * 1_000_000, call },
            HistoryRecord::Complete {
                op: 0,
                at_ns: done_ms * 1_000_000,
                outcome: Outcome::Ok(Reply::Value("1".into())),
            },
        ];
        !audit(&scenario(failover, &[]), &events).contradictions(history.into_iter()).is_empty()
    }

    #[test]
    fn only_an_answer_wholly_within_a_silencing_fault_contradicts_it() {
        for kind in ["pause", "kill", "stop", "ignore"] {
            assert!(contradicts(kind, &[1], false, [3000, 3100]), "{kind}");
            assert!(!contradicts(kind, &[1], false, [1900, 3100]), "sent before the {kind} was complete");
            assert!(!contradicts(kind, &[1], false, [3000, 5100]), "answered while the {kind} was healed");
            assert!(!contradicts(kind, &[2], false, [3000, 3100]), "{kind} of another node");
        }
        assert!(!contradicts("partition", &[1], false, [3000, 3100]));
    }

    #[test]
    fn a_client_that_fails_over_needs_a_node_that_is_up() {
        assert!(!contradicts("pause", &[1], true, [3000, 3100]));
        assert!(contradicts("pause", &[1, 2], true, [3000, 3100]));
    }

    #[test]
    fn idle_links_are_tolerated_only_in_a_long_random_schedule_that_cuts_traffic() {
        // The first fault is idle.
        let passes = |faults: &[(&str, &str)]| {
            let rows = faults.iter().enumerate().map(|(fault, (kind, _))| EvidenceRow {
                fault,
                kind: (*kind).to_owned(),
                node: 1,
                name: "n1".to_owned(),
                what: if fault == 0 { finding::IDLE } else { "effects" }.to_owned(),
                amount: (fault > 0).then_some(1.0),
                subject: None,
            });
            let mut rows: Vec<_> = rows.collect();
            audit(&scenario(false, faults), &[]).judge_idle(&mut rows);
            Evidence::new(rows).doubts().is_empty()
        };
        let cut = ("partition", "random");
        let kill = ("kill", "random");
        assert!(passes(&[cut, cut, kill, kill]));
        assert!(!passes(&[cut, cut, kill]));
        assert!(!passes(&[cut, kill, kill, kill]));
        assert!(!passes(&[("partition", "n1"), cut, kill, kill]));
    }
}

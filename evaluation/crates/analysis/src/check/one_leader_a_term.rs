//! Invariant 4: at most one leader a term.
//!
//! Whoever watched the nodes noted each node that was seen to lead a term, and, once a second, the leader that each node
//! knew. No two of them may name different leaders of one term. A leader whom no node told of before it was gone is not
//! seen.

use std::collections::BTreeMap;

use loadgen_record::{EventKind, quantity::counted};

use crate::check::{Checker, Evidence, Examined, Violations};

pub(crate) const CHECKER: Checker = Checker {
    invariants: &[4],
    symptom: "two nodes led in the same term",
    promise: "no two nodes were seen leading in the same term",
    examine,
};

/// The first node that was seen to lead a term, and how this is known.
struct Seen {
    node: u64,
    at_s: f64,
    by: Option<u64>,
}

impl Seen {
    fn words(&self) -> String {
        let Self { node, at_s, by } = self;
        match by {
            Some(by) => format!("n{node} (n{by} said so at {at_s:.3} s)"),
            None => format!("n{node} (first seen at {at_s:.3} s)"),
        }
    }
}

fn examine(evidence: &Evidence<'_>) -> Examined {
    let events = evidence.events.iter().filter(|event| event.event == EventKind::Leader);
    let told = events.filter_map(|event| {
        Some((event.term?, Seen { node: event.node, at_s: event.completed_s, by: None }))
    });
    let samples = evidence.samples.iter().filter_map(|sample| {
        Some((sample.term, Seen { node: sample.leader?, at_s: sample.at_s, by: Some(sample.node) }))
    });
    let (mut terms, mut observations) = (BTreeMap::<u64, Vec<Seen>>::new(), 0_u64);
    for (term, seen) in told.chain(samples) {
        observations += 1;
        let leaders = terms.entry(term).or_default();
        if !leaders.iter().any(|other| other.node == seen.node) {
            leaders.push(seen);
        }
    }
    let mut violations = Violations::default();
    for (term, leaders) in terms.iter().filter(|(_, leaders)| leaders.len() > 1) {
        violations.add(|| {
            let leaders: Vec<String> = leaders.iter().map(Seen::words).collect();
            format!("term {term} had {} leaders: {}", leaders.len(), leaders.join(" and "))
        });
    }
    let unseen = terms.is_empty().then(|| "no node was ever seen to lead with a term".to_owned());
    let effort =
        format!("{} in {}", counted(terms.len() as u64, "term"), counted(observations, "leader report"));
    Examined { result: violations.conclude(unseen), operations: terms.len() as u64, effort: Some(effort) }
}

//! The figures of every fault, defined here and nowhere else.
//!
//! Times are seconds since the first stage began. A fault takes effect at some instant between its request and the first
//! evidence of its effect, so whatever is timed from it has two bounds. The time of the request decides who led before, and
//! from when on outages and lost work count. A fault of several nodes begins with the first of them.
//!
//! A fault is observed from its beginning until it is healed and the cluster has recovered from the healing too
//! ([`Failover::settled_s`]), or until the next fault or the end of the load. Its *downtime* is the outage that begins with it,
//! also if only one kind of operation has it. The longest of the *later* ones is kept apart.

mod analysis;
mod answers;
mod catch_up;
mod disturbance;
mod impact;
mod instant;
mod kind;
mod noise;
mod occurrence;
mod part;
mod quiet;
mod recovery;
mod service;
mod tenures;
mod unavailable;
mod usual;
pub mod words;

use std::collections::BTreeMap;

use loadgen_record::{MemberKind, process_name};
use loadgen_scenario::{
    FailoverFigure, OperationId,
    fault::{Capability, FaultKind},
};

pub(crate) use crate::downtime::DECIDING_S;
pub use crate::downtime::Stretch;
pub use analysis::analyse;
use disturbance::Disturbances;
pub use kind::{KindFigures, kinds};
pub use noise::Noise;
pub use service::Baseline;
pub use unavailable::Unavailable;

/// A fault, and its effect on users.
#[derive(Debug, Clone, PartialEq)]
pub struct Failover {
    /// The index in the scenario's list of faults.
    pub index: usize,
    /// What the user calls the nodes that are Compose services.
    pub labels: BTreeMap<u64, String>,
    /// The type of the fault, as in the scenario.
    pub kind: String,
    /// The faults with which it is pooled: its type, as in `kill`, or also whom it hit, as in `kill:leader`.
    pub group: String,
    /// The target, as in the scenario: `leader`, `random`, `minority`, `majority`, `all`, `n2`.
    pub target: String,
    /// The numbers of the nodes into which it was injected.
    pub nodes: Vec<u64>,
    /// When it was requested, s.
    pub asked_s: f64,
    /// The first evidence of its effect, s, at the latest the confirmation of the driver.
    pub injected_s: f64,
    /// When the last of these nodes served again, s; `None` if it never did.
    pub healed_s: Option<f64>,
    /// The leader and its term when the fault was requested.
    pub leader_before: Option<(u64, u64)>,
    /// *elect*: from the request of the fault to the first leader of a higher term. See [`Self::elect_ms`] for both bounds.
    pub elect: Elect,
    /// When another node was first seen without a leader before that election, s.
    pub detected_s: Option<f64>,
    /// *unavailable*, the downtime: the time that began with the fault, in which users waited for a kind of operation and none
    /// of them was answered.
    pub unavailable: Unavailable,
    /// The longest later outage, until the end of the second in which it settled. `None` if there was no time for one.
    pub healing: Option<Unavailable>,
    /// The downtime for each kind of operation in the load, counting only users who requested it.
    pub unavailable_by_operation: BTreeMap<OperationId, Unavailable>,
    /// The longest gap between two answers that overlaps the fault, with or without requests in it.
    pub longest_gap: Gap,
    /// The mean time between answers before the fault, ms.
    pub mean_gap_ms: Option<f64>,
    /// *recover*: from the fault until service was as good as before, at least. That is after the last requests that were lost or
    /// slow because of it, and needs a good second afterwards. See [`Self::recover_ms`] for both bounds.
    pub recover: Recover,
    /// How much later than that the first request came that shows the recovery, ms.
    pub recover_doubt_ms: f64,
    /// From when to when users suffered, s. It begins when the first lost request was due, if that was in flight. `None` if
    /// they noticed nothing.
    pub impact: Option<(f64, f64)>,
    /// Whether it was healed and service was good again after that. If so, `After` says when it settled. `Undecided`
    /// also if it was
    /// healed only after the load had ended.
    pub settle: Recover,
    /// When the fault was healed and service was good again after that, s: the beginning of the first good second.
    /// `None` if that
    /// did not happen before the next fault or the end of the load.
    pub settled_s: Option<f64>,
    /// *lost work*: operations that were not answered in time (failed, unknown, shed), and were in flight at the fault, or
    /// due until the end of the second in which it settled; if it did not, until the next fault or the end.
    pub lost_work: u64,
    /// The same for each kind of operation that has any.
    pub lost_by_operation: BTreeMap<OperationId, u64>,
    /// How many requests would have been lost in the same time at the rate before the fault.
    pub lost_anyway: u64,
    /// *caught up*: from the healing until every node of the fault was seen to have everything that the cluster had
    /// then, ms. Nodes
    /// are asked once a second, so it may have been up to a second earlier. `None` if it was not seen.
    pub caught_up_ms: Option<f64>,
    /// The service before the fault, with which *recover* compares.
    pub baseline: Option<Baseline>,
    /// The end of the time in which this fault is observed, s.
    pub until_s: f64,
    /// Whether the run was ended early while this fault was observed. What was still going on may have ended soon
    /// after.
    pub cut_off: bool,
}

impl Failover {
    /// The target in words: `the leader`, `n2`.
    pub fn victim(&self) -> String {
        match self.target.as_str() {
            "leader" => "the leader".to_owned(),
            "coordinator" => "the coordinator".to_owned(),
            "follower" => "a follower".to_owned(),
            "random" => "a random node".to_owned(),
            "minority" => "a minority".to_owned(),
            "majority" => "a majority".to_owned(),
            "all" => "all nodes".to_owned(),
            "peer" => "a peer".to_owned(),
            nodes if nodes == node_list(&self.nodes) => self.node_names(),
            other => other.to_owned(),
        }
    }

    /// What the user calls a node.
    pub fn label(&self, node: u64) -> String {
        self.labels.get(&node).cloned().unwrap_or_else(|| process_name(node))
    }

    /// Whether it replaces all nodes until it is healed. Only the first of them is recorded.
    pub fn is_rollout(&self) -> bool {
        FaultKind::named(&self.kind).is_some_and(|kind| kind.properties().capability == Capability::Rollout)
    }

    /// The affected nodes by name: `n1, n3`, or the Compose service.
    pub fn node_names(&self) -> String {
        match self.nodes.iter().any(|id| self.labels.contains_key(id)) {
            _ if self.is_rollout() => "all nodes".to_owned(),
            true => Vec::from_iter(self.nodes.iter().map(|id| self.label(*id))).join(", "),
            false => self.stored_names(),
        }
    }

    /// The same for stored fields, in which a node is always `n1`.
    pub fn stored_names(&self) -> String {
        match self.nodes.first().copied().map(MemberKind::of) {
            Some(MemberKind::Service) => self.target.clone(),
            _ => node_list(&self.nodes),
        }
    }

    /// How long before `injected_s` it may have taken effect, ms.
    pub fn uncertainty_ms(&self) -> f64 {
        (self.injected_s - self.asked_s).max(0.0) * 1e3
    }

    /// The lower and the upper bound of *elect*, ms; `None` if nobody was elected, or nobody had to be.
    pub fn elect_ms(&self) -> Option<(f64, f64)> {
        self.elect.ms().map(|ms| ((ms - self.uncertainty_ms() - self.elect.unseen_ms()).max(0.0), ms))
    }

    /// When the new leader was first seen, s.
    pub fn elected_s(&self) -> Option<f64> {
        self.elect.ms().map(|ms| self.asked_s + ms / 1e3)
    }

    /// Whether the downtime may have lasted until there was a new leader.
    pub fn is_down_for_election(&self) -> bool {
        let earliest_s = self.elect_ms().map(|(ms, _)| self.asked_s + ms / 1e3);
        earliest_s.is_some_and(|at_s| at_s <= self.unavailable.stretch.next_answer_s)
    }

    /// The lower and the upper bound of *recover*, ms. Both are 0 if users noticed nothing.
    pub fn recover_ms(&self) -> Option<(f64, f64)> {
        let ms = self.recover.ms()?;
        Some((ms, self.impact.map_or(ms, |_| ms + self.recover_doubt_ms + self.uncertainty_ms())))
    }

    /// The parts of a failover, in order, as far as they were seen. Empty without an election.
    pub fn phases(&self) -> Vec<Phase> {
        let Some(elected_s) = self.elected_s() else { return Vec::new() };
        let phase = |part, from_s: f64, to_s: f64, uncertainty_ms: f64| {
            let most_ms = (to_s - from_s) * 1e3;
            Phase { part, from_s, to_s, ms: ((most_ms - uncertainty_ms).max(0.0), most_ms) }
        };
        let (uncertainty_ms, unseen_ms) = (self.uncertainty_ms(), self.elect.unseen_ms());
        let mut phases = match self.detected_s {
            // Polls show a node without a leader as late as they show a new leader.
            Some(detected_s) if unseen_ms == 0.0 => vec![
                phase(PhaseKind::Detection, self.asked_s, detected_s, uncertainty_ms),
                phase(PhaseKind::Election, detected_s, elected_s, 0.0),
            ],
            _ => vec![phase(
                PhaseKind::DetectionAndElection,
                self.asked_s,
                elected_s,
                uncertainty_ms + unseen_ms,
            )],
        };
        let Stretch { from_s, to_s, open_ended, .. } = self.unavailable.stretch;
        if from_s < elected_s && elected_s < to_s && !open_ended {
            phases.push(phase(PhaseKind::Return, elected_s, to_s, 0.0));
        }
        phases
    }

    /// The longest later outage, unless it is within noise.
    pub fn later_outage(&self) -> Option<&Unavailable> {
        self.healing.as_ref().filter(|outage| outage.is_notable())
    }

    /// Both possible outages: the downtime, and the later one.
    pub fn stretches(&self) -> impl Iterator<Item = &Unavailable> {
        std::iter::once(&self.unavailable).chain(&self.healing)
    }

    /// The downtime, unless only the later outage is distinguishable from
    /// noise.
    pub fn main_stretch(&self) -> &Unavailable {
        let is_told = |u: &&Unavailable| u.is_distinguishable() == Some(true);
        self.stretches().find(is_told).unwrap_or(&self.unavailable)
    }

    /// Whether an outage of this fault is the later one.
    pub fn is_at_healing(&self, stretch: &Unavailable) -> bool {
        self.healing.as_ref().is_some_and(|healing| std::ptr::eq(healing, stretch))
    }

    /// Whether any of its outages is distinguishable from noise; `None` if there is nothing to compare them with.
    pub fn is_distinguishable(&self) -> Option<bool> {
        let told: Vec<Option<bool>> = self.stretches().map(Unavailable::is_distinguishable).collect();
        if told.contains(&Some(true)) { Some(true) } else { told.into_iter().fold(Some(false), Option::and) }
    }

    /// One of the four figures, in ms, or a number of operations; infinite if it did not end, and `None` if the fault
    /// does not have
    /// it. *elect* is the upper bound; *unavailable* and *recover* are the lower ones.
    pub fn figure(&self, figure: FailoverFigure) -> Option<f64> {
        match figure {
            FailoverFigure::Elect if self.elect == Elect::NotLeader => None,
            FailoverFigure::Elect => Some(self.elect.ms().unwrap_or(f64::INFINITY)),
            FailoverFigure::Unavailable => Some(self.unavailable.figure_ms()),
            FailoverFigure::Recover => match self.recover {
                Recover::After { ms } => Some(ms),
                Recover::Never => Some(f64::INFINITY),
                Recover::Undecided { .. } => None,
            },
            FailoverFigure::LostWork => Some(self.lost_work as f64),
        }
    }
}

/// A part of a failover.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Phase {
    /// Which one.
    pub part: PhaseKind,
    /// Its beginning, s. The first one begins with the request of the fault.
    pub from_s: f64,
    /// Its end, s.
    pub to_s: f64,
    /// The lower and the upper bound of its length, ms.
    pub ms: (f64, f64),
}

/// What a failover consists of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PhaseKind {
    /// Until another node has no leader.
    Detection,
    /// From then until there is a new leader.
    Election,
    /// Both, if no node was seen without a leader.
    DetectionAndElection,
    /// From then until the end of the downtime.
    Return,
}

impl PhaseKind {
    /// Its name for people.
    pub fn label(self) -> &'static str {
        match self {
            Self::Detection => "detection",
            Self::Election => "election",
            Self::DetectionAndElection => "detection and election",
            Self::Return => "clients' return",
        }
    }

    /// Its name in tables for scripts.
    pub fn name(self) -> &'static str {
        match self {
            Self::Detection => "detection",
            Self::Election => "election",
            Self::DetectionAndElection => "detection_and_election",
            Self::Return => "clients_return",
        }
    }
}

/// The time from a fault to a new leader.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Elect {
    /// The fault did not affect the leader, or none was known, so there was nothing to elect.
    NotLeader,
    /// No leader of a higher term was seen before the next fault, or at all.
    Never,
    /// A leader of a higher term was seen.
    After {
        /// How long after the request of the fault, ms. This is the upper bound.
        ms: f64,
        /// How long it may have led before a poll showed that, ms.
        unseen_ms: f64,
        /// The node that was elected.
        node: u64,
        /// The term of the new leader; 0 if the system reports none.
        term: u64,
    },
}

impl Elect {
    /// The time it took, ms; `None` if nobody was elected, or nobody had to be.
    pub fn ms(self) -> Option<f64> {
        match self {
            Self::After { ms, .. } => Some(ms),
            Self::NotLeader | Self::Never => None,
        }
    }

    fn unseen_ms(self) -> f64 {
        if let Self::After { unseen_ms, .. } = self { unseen_ms } else { 0.0 }
    }
}

/// The time from a fault, or from its healing, until service is about as good as before.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Recover {
    /// Service was as good as before again.
    After {
        /// How long after, ms.
        ms: f64,
    },
    /// It was not as good until the end of the load, although there were requests for long enough.
    Never,
    /// It was not seen, because of the next fault, the end of the load, or a lack of requests; or there was no service
    /// before the
    /// fault to compare with.
    Undecided {
        /// How long service was certainly not as good, ms.
        seen_ms: f64,
    },
}

impl Recover {
    /// The time it took, ms; `None` if it was not seen.
    pub fn ms(self) -> Option<f64> {
        match self {
            Self::After { ms } => Some(ms),
            Self::Never | Self::Undecided { .. } => None,
        }
    }
}

/// A gap between two answers.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Gap {
    /// The last answer before it, s; the beginning of the load, if there was none.
    pub from_s: f64,
    /// The first answer after it, s; the end of the load, if there was none.
    pub to_s: f64,
    /// Whether it ended without an answer. Then it is at least this long.
    pub open_ended: bool,
}

impl Gap {
    /// How long it was, ms.
    pub fn ms(&self) -> f64 {
        (self.to_s - self.from_s) * 1e3
    }
}

/// The times that faults have disturbed: from the request of each fault until it had settled. A fault that did not
/// settle is
/// over when a later one has settled, if it was healed by then. The times are in order, and do not touch.
pub fn disturbed(failovers: &[Failover]) -> Vec<(f64, f64)> {
    Disturbances::of(failovers).all()
}

/// Nodes as people write them: `n1, n3`.
pub fn node_list(nodes: &[u64]) -> String {
    let names: Vec<String> = nodes.iter().map(|node| process_name(*node)).collect();
    names.join(", ")
}

#[cfg(test)]
mod tests;

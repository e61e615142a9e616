//! The figures of every fault, defined here and nowhere else.
//!
//! Times are seconds since the first stage began. *elect* and *recover* count from when the fault had *happened* (the
//! process was gone), and not from when it was requested. Its effects may already show in the few milliseconds between
//! the two. So the time of the request decides who led before, and from when on *unavailable* counts. A fault of several
//! nodes begins with the first of them.
//!
//! A fault is observed from its beginning until it is healed and the cluster has recovered from the healing too
//! ([`Failover::settled_s`]), or until the next fault or the end of the load. Outages before service is good, and
//! stays so until the fault is healed, were *at the fault*. Later ones, up to the end of the second in which it settled,
//! belong to the *healing*. Every figure is that of the worst kind of operation.

mod analysis;
mod answers;
mod catch_up;
mod disturbance;
mod kind;
mod noise;
mod occurrence;
mod part;
mod quiet;

mod recovery;
mod service;
mod tenures;
mod unavailable;
pub mod words;

use std::collections::BTreeMap;

use loadgen_record::{MemberKind, process_name};
use loadgen_scenario::{FailoverFigure, OperationId};

pub(crate) use crate::downtime::DECIDING_S;
pub use crate::downtime::Stretch;
pub use analysis::analyse;
pub(crate) use analysis::analyse_until_good;
pub(crate) use answers::Answers;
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
    /// The target, as in the scenario: `leader`, `random`, `minority`, `majority`, `all`, `n2`.
    pub target: String,
    /// The numbers of the nodes into which it was injected.
    pub nodes: Vec<u64>,
    /// When it was requested, s.
    pub asked_s: f64,
    /// When it had happened, s. *elect* and *recover* are counted from here.
    pub injected_s: f64,
    /// When the last of these nodes served again, s; `None` if it never did.
    pub healed_s: Option<f64>,
    /// The leader and its term when the fault was requested.
    pub leader_before: Option<(u64, u64)>,
    /// *elect*: from the fault to the first leader of a higher term; 0 if it was seen before the fault was
    /// known to have happened.
    pub elect: Elect,
    /// *unavailable*, at the fault: the longest time in which users waited for a kind of operation and none of them was
    /// answered, from the fault until service was good.
    pub unavailable: Unavailable,
    /// The same from then until the end of the second in which it settled. `None` if service did not become good again
    /// after the
    /// fault, or if another fault followed at once.
    pub healing: Option<Unavailable>,
    /// *unavailable* at the fault for each kind of operation in the load, counting only users who requested it.
    pub unavailable_by_operation: BTreeMap<OperationId, Unavailable>,
    /// The longest gap between two answers that overlaps the fault, with or without requests in it.
    pub longest_gap: Gap,
    /// The mean time between answers before the fault, ms.
    pub mean_gap_ms: Option<f64>,
    /// *recover*: from the fault to the beginning of the first second that is about as good as before for every kind of
    /// operation, but not before the end of an outage at the fault that is distinguishable from noise, or of a loss of
    /// work. Seconds slide in steps of 100 ms, which is the resolution.
    pub recover: Recover,
    /// Whether it was healed and service was good again after that. If so, `After` says when it settled. `Undecided`
    /// also if it was
    /// healed only after the load had ended.
    pub settle: Recover,
    /// Whether users were answered as reliably as before after the healing, however slowly.
    pub again: Again,
    /// When the fault was healed and service was good again after that, s: the beginning of the first good second.
    /// `None` if that
    /// did not happen before the next fault or the end of the load.
    pub settled_s: Option<f64>,
    /// *lost work*: operations that were not answered in time (failed, unknown, shed), and were due between the fault and
    /// the end of the second in which it settled; if it did not, the next fault or the end.
    pub lost_work: u64,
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

    /// The affected nodes by name: `n1, n3`, or the Compose service.
    pub fn node_names(&self) -> String {
        match self.nodes.iter().any(|id| self.labels.contains_key(id)) {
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

    /// Both possible outages: the one at the fault, and the one at the healing.
    pub fn stretches(&self) -> impl Iterator<Item = &Unavailable> {
        std::iter::once(&self.unavailable).chain(&self.healing)
    }

    /// The outage that reports show: the one at the fault, unless only the one at the healing is distinguishable from
    /// noise.
    pub fn main_stretch(&self) -> &Unavailable {
        let is_told = |u: &&Unavailable| u.is_distinguishable() == Some(true);
        self.stretches().find(is_told).unwrap_or(&self.unavailable)
    }

    /// Whether an outage of this fault is the one at the healing.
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
    /// it. *unavailable* is the lower bound at the fault.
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

/// The time from a fault to a new leader.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Elect {
    /// The fault did not affect the leader, or none was known, so there was nothing to elect.
    NotLeader,
    /// No leader of a higher term was seen before the next fault, or at all.
    Never,
    /// A leader of a higher term was seen.
    After {
        /// How long after the fault, ms.
        ms: f64,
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
}

/// Whether users were answered after a fault was healed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Again {
    /// They were answered as reliably as before or, if nothing is known of before, all but a few were answered. If the
    /// fault was
    /// healed only after the load had ended: a user who was still waiting was answered.
    Answered,
    /// No answers were seen.
    NotSeen,
    /// There were no more requests.
    NobodyAsked,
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

//! The figures of all faults of one group together.

use loadgen_record::{MemberKind, read::RunDirectory, statistics::Distribution};
use loadgen_scenario::{FailoverFigure, Target};

use super::{Failover, Recover, Unavailable, occurrence::Occurrence};

/// How the figures of all faults of one kind are distributed, ms.
#[derive(Debug, Clone, PartialEq)]
pub struct KindFigures {
    /// Their [group](Failover::group).
    pub kind: String,
    /// How many there were.
    pub faults: usize,
    /// For how many of them an outage, at the fault or at the healing, is distinguishable from no fault.
    pub distinguishable: usize,
    /// For how many of them there was nothing to compare with.
    pub unknown: usize,
    /// *elect* of those that affected the leader.
    pub elect: Distribution,
    /// Its lower bound, which is at most that of a downtime that contains it.
    pub elect_at_least: Distribution,
    /// *unavailable* at the fault, at least.
    pub unavailable: Distribution,
    /// *unavailable* at the fault, at most.
    pub downtime_at_most: Distribution,
    /// The noise beside each downtime.
    pub noise: Distribution,
    /// *unavailable* at the healing, at least.
    pub healing: Distribution,
    /// *recover* of those for which it is known.
    pub recover: Distribution,
    /// For how many of them *recover* is undecided.
    pub recover_undecided: usize,
    /// The requests that they lost.
    pub lost_work: Distribution,
    /// The longest gaps between two answers, with or without requests in them.
    pub longest_gap: Distribution,
}

/// The group of a fault. Faults of leaders, followers and workers are not pooled, so it names the role that was hit, unless
/// the scenario always aims this type at the same role.
pub(super) fn group(run: &RunDirectory, kind: &str, fault: &Occurrence, leader: Option<u64>) -> String {
    let (faults, voters) = (&run.scenario.faults, u64::from(run.scenario.cluster.nodes));
    let target = faults.get(fault.index).map(|planned| &planned.target);
    let is_role =
        !matches!(target, Some(Target::Members(_) | Target::Random | Target::Minority | Target::Same));
    let mut same_kind = faults.iter().filter(|planned| planned.kind.name() == kind);
    if is_role && same_kind.all(|planned| Some(&planned.target) == target) {
        return kind.to_owned();
    }
    let role = match leader {
        Some(leader) if fault.nodes.iter().all(|node| MemberKind::of(*node) == MemberKind::Node) => {
            if fault.nodes.contains(&leader) {
                "leader"
            } else if fault.nodes.iter().all(|node| *node > voters) {
                "worker"
            } else {
                "follower"
            }
        }
        _ => return kind.to_owned(),
    };
    format!("{kind}:{role}")
}

/// The figures of each kind of fault, in the order in which they were first injected.
pub fn kinds(failovers: &[Failover]) -> Vec<KindFigures> {
    let mut names: Vec<&str> = Vec::new();
    for fault in failovers {
        if !names.contains(&fault.group.as_str()) {
            names.push(&fault.group);
        }
    }
    names.into_iter().map(|name| of_kind(failovers, name)).collect()
}

fn of_kind(failovers: &[Failover], kind: &str) -> KindFigures {
    let all = || failovers.iter().filter(|fault| fault.group == kind);
    let figure = |figure| all().filter_map(|fault| fault.figure(figure)).collect();
    let gap = |fault: &Failover| match fault.longest_gap.open_ended {
        true => f64::INFINITY,
        false => fault.longest_gap.ms(),
    };
    KindFigures {
        kind: kind.to_owned(),
        faults: all().count(),
        distinguishable: all().filter(|fault| fault.is_distinguishable() == Some(true)).count(),
        unknown: all().filter(|fault| fault.is_distinguishable().is_none()).count(),
        elect: figure(FailoverFigure::Elect),
        elect_at_least: all()
            .filter_map(|fault| {
                let ms = fault.elect_ms().map(|(least, _)| least).or(fault.figure(FailoverFigure::Elect))?;
                Some(if fault.is_down_for_election() { ms.min(fault.unavailable.figure_ms()) } else { ms })
            })
            .collect(),
        unavailable: figure(FailoverFigure::Unavailable),
        downtime_at_most: all()
            .map(|fault| fault.unavailable.at_most_ms().unwrap_or(f64::INFINITY))
            .collect(),
        noise: all().filter_map(|fault| fault.unavailable.noise_ms()).collect(),
        healing: all().filter_map(|fault| fault.healing.as_ref()).map(Unavailable::figure_ms).collect(),
        recover: figure(FailoverFigure::Recover),
        recover_undecided: all().filter(|fault| matches!(fault.recover, Recover::Undecided { .. })).count(),
        longest_gap: all().map(gap).collect(),
        lost_work: figure(FailoverFigure::LostWork),
    }
}

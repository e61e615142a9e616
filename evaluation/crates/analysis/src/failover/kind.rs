//! The figures of all faults of one kind together.

use loadgen_record::statistics::Distribution;
use loadgen_scenario::FailoverFigure;

use super::{Failover, Recover, Unavailable};

/// How the figures of all faults of one kind are distributed, ms.
#[derive(Debug, Clone, PartialEq)]
pub struct KindFigures {
    /// What was done, as in the scenario: `kill`.
    pub kind: String,
    /// How many there were.
    pub faults: usize,
    /// For how many of them an outage, at the fault or at the healing, is distinguishable from no fault.
    pub distinguishable: usize,
    /// For how many of them there was nothing to compare with.
    pub unknown: usize,
    /// *elect* of those that affected the leader.
    pub elect: Distribution,
    /// *unavailable* at the fault, at least.
    pub unavailable: Distribution,
    /// *unavailable* at the fault, at most.
    pub unavailable_at_most: Distribution,
    /// The same in the last comparable interval before each of them, at least.
    pub noise: Distribution,
    /// *unavailable* at the healing, at least.
    pub healing: Distribution,
    /// *recover* of those for which it is known.
    pub recover: Distribution,
    /// For how many of them *recover* is undecided.
    pub recover_undecided: usize,
    /// The longest gaps between two answers, with or without requests in them.
    pub longest_gap: Distribution,
}

impl KindFigures {
    /// Its figures with their names, in the order of tables.
    pub fn figures(&self) -> [(&'static str, &Distribution); 6] {
        [
            ("elect", &self.elect),
            ("unavailable, at least", &self.unavailable),
            ("unavailable, at most", &self.unavailable_at_most),
            ("noise", &self.noise),
            ("healing, at least", &self.healing),
            ("recover", &self.recover),
        ]
    }
}

/// The figures of each kind of fault, in the order in which they were first injected.
pub fn kinds(failovers: &[Failover]) -> Vec<KindFigures> {
    let mut names: Vec<&str> = Vec::new();
    for fault in failovers {
        if !names.contains(&fault.kind.as_str()) {
            names.push(&fault.kind);
        }
    }
    names.into_iter().map(|name| of_kind(failovers, name)).collect()
}

fn of_kind(failovers: &[Failover], kind: &str) -> KindFigures {
    let all = || failovers.iter().filter(|fault| fault.kind == kind);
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
        unavailable: figure(FailoverFigure::Unavailable),
        unavailable_at_most: all()
            .map(|fault| fault.unavailable.at_most_ms().unwrap_or(f64::INFINITY))
            .collect(),
        noise: all()
            .filter_map(|fault| fault.unavailable.noise)
            .map(|noise| noise.latest.at_least_ms())
            .collect(),
        healing: all().filter_map(|fault| fault.healing.as_ref()).map(Unavailable::figure_ms).collect(),
        recover: figure(FailoverFigure::Recover),
        recover_undecided: all().filter(|fault| matches!(fault.recover, Recover::Undecided { .. })).count(),
        longest_gap: all().map(gap).collect(),
    }
}

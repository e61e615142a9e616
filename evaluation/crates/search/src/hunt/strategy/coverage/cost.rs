//! Estimates how long a trial takes from those that were made.

use std::collections::BTreeMap;

use loadgen_run::search::Status;
use loadgen_scenario::{Fault, Member, fault::FaultKind};

/// What is assumed before any trial, s.
const FIRST_PER_TRIAL_S: f64 = 3.0;
const FIRST_RESTART_S: f64 = 1.5;
const FIRST_PER_FAULT_S: f64 = 0.1;
/// How much more a trial says about its own type at its own member than about a similar one.
const OWN_WEIGHT: f64 = 4.0;

/// The time that a trial takes beyond the waits and lengths of its faults, s.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Cost {
    /// Before the first fault, and from the last heal until the system works again.
    pub(super) per_trial_s: f64,
    /// To inject and heal one, such as for a shutdown and a start.
    pub(super) per_fault_s: f64,
}

/// What was expected of a trial.
pub(super) struct Planned {
    pub(super) faults: Vec<Fault>,
    pub(super) member: Member,
    /// From its first fault to its last heal.
    pub(super) length_s: f64,
    /// How many of its faults follow one another.
    pub(super) in_a_row: usize,
}

/// The trials of one type at one member.
struct Measured {
    ends_process: bool,
    member: Member,
    mean: Cost,
    count: f64,
}

#[derive(Default)]
pub(super) struct Costs {
    /// By type and member.
    measured: BTreeMap<(&'static str, String), Measured>,
    /// When the last trial ended.
    last_end_s: f64,
}

impl Costs {
    /// The weighted mean of the first assumption and of all trials that, like this one, do or do not end a process.
    pub(super) fn of(&self, kind: &FaultKind, member: &Member) -> Cost {
        let per_fault_s = if kind.ends_process() { FIRST_RESTART_S } else { FIRST_PER_FAULT_S };
        let (mut sum, mut total) = (Cost { per_trial_s: FIRST_PER_TRIAL_S, per_fault_s }, 1.0);
        for ((name, _), measured) in
            self.measured.iter().filter(|(_, measured)| measured.ends_process == kind.ends_process())
        {
            let likeness = i32::from(*name == kind.name()) + 2 * i32::from(measured.member == *member);
            let weight = measured.count.min(OWN_WEIGHT) * OWN_WEIGHT.powi(likeness - 1);
            sum.per_trial_s += weight * measured.mean.per_trial_s;
            sum.per_fault_s += weight * measured.mean.per_fault_s;
            total += weight;
        }
        Cost { per_trial_s: sum.per_trial_s / total, per_fault_s: sum.per_fault_s / total }
    }

    /// Takes note of a trial from which a run has recovered.
    pub(super) fn learn(&mut self, faults: &[Fault], status: &Status, planned: Option<Planned>) {
        let (trial, last_end_s) =
            (&status.trial, std::mem::replace(&mut self.last_end_s, status.trial.ended_s));
        let Some(planned) = planned.filter(|planned| planned.faults == faults) else { return };
        let (kind, active_s) = (&faults[0].kind, trial.healed_s - trial.began_s);
        let expected = self.of(kind, &planned.member);
        let late_s = if status.missed.contains(&true) { 0.0 } else { active_s - planned.length_s };
        // The time before the first trial of a run belongs to its start.
        let lead_s = if trial.first_fault == 0 { 0.0 } else { (trial.began_s - last_end_s).max(0.0) };
        let seen = Cost {
            per_trial_s: lead_s + trial.ended_s - trial.healed_s,
            per_fault_s: (expected.per_fault_s + late_s / planned.in_a_row as f64).max(0.0),
        };
        let measured = self.measured.entry((kind.name(), planned.member.to_string())).or_insert(Measured {
            ends_process: kind.ends_process(),
            member: planned.member,
            mean: Cost::default(),
            count: 0.0,
        });
        measured.count += 1.0;
        measured.mean.per_trial_s += (seen.per_trial_s - measured.mean.per_trial_s) / measured.count;
        measured.mean.per_fault_s += (seen.per_fault_s - measured.mean.per_fault_s) / measured.count;
    }
}

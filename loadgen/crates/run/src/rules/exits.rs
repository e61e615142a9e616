//! Decides which exits of test commands are findings, once the times of all faults are known.

use std::ops::RangeInclusive;

use loadgen_record::{
    Event, EventKind,
    properties::{Ending, Execution, Modality, Source},
};

use super::{
    catalog::{Command, Role},
    ledger::{Ledger, Origin},
};

/// The exit codes of a program that is not executable, or not found.
pub(super) const CANNOT_RUN: RangeInclusive<i32> = 126..=127;

/// A fault on one member, from its request until its heal was complete.
pub(super) struct Window<'a> {
    pub(super) injection: &'a Event,
    pub(super) healed_s: f64,
}

pub(super) fn windows(events: &[Event]) -> Vec<Window<'_>> {
    let of = |kind| events.iter().filter(move |event| event.event == kind);
    let windows = of(EventKind::Fault).map(|injection| {
        let heals = of(EventKind::Heal).filter(|heal| heal.fault == injection.fault);
        Window {
            injection,
            healed_s: heals.map(|heal| heal.completed_s).reduce(f64::max).unwrap_or(f64::INFINITY),
        }
    });
    windows.collect()
}

/// `exit code 2: connection refused`.
pub(super) fn describe(execution: &Execution) -> String {
    let colon = if execution.output.is_empty() { "" } else { ": " };
    format!("{}{colon}{}", execution.result(), execution.output)
}

/// In the order of their ends.
pub(super) fn executions_of<'a>(ledger: &'a Ledger, command: &Command) -> Vec<&'a Execution> {
    ledger
        .executions
        .iter()
        .filter(|one| one.source == Source::Command && one.name == command.job.name)
        .collect()
}

/// Whether the program is missing, which is not the system's failure.
pub(super) fn never_started(own: &[&Execution]) -> bool {
    own.iter()
        .all(|one| one.ending == Ending::Error || one.code.is_some_and(|code| CANNOT_RUN.contains(&code)))
}

/// The times in which faults explain that a command fails: until `recovery_s` after the heal, or until it next succeeds.
fn disturbed(faults: &[Window], own: &[&Execution], recovery_s: f64) -> Vec<(f64, f64)> {
    let spans = faults.iter().map(|fault| {
        let later = &own[own.partition_point(|one| one.to_s < fault.healed_s)..];
        let success = later.iter().find(|one| one.ending == Ending::Ok && one.from_s >= fault.healed_s);
        (
            fault.injection.invoked_s,
            success.map_or(f64::INFINITY, |one| one.to_s).max(fault.healed_s + recovery_s),
        )
    });
    spans.collect()
}

/// Adds a property for each command.
pub(super) fn judge(ledger: &mut Ledger, commands: &[Command], faults: &[Window], recovery_s: f64) {
    for command in commands {
        let key = (Source::Command, &*command.job.name, Modality::Always);
        let own = executions_of(ledger, command);
        let (spans, is_missing) = (disturbed(faults, &own, recovery_s), never_started(&own));
        let others =
            Vec::from_iter(own.iter().filter(|one| one.ending != Ending::Ok).map(|&one| one.clone()));
        let passes = (own.len() - others.len()) as u64;
        ledger.entry(key).passes = passes;
        for one in others {
            let is_disturbed = spans.iter().any(|(from_s, to_s)| one.to_s >= *from_s && one.from_s <= *to_s);
            match one.ending {
                _ if is_missing => ledger.doubt(key, &describe(&one)),
                Ending::Failed | Ending::Error if is_disturbed && command.may_fail => {
                    ledger.entry(key).ignored += 1;
                }
                Ending::Failed => ledger.fail(key, Some(one.to_s), &Origin::default(), &describe(&one)),
                Ending::Error => ledger.doubt(key, &describe(&one)),
                Ending::TimedOut if !is_disturbed || !command.role.repeats() => {
                    ledger.doubt(key, &format!("it exceeded workload.timeout: {}", describe(&one)));
                }
                _ => ledger.entry(key).ignored += 1,
            }
        }
    }
    require_result(ledger, commands);
    for command in commands.iter().filter(|command| command.role == Role::Singleton && !faults.is_empty()) {
        let end_s = executions_of(ledger, command).last().map_or(0.0, |one| one.to_s);
        if faults.iter().all(|fault| fault.injection.invoked_s > end_s) {
            let key = (Source::Command, &*command.job.name, Modality::Always);
            ledger.doubt(key, &format!("it ended at {end_s:.1} s, before the first fault"));
        }
    }
}

/// A load that has shown nothing is no pass. A driver that repeats may run forever, and speak through assertions.
fn require_result(ledger: &mut Ledger, commands: &[Command]) {
    let has_drivers = commands.iter().any(|command| command.role.is_driver());
    let load = commands
        .iter()
        .filter(|command| if has_drivers { command.role.is_driver() } else { command.role.repeats() });
    let has_result = load.clone().any(|command| {
        let is_endless = |one: &Execution| {
            one.ending == Ending::Stopped && command.role.repeats() && ledger.asserting.contains(&one.name)
        };
        executions_of(ledger, command).into_iter().any(|one| one.ending == Ending::Ok || is_endless(one))
    });
    for command in load.filter(|_| !has_result) {
        let why = match executions_of(ledger, command).last() {
            Some(last) if last.ending != Ending::Stopped => format!("it never succeeded: {}", describe(last)),
            _ => "it never ran to its end; lengthen the load, or raise workload.grace".to_owned(),
        };
        ledger.doubt((Source::Command, &command.job.name, Modality::Always), &why);
    }
}

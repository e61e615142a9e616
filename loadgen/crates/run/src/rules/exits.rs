//! Records what became of the test commands, once the times of all faults are known.

use std::{ops::RangeInclusive, time::Duration};

use loadgen_judge::excuses::{Hit, Incident, Symptom, explain};
use loadgen_record::properties::{Ending, Execution, Modality, Source};

use super::{
    catalog::{Command, Role},
    ledger::{Ledger, Origin},
};

/// The exit codes of a program that is not executable, or not found.
pub(super) const CANNOT_RUN: RangeInclusive<i32> = 126..=127;

/// A time of the ledger. What precedes the load counts as its start.
pub(super) fn since_start(at_s: f64) -> Duration {
    Duration::try_from_secs_f64(at_s).unwrap_or_default()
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

/// Adds a property for each command.
pub(super) fn record(ledger: &mut Ledger, commands: &[Command], faults: &[Hit]) {
    for command in commands {
        let key = (Source::Command, &*command.job.name, Modality::Always);
        let own = executions_of(ledger, command);
        let is_missing = never_started(&own);
        // Executions overlap, so a success only counts for those that began after its end.
        let (mut others, mut successes) = (Vec::new(), vec![(f64::NEG_INFINITY, Duration::ZERO)]);
        for one in &own {
            let latest = |at_s: f64| successes[successes.partition_point(|(to_s, _)| *to_s <= at_s) - 1].1;
            match one.ending {
                Ending::Ok => successes.push((one.to_s, latest(f64::INFINITY).max(since_start(one.from_s)))),
                _ => others.push(((*one).clone(), latest(one.from_s))),
            }
        }
        let passes = (own.len() - others.len()) as u64;
        ledger.entry(key).passes = passes;
        for (one, last_success) in others {
            let symptom = Symptom::Command { last_success };
            let may_be_excused =
                if one.ending == Ending::TimedOut { command.role.repeats() } else { command.may_fail };
            let excuse = explain(&Incident { member: None, at: since_start(one.to_s), symptom }, faults)
                .filter(|_| may_be_excused);
            match (one.ending, excuse) {
                _ if is_missing => ledger.doubt(key, &describe(&one)),
                (Ending::Ok | Ending::Stopped, _) => ledger.entry(key).ignored += 1,
                (_, Some((excuse, hit))) => {
                    let excuse = (excuse, hit.map(|hit| faults[hit].fault));
                    ledger.excuse(key, excuse, one.to_s, &Origin::default(), &describe(&one));
                }
                (Ending::Failed, None) => {
                    ledger.fail(key, Some(one.to_s), &Origin::default(), &describe(&one));
                }
                (Ending::Error, None) => ledger.doubt(key, &describe(&one)),
                (Ending::TimedOut, None) => {
                    ledger.doubt(key, &format!("it exceeded workload.timeout: {}", describe(&one)));
                }
            }
        }
    }
    require_result(ledger, commands);
    for command in commands.iter().filter(|command| command.role == Role::Singleton && !faults.is_empty()) {
        let end_s = executions_of(ledger, command).last().map_or(0.0, |one| one.to_s);
        if faults.iter().all(|fault| fault.from > since_start(end_s)) {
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

//! Runs a `[check]`: during the load, and after the last heal.

use std::time::Duration;

use loadgen_cluster::DriverError;
use loadgen_record::properties::{Ending, Execution, Modality, Source};
use loadgen_scenario::{client::Driving, rules::Check, workload::Commands};
use tokio::time::Instant;

use super::{
    exits::{CANNOT_RUN, describe},
    history,
    ledger::{Key, Origin},
    runner::{Job, Program, Runner, Signal, Site, blocking, pause},
};

/// The longest pause between two executions after the last heal.
const MAX_RETRY_PAUSE: Duration = Duration::from_secs(1);

pub(super) struct Checker {
    check: Check,
    job: Job,
    /// Its output if the rule holds; `None` if only its exit code counts.
    expected: Option<String>,
}

impl Checker {
    pub(super) fn new(check: &Check, site: &Site) -> Result<Self, DriverError> {
        // In a container, the addresses that clients use may be wrong.
        let inherited: &[_] = match (&site.system.commands, &site.system.client.driving) {
            _ if check.service.is_some() => &[],
            (Some(Commands { env, .. }), _) | (_, Driving::Program { env, .. }) => env,
            _ => &[],
        };
        let job = Job {
            source: Source::Check,
            name: check.name.clone(),
            program: Program::Words(check.command.clone()),
            env: inherited.iter().chain(&check.env).cloned().collect(),
            host: site.host(&format!("check.{}.service", check.name), check.service.as_ref())?,
        };
        site.launch(&job)?;
        let expected = match &check.expect {
            Some(text) => Some(text.render(&site.context()).map_err(DriverError::new)?.trim().to_owned()),
            None => check.violation_codes.is_empty().then(String::new),
        };
        Ok(Self { check: check.clone(), job, expected })
    }

    pub(super) fn key(&self) -> Key<'_> {
        let kind = if self.check.is_invariant { Modality::Always } else { Modality::Eventually };
        (Source::Check, &self.check.name, kind)
    }

    /// Examines an invariant again and again.
    pub(super) async fn watch(&self, runner: &Runner, over: &Signal) {
        while self.check.is_invariant && !*over.borrow() {
            let (execution, detail) = self.execute(runner, over).await;
            self.record(runner, execution, &detail);
            pause(self.check.every, over).await;
        }
    }

    /// Repeats it until it has a final result, or until an execution that began after `limit` has none.
    pub(super) async fn conclude(&self, runner: &Runner, limit: Duration, stop: &Signal) {
        let began = Instant::now();
        loop {
            let is_last = began.elapsed() >= limit;
            let (execution, mut detail) = self.execute(runner, stop).await;
            match execution.ending {
                Ending::Ok => {}
                Ending::Failed if self.check.is_invariant => {}
                Ending::Failed if is_last => detail = format!("{detail} (after {limit:?} without faults)"),
                _ if is_last || *stop.borrow() || execution.code == Some(*CANNOT_RUN.end()) => {
                    let hint = match execution.code {
                        Some(1) => " (if exit code 1 means a violation, set violation_codes = [1])",
                        _ => "",
                    };
                    runner
                        .ledger()
                        .doubt(self.key(), &format!("it had no result at the end{hint}: {detail}"));
                }
                _ => {
                    runner.ledger().entry(self.key()).ignored += 1;
                    runner.ledger().add(execution);
                    pause(self.check.every.min(MAX_RETRY_PAUSE), stop).await;
                    continue;
                }
            }
            return self.record(runner, execution, &detail);
        }
    }

    /// Whether it holds now. Nothing is recorded, so this may run during a fault.
    pub(super) async fn holds(&self, runner: &Runner, stop: &Signal) -> bool {
        self.execute(runner, stop).await.0.ending == Ending::Ok
    }

    /// Executes it after a trial. Unless it holds, returns how it has ended, and why.
    pub(super) async fn attempt(&self, runner: &Runner, stop: &Signal) -> Option<(Execution, String)> {
        let (execution, detail) = self.execute(runner, stop).await;
        if execution.ending == Ending::Ok || (execution.ending == Ending::Failed && self.check.is_invariant) {
            self.record(runner, execution, &detail);
            return None;
        }
        runner.ledger().entry(self.key()).ignored += 1;
        Some((execution, detail))
    }

    pub(super) fn record(&self, runner: &Runner, execution: Execution, detail: &str) {
        let mut ledger = runner.ledger();
        match execution.ending {
            Ending::Ok => ledger.entry(self.key()).passes += 1,
            Ending::Failed => ledger.fail(self.key(), Some(execution.to_s), &Origin::default(), detail),
            _ => ledger.entry(self.key()).ignored += 1,
        }
        ledger.add(execution);
    }

    /// One execution, which has only `Failed` if the rule does not hold; and its result in words.
    async fn execute(&self, runner: &Runner, kill: &Signal) -> (Execution, String) {
        let mut input = Vec::new();
        if self.check.reads_history {
            let (run, names) = (runner.site.folder.clone(), runner.site.system.operation_names());
            input = blocking(move || history::json_lines(history::records(&run), names)).await;
        }
        let (mut execution, printed) = runner.run(&self.job, &input, self.check.timeout, kill).await;
        let mut detail = describe(&execution);
        match (execution.code, &self.expected) {
            (Some(0), Some(expected)) if printed != *expected => {
                execution.ending = Ending::Failed;
                detail = format!("expected {}, got {}", quoted(expected), quoted(&printed));
            }
            (Some(code), _) if code != 0 && !self.check.violation_codes.contains(&code.cast_unsigned()) => {
                execution.ending = Ending::Error;
            }
            _ => {}
        }
        (execution, detail)
    }
}

fn quoted(output: &str) -> String {
    if output.is_empty() { "no output".to_owned() } else { format!("`{output}`") }
}

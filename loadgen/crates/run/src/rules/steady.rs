//! The part that checks, test commands and logs have in the steady state.

use std::{
    ops::Range,
    time::{Duration, SystemTime},
};

use futures_util::future::join_all;
use loadgen_data::Patience;
use loadgen_judge::excuses::Hit;
use loadgen_record::{
    properties::{Ending, Modality, Property, Source},
    trials::{State, Unsteady},
};
use tokio::time::{Instant, sleep};

use super::{
    Rules,
    catalog::{Command, Role},
    checks::Checker,
    exits::{self, CANNOT_RUN, describe, executions_of},
    ledger::{Ledger, Origin},
    logs,
    runner::{Signal, blocking},
};
use crate::recovery::{Deadline, POLL_INTERVAL};

/// The longest pause between two executions of a check.
const MAX_PAUSE: Duration = Duration::from_secs(2);

impl Rules {
    /// Whether a property is violated for which `counts` holds.
    pub(crate) fn is_violated(&self, counts: impl Fn(&Property) -> bool) -> bool {
        self.runner.ledger().violated().any(counts)
    }

    /// How many deadlines were missed while the polling may have overloaded the system.
    pub(crate) fn missed_in_overload(&self) -> u64 {
        self.runner.ledger().missed_in_overload()
    }

    /// The violations in the logs and exit codes so far. They are recorded when the run ends.
    pub(crate) async fn scan(&self, faults: Vec<Hit>, start: Instant) -> Vec<Property> {
        let mut ledger = Ledger::default();
        ledger.executions.clone_from(&self.runner.ledger().executions);
        ledger.shift((start - self.runner.collector.epoch).as_secs_f64());
        let commands = self.schedule.as_ref().map(|one| one.commands.clone()).unwrap_or_default();
        let (settings, run) = (self.runner.site.system.logs.clone(), self.runner.site.folder.clone());
        let (members, elapsed) = (self.members.clone(), start.elapsed());
        blocking(move || {
            exits::record(&mut ledger, &commands, &faults);
            let (started, end_s) = (SystemTime::now() - elapsed, elapsed.as_secs_f64());
            logs::Search { settings: &settings, faults: &faults, started, end_s }.run(
                &mut ledger,
                &run,
                &members,
            );
            ledger.violated().cloned().collect()
        })
        .await
    }

    /// When checks have run, in seconds since `start`.
    pub(crate) fn times_of_checks(&self, start: Instant) -> Vec<Range<f64>> {
        let zero_s = (start - self.runner.collector.epoch).as_secs_f64();
        self.runner.checking.lock().iter().map(|span| span.start - zero_s..span.end - zero_s).collect()
    }

    /// Whether every check holds now. Nothing is recorded.
    pub(crate) async fn checks_hold(&self, stop: &Signal) -> bool {
        !join_all(self.checks.iter().map(|check| check.holds(&self.runner, stop))).await.contains(&false)
    }

    /// Executes each check that must always hold and has so far, unless the user has ended the run.
    pub(crate) async fn check_invariants(&self, stop: &Signal) {
        let due = self.checks.iter().filter(|check| check.key().2 == Modality::Always && !*stop.borrow());
        let is_known =
            |name: &str| self.is_violated(|rule| rule.source == Source::Check && rule.name == name);
        let due = due.filter(|check| !is_known(check.key().1));
        join_all(due.map(|check| check.attempt(&self.runner, stop))).await;
    }

    /// Waits until every check holds, and returns those that do not. `pause_load` is called for one that may be waiting for work in
    /// progress. Unless requests work, a check that has no result is not tried again.
    pub(crate) async fn until_checks_hold(
        &self,
        limit: Duration,
        requests_work: bool,
        pause_load: impl Fn(bool),
        stop: &Signal,
    ) -> Vec<Unsteady> {
        let mut found = Vec::new();
        // Without a pause, only the end of the run can tell whether a check holds eventually.
        let round = self.round();
        let limit = limit + 2 * round.unwrap_or_default();
        // Invariants come last, so that they see the work that this trial has delayed.
        for modality in round.map(|_| Modality::Eventually).into_iter().chain([Modality::Always]) {
            let due = self.checks.iter().filter(|check| check.key().2 == modality);
            let waits = due.map(|check| self.until_holds(check, limit, requests_work, &pause_load, stop));
            found.extend(join_all(waits).await.into_iter().filter_map(Result::err));
        }
        if round.is_some() {
            let patience =
                Patience { rows: limit, errors: if requests_work { limit } else { Duration::ZERO } };
            found.extend(Box::pin(self.data.at_rest(&self.runner, patience, &pause_load, stop)).await.err());
        }
        found
    }

    /// Whether there is a rule that only the end of the run can evaluate.
    pub(crate) fn has_last_rules(&self) -> bool {
        let mut commands = self.schedule.iter().flat_map(|schedule| &schedule.commands);
        commands.any(|one| one.role == Role::Eventually)
            || (self.round().is_none()
                && (!self.runner.site.system.data_rules.is_empty()
                    || self.checks.iter().any(|check| check.key().2 == Modality::Eventually)))
    }

    /// The longest time that a test command has taken to succeed, s.
    fn longest_s(&self, command: &Command) -> Option<f64> {
        let ledger = self.runner.ledger();
        let successes = executions_of(&ledger, command).into_iter().filter(|one| one.ending == Ending::Ok);
        successes.map(|one| one.to_s - one.from_s).reduce(f64::max)
    }

    /// How long the test commands of the load take one after the other; `None` if one has never ended.
    fn round(&self) -> Option<Duration> {
        let drivers =
            self.schedule.iter().flat_map(|schedule| &schedule.commands).filter(|one| one.role.is_driver());
        drivers.map(|command| self.longest_s(command).map(Duration::from_secs_f64)).sum()
    }

    async fn until_holds(
        &self,
        check: &Checker,
        limit: Duration,
        requests_work: bool,
        pause_load: &impl Fn(bool),
        stop: &Signal,
    ) -> Result<(), Unsteady> {
        let (began, name) = (Instant::now(), check.key().1);
        let mut deadline = Deadline::after(limit);
        let mut least = None;
        loop {
            let is_last = deadline.has_passed();
            let Some((execution, detail)) = check.attempt(&self.runner, stop).await else { return Ok(()) };
            pause_load(true);
            // While a backlog drains, a list gets shorter, and a count lower.
            let size = Some((detail.len(), detail.clone()));
            if execution.ending == Ending::Failed && (least.is_none() || size < least) {
                (least, deadline) = (size, Deadline::after(limit));
            } else if is_last && execution.ending == Ending::Failed {
                let detail = format!("{detail} (after {}s without faults)", began.elapsed().as_secs());
                check.record(&self.runner, execution, &detail);
                return Err(Unsteady::new(State::Violated, name, ""));
            } else if is_last
                || (!requests_work && execution.ending != Ending::Failed)
                || *stop.borrow()
                || execution.code == Some(*CANNOT_RUN.end())
            {
                return Err(Unsteady::new(State::Unknown, name, &detail));
            }
            sleep((began.elapsed() / 4).clamp(POLL_INTERVAL, MAX_PAUSE)).await;
        }
    }

    /// Starts no test command while the load is paused.
    pub(crate) fn pause_commands(&self, is_paused: bool) {
        if let Some(schedule) = &self.schedule {
            schedule.is_paused.send_replace(is_paused);
        }
    }

    /// Whether the load was a single test command, which has ended.
    pub(crate) fn has_load_ended(&self) -> bool {
        let mut commands = self.schedule.iter().flat_map(|schedule| &schedule.commands);
        commands
            .any(|one| one.role == Role::Singleton && !executions_of(&self.runner.ledger(), one).is_empty())
    }

    /// Waits until each repeated test command has succeeded anew, and returns those that have not.
    pub(crate) async fn until_commands_succeed(&self, limit: Duration, is_start: bool) -> Vec<Unsteady> {
        let Some(schedule) = &self.schedule else { return Vec::new() };
        let mut found = Vec::new();
        let (began, since_s) = (Instant::now(), if is_start { 0.0 } else { self.runner.collector.now_s() });
        let repeated = Vec::from_iter(schedule.commands.iter().filter(|command| command.role.repeats()));
        // The commands take turns, and the present round has to end first.
        let round_s: f64 = repeated.iter().filter_map(|command| self.longest_s(command)).sum();
        let mut deadline = Deadline::after(limit + Duration::from_secs_f64(3.0 * round_s));
        for command in repeated {
            loop {
                let (has_ended, recent) = {
                    let ledger = self.runner.ledger();
                    let all = executions_of(&ledger, command);
                    let has_ended = all.iter().any(|one| one.ending != Ending::TimedOut);
                    (has_ended, Vec::from_iter(all.into_iter().filter(|one| one.from_s >= since_s).cloned()))
                };
                let has_succeeded = self.longest_s(command).is_some();
                // One that runs on may be meant to, and speak through assertions.
                let last_s = recent.last().map_or(since_s, |one| one.to_s);
                let is_quiet = began.elapsed().as_secs_f64().min(self.runner.collector.now_s() - last_s)
                    > schedule.settings.recovery.as_secs_f64();
                let is_endless = !has_succeeded && (is_quiet || !(has_ended || is_start));
                if is_endless || recent.iter().any(|one| one.ending == Ending::Ok) {
                    break;
                }
                if !deadline.has_passed() {
                    sleep(POLL_INTERVAL).await;
                    continue;
                }
                let name = &command.job.name;
                found.push(match recent.last() {
                    Some(last) if has_succeeded && last.ending == Ending::Failed => {
                        let detail = format!(
                            "after {}s without faults, {}",
                            began.elapsed().as_secs(),
                            describe(last)
                        );
                        let key = (Source::Command, &**name, Modality::Eventually);
                        self.runner.ledger().fail(key, Some(last.to_s), &Origin::default(), &detail);
                        Unsteady::new(State::Violated, name, "")
                    }
                    last => Unsteady::new(
                        State::Unknown,
                        name,
                        &last.map_or("it did not end".to_owned(), describe),
                    ),
                });
                break;
            }
        }
        found
    }
}

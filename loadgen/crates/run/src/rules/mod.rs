//! The user's own rules and tests. Wrong answers, checks, assertions, exit codes and log patterns all become
//! [properties](loadgen_record::properties).

mod assertions;
mod catalog;
mod cause;
mod checks;
mod collector;
mod data;
mod exits;
mod history;
mod ledger;
mod logs;
mod runner;
mod schedule;
mod steady;
#[cfg(test)]
mod tests;

use std::{
    path::Path,
    sync::Arc,
    time::{Duration, SystemTime},
};

use futures_util::future::{OptionFuture, join_all};
use loadgen_cluster::{DriverError, process_name, sdk};
use loadgen_judge::excuses::Hit;
use loadgen_record::{
    excused::Excused,
    properties::{Modality, Properties, Source},
};
use loadgen_scenario::UserSystem;
use tokio::{sync::watch, time::Instant};

use self::{
    catalog::Command,
    checks::Checker,
    collector::Collector,
    data::Data,
    ledger::{Ledger, Origin},
    runner::{Runner, Signal, blocking, pause},
    schedule::Schedule,
};
pub(crate) use self::{history::records, runner::Site};
use crate::{progress::Step, search::Search};

/// How long `try` repeats a check.
const TRIAL_CONVERGENCE: Duration = Duration::from_secs(10);
/// Lines of a log get their times up to this much late.
const LOG_DELAY: Duration = Duration::from_millis(50);

/// The rules of a running system.
pub(crate) struct Rules {
    runner: Runner,
    checks: Vec<Checker>,
    data: Data,
    schedule: Option<Schedule>,
    /// Those that have a log.
    members: Vec<Origin>,
}

impl Rules {
    /// Begins to collect assertions, finds the test commands, and fills in all templates once.
    pub(crate) async fn start(
        site: Site,
        seed: u64,
        search: Option<&Arc<dyn Search>>,
    ) -> Result<Self, DriverError> {
        let secrets = site.system.secrets().with_inherited();
        let collector = Collector::start(sdk::root(&site.folder), Ledger::new(secrets.clone()))
            .map_err(DriverError::new)?;
        let mut names = Vec::from_iter(site.hosts().into_iter().map(|host| (host.id, host.label)));
        if names.is_empty() && !site.system.node.is_running() {
            names.extend(site.cluster.members().iter().map(|member| (member.id, process_name(member.id))));
        }
        let mut members = Vec::new();
        for (id, name) in names {
            let origin = Origin { node: Some(id), name: Some(name.clone()) };
            collector.watch(collector.root.join(name), origin.clone());
            members.push(origin);
        }
        let checks = site
            .system
            .checks
            .iter()
            .map(|check| Checker::new(check, &site))
            .collect::<Result<Vec<_>, _>>()?;
        let runner = Runner { site, collector, secrets, invocations: 0.into(), checking: Default::default() };
        for check in &checks {
            runner.ledger().entry(check.key());
        }
        let schedule = match &runner.site.system.commands {
            Some(settings) => Some(Schedule::new(settings, &runner, seed).await?),
            None => None,
        };
        Ok(Self { data: Data::new(&runner, search)?, runner, checks, schedule, members })
    }

    /// Runs the commands that precede the load.
    pub(crate) async fn set_up(&self) -> Result<(), DriverError> {
        let Some(schedule) = &self.schedule else { return Ok(()) };
        schedule.set_up(&self.runner).await
    }

    /// Reads the databases once the users have logged in.
    pub(crate) async fn before_load(&self) -> Result<(), DriverError> {
        self.data.begin(&self.runner, &watch::channel(false).1).await
    }

    /// Runs invariants and test commands from `start` until `load` and its faults are over.
    pub(crate) async fn beside<T>(&self, load: impl Future<Output = T>, start: Instant, stop: &Signal) -> T {
        let ((end, over), (expire, kill)) = (watch::channel(false), watch::channel(false));
        let (finish, finished) = watch::channel(false);
        let loading = async {
            let ended = load.await;
            end.send_replace(true);
            if let Some(schedule) = &self.schedule {
                let _step = Step::begin("waiting for the test commands to end");
                tokio::select! {
                    _ = pause(schedule.settings.grace, stop) => { expire.send_replace(true); }
                    () = runner::raised(&finished) => {}
                }
            }
            ended
        };
        let running = async {
            tokio::time::sleep_until(start).await;
            tokio::join!(
                join_all(self.checks.iter().map(|check| check.watch(&self.runner, &over))),
                self.data.watch(&self.runner, start, &over),
                OptionFuture::from(self.schedule.as_ref().map(|schedule| schedule.drive(
                    &self.runner,
                    &over,
                    &kill
                ))),
            );
            finish.send_replace(true);
        };
        tokio::join!(loading, Box::pin(running)).0
    }

    /// Runs what follows the last heal.
    pub(crate) async fn conclude(&self, had_faults: bool, stop: &Signal) {
        if !*stop.borrow() {
            self.conclude_within(self.runner.site.system.client.timeouts.convergence, had_faults, stop).await;
        }
    }

    async fn conclude_within(&self, limit: Duration, had_faults: bool, stop: &Signal) {
        if let Some(schedule) = &self.schedule {
            let _step = Step::begin("running the last test commands");
            Box::pin(schedule.conclude(&self.runner, had_faults, stop)).await;
        }
        let _step = (!self.checks.is_empty() || !matches!(self.data, Data::Unused))
            .then(|| Step::begin("waiting for the data and the checks"));
        let checks = join_all(self.checks.iter().map(|check| check.conclude(&self.runner, limit, stop)));
        tokio::join!(checks, Box::pin(self.data.conclude(&self.runner, limit, stop)));
    }

    /// Runs each command and each check, without a load.
    pub(crate) async fn try_each(&self) {
        if let Some(schedule) = &self.schedule {
            schedule.try_each(&self.runner).await;
        }
        let limit = self.runner.site.system.client.timeouts.convergence.min(TRIAL_CONVERGENCE);
        self.conclude_within(limit, false, &watch::channel(false).1).await;
    }

    /// Takes a line as if a client had just written it.
    #[cfg(test)]
    pub(crate) fn hear(&self, line: &serde_json::Value) {
        let at_s = self.runner.collector.now_s();
        assertions::record(&mut self.runner.ledger(), &Origin::default(), at_s, line.to_string().as_bytes())
            .unwrap();
    }

    /// Takes what has been seen, before the members are ended. The load began at `start`.
    pub(crate) async fn finish(&self, start: Instant) -> Seen {
        tokio::time::sleep(LOG_DELAY).await;
        let collector = self.runner.collector.clone();
        blocking(move || collector.poll()).await;
        let mut ledger = std::mem::take(&mut *self.runner.ledger());
        ledger.shift((start - self.runner.collector.epoch).as_secs_f64());
        Seen {
            ledger,
            system: self.runner.site.system.clone(),
            commands: self.schedule.as_ref().map(|schedule| schedule.commands.clone()).unwrap_or_default(),
            members: self.members.clone(),
            end_s: start.elapsed().as_secs_f64(),
        }
    }
}

/// What was seen while the system ran.
pub(crate) struct Seen {
    ledger: Ledger,
    system: UserSystem,
    commands: Vec<Command>,
    members: Vec<Origin>,
    end_s: f64,
}

impl Seen {
    /// Adds what takes the history, the logs and the times of faults. The load began at `started`.
    pub(crate) fn complete(
        self,
        run: &Path,
        faults: &[Hit],
        started: SystemTime,
    ) -> (Properties, Vec<Excused>) {
        let Self { mut ledger, system, commands, members, end_s } = self;

        exits::record(&mut ledger, &commands, faults);
        logs::Search { settings: &system.logs, faults, started, end_s }.run(&mut ledger, run, &members);
        let answers = std::cell::LazyCell::new(|| history::answers(records(run), system.operation_names()));
        for name in system.judged_operations() {
            ledger.entry((Source::Response, name, Modality::Always)).passes =
                answers.get(name).copied().unwrap_or(0);
        }
        let excused = std::mem::take(&mut ledger.excused);
        (ledger.finish(), excused)
    }
}

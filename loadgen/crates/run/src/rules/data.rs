//! The rules for stored data in a run: it either learns them, or checks them.

use std::{path::PathBuf, sync::Arc, time::Duration};

use futures_util::future::LocalBoxFuture;
use loadgen_cluster::{
    DriverError,
    exec::{Exec, Host, Sink},
    sdk,
};
use loadgen_data::{Access, Checker, DataError, Learner, Patience, Violation};
use loadgen_record::{
    properties::{Modality, Source},
    trials::{State, Unsteady},
};
use loadgen_scenario::{rules::Database, template::Template};
use tokio::{sync::Mutex, time::Instant};

use super::{
    ledger::{Key, redact},
    runner::{Job, Program, Runner, Signal, pause},
};
use crate::{progress::Step, search::Search};

/// How long one call of a database's client may take: to read all rows, and to check rules.
const READ_TIMEOUT: Duration = Duration::from_secs(600);
const CHECK_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) enum Data {
    Unused,
    /// The learner is gone once the search has got its result.
    Learning(Mutex<Option<Learner>>, Arc<dyn Search>),
    Checking(Mutex<Checker>),
}

/// The databases of a run.
struct Databases<'a> {
    runner: &'a Runner,
    stop: &'a Signal,
    timeout: Duration,
}

impl Access for Databases<'_> {
    fn containers(&self) -> Option<&dyn Exec> {
        self.runner.site.cluster.exec()
    }

    fn host(&self, database: &Database) -> Result<Option<Host>, DriverError> {
        self.runner.site.host(&format!("database.{}.service", database.label), database.service.as_ref())
    }

    fn path(&self, database: &Database, file: &Template) -> Result<PathBuf, DriverError> {
        let path = PathBuf::from(file.render(&self.runner.site.context()).map_err(DriverError::new)?);
        Ok(if database.service.is_some() { path } else { self.runner.site.system.folder.join(path) })
    }

    fn run<'a>(
        &'a self,
        database: &'a Database,
        words: &'a [String],
        input: &'a [u8],
        sink: Sink<'a>,
    ) -> LocalBoxFuture<'a, Result<i32, DriverError>> {
        Box::pin(async move {
            let (program, words) = match (&database.command[..], words) {
                ([], [first, rest @ ..]) => (Program::File(first.into()), rest),
                (own, _) => (Program::Words(own.to_vec()), words),
            };
            let job = Job {
                source: Source::Check,
                name: database.label.clone(),
                program,
                env: database.env.clone(),
                host: self.host(database)?,
            };
            // Only the user's own client may make calls between members.
            self.runner
                .stream(&job, words, input, sink, (self.timeout, self.stop), !database.command.is_empty())
                .await
        })
    }

    fn timeout(&self) -> Duration {
        self.timeout
    }

    fn is_stopped(&self) -> bool {
        *self.stop.borrow()
    }
}

impl super::Rules {
    /// The way to the databases, for others than rules.
    pub(crate) fn databases<'a>(&'a self, stop: &'a Signal) -> impl Access {
        Databases { runner: &self.runner, stop, timeout: CHECK_TIMEOUT }
    }
}

fn key(rule: &str) -> Key<'_> {
    (Source::Check, rule, Modality::Eventually)
}

impl Data {
    pub(super) fn new(runner: &Runner, search: Option<&Arc<dyn Search>>) -> Result<Self, DriverError> {
        let (system, folder) = (&runner.site.system, sdk::root(&runner.site.folder));
        for database in &system.databases {
            runner.site.host(&format!("database.{}.service", database.label), database.service.as_ref())?;
        }
        if let Some(search) = search.filter(|search| search.learns()) {
            let learner =
                Learner::new(&system.databases, !system.shares_data(), &folder).map_err(DriverError::new)?;
            return Ok(Self::Learning(Some(learner).into(), search.clone()));
        }
        if system.data_rules.is_empty() {
            return Ok(Self::Unused);
        }
        system.data_rules.iter().for_each(|rule| _ = runner.ledger().entry(key(&rule.name)));
        Ok(Self::Checking(
            Checker::new(&system.databases, &system.data_rules, &folder).map_err(DriverError::new)?.into(),
        ))
    }

    /// Reads the data as it is before the load.
    pub(super) async fn begin(&self, runner: &Runner, stop: &Signal) -> Result<(), DriverError> {
        let _step = (!matches!(self, Self::Unused)).then(|| Step::begin("reading the databases"));
        let databases = Databases { runner, stop, timeout: READ_TIMEOUT };
        let (began, limit) = (Instant::now(), runner.site.system.client.timeouts.setup / 2);
        loop {
            let result = match self {
                Self::Unused => Ok(()),
                Self::Checking(checker) => checker.lock().await.begin(&databases).await,
                Self::Learning(learner, _) => match &mut *learner.lock().await {
                    Some(learner) => learner.begin(&databases).await,
                    None => Ok(()),
                },
            };
            // A server may start later than the application listens.
            if !matches!(result, Err(DataError::Unreachable { .. }))
                || began.elapsed() > limit
                || !pause(Duration::from_secs(1), stop).await
            {
                return result.map_err(|error| DriverError::new(redact(&runner.secrets, &error.to_string())));
            }
        }
    }

    /// Accompanies the load, which begins at `start`, until it is `over`.
    pub(super) async fn watch(&self, runner: &Runner, start: Instant, over: &Signal) {
        match self {
            Self::Unused => {}
            Self::Checking(checker) => checker.lock().await.set_start(start),
            Self::Learning(learner, _) => {
                let databases = Databases { runner, stop: over, timeout: CHECK_TIMEOUT };
                if let Some(learner) = &mut *learner.lock().await {
                    while pause(learner.sample(&databases).await.1, over).await {}
                }
            }
        }
    }

    /// Waits until the rules hold, and records those that do not. Violations end the trials through the ledger, unless they are
    /// tolerated.
    pub(super) async fn at_rest(
        &self,
        runner: &Runner,
        patience: Patience,
        pause_load: &dyn Fn(bool),
        stop: &Signal,
    ) -> Result<(), Unsteady> {
        let Self::Checking(checker) = self else { return Ok(()) };
        let (mut checker, databases) =
            (checker.lock().await, Databases { runner, stop, timeout: CHECK_TIMEOUT });
        let (rules, zero_s) =
            (&runner.site.system.data_rules, (checker.start() - runner.collector.epoch).as_secs_f64());
        let mut report = |found: Violation| runner.ledger().fail_rule(key(&found.rule), zero_s, &found);
        match checker.at_rest(&databases, patience, pause_load, &mut report).await {
            Ok(has_ended) => {
                checker
                    .reached()
                    .filter(|_| has_ended)
                    .for_each(|rule| runner.ledger().entry(key(&rule.name)).passes += 1);
                Ok(())
            }
            Err(error) => {
                let name = if let DataError::Rule { name, .. } = &error { name } else { &rules[0].name };
                Err(Unsteady::new(State::Unknown, name, &redact(&runner.secrets, &error.to_string())))
            }
        }
    }

    /// Does what follows the last heal.
    pub(super) async fn conclude(&self, runner: &Runner, limit: Duration, stop: &Signal) {
        if let Self::Learning(learner, search) = self
            && let Some(learner) = learner.lock().await.take()
        {
            let learned = learner.finish(&Databases { runner, stop, timeout: READ_TIMEOUT }).await;
            let hide = |text: &String| redact(&runner.secrets, text);
            search.hear_learned(learned.map_err(|error| hide(&error.to_string())).map(|mut learned| {
                learned.notes = learned.notes.iter().map(hide).collect();
                learned
            }));
        }
        if let Err(Unsteady { subject, detail, .. }) =
            self.at_rest(runner, Patience { rows: limit, errors: limit }, &|_| {}, stop).await
        {
            runner.ledger().doubt(key(&subject), &format!("it had no result at the end: {detail}"));
        }
    }
}

//! Runs the health check of a starting container, since the engine would first wait for the check's interval.

use std::{future::pending, time::Duration};

use bollard::models::{ContainerConfig, ContainerState, HealthStatusEnum};
use loadgen_cluster::DriverError;
use tokio::time::{Instant, sleep};

use crate::docker::{
    engine::Engine,
    error::failed,
    exec,
    order::Order,
    process::{self, Listening},
};

/// The pause between requests for the state of a container, and the shortest between two checks.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Docker's default for the `timeout` of a check.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);

/// The health of a container.
pub(crate) struct Health<'a> {
    pub(crate) engine: &'a Engine,
    pub(crate) container: &'a str,
    pub(crate) order: &'a Order,
    /// Whether it may be setting up its data.
    pub(crate) is_first_start: bool,
}

/// How a wait for health has ended.
pub(crate) enum Outcome {
    /// It has passed its check, or runs and has none.
    Healthy,
    Unhealthy,
    Exited(Box<ContainerState>),
}

impl Health<'_> {
    /// Waits until the engine's check or ours passes. It gives up after the limit, or else when the engine does.
    pub(crate) async fn wait(&self, limit: Option<Duration>) -> Result<Outcome, DriverError> {
        tokio::select! {
            outcome = self.wait_for_engine(limit) => outcome,
            passed = self.check_until_passed() => passed.map(|()| Outcome::Healthy),
        }
    }

    /// The same without checks of our own.
    pub(crate) async fn wait_for_engine(&self, limit: Option<Duration>) -> Result<Outcome, DriverError> {
        use HealthStatusEnum::{STARTING, UNHEALTHY};
        let began = Instant::now();
        loop {
            let state = self.engine.state(self.container).await?.unwrap_or_default();
            match state.health.as_ref().and_then(|health| health.status) {
                _ if state.running != Some(true) => return Ok(Outcome::Exited(state.into())),
                Some(UNHEALTHY) if limit.is_none() => return Ok(Outcome::Unhealthy),
                Some(STARTING | UNHEALTHY) => {}
                _ => return Ok(Outcome::Healthy),
            }
            if limit.is_some_and(|limit| began.elapsed() > limit) {
                return Ok(Outcome::Unhealthy);
            }
            sleep(2 * POLL_INTERVAL).await;
        }
    }

    /// Runs one check at a time. If that hangs, the engine's checks decide.
    async fn check_until_passed(&self) -> Result<(), DriverError> {
        let Self { engine, container, order, .. } = *self;
        let began = Instant::now();
        loop {
            sleep(POLL_INTERVAL).await;
            let found = engine.docker.inspect_container(container, None).await;
            let found = found.map_err(failed(format!("inspect {container}")))?;
            let Some((words, limit)) = found.config.and_then(command) else { return pending().await };
            let pid = found.state.and_then(|state| state.pid);
            // The images of databases load their schema into a temporary server, which passes the usual checks.
            let is_setting_up =
                || self.is_first_start && pid.map(process::listening) == Some(Listening::Locally);
            if is_setting_up() {
                continue;
            }
            let asked = Instant::now();
            if exec::succeeds(engine, container, order, words).await
                && asked.elapsed() <= limit
                && !is_setting_up()
            {
                return Ok(());
            }
            // Checks take at most a third of the time, and less of a long start.
            sleep((2 * asked.elapsed()).max(began.elapsed() / 8)).await;
        }
    }
}

/// The command of a container's health check, and its timeout.
fn command(config: ContainerConfig) -> Option<(Vec<String>, Duration)> {
    let check = config.healthcheck?;
    let (kind, words) = check.test.as_ref()?.split_first()?;
    let shell = match kind.as_str() {
        "CMD" => Vec::new(),
        "CMD-SHELL" => config.shell.unwrap_or_else(|| vec!["/bin/sh".to_owned(), "-c".to_owned()]),
        _ => return None,
    };
    let limit = check.timeout.filter(|ns| *ns > 0).map(|ns| Duration::from_nanos(ns.unsigned_abs()));
    Some(([&shell, words].concat(), limit.unwrap_or(DEFAULT_TIMEOUT)))
}

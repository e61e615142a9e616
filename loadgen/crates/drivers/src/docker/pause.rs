//! Pauses a container without freezing an exec that is starting. The run's commands follow an [order](crate::docker::order). The
//! engine's health checks do not, so a pause goes between two of them.

use std::{
    pin::pin,
    time::{Duration, SystemTime},
};

use bollard::models::ContainerInspectResponse;
use loadgen_cluster::DriverError;
use tokio::time::{Instant, sleep, timeout};

use crate::docker::{
    container::Container,
    error::{EngineError, failed},
    exec::{POLL_INTERVAL, START_TIMEOUT},
    freezer::Freezer,
};

/// How far a pause keeps away from the start of a health check.
const MARGIN: Duration = Duration::from_millis(100);
/// How long it looks for such a gap.
const GAP_TIMEOUT: Duration = Duration::from_secs(2);
/// After this time, a start that has not finished in a paused container may be frozen.
const THAW_AFTER: Duration = Duration::from_millis(200);
/// Docker's defaults for `interval` and `start_interval`.
const DEFAULT_INTERVALS: [Duration; 2] = [Duration::from_secs(30), Duration::from_secs(5)];

impl Container {
    pub(crate) async fn pause(&self) -> Result<(), DriverError> {
        let Self { engine, name, .. } = self;
        let _turn = self.order.exclusive().await;
        let began = Instant::now();
        let id = loop {
            let found = self.until_no_exec_starts().await?;
            let resumed = *self.resumed.lock();
            if !is_check_due(&found, resumed, SystemTime::now()) || began.elapsed() > GAP_TIMEOUT {
                break found.id.unwrap_or_default();
            }
            sleep(POLL_INTERVAL).await;
        };
        engine.docker.pause_container(name).await.map_err(failed(format!("pause {name}")))?;
        // A late health check, or the user's `docker exec`, can still have come in between.
        let mut settled = pin!(self.until_no_exec_starts());
        loop {
            if let Ok(settled) = timeout(THAW_AFTER, &mut settled).await {
                if settled.is_err() {
                    // Callers take an error to mean that it runs. The first error says more.
                    let _ = engine.docker.unpause_container(name).await;
                }
                return settled.map(drop);
            }
            if let Some(freezer) = Freezer::of(&id).await {
                freezer.finish_starts().await;
            }
        }
    }

    pub(crate) async fn resume(&self) -> Result<(), DriverError> {
        let Self { engine, name, .. } = self;
        let _turn = self.order.fault().await;
        engine.docker.unpause_container(name).await.map_err(failed(format!("resume {name}")))?;
        *self.resumed.lock() = Some(SystemTime::now());
        Ok(())
    }

    async fn until_no_exec_starts(&self) -> Result<ContainerInspectResponse, DriverError> {
        let began = Instant::now();
        while began.elapsed() < START_TIMEOUT {
            let found = self.inspect().await?;
            let mut is_starting = false;
            for id in found.exec_ids.clone().unwrap_or_default() {
                // It may have ended since.
                let exec = self.engine.docker.inspect_exec(&id).await.unwrap_or_default();
                is_starting |= exec.running == Some(true) && exec.pid == Some(0);
            }
            if !is_starting {
                return Ok(found);
            }
            sleep(POLL_INTERVAL).await;
        }
        Err(EngineError::ExecStart { container: self.name.clone(), limit: START_TIMEOUT }.into())
    }
}

/// Whether a health check begins about now. Its interval counts from the last start, resume or end of a check.
fn is_check_due(found: &ContainerInspectResponse, resumed: Option<SystemTime>, now: SystemTime) -> bool {
    let is_due = || {
        let check = found.config.as_ref()?.healthcheck.as_ref()?;
        let state = found.state.as_ref()?;
        let ends = state.health.as_ref()?.log.iter().flatten().filter_map(|result| result.end.as_deref());
        let last = ends.chain(state.started_at.as_deref()).filter_map(parse_time).chain(resumed).max()?;
        let elapsed = now.duration_since(last).ok()?;
        Some([check.interval, check.start_interval].into_iter().zip(DEFAULT_INTERVALS).any(
            |(ns, default)| {
                let interval =
                    ns.filter(|ns| *ns > 0).map_or(default, |ns| Duration::from_nanos(ns.unsigned_abs()));
                elapsed.abs_diff(interval) < MARGIN.min(interval / 2)
            },
        ))
    };
    is_due().unwrap_or(false)
}

/// The health log is in the engine's time zone, and `humantime` only reads UTC.
fn parse_time(text: &str) -> Option<SystemTime> {
    if text.ends_with('Z') {
        return humantime::parse_rfc3339(text).ok();
    }
    let (local, zone) = text.split_at(text.rfind(['+', '-'])?);
    let local = humantime::parse_rfc3339_weak(local).ok()?;
    let offset = humantime::parse_duration(&format!("{}m", zone[1..].replace(':', "h"))).ok()?;
    if zone.starts_with('+') { local.checked_sub(offset) } else { local.checked_add(offset) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_health_check_is_due_one_interval_after_the_last_one_or_a_resume() {
        let at = |ms| parse_time("2026-01-01T12:00:00Z").unwrap() + Duration::from_millis(ms);
        for end in ["12:00:00.5Z", "17:30:00.5+05:30", "04:00:00.5-08:00"] {
            let found = serde_json::from_value(serde_json::json!({
                "Config": { "Healthcheck": { "Interval": 1_000_000_000 } },
                "State": { "Health": { "Log": [{ "End": format!("2026-01-01T{end}") }] } },
            }))
            .unwrap();
            let due = |resumed| [1000, 1450, 1550, 1800].map(|ms| is_check_due(&found, resumed, at(ms)));
            assert_eq!(due(None), [false, true, true, false], "{end}");
            assert_eq!(due(Some(at(800))), [false, false, false, true], "{end}");
        }
    }
}

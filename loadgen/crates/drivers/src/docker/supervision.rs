//! Reports the exits of containers to the run, and starts them again.

use std::{
    sync::atomic::Ordering,
    time::{Duration, SystemTime},
};

use bollard::models::ContainerState;
use futures_util::future::{BoxFuture, try_join_all};
use loadgen_cluster::{
    DriverError, DriverFuture, MemberKind,
    supervision::{Exit, Supervision},
};
use tokio::time::{Instant, sleep};
use veil_types::NodeId;

use crate::docker::{cluster::ContainerCluster, container::Container};

/// How long a container that needed restarts to come up must run before the load begins.
const STEADY: Duration = Duration::from_secs(3);
/// After this time, it only has to run. If it exits again, that is a crash.
const STEADY_TIMEOUT: Duration = Duration::from_secs(20);
/// The exit codes for SIGILL, SIGBUS, SIGFPE and SIGSEGV.
const FATAL_CODES: [i64; 4] = [132, 135, 136, 139];
const POLL_INTERVAL: Duration = Duration::from_millis(100);

impl ContainerCluster {
    async fn supervise(&self, container: &Container, is_job: bool) -> Result<(), DriverError> {
        wait_until_steady(container, self.spec(&self.nodes()[0])?.ready_timeout).await?;
        let state = container.inspect().await?.state.unwrap_or_default();
        if let (MemberKind::Service, Some(false), Some(code @ 1..)) =
            (MemberKind::of(container.id), state.running, state.exit_code)
        {
            // A job that seeds a database may fail because its data is already there.
            if !is_job || state.health.is_some() {
                let why = format!(
                    "it exited with code {code} before the load; if it is a job that may fail, give it restart: \"no\", \
                     and neither ports nor a health check"
                );
                return Err(container.start_error(&why).await);
            }
            loadgen_console::aside(format_args!(
                "warning: {} exited with code {code} before the load",
                container.label()
            ));
            return Ok(());
        }
        container.disable_restarts().await?;
        *container.should_run.lock().await = true;
        container.is_supervised.store(true, Ordering::SeqCst);
        Ok(())
    }
}

/// A service may rely on the engine's restarts until its database is up.
async fn wait_until_steady(container: &Container, limit: Duration) -> Result<(), DriverError> {
    let began = Instant::now();
    loop {
        let found = container.inspect().await?;
        let state = found.state.unwrap_or_default();
        let is_new = found.restart_count > Some(0) && state.running == Some(true) && age(&state) < STEADY;
        match state.restarting {
            // A periodic job.
            Some(true) if state.exit_code == Some(0) => return Ok(()),
            Some(true) if began.elapsed() > limit => {
                let why = format!("it keeps exiting after {limit:?} (node.ready.timeout)");
                return Err(container.start_error(&why).await);
            }
            Some(true) => {}
            _ if is_new && began.elapsed() < STEADY_TIMEOUT => {}
            _ => return Ok(()),
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn age(state: &ContainerState) -> Duration {
    let started = state.started_at.as_ref().and_then(|time| humantime::parse_rfc3339(time).ok());
    started.and_then(|time| SystemTime::now().duration_since(time).ok()).unwrap_or_default()
}

impl Supervision for ContainerCluster {
    fn take_over(&self) -> DriverFuture<'_> {
        Box::pin(async move {
            if let Some(project) = &self.resources.project {
                let all = self.resources.containers.iter().enumerate();
                try_join_all(all.map(|(index, one)| self.supervise(one, project.looks_like_job(index))))
                    .await?;
            }
            Ok(())
        })
    }

    fn is_supervised(&self, id: NodeId) -> bool {
        self.container(id).is_ok_and(|container| self.resources.excuses(container))
    }

    fn release(&self, id: NodeId) {
        if let Ok(container) = self.container(id) {
            container.is_supervised.store(false, Ordering::SeqCst);
        }
        self.resources.forget_disk_errors(id);
    }

    fn take_exit(&self, id: NodeId) -> BoxFuture<'_, Option<Exit>> {
        Box::pin(async move {
            let container = self.container(id).ok().filter(|_| self.is_supervised(id))?;
            let (state, evidence) = container.reap().await?;
            self.fabric.iter().for_each(|fabric| fabric.links().set_down(id, true));
            let is_success = state.exit_code == Some(0);
            let age = age(&state);
            let restart = container.policy.lock().as_mut().map(|policy| policy.on_exit(is_success, age));
            Some(Exit {
                evidence,
                follows_disk_error: self.resources.disks().is_some_and(|disks| disks.excuses(id)),
                is_completion: container.has_completed(&state),
                is_fatal: state.oom_killed == Some(true)
                    || state.exit_code.is_some_and(|code| FATAL_CODES.contains(&code)),
                age,
                restart: restart.unwrap_or_default(),
            })
        })
    }

    fn respawn(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let container = self.container(id)?;
            let mut should_run = container.should_run.lock().await;
            if !*should_run {
                self.spawn(container).await?;
                *should_run = true;
            }
            Ok(())
        })
    }

    fn until_ready(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.wait_until_started(self.container(id)?).await })
    }
}

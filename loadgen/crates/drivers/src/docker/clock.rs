//! Changes the time of day in containers on this machine.

use std::fs;

use loadgen_cluster::{ClockControl, DriverError, DriverFuture, WrongClock};
use rustix::process::Pid;
use veil_types::NodeId;

use crate::docker::{cluster::ContainerCluster, container::Container};

impl ClockControl for ContainerCluster {
    fn set_clock(&self, node: NodeId, clock: WrongClock) -> DriverFuture<'_> {
        Box::pin(async move {
            let container = self.container(node)?;
            if clock == WrongClock::RIGHT {
                return container.clock.set(clock).await;
            }
            container.attach_clock().await?;
            container.clock.set(clock).await?;
            // Another fault may have started it in between.
            container.attach_clock().await
        })
    }
}

impl Container {
    /// Tells its clock which processes it has, if it is running.
    pub(crate) async fn attach_clock(&self) -> Result<(), DriverError> {
        let found = self.inspect().await?;
        let Some(pid) = found.state.and_then(|state| Pid::from_raw(state.pid?.try_into().ok()?)) else {
            return Ok(());
        };
        // If the engine is in another PID namespace, that ID belongs to an unrelated process here.
        let groups = fs::read_to_string(format!("/proc/{pid}/cgroup")).unwrap_or_default();
        if found.id.is_some_and(|id| groups.contains(&id)) {
            self.clock.follow(pid, false);
        } else if !self.is_exiting().await? {
            return Err(DriverError::new(format!(
                "cannot change the clock of {}: its processes are not visible here; run on the engine's own host",
                self.label()
            )));
        }
        Ok(())
    }
}

//! The first step of a power cut: a container stops running, and nobody hears of it.

use std::sync::atomic::Ordering;

use loadgen_cluster::DriverError;
use rustix::process::{Pid, Signal, kill_process};

use crate::docker::{
    cluster::ContainerCluster,
    container::Container,
    process::{is_runtime, pids_of},
};

impl Container {
    /// Its processes, if it runs on this machine.
    pub(crate) async fn pids(&self) -> Vec<Pid> {
        let Some(id) = self.inspect().await.ok().and_then(|found| found.id) else { return Vec::new() };
        pids_of(id).await
    }
}

impl ContainerCluster {
    /// Stops the processes of a container, and cuts its links until it is restarted.
    pub(crate) async fn power_off(&self, node: &Container) -> Result<(), DriverError> {
        let _turn = node.order.fault().await;
        // The engine's own pause would wait for threads that hang in the disk. A health check may be starting.
        for pid in node.pids().await.into_iter().filter(|pid| !is_runtime(pid.as_raw_nonzero())) {
            // It may have exited since.
            let _ = kill_process(pid, Signal::STOP);
        }
        self.set_silent(node, true).await
    }

    /// Drops all packets of a container, or stops doing so. Without a fabric, its connections close as after a kill.
    pub(crate) async fn set_silent(&self, node: &Container, is_silent: bool) -> Result<(), DriverError> {
        let Some(fabric) = &self.fabric else { return Ok(()) };
        if node.is_silent.swap(is_silent, Ordering::SeqCst) == is_silent {
            return Ok(());
        }
        let links: Vec<_> = fabric
            .links()
            .all()
            .map(|(link, _)| link)
            .filter(|(from, to)| node.id == *from || node.id == *to)
            .collect();
        fabric.links().change(&links, &|shape| {
            shape.cuts = if is_silent { shape.cuts + 1 } else { shape.cuts.saturating_sub(1) };
        });
        fabric.apply().await
    }
}

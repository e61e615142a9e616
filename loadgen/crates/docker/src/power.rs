//! The first step of a power cut: a container stops running, and nobody hears of it.

use std::{fmt::Display, fs, sync::atomic::Ordering};

use loadgen_cluster::DriverError;
use rustix::process::{Pid, Signal, kill_process};

use crate::{cluster::ContainerCluster, container::Container};

impl Container {
    /// Its processes, if it runs on this machine.
    pub(crate) async fn pids(&self) -> Vec<Pid> {
        let Some(id) = self.inspect().await.ok().and_then(|found| found.id) else { return Vec::new() };
        pids_of(id).await
    }
}

/// The processes of this machine in the container with this ID.
pub(crate) async fn pids_of(id: String) -> Vec<Pid> {
    // The engine's process IDs may be those of another PID namespace.
    let is_inside = move |process: &String| {
        fs::read_to_string(format!("/proc/{process}/cgroup")).is_ok_and(|groups| groups.contains(&id))
    };
    let scan = move || {
        let names = fs::read_dir("/proc")
            .into_iter()
            .flatten()
            .filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        names.filter(is_inside).filter_map(|name| Pid::from_raw(name.parse().ok()?)).collect()
    };
    tokio::task::spawn_blocking(scan).await.unwrap_or_default()
}

/// Whether a process is the runtime, which is starting an exec.
pub(crate) fn is_runtime(pid: impl Display) -> bool {
    fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|words| words.ends_with(b"runc\0init\0"))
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

//! Describes this machine, for `run.json`.

use std::time::Duration;

use loadgen_record::Machine;
use sysinfo::{CpuRefreshKind, MemoryRefreshKind, RefreshKind, System};
use veil_env::executor;

/// The maximum time to wait for the disk.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(20);

/// Writes pending data to disk. Otherwise the output of a compiler, or a new container image, would be written in the
/// middle of the run, and delay every sync of a node. Only the file system of this folder is synced, so that the faulty
/// disks of other runs keep their unsynced data.
pub(crate) async fn flush(folder: &std::path::Path) {
    if executor::is_simulated() {
        return;
    }
    let Ok(folder) = std::fs::File::open(folder) else { return };
    let flushing = tokio::task::spawn_blocking(move || rustix::fs::syncfs(folder));
    if tokio::time::timeout(FLUSH_TIMEOUT, flushing).await.is_err() {
        tracing::warn!("the disk is busy, which may slow the nodes down");
    }
}

/// Describes this machine.
pub fn describe() -> Machine {
    let unknown = || "unknown".to_owned();
    let what = RefreshKind::nothing()
        .with_cpu(CpuRefreshKind::nothing())
        .with_memory(MemoryRefreshKind::nothing().with_ram());
    let system = System::new_with_specifics(what).ok();
    let cpu =
        system.as_ref().and_then(|system| system.cpus().first().map(|cpu| cpu.brand().trim().to_owned()));
    Machine {
        os: System::long_os_version().unwrap_or_else(|_| unknown()),
        kernel: System::kernel_version().unwrap_or_else(|_| unknown()),
        cpu: cpu.unwrap_or_else(unknown),
        cores: std::thread::available_parallelism().map_or(0, std::num::NonZero::get),
        memory_bytes: system.map_or(0, |system| system.total_memory()),
    }
}

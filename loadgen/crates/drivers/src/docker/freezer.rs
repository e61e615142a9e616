//! Thaws a run's container that was paused while an exec was starting, which the engine cannot. This needs root on the
//! engine's machine.

use std::{fs, path::PathBuf, time::Duration};

use tokio::time::{Instant, sleep};

use crate::docker::{
    error::EngineError,
    process::{is_runtime, pids_of},
};

/// How long a paused container may run so that an exec can start.
const THAW_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// The cgroup freezer of a container.
pub(crate) struct Freezer {
    file: PathBuf,
    thawed: &'static str,
    frozen: &'static str,
}

impl Freezer {
    /// That of the container with this full ID, if it runs on this machine.
    pub(crate) async fn of(id: &str) -> Option<Self> {
        let groups =
            |pid: &rustix::process::Pid| fs::read_to_string(format!("/proc/{}/cgroup", pid.as_raw_nonzero()));
        pids_of(id.to_owned()).await.iter().find_map(|pid| Self::parse(&groups(pid).ok()?, id))
    }

    /// `groups` is the file `cgroup` of one of its processes, which may be in a nested group.
    fn parse(groups: &str, id: &str) -> Option<Self> {
        let group = |controller| {
            let path = groups.lines().find_map(|line| line.split_once(controller))?.1;
            let depth = path.split('/').position(|name| !id.is_empty() && name.contains(id))?;
            Some(Vec::from_iter(path.split('/').take(depth + 1)).join("/"))
        };
        let (file, thawed, frozen) = match group(":freezer:") {
            Some(group) => (format!("/sys/fs/cgroup/freezer{group}/freezer.state"), "THAWED", "FROZEN"),
            None => (format!("/sys/fs/cgroup{}/cgroup.freeze", group("0::")?), "0", "1"),
        };
        Some(Self { file: file.into(), thawed, frozen })
    }

    /// Thaws it for good if an exec is starting in it. Otherwise, the engine needs no help.
    pub(crate) fn release(&self) -> Result<(), EngineError> {
        if self.has_start() && fs::write(&self.file, self.thawed).is_err() {
            return Err(EngineError::Frozen { file: self.file.clone(), value: self.thawed });
        }
        Ok(())
    }

    /// Thaws it just until its execs have started.
    pub(crate) async fn finish_starts(&self) {
        if self.has_start() && self.release().is_ok() {
            let began = Instant::now();
            while self.has_start() && began.elapsed() < THAW_TIMEOUT {
                sleep(POLL_INTERVAL).await;
            }
            // This only fails if it has exited.
            let _ = fs::write(&self.file, self.frozen);
        }
    }

    fn has_start(&self) -> bool {
        fs::read_to_string(self.file.with_file_name("cgroup.procs"))
            .is_ok_and(|pids| pids.lines().any(is_runtime))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_group_of_the_container_is_found() {
        let file = |groups, id| Freezer::parse(groups, id).map(|freezer| freezer.file);
        let (v1, v2) =
            ("6:freezer:/docker/abc\n0::/docker/abc\n", "0::/system.slice/docker-abc.scope/init\n");
        assert_eq!(file(v1, "abc"), Some("/sys/fs/cgroup/freezer/docker/abc/freezer.state".into()));
        assert_eq!(
            file(v2, "abc"),
            Some("/sys/fs/cgroup/system.slice/docker-abc.scope/cgroup.freeze".into())
        );
        assert_eq!([file(v1, "def"), file(v2, "")], [None, None]);
    }
}

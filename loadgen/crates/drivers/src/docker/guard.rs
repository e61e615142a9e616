//! A process that removes what a run has created if the run cannot: after SIGKILL, or when Compose was interrupted.

use std::{
    fs::Permissions,
    io::{self, Write as _},
    os::unix::{fs::PermissionsExt as _, process::CommandExt as _},
    path::Path,
    process::{Child, Command, Stdio},
};

use tempfile::TempDir;

use crate::docker::{
    engine::Engine,
    owner::{self, OWNER, RUN},
};

/// A line on standard input dismisses it. The engine completes the requests of a Compose that has ended, so containers
/// can still appear for a moment.
const SCRIPT: &str = r#"
read -r line && exit
command -v timeout && docker() { timeout -s KILL 60 docker "$@"; }
for attempt in 1 2 3 4 5; do
    sleep 1
    docker rm --force --volumes $(docker ps --all --quiet --filter "$1") || [ $attempt = 1 ] || break
done
docker network rm $(docker network ls --quiet --filter "$1")
docker volume rm $(docker volume ls --quiet --filter "$1")
docker image rm $(docker image ls --format '{{.Repository}}:{{.Tag}}' --filter 'reference=veil-*' --filter "$1")
rm -rf -- "$2"
"#;

#[derive(Debug)]
pub(crate) struct Guard {
    process: Child,
    scratch: TempDir,
    /// Whether Compose was told to create containers, and has not succeeded. Dropping the guard then cleans up.
    pub(crate) is_starting: bool,
}

impl Guard {
    pub(crate) fn start(engine: &Engine, run: &str) -> io::Result<Self> {
        Self::of_label(engine, &format!("label={RUN}={run}"))
    }

    /// Guards all that this process owns.
    pub(crate) fn of_process(engine: &Engine) -> io::Result<Self> {
        Self::of_label(engine, &format!("label={OWNER}={}", owner::this()))
    }

    fn of_label(engine: &Engine, filter: &str) -> io::Result<Self> {
        let scratch = tempfile::Builder::new()
            .prefix("veil-compose-")
            .permissions(Permissions::from_mode(0o700))
            .tempdir()?;
        let process = Command::new("/bin/sh")
            .args(["-c", SCRIPT, "veil-compose-guard", filter])
            .arg(scratch.path())
            .envs(engine.endpoint.variables())
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // Signals for the run's group must not reach it.
            .process_group(0)
            .spawn()?;
        Ok(Self { process, scratch, is_starting: false })
    }

    /// A private folder that is removed with the project.
    pub(crate) fn scratch(&self) -> &Path {
        self.scratch.path()
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        // If the process has been killed, the next run removes what is left.
        if let Some(mut input) = self.process.stdin.take().filter(|_| !self.is_starting) {
            let _ = input.write_all(b"\n");
        }
        let _ = self.process.wait();
    }
}

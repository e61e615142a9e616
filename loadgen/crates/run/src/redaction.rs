//! Removes the secrets of a scenario from what programs have written into a run directory.

use std::{
    fs::{self, File},
    io::{self, BufRead as _, BufReader, BufWriter, Write as _},
    path::{Path, PathBuf},
    sync::Arc,
};

use loadgen_cluster::{
    DriverError,
    compose::{ComposeOptions, ConfigListener},
};
use loadgen_record::{file, redaction};
use loadgen_scenario::{Custom, Scenario, secrets::Secrets};
use parking_lot::Mutex;
use serde_json::Value;

use crate::RunError;

/// While it exists, the run's tables are [stored without secrets](redaction). It redacts logs, the files of the nodes and the
/// copies of sources when it is dropped, however the run has ended.
pub struct Redaction {
    run: PathBuf,
}

impl Redaction {
    /// Begins to redact what is stored in the directory `run`.
    pub fn new(scenario: &Scenario, run: &Path) -> Self {
        redaction::register(run, scenario.cluster.secrets());
        Self { run: run.to_owned() }
    }

    /// A text without the secrets that are known by now.
    pub fn text(&self, text: &str) -> String {
        redaction::secrets(&self.run).redact(text)
    }

    /// The same for an error, which may quote a log.
    pub(crate) fn error(&self, error: RunError) -> RunError {
        let message = veil_env::os_error::with_causes(&error);
        let redacted = self.text(&message);
        if redacted == message { error } else { DriverError::new(redacted).into() }
    }

    fn redact(&self, secrets: &Secrets, path: &Path) -> io::Result<()> {
        let Ok(about) = path.symlink_metadata() else { return Ok(()) };
        // A node's data is evidence, and would be damaged. A service may have the same name.
        if about.is_dir() && (!path.ends_with("data") || path.ends_with("nodes/data")) {
            return fs::read_dir(path)?.try_for_each(|entry| self.redact(secrets, &entry?.path()));
        }
        let lines = || File::open(path).map(|file| BufReader::new(file).split(b'\n'));
        let redacted = |line: &[u8]| {
            let text = String::from_utf8_lossy(line);
            Some(secrets.redact(&text)).filter(|redacted| *redacted != text)
        };
        if !about.is_file()
            || path.ends_with("log.times")
            || !lines()?.map_while(Result::ok).any(|line| redacted(&line).is_some())
        {
            return Ok(());
        }
        let copy = tempfile::NamedTempFile::new_in(&self.run)?;
        let mut out = BufWriter::new(copy.as_file());
        let mut ends = vec![(0, 0)];
        let (mut read, mut written) = (0, 0);
        for line in lines()? {
            let line = line?;
            let changed = redacted(&line);
            let text = changed.as_ref().map_or(&line[..], String::as_bytes);
            read += line.len() + 1;
            written += text.len() + 1;
            ends.extend(changed.is_some().then_some((read, written)));
            out.write_all(text)?;
            out.write_all(b"\n")?;
        }
        out.flush()?;
        drop(out);
        copy.persist(path)?.set_permissions(about.permissions())?;
        move_times(&path.with_extension("times"), &ends)
    }
}

/// Adds the secrets of a Compose project to those of its run.
#[derive(Debug)]
pub(crate) struct SecretDiscovery {
    custom: Mutex<Custom>,
    project: ComposeOptions,
    run: PathBuf,
}

impl SecretDiscovery {
    /// Begins with the secrets of `.env`, which an error of Compose may quote.
    pub(crate) fn new(custom: &Custom, project: &ComposeOptions, run: &Path) -> Arc<Self> {
        let this = Self { custom: custom.clone().into(), project: project.clone(), run: run.to_owned() };
        this.resolved(&Value::Null);
        this.into()
    }

    /// The system, with the secrets that were found.
    pub(crate) fn custom(&self) -> Custom {
        self.custom.lock().clone()
    }
}

impl ConfigListener for SecretDiscovery {
    fn resolved(&self, config: &Value) {
        let mut custom = self.custom.lock();
        custom.discover_secrets(&self.project, config);
        redaction::register(&self.run, custom.secrets());
    }
}

/// Keeps the times of a log with their lines. `ends` has the old and the new offset after each changed line.
fn move_times(path: &Path, ends: &[(usize, usize)]) -> io::Result<()> {
    let Ok(times) = fs::read_to_string(path) else { return Ok(()) };
    let moved = times.lines().filter_map(|line| {
        let (size, time) = line.split_once(' ')?;
        let size: usize = size.parse().ok()?;
        let (old, new) = ends[..ends.partition_point(|(old, _)| *old <= size)].last()?;
        Some(format!("{} {time}\n", size - old + new))
    });
    fs::write(path, String::from_iter(moved))
}

impl Drop for Redaction {
    fn drop(&mut self) {
        // Assertions are in `properties.csv` by now. Most runs have no such folder.
        let _ = fs::remove_dir_all(self.run.join(loadgen_cluster::sdk::ROOT));
        let secrets = redaction::release(&self.run);
        if secrets.is_empty() {
            return;
        }
        for path in ["nodes", "commands", "prepare.txt", file::SOURCES].map(|name| self.run.join(name)) {
            if let Err(error) = self.redact(&secrets, &path) {
                loadgen_console::aside(format_args!(
                    "warning: {} may contain secrets: {error}",
                    path.display()
                ));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lines_of_a_redacted_log_keep_their_times() {
        let run = tempfile::tempdir().unwrap();
        let service = run.path().join("nodes/data");
        fs::create_dir_all(&service).unwrap();
        fs::write(service.join("log.txt"), "a\nhush\nb\n").unwrap();
        fs::write(service.join("log.times"), "2 x\n7 y\n9 z\n").unwrap();
        let mut secrets = Secrets::default();
        secrets.add("hush");
        redaction::register(run.path(), secrets);
        drop(Redaction { run: run.path().to_owned() });
        assert_eq!(fs::read_to_string(service.join("log.txt")).unwrap(), "a\n[redacted]\nb\n");
        assert_eq!(fs::read_to_string(service.join("log.times")).unwrap(), "2 x\n13 y\n15 z\n");
    }
}

//! Appends events and samples to their tables while the load goes on, so that a run that is killed can be reported as far
//! as it got. A thread of its own writes, because the disk may stall.

use std::{
    fs::File,
    io::Write as _,
    path::{Path, PathBuf},
    sync::mpsc::{self, RecvTimeoutError},
    thread::{self, JoinHandle},
    time::Duration,
};

use loadgen_record::{Event, Manifest, RecordError, file};
use serde::Serialize;
use tokio::sync::watch;

use crate::{observe::Samples, probe::Probe};

/// The interval between writes.
const PERIOD: Duration = Duration::from_millis(200);

/// Writes until it is finished or dropped.
pub(crate) struct Journal {
    faults: mpsc::Sender<Event>,
    thread: JoinHandle<Result<(), RecordError>>,
    /// Its sender is dropped when the thread ends.
    running: watch::Receiver<()>,
}

impl Journal {
    /// Starts to write the preliminary manifest, `events.csv`, `nodes.csv` and, if there is a probe, `machine.csv` and
    /// `resources.csv`.
    pub(crate) fn start(
        folder: &Path,
        manifest: Manifest,
        mut observed: Samples,
        probe: Option<Probe>,
    ) -> Result<Self, RecordError> {
        let (faults, injected) = mpsc::channel();
        let to = folder.to_owned();
        let (is_running, running) = watch::channel(());
        let write = move || {
            let _is_running = is_running;
            let mut events = Table::create(to.join(file::EVENTS))?;
            let mut nodes = Table::create(to.join(file::NODES))?;
            let machine =
                probe.map(|probe| Table::create(to.join(file::MACHINE)).map(|table| (table, probe)));
            let mut machine = machine.transpose()?;
            let mut resources =
                machine.as_ref().map(|_| Table::create(to.join(file::RESOURCES))).transpose()?;
            manifest.write(&to.join(file::UNFINISHED))?;
            loop {
                let fault = injected.recv_timeout(PERIOD);
                let is_last = fault == Err(RecvTimeoutError::Disconnected);
                events.append(fault.into_iter().chain(observed.take_leaders()))?;
                nodes.append(observed.take())?;
                if let Some((table, probe)) = &mut machine {
                    table.append(probe.take())?;
                }
                if let Some(table) = &mut resources {
                    let samples = std::mem::take(&mut observed.resources.lock().samples);
                    table.append(samples)?;
                }
                if is_last {
                    return Ok(());
                }
            }
        };
        let thread = thread::Builder::new().name("journal".to_owned()).spawn(write);
        Ok(Self { faults, running, thread: thread.map_err(|error| RecordError::io(folder, error))? })
    }

    /// Records a fault or a heal.
    pub(crate) fn note(&self, event: Event) {
        // If the thread has ended, `finish` says why.
        let _ = self.faults.send(event);
    }

    /// Waits until it can no longer write.
    pub(crate) async fn failed(&self) {
        // Nothing is ever sent.
        let _ = self.running.clone().changed().await;
    }

    /// Writes what is left, and ends the probe. This blocks.
    pub(crate) fn finish(self) -> Result<(), RecordError> {
        drop(self.faults);
        self.thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}

/// A CSV file that grows by whole rows.
struct Table {
    path: PathBuf,
    file: File,
    length: u64,
}

impl Table {
    fn create(path: PathBuf) -> Result<Self, RecordError> {
        let file = File::create(&path).map_err(|error| RecordError::io(&path, error))?;
        Ok(Self { path, file, length: 0 })
    }

    fn append(&mut self, rows: impl IntoIterator<Item: Serialize>) -> Result<(), RecordError> {
        let mut rows = rows.into_iter().peekable();
        if rows.peek().is_none() {
            return Ok(());
        }
        let mut writer = csv::WriterBuilder::new().has_headers(self.length == 0).from_writer(Vec::new());
        for row in rows {
            writer.serialize(row).map_err(|error| RecordError::malformed(&self.path, error))?;
        }
        let bytes = writer.into_inner().map_err(|error| RecordError::malformed(&self.path, error))?;
        self.file.write_all(&bytes).map_err(|error| {
            // A full disk may have taken a part of a row.
            let _ = self.file.set_len(self.length);
            RecordError::io(&self.path, error)
        })?;
        self.length += bytes.len() as u64;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    const MANIFEST: &str = r#"{
        "format": 1, "name": "run", "scenario": "short", "seed": 1, "driver": "process", "version": "0.1.0",
        "commit": null, "build": "release", "started": "2026-01-01T00:00:00Z", "load_s": 1.0, "users": 2,
        "interrupted": null, "complete": false, "nodes": [],
        "machine": { "os": "Linux", "kernel": "6.1", "cpu": "any", "cores": 2, "memory_bytes": 1 }
    }"#;

    #[test]
    fn starting_does_not_wait_for_the_disk() {
        let folder = tempfile::tempdir().unwrap();
        // Opening a named pipe blocks until somebody reads it, like a file on a stalled disk.
        let stalled = folder.path().join(file::EVENTS);
        assert!(Command::new("mkfifo").arg(&stalled).status().unwrap().success());
        let manifest: Manifest = serde_json::from_str(MANIFEST).unwrap();
        let (started, journal) = mpsc::channel();
        let (path, written) = (folder.path().to_owned(), manifest.clone());
        thread::spawn(move || drop(started.send(Journal::start(&path, written, Samples::default(), None))));

        let journal = journal.recv_timeout(Duration::from_secs(60)).expect("it waits for the disk").unwrap();
        let _reader = File::open(&stalled).unwrap();
        journal.finish().unwrap();
        assert_eq!(Manifest::read(&folder.path().join(file::UNFINISHED)).unwrap(), manifest);
    }
}

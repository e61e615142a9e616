//! Appends events and samples to their tables while the load goes on, so that a run that is killed can be reported as far
//! as it got. A thread of its own writes, because the disk may stall.

use std::{
    fs::File,
    path::{Path, PathBuf},
    sync::mpsc::{self, RecvTimeoutError},
    thread::{self, JoinHandle},
    time::Duration,
};

use serde::Serialize;

use super::probe::Probe;
use crate::{
    observe::Samples,
    record::{Event, RecordError, file},
};

/// The interval between writes.
const PERIOD: Duration = Duration::from_millis(200);

/// Writes until it is finished or dropped.
pub(super) struct Journal {
    faults: mpsc::Sender<Event>,
    thread: JoinHandle<Result<(), RecordError>>,
}

impl Journal {
    /// Starts to write `events.csv`, `nodes.csv` and, if there is a probe, `machine.csv`.
    pub(super) fn start(
        folder: &Path,
        mut observed: Samples,
        probe: Option<Probe>,
    ) -> Result<Self, RecordError> {
        let mut events = Table::create(folder.join(file::EVENTS))?;
        let mut nodes = Table::create(folder.join(file::NODES))?;
        let machine = probe.map(|probe| Ok((Table::create(folder.join(file::MACHINE))?, probe)));
        let mut machine = machine.transpose()?;
        let (faults, injected) = mpsc::channel();
        let write = move || loop {
            let fault = injected.recv_timeout(PERIOD);
            let is_last = fault == Err(RecvTimeoutError::Disconnected);
            events.append(fault.into_iter().chain(observed.take_leaders()))?;
            nodes.append(observed.take())?;
            if let Some((table, probe)) = &mut machine {
                table.append(probe.take())?;
            }
            if is_last {
                return Ok(());
            }
        };
        let thread = thread::Builder::new().name("journal".to_owned()).spawn(write);
        Ok(Self { faults, thread: thread.map_err(|error| RecordError::io(folder, error))? })
    }

    /// Records a fault or a heal.
    pub(super) fn note(&self, event: Event) {
        // If the thread has ended, `finish` says why.
        let _ = self.faults.send(event);
    }

    /// Writes what is left, and ends the probe. This blocks.
    pub(super) fn finish(self) -> Result<(), RecordError> {
        drop(self.faults);
        self.thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}

/// A CSV file that grows.
struct Table {
    path: PathBuf,
    writer: csv::Writer<File>,
}

impl Table {
    fn create(path: PathBuf) -> Result<Self, RecordError> {
        let file = File::create(&path).map_err(|error| RecordError::io(&path, error))?;
        // Large enough that a write ends with a whole row.
        let writer = csv::WriterBuilder::new().buffer_capacity(1 << 16).from_writer(file);
        Ok(Self { path, writer })
    }

    fn append(&mut self, rows: impl IntoIterator<Item: Serialize>) -> Result<(), RecordError> {
        for row in rows {
            self.writer.serialize(row).map_err(|error| RecordError::malformed(&self.path, error))?;
        }
        self.writer.flush().map_err(|error| RecordError::io(&self.path, error))
    }
}

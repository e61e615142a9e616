//! Writes history and latencies as operations begin and end, on a separate thread.
//!
//! That thread checks for new lines at intervals. Waking it for each line would cost the thread that fires operations
//! more than the line itself.

use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use loadgen_record::{
    Counted, HistoryRecord, HistoryWriter, LatencyLog, Outcome, RecordError, interval::Interval,
};
use loadgen_scenario::{Load, OperationId, OutcomeKind, client::OperationNames};
use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};
use veil_env::executor;

use super::message::Counts;

/// The interval between writes.
const WRITE_PERIOD: Duration = Duration::from_millis(20);
/// The history is flushed after this many writes. A run that is killed loses what came later.
const FLUSH_EVERY: u64 = 10;
/// The nice value of the writing thread. It gets less time on a shared processor than other threads.
#[cfg(target_os = "linux")]
const NICENESS: i32 = 10;

/// Counters for the operations of the load.
#[derive(Debug, Default)]
pub struct Counters {
    sent: AtomicU64,
    /// Ended operations by outcome, in the order of [`OutcomeKind::ALL`].
    ended: [AtomicU64; OutcomeKind::ALL.len()],
    /// The operations that have ended since this was last taken. The writing thread updates it, to save time for the
    /// thread that sends operations.
    recent: Mutex<Interval>,
}

impl Counters {
    fn add(&self, outcome: OutcomeKind) {
        self.ended[outcome as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// The operations that have ended since the last call.
    pub fn take_interval(&self) -> Interval {
        std::mem::take(&mut *self.recent.lock())
    }

    /// The current numbers.
    pub fn now(&self) -> Counts {
        let ended = self.ended.each_ref().map(|count| count.load(Ordering::Relaxed));
        let answered: u64 = ended.iter().sum::<u64>() - ended[OutcomeKind::Shed as usize];
        // The sent operations are counted last, so that they include all that have ended.
        Counts::new(self.sent.load(Ordering::Relaxed).saturating_sub(answered), ended)
    }
}

struct Line {
    record: HistoryRecord,
    /// For the latency log: kind, outcome, time of the end, and latency from the due time, both in nanoseconds.
    latency: Option<(OperationId, OutcomeKind, i64, u64)>,
}

/// The lines to be written; `None` when the writer has ended.
type Lines = Arc<Mutex<Option<Vec<Line>>>>;

/// Records the operations of a load. Clones write to the same files.
#[derive(Clone)]
pub struct Recorder {
    lines: Lines,
    counters: Arc<Counters>,
}

/// The writing thread.
pub struct Writing {
    result: oneshot::Receiver<Result<Counted, RecordError>>,
    has_failed: watch::Receiver<bool>,
}

impl Recorder {
    /// Creates a history at `path`, for operations of `load`. The records of `before` come first. Latencies are
    /// only recorded if there is a log for them.
    ///
    /// # Errors
    /// When they cannot be written.
    pub fn create(
        path: &Path,
        load: Load,
        names: OperationNames,
        mut latencies: Option<LatencyLog>,
        before: impl FnOnce() -> Vec<HistoryRecord> + Send + 'static,
        counters: Arc<Counters>,
    ) -> Result<(Self, Writing), RecordError> {
        let mut history = HistoryWriter::create(path)?;
        let lines: Lines = Arc::new(Mutex::new(Some(Vec::new())));
        let (mut incoming, counted) = (lines.clone(), counters.clone());
        let ((ended, result), (failed, has_failed)) = (oneshot::channel(), watch::channel(false));
        let work = async move {
            step_back();
            let write = async {
                for record in before() {
                    history.append(&record)?;
                }
                write_lines(&mut incoming, &mut history, &mut latencies, |line| {
                    note(&load, names, line, &mut counted.recent.lock());
                })
                .await?;
                latencies.map_or(Ok(()), LatencyLog::finish)?;
                history.finish()
            };
            let written = write.await;
            // The disk may be full. Lines that cannot be written must not fill up the memory.
            incoming.lock().take();
            failed.send_replace(written.is_err());
            // The receiver may have ended already.
            let _ = ended.send(written);
        };
        executor::spawn_thread("load-record", work).map_err(|e| RecordError::io(path, e))?;
        Ok((Self { lines, counters }, Writing { result, has_failed }))
    }

    /// Records that an operation is being sent.
    pub fn invoke(&self, record: HistoryRecord) {
        self.counters.sent.fetch_add(1, Ordering::Relaxed);
        self.send(record, None);
    }

    /// Records the end of an operation.
    pub fn complete(&self, op: u64, kind: OperationId, due_ns: i64, at_ns: i64, outcome: Outcome) {
        let ended = outcome.kind();
        let latency_ns = u64::try_from(at_ns - due_ns).unwrap_or(0);
        self.counters.add(ended);
        self.send(HistoryRecord::Complete { op, at_ns, outcome }, Some((kind, ended, at_ns, latency_ns)));
    }

    /// Records that an operation was not sent.
    pub fn shed(&self, op: u64, due_ns: i64, kind: OperationId) {
        self.counters.add(OutcomeKind::Shed);
        self.send(HistoryRecord::Shed { op, due_ns, kind }, None);
    }

    fn send(&self, record: HistoryRecord, latency: Option<(OperationId, OutcomeKind, i64, u64)>) {
        // After an error such as a full disk, nothing more is written, and `Writing::finish` returns the reason.
        if let Some(lines) = self.lines.lock().as_mut() {
            lines.push(Line { record, latency });
        }
    }
}

/// Updates the recent counts for the live view.
fn note(load: &Load, names: OperationNames, line: &Line, recent: &mut Interval) {
    match &line.record {
        HistoryRecord::Invoke { due_ns, at_ns, .. } | HistoryRecord::InvokeNamed { due_ns, at_ns, .. } => {
            recent.late.add(u64::try_from(at_ns - due_ns).unwrap_or(0));
        }
        HistoryRecord::Shed { due_ns, kind, .. } => {
            recent.end(*kind, OutcomeKind::Shed, load.is_measured(*due_ns), 0);
            recent.errors.shed(names.of(*kind));
        }
        HistoryRecord::Complete { outcome, .. } => {
            let Some((kind, ended, at_ns, latency_ns)) = line.latency else { return };
            let due_ns = at_ns - i64::try_from(latency_ns).unwrap_or(0);
            recent.end(kind, ended, load.is_measured(due_ns), latency_ns);
            recent.errors.end(names.of(kind), outcome);
        }
    }
}

/// Writes all lines until the last recorder is gone, and calls `note` for each of them.
async fn write_lines(
    incoming: &mut Lines,
    history: &mut HistoryWriter,
    latencies: &mut Option<LatencyLog>,
    note: impl Fn(&Line),
) -> Result<(), RecordError> {
    let (mut batch, mut round) = (Vec::new(), 0);
    loop {
        // Checked before the lines are taken, because no line can follow once the last recorder is gone.
        let last = Arc::get_mut(incoming).is_some();
        if let Some(lines) = incoming.lock().as_mut() {
            std::mem::swap(&mut batch, lines);
        }
        for line in batch.drain(..) {
            note(&line);
            let Line { record, latency } = line;
            history.append(&record)?;
            if let (Some((kind, outcome, at_ns, latency_ns)), Some(latencies)) = (latency, &mut *latencies) {
                latencies.record(kind, outcome, at_ns, latency_ns)?;
            }
        }
        if last {
            return Ok(());
        }
        if round % FLUSH_EVERY == 0 {
            history.flush()?;
        }
        round += 1;
        executor::sleep(WRITE_PERIOD);
        executor::catch_up().await;
    }
}

/// Lowers the priority of this thread, in favour of the one that sends operations.
fn step_back() {
    if executor::is_simulated() {
        return;
    }
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::process::setpriority_process(Some(rustix::thread::gettid()), NICENESS) {
        tracing::debug!(%error, "cannot lower the priority of the writing thread");
    }
}

impl Writing {
    /// Waits until nothing can be written any more, as on a full disk.
    pub async fn failed(&self) {
        if self.has_failed.clone().wait_for(|has_failed| *has_failed).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Waits until everything is on disk, and returns how much was recorded. All recorders must have been dropped.
    ///
    /// # Errors
    /// When something could not be written.
    pub async fn finish(self) -> Result<Counted, RecordError> {
        // A panic of the thread was already reported.
        self.result.await.expect("the thread that writes the history ends in order")
    }
}

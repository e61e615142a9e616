//! All load generators of a run. They are prepared together, and begin and end at the same time.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};

use futures_util::{StreamExt, future::try_join_all, stream::FuturesUnordered};
use loadgen_cluster::pool::{Handle, Launched, Launcher};
use loadgen_record::{Counted, interval::Interval};
use loadgen_scenario::{OperationId, OutcomeKind};
use loadgen_workload::generator::{
    Counts, MessageReader, MessageWriter, Order, Report, TalkError, Task, clock,
    feedback::{Control, Observed},
};
use parking_lot::Mutex;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    sync::{mpsc, watch},
    time::MissedTickBehavior,
};

use crate::clocks::{self, Ahead, Reading};

/// A generator reports several times per second. If it is silent for this long, it has stalled.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a generator may take to end after it is done, or after its connection was closed.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

/// The failure of a generator. Without it, there is less load than the scenario requires.
#[derive(Debug, thiserror::Error)]
pub enum GeneratorError {
    /// It cannot be started.
    #[error("load generator {generator} does not start: {source}")]
    Launch {
        /// The name of the load generator.
        generator: String,
        /// The error of the system.
        source: std::io::Error,
    },
    /// It has reported an error.
    #[error("load generator {generator}: {reason}")]
    Failed {
        /// The name of the load generator.
        generator: String,
        /// The reason that the generator has reported.
        reason: String,
    },
    /// It ended before it was done.
    #[error("load generator {generator} ended before it was done: {how}")]
    Ended {
        /// The name of the load generator.
        generator: String,
        /// Its exit status, or whatever else is known about its end.
        how: String,
    },
    /// The generator has stopped reporting.
    #[error("load generator {generator} has not reported for {waited:?}")]
    Silent {
        /// The name of the load generator.
        generator: String,
        /// The time since its last message.
        waited: Duration,
    },
    /// The order to start arrived too late.
    #[error("load generator {generator} received the start time {by_ms:.1} ms late")]
    Late {
        /// The name of the load generator.
        generator: String,
        /// The delay, milliseconds.
        by_ms: f64,
    },
    /// Communication with it has failed.
    #[error("load generator {generator}: {source}")]
    Talk {
        /// The name of the load generator.
        generator: String,
        /// The error of the connection or of a message.
        source: TalkError,
    },
}

/// How the operations of all generators have ended so far. Clones share state.
#[derive(Debug, Clone, Default)]
pub struct Tally {
    counts: Arc<[Mutex<Counts>]>,
    /// The operations that have ended since this was last taken.
    recent: Arc<Mutex<Interval>>,
    /// The operations that have succeeded at least once.
    succeeded: Arc<Mutex<BTreeSet<OperationId>>>,
    /// The latest answers of each generator, if the run watches them.
    observed: Arc<Mutex<BTreeMap<usize, Observed>>>,
}

impl Tally {
    /// All of them together.
    pub fn total(&self) -> Counts {
        self.counts.iter().map(|counts| *counts.lock()).sum()
    }

    /// The operations that have ended since the last call.
    pub fn take_interval(&self) -> Interval {
        std::mem::take(&mut *self.recent.lock())
    }

    /// Whether one of these operations has succeeded.
    pub(crate) fn has_succeeded(&self, which: impl Fn(OperationId) -> bool) -> bool {
        self.succeeded.lock().iter().copied().any(which)
    }

    /// What all generators have reported of this period.
    pub(crate) fn observed(&self, period: u64) -> Observed {
        let mut all = Observed { period, ..Observed::default() };
        for one in self.observed.lock().values().filter(|one| one.period == period) {
            all.answers.extend_from_slice(&one.answers);
            all.earlier_flows = all.earlier_flows.plus(one.earlier_flows);
            all.slowest_s = all.slowest_s.max(one.slowest_s);
        }
        all
    }

    /// Takes the report of a generator that a test plays.
    #[cfg(test)]
    pub(crate) fn report(&self, observed: Observed) {
        self.observed.lock().insert(0, observed);
    }

    /// How many requests were sent twice.
    pub(crate) fn duplicates(&self) -> u64 {
        self.observed.lock().values().map(|one| one.duplicates).sum()
    }

    fn add(&self, interval: &Interval) {
        self.recent.lock().merge(interval);
        let ok = interval.ended.iter().filter(|ended| ended.outcome == OutcomeKind::Ok);
        self.succeeded.lock().extend(ok.map(|ended| ended.kind));
    }

    fn set(&self, index: usize, counts: Counts) {
        if let Some(slot) = self.counts.get(index) {
            *slot.lock() = counts;
        }
    }
}

/// The results of the generators.
#[derive(Debug, Default)]
pub struct Finished {
    /// The errors of the generators.
    pub wrong: Vec<GeneratorError>,
    /// How much each generator has recorded, as reported by itself, in their order; `None` if it did not finish.
    pub counted: Vec<Option<Counted>>,
    /// The maximum error of times from generators on other hosts; `None` if all share this machine's clock.
    pub clock_error: Option<Duration>,
}

/// The generators of a run. Dropping it ends them.
pub struct Pool {
    generators: Vec<Generator>,
    tally: Tally,
}

struct Generator {
    orders: MessageWriter<Box<dyn AsyncWrite + Send + Unpin>>,
    listener: Listener,
}

/// Receives the reports of a generator.
struct Listener {
    name: String,
    reports: MessageReader<Box<dyn AsyncRead + Send + Unpin>>,
    handle: Box<dyn Handle>,
    /// The index of its counts in the tally.
    index: usize,
    /// The difference of its clock, if it does not share this machine's.
    clock: Option<Ahead>,
}

impl Pool {
    /// Starts a generator for each task, which records in the folder of the task, and waits until all are ready.
    ///
    /// # Errors
    /// If a generator does not start or does not get ready. The others are then ended.
    pub async fn assemble(
        launcher: &dyn Launcher,
        tasks: Vec<(Task, PathBuf)>,
    ) -> Result<Self, GeneratorError> {
        let tally = Tally { counts: tasks.iter().map(|_| Mutex::default()).collect(), ..Tally::default() };
        let launching = tasks.into_iter().enumerate().map(|(index, (task, out))| {
            let tally = &tally;
            async move {
                let name = task.part.to_string();
                let launched = launcher.launch(task.part, &out).await;
                let Launched { orders, reports, handle } =
                    launched.map_err(|source| GeneratorError::Launch { generator: name.clone(), source })?;
                let reports = MessageReader::new(reports);
                let listener = Listener { name, reports, handle, index, clock: None };
                let mut generator = Generator { orders: MessageWriter::new(orders), listener };
                generator.tell(&Order::Prepare(task)).await?;
                generator.listener.listen(tally, |report| matches!(report, Report::Ready)).await?;
                if !generator.listener.handle.shares_clock() {
                    generator.compare_clocks(tally).await?;
                }
                Ok(generator)
            }
        });
        let generators = try_join_all(launching).await?;
        Ok(Self { generators, tally })
    }

    /// The operations that have ended so far.
    pub fn tally(&self) -> Tally {
        self.tally.clone()
    }

    /// Tells all generators when the first stage begins.
    ///
    /// # Errors
    /// If a generator has ended.
    pub async fn start(&mut self, at: Instant) -> Result<(), GeneratorError> {
        let here_ns = clock::machine_ns(at);
        let telling = self.generators.iter_mut().map(|generator| async move {
            let at_ns = generator.listener.clock.map_or(here_ns, |ahead| ahead.there_ns(here_ns));
            generator.tell(&Order::Start { at_ns }).await
        });
        try_join_all(telling).await?;
        Ok(())
    }

    /// Waits until all generators are done. After a `stop`, or when one of them fails, they begin no further
    /// operations.
    pub async fn finish(self, stop: watch::Receiver<bool>) -> Finished {
        self.finish_under(mpsc::unbounded_channel().1, stop).await
    }

    /// The same, and passes `controls` on to them meanwhile.
    pub(crate) async fn finish_under(
        self,
        mut controls: mpsc::UnboundedReceiver<Control>,
        mut stop: watch::Receiver<bool>,
    ) -> Finished {
        let Self { generators, tally } = self;
        let (mut orders, mut listening) = (Vec::new(), FuturesUnordered::new());
        let mut finished = Finished { counted: vec![None; generators.len()], ..Finished::default() };
        let has_other_clocks = generators.iter().any(|generator| generator.listener.clock.is_some());
        let mut comparisons = tokio::time::interval(clocks::PERIOD);
        comparisons.set_missed_tick_behavior(MissedTickBehavior::Skip);
        for generator in generators {
            let Generator { orders: writer, listener } = generator;
            orders.push(writer);
            listening.push(listener.until_done(&tally));
        }
        let mut stopping = false;
        loop {
            let stop_now = tokio::select! {
                ended = listening.next() => match ended {
                    Some(Outcome { index, mut wrong, counted, clock_error }) => {
                        let failed = !wrong.is_empty();
                        finished.wrong.append(&mut wrong);
                        finished.counted[index] = counted;
                        finished.clock_error = finished.clock_error.max(clock_error);
                        failed
                    }
                    None => return finished,
                },
                _ = comparisons.tick(), if has_other_clocks => {
                    for writer in &mut orders {
                        let _ = writer.say(&Order::Clock { sent_ns: clocks::now_ns() }).await;
                    }
                    false
                }
                Some(control) = controls.recv() => {
                    let order = Order::Control(control);
                    for writer in &mut orders {
                        // If this fails, the generator has ended, and its listener reports that.
                        let _ = writer.say(&order).await;
                    }
                    false
                }
                Ok(_) = stop.wait_for(|stop| *stop), if !stopping => true,
            };
            if stop_now && !stopping {
                stopping = true;
                for writer in &mut orders {
                    // If this fails, the generator has ended, and its listener reports that.
                    let _ = writer.say(&Order::Stop).await;
                }
            }
        }
    }
}

/// The result of one generator.
struct Outcome {
    index: usize,
    wrong: Vec<GeneratorError>,
    counted: Option<Counted>,
    clock_error: Option<Duration>,
}

impl Generator {
    /// Determines the difference between its clock and this machine's.
    async fn compare_clocks(&mut self, tally: &Tally) -> Result<(), GeneratorError> {
        let mut readings = Vec::new();
        while readings.len() < clocks::COMPARISONS {
            self.tell(&Order::Clock { sent_ns: clocks::now_ns() }).await?;
            let told = self.listener.listen(tally, |report| matches!(report, Report::Clock { .. })).await?;
            if let Report::Clock { sent_ns, at_ns } = told {
                readings.push(Reading { sent_ns, at_ns, heard_ns: clocks::now_ns() });
            }
        }
        self.listener.clock = Ahead::of(&readings);
        Ok(())
    }

    async fn tell(&mut self, order: &Order) -> Result<(), GeneratorError> {
        match self.orders.say(order).await {
            Ok(()) => Ok(()),
            // A generator that has closed the connection may have reported the reason before.
            Err(source) => Err(match self.listener.listen(&Tally::default(), |_| false).await {
                Err(cause @ (GeneratorError::Failed { .. } | GeneratorError::Ended { .. })) => cause,
                _ => GeneratorError::Talk { generator: self.listener.name.clone(), source },
            }),
        }
    }
}

impl Listener {
    /// Listens to a generator until it has finished or failed.
    async fn until_done(mut self, tally: &Tally) -> Outcome {
        let mut wrong = Vec::new();
        loop {
            match self.listen(tally, |report| matches!(report, Report::Done(_) | Report::Late { .. })).await {
                Ok(Report::Late { by_ms }) => {
                    wrong.push(GeneratorError::Late { generator: self.name.clone(), by_ms });
                }
                Ok(report) => {
                    // A generator that does not end by itself is killed when it is dropped.
                    self.exit_status().await;
                    let counted = if let Report::Done(counted) = report { Some(counted) } else { None };
                    return self.outcome(wrong, counted);
                }
                Err(error) => {
                    wrong.push(error);
                    return self.outcome(wrong, None);
                }
            }
        }
    }

    fn outcome(&self, wrong: Vec<GeneratorError>, counted: Option<Counted>) -> Outcome {
        Outcome { index: self.index, wrong, counted, clock_error: self.clock.map(Ahead::error) }
    }

    /// Waits for a report. Meanwhile, it adds the reported counts to the tally.
    async fn listen(
        &mut self,
        tally: &Tally,
        awaited: impl Fn(&Report) -> bool,
    ) -> Result<Report, GeneratorError> {
        loop {
            let generator = || self.name.clone();
            match tokio::time::timeout(HEARTBEAT_TIMEOUT, self.reports.next()).await {
                Ok(Ok(Some(Report::Counts(counts)))) => tally.set(self.index, counts),
                Ok(Ok(Some(Report::Interval(interval)))) => tally.add(&interval),
                Ok(Ok(Some(Report::Observed(observed)))) => {
                    tally.observed.lock().insert(self.index, observed);
                }
                Ok(Ok(Some(Report::Failed { reason }))) => {
                    return Err(GeneratorError::Failed { generator: generator(), reason });
                }
                Ok(Ok(Some(report))) if awaited(&report) => return Ok(report),
                Ok(Ok(Some(Report::Clock { sent_ns, at_ns }))) => {
                    if let Some(clock) = &mut self.clock {
                        clock.check(Reading { sent_ns, at_ns, heard_ns: clocks::now_ns() });
                    }
                }
                Ok(Ok(Some(_))) => {}
                Ok(Ok(None)) => {
                    let how = self.exit_status().await;
                    return Err(GeneratorError::Ended { generator: self.name.clone(), how });
                }
                Ok(Err(source)) => return Err(GeneratorError::Talk { generator: generator(), source }),
                Err(_) => {
                    return Err(GeneratorError::Silent { generator: generator(), waited: HEARTBEAT_TIMEOUT });
                }
            }
        }
    }

    async fn exit_status(&mut self) -> String {
        let ended = tokio::time::timeout(EXIT_TIMEOUT, self.handle.ended()).await;
        ended.unwrap_or_else(|_| "it closed the connection".to_owned())
    }
}

#[cfg(test)]
mod tests;

//! A thread pool for CPU-bound work. Its threads have a low priority, and its queue is bounded: if it is
//! full, the caller is told at once.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use flume::{Receiver, Sender, TrySendError};
use parking_lot::Mutex;
use tokio::{sync::oneshot, time::Instant};
use veil_env::{executor, priority};

/// The weight of a new duration in the moving average.
const WEIGHT: f32 = 0.1;
/// An average that has had no new value for this long says nothing of the present.
const STALE: Duration = Duration::from_secs(5);

/// Does a task, and returns what reports the result.
type Job = Box<dyn FnOnce() -> Report + Send>;
type Report = Box<dyn FnOnce() + Send>;

/// The queue is full.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{waiting} tasks are waiting, the limit is {limit}")]
pub struct Full {
    /// Number of waiting tasks.
    pub waiting: usize,
    /// Maximum number of waiting tasks.
    pub limit: usize,
}

/// Why a task has no result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PoolError {
    /// The queue is full, and the task was not accepted.
    #[error(transparent)]
    Full(#[from] Full),
    /// The task panicked or the pool was dropped.
    #[error("the task ended without a result")]
    Lost,
}

#[derive(Debug, Default)]
struct Gauges {
    active: AtomicU32,
    /// How long tasks took, with their time in the queue.
    latency: MovingAverage,
    /// How long tasks occupied their thread.
    service_time: MovingAverage,
}

/// A moving average of durations, in milliseconds, and when the last one ended.
#[derive(Debug, Default)]
struct MovingAverage(Mutex<Option<(f32, Instant)>>);

/// The thread pool. Its threads end when it is dropped.
#[derive(Debug)]
pub struct Pool {
    jobs: Sender<Job>,
    gauges: Arc<Gauges>,
    threads: usize,
    limit: usize,
}

/// Does the tasks in the queue until the pool is dropped.
async fn work(queue: Receiver<Job>) {
    priority::step_back();
    while let Ok(job) = queue.recv_async().await {
        // A panic must not end the thread. The caller notices it because the result never arrives.
        match std::panic::catch_unwind(std::panic::AssertUnwindSafe(job)) {
            Ok(report) => {
                executor::catch_up().await;
                report();
            }
            Err(_) => tracing::error!("a task panicked"),
        }
    }
}

impl Pool {
    /// Starts `threads` threads with a queue of up to `limit` tasks.
    ///
    /// # Errors
    /// If the system cannot start a thread.
    pub fn start(threads: usize, limit: usize) -> std::io::Result<Self> {
        let (jobs, queue) = flume::bounded(limit);
        for number in 0..threads {
            executor::spawn_thread(&format!("veil-seal-{number}"), work(queue.clone()))?;
        }
        Ok(Self { jobs, gauges: Arc::default(), threads, limit })
    }

    /// Runs a task on a thread of the pool.
    ///
    /// # Errors
    /// If the queue is full, or the task panicked.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, PoolError> {
        let (sender, result) = oneshot::channel();
        let gauges = self.gauges.clone();
        let queued = Instant::now();
        let job: Job = Box::new(move || {
            if sender.is_closed() {
                // The caller has given up.
                return Box::new(|| ());
            }
            let active = Active::begin(gauges.clone());
            let began = Instant::now();
            let value = work();
            let report: Report = Box::new(move || {
                drop(active);
                gauges.latency.note(queued.elapsed());
                gauges.service_time.note(began.elapsed());
                // The caller may have given up.
                let _ = sender.send(value);
            });
            report
        });
        match self.jobs.try_send(job) {
            Ok(()) => result.await.map_err(|_| PoolError::Lost),
            Err(TrySendError::Full(_)) => Err(Full { waiting: self.jobs.len(), limit: self.limit }.into()),
            Err(TrySendError::Disconnected(_)) => Err(PoolError::Lost),
        }
    }

    /// Checks that a further task would be done well within `time`, if tasks take as long as the last ones: it may wait for
    /// half of the time that it does not need itself. If a thread is free, it is always accepted.
    ///
    /// # Errors
    /// If it would wait longer.
    pub fn has_room_within(&self, time: Duration) -> Result<(), Full> {
        let tasks = self.jobs.len() + self.gauges.active.load(Ordering::Relaxed) as usize;
        // With the new one.
        let waiting = (tasks + 1).saturating_sub(self.threads);
        let each_ms = self.gauges.service_time.ms();
        if each_ms == 0.0 {
            return Ok(());
        }
        let wait_ms = (time.as_secs_f32() * 1_000.0 - each_ms).max(0.0) / 2.0;
        let limit = (wait_ms / each_ms * self.threads as f32) as usize;
        if waiting > limit { Err(Full { waiting: waiting - 1, limit }) } else { Ok(()) }
    }

    /// Running tasks, waiting tasks, threads, and the moving average of a task's duration in milliseconds.
    pub fn load(&self) -> (u32, u32, u32, f32) {
        let active = self.gauges.active.load(Ordering::Relaxed);
        (active, self.jobs.len() as u32, self.threads as u32, self.gauges.latency.ms())
    }
}

/// Counts a running task until it is dropped, even if the task panics.
struct Active(Arc<Gauges>);

impl Active {
    fn begin(gauges: Arc<Gauges>) -> Self {
        gauges.active.fetch_add(1, Ordering::Relaxed);
        Self(gauges)
    }
}

impl Drop for Active {
    fn drop(&mut self) {
        self.0.active.fetch_sub(1, Ordering::Relaxed);
    }
}

impl MovingAverage {
    /// Zero before the first one.
    fn ms(&self) -> f32 {
        self.0.lock().map_or(0.0, |(ms, _)| ms)
    }

    fn note(&self, took: Duration) {
        let took_ms = took.as_secs_f32() * 1_000.0;
        let mut average = self.0.lock();
        let recent = average.filter(|(_, at)| at.elapsed() < took + STALE);
        *average = Some((recent.map_or(took_ms, |(ms, _)| ms + WEIGHT * (took_ms - ms)), Instant::now()));
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::{FutureExt as _, future::join_all};

    use super::*;

    #[tokio::test]
    async fn a_full_queue_says_so_at_once_and_a_panic_costs_nothing() {
        let pool = Arc::new(Pool::start(1, 1).unwrap());
        let (open, gate) = crossbeam_channel::bounded::<()>(0);
        let first = tokio::spawn({
            let pool = pool.clone();
            async move { pool.run(move || gate.recv()).await }
        });
        while pool.load().0 == 0 {
            tokio::task::yield_now().await;
        }
        let second = tokio::spawn({
            let pool = pool.clone();
            async move { pool.run(|| panic!("on purpose")).await }
        });
        while pool.load().1 == 0 {
            tokio::task::yield_now().await;
        }
        let third = pool.run(|| ()).await;
        assert_eq!(third, Err(PoolError::Full(Full { waiting: 1, limit: 1 })));
        drop(open);
        assert!(first.await.unwrap().is_ok());
        assert_eq!(second.await.unwrap(), Err::<(), _>(PoolError::Lost));
        assert_eq!(pool.run(|| 7).await, Ok(7));
    }

    #[test]
    fn in_a_simulated_run_a_result_arrives_when_its_work_is_done() {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_time().start_paused(true).build().unwrap();
        let working = async {
            let (pool, began) = (Pool::start(1, 4).unwrap(), Instant::now());
            let work = || executor::sleep(Duration::from_millis(20));
            let (first, second) = tokio::join!(pool.run(work), pool.run(work));
            assert!(first.is_ok() && second.is_ok());
            began.elapsed()
        };
        let took = executor::simulate(|| runtime.block_on(working));
        assert_eq!(took, Duration::from_millis(40));
    }

    #[tokio::test]
    async fn a_task_that_nobody_waits_for_any_more_is_not_begun() {
        let (pool, done) = (Pool::start(1, 4).unwrap(), Arc::new(AtomicU32::new(0)));
        let (open, gate) = crossbeam_channel::bounded::<()>(0);
        let (mut first, counter) = (pin!(pool.run(move || gate.recv())), done.clone());
        assert!(first.as_mut().now_or_never().is_none());
        assert!(pool.run(move || counter.fetch_add(1, Ordering::Relaxed)).now_or_never().is_none());
        drop(open);
        assert_eq!(pool.run(move || done.load(Ordering::Relaxed)).await, Ok(0));
    }

    #[test]
    fn the_wait_is_estimated_from_the_tasks_that_were_done() {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_time().start_paused(true).build().unwrap();
        let working = async {
            let pool = Pool::start(2, 16).unwrap();
            let ten = || join_all((0..10).map(|_| pool.run(|| executor::sleep(Duration::from_millis(20)))));
            let within = async |ms| {
                tokio::time::sleep(Duration::from_millis(1)).await;
                pool.has_room_within(Duration::from_millis(ms))
            };
            assert_eq!(tokio::join!(ten(), within(0)).1, Ok(()), "nothing is known yet");
            assert_eq!(within(0).await, Ok(()), "a thread is free");
            assert_eq!(tokio::join!(ten(), within(205)).1, Ok(()));
            assert_eq!(tokio::join!(ten(), within(195)).1, Err(Full { waiting: 8, limit: 8 }));
        };
        executor::simulate(|| runtime.block_on(working));
    }
}

//! Runs work that blocks or takes long, so that the tasks of a runtime do not wait for it.
//!
//! In production, this work runs on threads. In a simulation, it runs in further tasks of the same runtime: a
//! runtime with one thread and a paused clock then runs whole nodes, and the same seed gives the same run. As with the
//! runtime and its clock, this depends on the current thread; see [`simulate`].

use std::{
    cell::Cell,
    future::Future,
    io,
    ops::{Deref, DerefMut},
    thread,
    time::Duration,
};

use futures_util::future::BoxFuture;
use parking_lot::{Mutex, MutexGuard};
use tokio::{runtime::Handle, task::JoinHandle, time::Instant};

thread_local! {
    /// `None` in production. In a simulation, how long work has slept since the last [`catch_up`].
    static SLEPT: Cell<Option<Duration>> = const { Cell::new(None) };
}

/// Calls `run` in a simulation: nothing that it does on this thread starts another one. It usually blocks on a
/// runtime with a single thread and a paused clock.
pub fn simulate<T>(run: impl FnOnce() -> T) -> T {
    /// Restores the previous state even after a panic.
    struct Before(Option<Duration>);
    impl Drop for Before {
        fn drop(&mut self) {
            SLEPT.set(self.0);
        }
    }
    let _before = Before(SLEPT.replace(Some(Duration::ZERO)));
    run()
}

/// Whether this thread runs a simulation.
pub fn is_simulated() -> bool {
    SLEPT.get().is_some()
}

/// Like [`tokio::spawn`]. The task is boxed, so that tokio's code for it is compiled once for each type of result,
/// instead of once for each of several hundred tasks.
pub fn spawn<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    let task: BoxFuture<'static, T> = Box::pin(task);
    #[expect(clippy::disallowed_methods, reason = "this is what everything else calls")]
    tokio::spawn(task)
}

/// Like [`tokio::task::spawn_blocking`]. The work is boxed for the same reason as in [`spawn`].
pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    spawn_boxed(Box::new(work))
}

fn spawn_boxed<T: Send + 'static>(work: Box<dyn FnOnce() -> T + Send>) -> JoinHandle<T> {
    match is_simulated() {
        true => spawn(async move {
            let done = work();
            catch_up().await;
            done
        }),
        #[expect(clippy::disallowed_methods, reason = "this is what everything else calls")]
        false => tokio::task::spawn_blocking(work),
    }
}

/// Runs `work` to its end on a separate thread. Between its awaits, it may block.
///
/// # Errors
/// If the system cannot start a thread.
pub fn spawn_thread(name: &str, work: impl Future<Output = ()> + Send + 'static) -> io::Result<Thread> {
    if is_simulated() {
        Handle::try_current().map_err(io::Error::other)?.spawn(work);
        return Ok(Thread(None));
    }
    let thread = thread::Builder::new().name(name.to_owned());
    #[expect(clippy::disallowed_methods, reason = "this is what everything else calls")]
    thread.spawn(move || futures_executor::block_on(work)).map(|thread| Thread(Some(thread)))
}

/// A thread. It continues if this is dropped.
#[derive(Debug)]
pub struct Thread(Option<thread::JoinHandle<()>>);

impl Thread {
    /// Waits until the thread ends. In a simulation, this returns at once, because nothing else could run in the
    /// meantime.
    pub fn join(self) {
        // A panic was reported when it happened.
        let _ = self.0.map(thread::JoinHandle::join);
    }
}

/// Blocks the thread. In a simulation, the time passes at the next [`catch_up`].
pub fn sleep(duration: Duration) {
    match SLEPT.get() {
        Some(slept) => SLEPT.set(Some(slept + duration)),
        #[expect(clippy::disallowed_methods, reason = "this is what everything else calls")]
        None => thread::sleep(duration),
    }
}

/// The current time, including the time for which this work has [slept](sleep).
pub fn now() -> Instant {
    Instant::now() + SLEPT.get().unwrap_or_default()
}

/// In a simulation, lets the time pass for which this work has [slept](sleep). A thread awaits this after it has
/// blocked, and before it reports a result.
pub async fn catch_up() {
    if let Some(slept) = SLEPT.get().filter(|slept| !slept.is_zero()) {
        SLEPT.set(Some(Duration::ZERO));
        tokio::time::sleep(slept).await;
    }
}

/// Waits until this time, which [`now`] has returned to other work. In a simulation, the effects of work are
/// visible before the time for it has passed. In production, this returns at once.
pub async fn reach(time: Instant) {
    if is_simulated() && time > Instant::now() {
        tokio::time::sleep_until(time).await;
    }
}

/// A lock that is held while work blocks. In a simulation, work that locks it next [sleeps](sleep) until its last holder
/// has released it. Never hold it across an await.
#[derive(Debug)]
pub struct WorkLock<T>(Mutex<Locked<T>>);

#[derive(Debug)]
struct Locked<T> {
    value: T,
    /// In a simulation, when the last holder released it.
    released: Option<Instant>,
}

impl<T> WorkLock<T> {
    /// A lock that nobody holds.
    pub fn new(value: T) -> Self {
        Self(Mutex::new(Locked { value, released: None }))
    }

    /// Blocks until nobody else holds the lock.
    pub fn lock(&self) -> WorkGuard<'_, T> {
        let locked = self.0.lock();
        if let Some(released) = locked.released {
            sleep(released.saturating_duration_since(now()));
        }
        WorkGuard(locked)
    }

    /// Waits until the last holder has released the lock. In production, this returns at once, because nobody sees
    /// there what is done under the lock until it is released.
    pub async fn released(&self) {
        let released = if is_simulated() { self.0.lock().released } else { None };
        if let Some(released) = released {
            reach(released).await;
        }
    }
}

/// Releases a [`WorkLock`] when it is dropped.
pub struct WorkGuard<'a, T>(MutexGuard<'a, Locked<T>>);

impl<T> Deref for WorkGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0.value
    }
}

impl<T> DerefMut for WorkGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.0.value
    }
}

impl<T> Drop for WorkGuard<'_, T> {
    fn drop(&mut self) {
        if is_simulated() {
            self.0.released = Some(now());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::{sync::oneshot, time::Instant};

    use super::*;

    /// Does some work on a thread, and returns the id of the thread and the duration.
    async fn work() -> (thread::ThreadId, Duration) {
        let began = Instant::now();
        let (sender, done) = oneshot::channel();
        let working = spawn_thread("work", async {
            sleep(Duration::from_millis(20));
            catch_up().await;
            sender.send(thread::current().id()).unwrap();
        });
        let on = done.await.unwrap();
        working.unwrap().join();
        let blocking = spawn_blocking(|| {
            sleep(Duration::from_millis(30));
            thread::current().id()
        });
        assert_eq!(blocking.await.unwrap() == thread::current().id(), on == thread::current().id());
        (on, began.elapsed())
    }

    fn runtime(paused: bool) -> tokio::runtime::Runtime {
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(paused).build().unwrap()
    }

    #[test]
    fn in_a_simulation_work_runs_on_the_same_thread_and_takes_simulated_time() {
        let (on, took) = simulate(|| runtime(true).block_on(work()));
        assert_eq!((on, took), (thread::current().id(), Duration::from_millis(50)));
        assert!(!is_simulated());
    }

    #[test]
    fn in_a_simulation_work_waits_for_a_lock_as_long_as_it_would_be_held() {
        const HELD: Duration = Duration::from_millis(20);
        let waited = async {
            let (lock, began) = (Arc::new(WorkLock::new(0)), Instant::now());
            let hold = || {
                let lock = lock.clone();
                spawn_blocking(move || {
                    let mut count = lock.lock();
                    sleep(HELD);
                    *count += 1;
                })
            };
            let (first, second) = (hold(), hold());
            first.await.unwrap();
            let after_one = began.elapsed();
            lock.released().await;
            let after_both = began.elapsed();
            second.await.unwrap();
            assert_eq!((*lock.lock(), began.elapsed()), (2, after_both));
            [after_one, after_both]
        };
        assert_eq!(simulate(|| runtime(true).block_on(waited)), [HELD, 2 * HELD]);
    }

    #[test]
    fn otherwise_work_runs_on_other_threads() {
        let (on, took) = runtime(false).block_on(work());
        assert_ne!(on, thread::current().id());
        assert!(took >= Duration::from_millis(50), "{took:?}");
    }
}

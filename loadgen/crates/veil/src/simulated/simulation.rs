//! Runs a simulation on one thread. The run, with its load generator, faults and network, has a runtime with a
//! paused clock, and so has every node. They take turns of one simulated millisecond.

use std::{
    cell::RefCell,
    io, panic,
    sync::{
        Arc, Once, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::{Duration, SystemTime},
};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use loadgen_cluster::DriverError;
use parking_lot::Mutex;
use rand::{SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use tokio::{sync::oneshot, task::LocalSet, time::sleep};
use veil_env::{executor, replace_system_clock};

use super::{
    clock::{TURN, runtime},
    machine::Machine,
};

/// The time of day when a simulation begins, milliseconds since the Unix epoch.
const DAWN_MS: u64 = 1_700_000_000_000;
/// The size of the stack of a simulation's thread, bytes.
const STACK: usize = 16 << 20;

thread_local! {
    static SIMULATION: RefCell<Option<Simulation>> = const { RefCell::new(None) };
}

/// A cluster's handle on the simulation that it is in.
#[derive(Debug, Clone)]
pub(super) struct Simulation {
    /// When the simulation began, in real time.
    began: SystemTime,
    turns: Arc<AtomicU64>,
    deferred: Arc<Mutex<Vec<DeferredChange>>>,
    /// The first panic of a task. Its runtime catches it, and clients only see a timeout.
    panic: Arc<OnceLock<String>>,
}

/// A change that is made between two turns, when no node runs.
struct DeferredChange(Work);

type Work = Box<dyn FnOnce(&mut Vec<Machine>) + Send>;

impl std::fmt::Debug for DeferredChange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("DeferredChange")
    }
}

impl Simulation {
    /// The simulation that this thread belongs to.
    pub(super) fn current() -> Result<Self, DriverError> {
        let simulation = SIMULATION.with_borrow(Clone::clone);
        simulation.ok_or_else(|| DriverError::new("a simulated cluster needs a simulation around it"))
    }

    /// The real time at which the simulation began, plus the simulated time since then. Run directories contain such times.
    pub(super) fn as_if_real(&self) -> SystemTime {
        self.began + Duration::from_millis(self.turns.load(Ordering::Relaxed))
    }

    /// The time of day, milliseconds since the Unix epoch.
    pub(super) fn time_ms(&self) -> u64 {
        DAWN_MS + self.turns.load(Ordering::Relaxed)
    }

    /// Changes the machines after this turn.
    pub(super) async fn between_turns<T: Send + 'static>(
        &self,
        change: impl FnOnce(&mut Vec<Machine>) -> T + Send + 'static,
    ) -> Result<T, DriverError> {
        let (sender, done) = oneshot::channel();
        let change = move |machines: &mut Vec<Machine>| drop(sender.send(change(machines)));
        self.deferred.lock().push(DeferredChange(Box::new(change)));
        done.await.map_err(DriverError::new)
    }

    /// Lets all nodes have their turn, in random order.
    fn turn(&self, machines: &mut Vec<Machine>, rng: &mut ChaCha8Rng) {
        let turn = self.turns.fetch_add(1, Ordering::Relaxed);
        let deferred = std::mem::take(&mut *self.deferred.lock());
        deferred.into_iter().for_each(|change| change.0(machines));
        machines.shuffle(rng);
        machines.iter_mut().for_each(|machine| machine.turn(turn));
    }
}

/// Runs a future in a new simulation, on a new thread, and returns its result. The same `seed` gives the same result if
/// `reseed` makes all random numbers of the calling thread depend on it, and if this process has done the same things
/// before.
///
/// # Errors
/// If the thread cannot be started.
pub fn in_simulation<T: Send, F: Future<Output = T>>(
    seed: u64,
    reseed: fn(u64),
    begin: impl FnOnce() -> F + Send,
) -> io::Result<T> {
    thread::scope(|scope| {
        let living = move || {
            reseed(seed);
            executor::simulate(|| live(seed, begin))
        };
        let simulation = thread::Builder::new().name("simulation".to_owned()).stack_size(STACK);
        let lived = simulation.spawn_scoped(scope, living)?.join();
        lived.unwrap_or_else(|panic| panic::resume_unwind(panic))
    })
}

/// Describes the first panic of a task in the simulation of this thread, with its place and message.
pub fn first_panic() -> Option<String> {
    SIMULATION.with_borrow(|simulation| Some(format!("a task {}", simulation.as_ref()?.panic.get()?)))
}

/// Makes each simulation note its first panic. Panics are still printed.
fn note_panics() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            // This fails only while the thread ends, and then no simulation is left.
            let _ = SIMULATION.try_with(|simulation| {
                simulation
                    .borrow()
                    .as_ref()
                    .map(|simulation| simulation.panic.set(panic.to_string().replace('\n', " ")))
            });
            print(panic);
        }));
    });
}

fn live<T, F: Future<Output = T>>(seed: u64, begin: impl FnOnce() -> F) -> io::Result<T> {
    let simulation = Simulation {
        began: SystemTime::now(),
        turns: Arc::default(),
        deferred: Arc::default(),
        panic: Arc::default(),
    };
    note_panics();
    let clock = simulation.clone();
    replace_system_clock(Arc::new(move || clock.time_ms()));
    SIMULATION.set(Some(simulation.clone()));
    let runtime = runtime()?;
    let (mut rng, mut machines) = (ChaCha8Rng::seed_from_u64(seed), Vec::new());
    let tasks = LocalSet::new();
    // It is polled only when there is something to do.
    let mut run = FuturesUnordered::from_iter([begin()]);
    loop {
        let turn = async {
            tokio::select! {
                biased;
                done = run.next() => done,
                () = sleep(TURN) => None,
            }
        };
        let done = runtime.block_on(tasks.run_until(turn));
        if let Some(done) = done {
            return Ok(done);
        }
        simulation.turn(&mut machines, &mut rng);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_panic_of_a_task_is_noted() {
        let noted = async || {
            let before = first_panic();
            for message in ["first", "second"] {
                executor::spawn(async move { assert!(message.is_empty(), "{message}") }).await.unwrap_err();
            }
            (before, first_panic().unwrap())
        };
        let (before, after) = in_simulation(1, |_| {}, noted).unwrap();
        assert_eq!(before, None);
        assert!(after.contains(file!()) && after.ends_with(": first"), "{after}");
    }
}

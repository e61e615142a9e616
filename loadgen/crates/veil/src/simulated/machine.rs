//! A machine of a simulation: a disk, and a node that runs from it.

use std::{io, sync::Arc, time::Duration};

use tokio::{
    runtime::{Handle, Runtime},
    sync::{oneshot, watch},
    time::{Instant, advance, sleep},
};
use tracing::{Dispatch, dispatcher::with_default};
use veil_config::NodeConfig;
use veil_crypto::identity::ClusterKeys;
use veil_env::{
    Entropy,
    disk::{Folder, ShortSegments, SimulatedFiles},
    network::Network,
};
use veil_node::{Environment, Node, SharedKeys};
use veil_types::NodeId;

use super::clock::{MachineClock, TURN, runtime};

/// Where a node keeps its data.
const DATA: &str = "/data";
/// The number of turns in a cycle. A throttled node runs in some of them.
const CYCLE: u64 = 20;

/// A machine. Its node may be down.
pub(super) struct Machine {
    pub(super) id: NodeId,
    pub(super) config: NodeConfig,
    pub(super) files: SimulatedFiles,
    pub(super) segments: ShortSegments,
    pub(super) network: Arc<dyn Network>,
    pub(super) keys: ClusterKeys,
    pub(super) clock: MachineClock,
    pub(super) log: Dispatch,
    pub(super) process: Option<Process>,
}

/// A running node. Dropping it ends all of its tasks, whatever they are doing.
pub(super) struct Process {
    state: State,
    /// Asks it to end.
    terminate: Option<oneshot::Sender<()>>,
    /// Changed when it begins to end by itself, and closed when it has ended.
    ended: watch::Receiver<()>,
    /// The time that has passed for the machine, but not yet for the node's timers.
    behind: Duration,
    pub(super) is_paused: bool,
    /// In how many turns of each cycle it runs.
    pub(super) turns: u64,
}

enum State {
    Running(Runtime),
    /// It has ended by itself, at this time.
    Ended(Instant),
}

/// Receives a message when the node listens, or the reason why it does not start.
pub(super) type Listening = oneshot::Receiver<Result<(), String>>;

/// Why a machine could not be changed.
#[derive(Debug)]
pub(super) enum MachineError {
    /// Its node had crashed.
    Exited(&'static str),
    Other(String),
}

impl From<&str> for MachineError {
    fn from(reason: &str) -> Self {
        Self::Other(reason.to_owned())
    }
}

impl Machine {
    /// Starts the node, unless it is running.
    pub(super) fn start(&mut self) -> io::Result<Option<Listening>> {
        if self.process.as_ref().is_some_and(|process| !process.has_ended()) {
            return Ok(None);
        }
        let runtime = runtime()?;
        let (terminate, terminated) = oneshot::channel();
        let (sender, listening) = oneshot::channel();
        let (ending, ended) = watch::channel(());
        let (config, files, keys) =
            (self.config.clone(), self.files.clone(), SharedKeys::new(self.keys.clone()));
        let (network, clock, segments) = (self.network.clone(), self.clock.time_of_day(), self.segments);
        runtime.spawn(async move {
            files.begin();
            let disk = match Folder::create_in(Arc::new(files), DATA).and_then(|folder| folder.of(config.id))
            {
                Ok(disk) => Arc::new(disk.with_short_segments(segments)),
                Err(error) => return drop(sender.send(Err(error.to_string()))),
            };
            let environment = Environment {
                cluster: network.clone(),
                clients: network.clone(),
                http: network,
                disk,
                clock,
                entropy: Arc::new(Entropy::from_system()),
                keys,
                raft_runtime: Handle::current(),
            };
            let node = match Node::start(config, environment).await {
                Ok(node) => node,
                Err(error) => return drop(sender.send(Err(error.to_string()))),
            };
            tracing::info!("this node has started");
            let _ = sender.send(Ok(()));
            tokio::select! {
                // The caller of `terminate` waits for the end.
                Ok(()) = terminated => {}
                reason = node.failed() => {
                    tracing::error!("this node cannot continue: {reason}");
                    ending.send_replace(());
                }
            }
            node.stop().await;
        });
        let process = Process {
            state: State::Running(runtime),
            terminate: Some(terminate),
            ended,
            behind: Duration::ZERO,
            is_paused: false,
            turns: CYCLE,
        };
        self.process = Some(process);
        Ok(Some(listening))
    }

    /// Cuts the power of the machine. Fails if the node is already down, or has exited although its disk gave it no reason.
    pub(super) fn lose_power(&mut self) -> Result<(), MachineError> {
        let process = self.process.take().ok_or("it is not running")?;
        let has_crashed = process.has_ended() && !self.files.has_failed();
        // Nothing that the process does while it is dropped reaches the disk.
        self.files = self.files.lose_power(process.now());
        if has_crashed { Err(MachineError::Exited("it exited unexpectedly")) } else { Ok(()) }
    }

    /// Fails if the node is ending by itself, or has ended, and its disk gave it no reason. A fault that starts it again
    /// would hide that.
    pub(super) fn check_end(&self) -> Result<(), MachineError> {
        let by_itself = self.process.as_ref().is_some_and(Process::ends_by_itself);
        if by_itself && !self.files.has_failed() {
            Err(MachineError::Exited("it exited unexpectedly, with a healthy disk"))
        } else {
            Ok(())
        }
    }

    /// Lets the node run for a turn.
    pub(super) fn turn(&mut self, turn: u64) {
        let passed = self.clock.pass();
        let Some(process) = &mut self.process else { return };
        process.behind += passed;
        if process.is_paused || turn % CYCLE >= process.turns || process.behind.is_zero() {
            return;
        }
        let State::Running(runtime) = &process.state else { return };
        // More than a turn may have passed, because the process was paused or its clock is fast.
        let still = std::mem::take(&mut process.behind) - TURN;
        let turn = async {
            if !still.is_zero() {
                advance(still).await;
            }
            sleep(TURN).await;
        };
        with_default(&self.log, || runtime.block_on(turn));
        if process.has_ended() {
            // This closes its connections.
            process.state = State::Ended(process.now());
        }
    }
}

impl Process {
    pub(super) fn has_ended(&self) -> bool {
        self.ended.has_changed().is_err()
    }

    fn ends_by_itself(&self) -> bool {
        self.terminate.is_some() && self.ended.has_changed().unwrap_or(true)
    }

    /// Changed when the node begins to end by itself, and closed when it has ended.
    pub(super) fn ended(&self) -> watch::Receiver<()> {
        self.ended.clone()
    }

    fn now(&self) -> Instant {
        match &self.state {
            State::Running(runtime) => {
                let _runtime = runtime.enter();
                Instant::now()
            }
            State::Ended(at) => *at,
        }
    }

    /// Asks the node to end. The receiver is [closed](Self::ended) when it has.
    pub(super) fn terminate(&mut self) -> watch::Receiver<()> {
        // The node may already be ending.
        let _ = self.terminate.take().map(|terminate| terminate.send(()));
        self.ended()
    }

    /// Lets the node run for this share of the time.
    pub(super) fn throttle(&mut self, share: Option<f64>) {
        self.turns = share.map_or(CYCLE, |share| (share * CYCLE as f64).ceil() as u64);
    }
}

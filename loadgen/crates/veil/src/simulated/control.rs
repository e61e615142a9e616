//! Disturbs the machines of a simulation, their disks and the links between them.

use std::time::Duration;

use futures_util::future::BoxFuture;
use loadgen_cluster::{
    ClockControl, DiskControl, DriverError, DriverFuture, LinkControl, MachineControl, NodeControl,
    WrongClock,
    error::LocalError,
    evidence::{Observation, finding},
    link::{DirectedLink, Shape, Traffic},
};
use tokio::{sync::watch, time::timeout};
use veil_env::disk::DiskTrouble;
use veil_types::NodeId;

use super::{
    SimulatedCluster,
    machine::{Machine, MachineError, Process},
};
use crate::nodes::says_hello;

/// How long a node may take until it listens.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a node may take to end when it is asked to.
const STOP_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a node may take to notice that it cannot write.
const NOTICE_TIMEOUT: Duration = Duration::from_millis(100);

fn failed(node: NodeId, reason: impl ToString) -> DriverError {
    LocalError::Signal { node, reason: reason.to_string() }.into()
}

fn disk_failure(machine: &Machine) -> Option<Observation> {
    machine.files.has_failed().then(|| Observation::text("disk_failure", "a write or sync failed"))
}

/// Waits until a node that is ending has ended.
async fn until_ended(node: NodeId, mut ended: watch::Receiver<()>) -> Result<(), DriverError> {
    let ending = timeout(STOP_TIMEOUT, async { while ended.changed().await.is_ok() {} });
    ending.await.map_err(|_| failed(node, format_args!("it has not ended after {STOP_TIMEOUT:?}")))
}

impl SimulatedCluster {
    /// Changes a machine between two turns.
    async fn with<T: Send + 'static>(
        &self,
        node: NodeId,
        work: impl FnOnce(&mut Machine) -> Result<T, MachineError> + Send + 'static,
    ) -> Result<T, DriverError> {
        let done = self.simulation.between_turns(move |machines| {
            let machine = machines.iter_mut().find(|machine| machine.id == node);
            machine.ok_or_else(|| DriverError::from(LocalError::UnknownNode { node })).map(work)
        });
        done.await??.map_err(|error| match error {
            MachineError::Exited(reason) => LocalError::Exited { node, reason: reason.to_owned() }.into(),
            MachineError::Other(reason) => failed(node, reason),
        })
    }

    /// Changes a running node between two turns.
    async fn with_process<T: Send + 'static>(
        &self,
        node: NodeId,
        work: impl FnOnce(&mut Process) -> T + Send + 'static,
    ) -> Result<T, DriverError> {
        self.with(node, |machine| Ok(work(machine.process.as_mut().ok_or("it is not running")?))).await
    }

    fn note(&self, node: NodeId, effects: impl IntoIterator<Item = Observation>) {
        self.effects.lock().entry(node).or_default().extend(effects);
    }

    /// Changes a machine between two turns, and notes the effects that `work` returns.
    fn affect<E: IntoIterator<Item = Observation> + Send + 'static>(
        &self,
        node: NodeId,
        work: impl FnOnce(&mut Machine) -> Result<E, MachineError> + Send + 'static,
    ) -> DriverFuture<'_> {
        Box::pin(async move { self.with(node, work).await.map(|effects| self.note(node, effects)) })
    }

    /// Starts a node that is down, and waits until it listens. The inner error says why it does not start.
    async fn boot(&self, node: NodeId) -> Result<Result<(), String>, DriverError> {
        let power_cuts = self.power_cuts.clone();
        let starting = self.with(node, move |machine| {
            power_cuts.end(node);
            machine.start().map_err(|error| MachineError::Other(error.to_string()))
        });
        let Some(listening) = starting.await? else { return Ok(Ok(())) };
        let reason = match timeout(START_TIMEOUT, listening).await {
            Ok(Ok(started)) => return Ok(started),
            Ok(Err(_)) => "it has ended".to_owned(),
            Err(_) => format!("it does not listen after {START_TIMEOUT:?}"),
        };
        Err(LocalError::Start { node, reason: reason.into() }.into())
    }
}

impl NodeControl for SimulatedCluster {
    fn kill(&self, node: NodeId) -> DriverFuture<'_> {
        self.affect(node, |machine| {
            machine.lose_power()?;
            Ok([Observation::new("killed_processes", 1.0)])
        })
    }

    fn stop(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let terminating = self.with(node, |machine| {
                machine.check_end()?;
                Ok(machine.process.as_mut().ok_or("it is not running")?.terminate())
            });
            let ended = terminating.await?;
            until_ended(node, ended).await?;
            self.affect(node, |machine| {
                machine.process = None;
                Ok([Observation::new("stopped_processes", 1.0)])
            })
            .await
        })
    }

    fn restart(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let started = self.boot(node).await?;
            started.map_err(|reason| LocalError::Start { node, reason: reason.into() }.into())
        })
    }

    fn pause(&self, node: NodeId) -> DriverFuture<'_> {
        self.affect(node, |machine| {
            machine.process.as_mut().ok_or("it is not running")?.is_paused = true;
            Ok([Observation::new("paused_processes", 1.0)])
        })
    }

    fn resume(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(self.with_process(node, |process| process.is_paused = false))
    }

    fn wipe(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(self.with(node, |machine| {
            if machine.process.as_ref().is_some_and(|process| !process.has_ended()) {
                return Err("its storage cannot be removed while it is running".into());
            }
            machine.process = None;
            machine.files = machine.files.wiped();
            machine.config.bootstrap = false;
            Ok(())
        }))
    }

    fn throttle(&self, node: NodeId, share: Option<f64>) -> DriverFuture<'_> {
        self.affect(node, move |machine| {
            machine.process.as_mut().ok_or("it is not running")?.throttle(share);
            Ok(share.map(|share| Observation::new("cpu_limit_percent", 100.0 * share)))
        })
    }
}

impl LinkControl for SimulatedCluster {
    fn change_links<'a>(
        &'a self,
        links: &'a [DirectedLink],
        change: &'a (dyn Fn(&mut Shape) + Sync),
    ) -> DriverFuture<'a> {
        Box::pin(async move {
            self.links.change(links, change);
            Ok(())
        })
    }

    fn drop_connections(&self, link: DirectedLink, is_reset: bool) -> DriverFuture<'_> {
        Box::pin(async move {
            self.links.drop_connections(link, loadgen_drivers::fabric::ending(is_reset));
            Ok(())
        })
    }

    fn traffic(&self, link: DirectedLink) -> BoxFuture<'_, Option<Traffic>> {
        Box::pin(async move { self.links.traffic(link) })
    }

    fn shape(&self, link: DirectedLink) -> Shape {
        self.links.shape(link)
    }

    fn comes_through(&self, from: NodeId, to: NodeId) -> DriverFuture<'_, Option<Duration>> {
        Box::pin(async move {
            let member = self.members.iter().find(|member| member.id == to);
            let member = member.ok_or(LocalError::UnknownNode { node: to })?;
            Ok(says_hello(&self.network.probing_from(from), &member.cluster, &self.shape((from, to))).await)
        })
    }
}

impl ClockControl for SimulatedCluster {
    fn set_clock(&self, node: NodeId, clock: WrongClock) -> DriverFuture<'_> {
        self.affect(node, move |machine| {
            machine.clock.set(clock);
            let effects = [
                (clock.off_ms != 0).then(|| Observation::new("clock_offset_ms", clock.off_ms as f64)),
                ((clock.rate - 1.0).abs() > f64::EPSILON).then(|| Observation::new("clock_rate", clock.rate)),
                clock.stopped.then(|| Observation::new("stopped_clocks", 1.0)),
            ];
            Ok(effects.into_iter().flatten())
        })
    }
}

impl MachineControl for SimulatedCluster {
    fn cut_power(&self, node: NodeId) -> DriverFuture<'_> {
        let power_cuts = self.power_cuts.clone();
        self.affect(node, move |machine| {
            machine.lose_power()?;
            // No other machine has noticed yet that its connections are gone.
            power_cuts.begin(node);
            Ok([Observation::new("killed_processes", 1.0)])
        })
    }

    fn disturb_disk(&self, node: NodeId, trouble: Option<DiskTrouble>) -> DriverFuture<'_> {
        self.affect(node, move |machine| {
            machine.files.disturb(trouble);
            Ok(match trouble {
                Some(DiskTrouble::Hangs(stall)) => {
                    Some(Observation::new("disk_stall_ms", stall.as_secs_f64() * 1e3))
                }
                Some(DiskTrouble::Fails) => None,
                None => disk_failure(machine),
            })
        })
    }

    fn flip_bit(&self, node: NodeId) -> DriverFuture<'_> {
        self.affect(node, move |machine| {
            let (file, at) = machine.files.flip_bit().ok_or("it has stored nothing")?;
            tracing::info!(node, file = %file.display(), at, "a bit was flipped");
            Ok([Observation::new("flipped_bits", 1.0).of(file.display().to_string())])
        })
    }

    fn try_restart(&self, node: NodeId) -> DriverFuture<'_, bool> {
        Box::pin(async move {
            let started = self.boot(node).await?;
            Ok(started.inspect_err(|reason| tracing::info!(node, %reason, "does not start")).is_ok())
        })
    }
}

impl DiskControl for SimulatedCluster {
    fn fill(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(self.with(node, |machine| {
            machine.files.fill(true);
            Ok(())
        }))
    }

    fn free(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let freeing = self.with(node, |machine| {
                machine.files.fill(false);
                Ok((machine.process.as_ref().map(Process::ended), disk_failure(machine)))
            });
            let (ended, failure) = freeing.await?;
            self.note(
                node,
                [failure.unwrap_or_else(|| Observation::text(finding::IDLE, "no write needed space"))],
            );
            let Some(mut ended) = ended else { return Ok(()) };
            // A node that could not write is about to end. Before that, it answers the requests that it still can.
            if timeout(NOTICE_TIMEOUT, ended.changed()).await.is_ok() {
                until_ended(node, ended).await?;
            }
            // Another fault may have killed the node in the meantime, and it must then stay down.
            let looking = self.with(node, |machine| {
                machine.check_end()?;
                Ok(machine.process.take_if(|process| process.has_ended()).is_some())
            });
            if looking.await? { self.restart(node).await } else { Ok(()) }
        })
    }
}

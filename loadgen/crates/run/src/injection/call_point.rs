//! Lets a fault wait for a call, and decides what becomes of the message that is held there.

use std::{sync::Arc, time::Duration};

use loadgen_calls::control::{Action, Breakpoint, Command};
use loadgen_cluster::{
    Cluster, DriverError,
    evidence::{Observation, finding},
};
use loadgen_record::calls::CallCount;
use loadgen_scenario::fault::{BreakCall, CallPoint, Effect, FaultFuture, FaultKind, ProcessState};
use tokio::time::{Instant, sleep};
use veil_types::NodeId;

use crate::calls::Calls;

const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How long a message stays held for a stop signal to arrive. The member may need it to finish its work.
const SIGNAL_DELAY: Duration = Duration::from_millis(400);

/// A fault at a call.
#[derive(Clone)]
pub(super) struct AtCall {
    pub(super) calls: Arc<Calls>,
    pub(super) fault: usize,
    pub(super) kind: FaultKind,
    pub(super) point: CallPoint,
}

impl AtCall {
    /// Waits until a message is held. `false` if the time or the load is over first.
    pub(super) async fn reach(
        &self,
        targets: &[NodeId],
        is_loading: impl Fn() -> bool,
    ) -> Result<bool, DriverError> {
        let Self { calls, fault, kind, point } = self;
        // Of replicas, only the calls of the targets count.
        let members = |name| {
            let (hit, spared): (Vec<_>, _) =
                calls.named(name).into_iter().partition(|id| targets.contains(id));
            if hit.is_empty() { spared } else { hit }
        };
        let (began, limit) = (Instant::now(), kind.crash_point().longest_wait());
        let breakpoint = Breakpoint {
            callers: members(&point.call.caller),
            callees: members(&point.call.callee),
            name: point.call.name.clone(),
            previous: point.previous.clone(),
            phase: point.phase,
            skip: kind.crash_point().skip.unwrap_or(0),
            skips_empty_for: limit / 2,
            is_for_rejection: kind.rejects_call(),
        };
        while began.elapsed() < limit && is_loading() {
            // A callee that has restarted does not know it yet.
            calls.execute(Command::Set(*fault, breakpoint.clone())).await?;
            if calls.hits(*fault).is_some() {
                return Ok(true);
            }
            sleep(POLL_INTERVAL).await;
        }
        self.clear().await.map(|()| false)
    }

    /// The evidence if [`Self::reach`] has waited in vain.
    pub(super) fn missed(&self) -> Observation {
        let over_http = if self.kind.rejects_call() { " over plain HTTP" } else { "" };
        let remedy =
            format!("raise `within` and lengthen the load, or choose a call from {}", CallCount::FILE);
        Observation::text(
            finding::MISSED,
            format!("{} did not come{over_http} in time; {remedy}", self.point),
        )
    }

    /// Combines the fault's effect on a node with that on the call.
    pub(super) fn around(self, on_node: Box<dyn Effect>, node: NodeId) -> Box<dyn Effect> {
        Box::new(Breaking { at: self, on_node, node })
    }

    async fn clear(&self) -> Result<(), DriverError> {
        self.calls.execute(Command::Clear(self.fault)).await
    }
}

struct Breaking {
    at: AtCall,
    on_node: Box<dyn Effect>,
    node: NodeId,
}

impl Effect for Breaking {
    fn inject<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        let AtCall { calls, fault, kind, .. } = &self.at;
        Box::pin(async move {
            if let Some(&BreakCall { action, count }) = kind.downcast() {
                return Ok(calls.execute(Command::Apply(*fault, action, count)).await?);
            }
            let release = async {
                if kind.process_state() != ProcessState::Stopped {
                    return Ok(());
                }
                sleep(SIGNAL_DELAY).await;
                self.at.clear().await
            };
            let (injected, released) = tokio::join!(self.on_node.inject(cluster), release);
            injected.and(released.map_err(Into::into))
        })
    }

    fn complete<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        let AtCall { calls, fault, kind, .. } = &self.at;
        Box::pin(async move {
            let hit = calls.hits(*fault).filter(|_| kind.process_state() != ProcessState::Untouched);
            let Some((call, _)) = hit else { return Ok(()) };
            if kind.process_state() == ProcessState::Killed && [call.caller, call.callee].contains(&self.node)
            {
                calls.execute(Command::Apply(*fault, Action::Reset, 1)).await?;
            }
            self.at.clear().await?;
            // The callee's FIN was held too, and is gone with its network. The caller must not wait for it.
            if kind.ends_process() && call.callee == self.node {
                cluster.drop_connections((call.caller, call.callee), true).await?;
            }
            Ok(())
        })
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move {
            let cleared = self.at.clear().await;
            self.on_node.heal(cluster).await.and(cleared.map_err(Into::into))
        })
    }

    fn heal_while_down<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        self.on_node.heal_while_down(cluster)
    }

    fn take_observations(&self) -> Vec<Observation> {
        let hits = self
            .at
            .calls
            .hits(self.at.fault)
            .filter(|(call, _)| [call.caller, call.callee].contains(&self.node));
        Vec::from_iter(hits.map(|(_, count)| Observation::new("hit_calls", count as f64)))
    }
}

//! Lets a fault wait for a call, and decides what becomes of the message that is held there.

use std::{sync::Arc, time::Duration};

use loadgen_calls::{
    Phase,
    control::{Action, Breakpoint, CallId, Command},
};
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
/// How often a breakpoint is set again, since a callee that has restarted does not know it.
const RENEWAL_INTERVAL: Duration = Duration::from_millis(100);
/// How long a message stays held after a stop signal, for the handler to run. The member may need it to finish its work.
const SIGNAL_DELAY: Duration = Duration::from_millis(400);

/// A fault at a call.
#[derive(Clone)]
pub(super) struct AtCall {
    pub(super) calls: Arc<Calls>,
    pub(super) fault: usize,
    pub(super) kind: FaultKind,
    pub(super) point: CallPoint,
    pub(super) targets: Vec<NodeId>,
}

impl AtCall {
    /// Waits until a message is held. `false` if the time or the load is over first.
    pub(super) async fn reach(&self, is_loading: impl Fn() -> bool) -> Result<bool, DriverError> {
        let Self { calls, fault, kind, point, targets } = self;
        let mut ends = [&point.call.caller, &point.call.callee].map(|name| calls.named(name));
        // Of replicas, only the calls of the targets count.
        if let Some(end) = ends.iter_mut().find(|end| end.iter().any(|id| targets.contains(id))) {
            end.retain(|id| targets.contains(id));
        }
        let [callers, callees] = ends;
        let (began, limit) = (Instant::now(), kind.crash_point().longest_wait());
        let breakpoint = Breakpoint {
            callers,
            callees,
            name: point.call.name.clone(),
            is_exact: calls.has_name(&point.call),
            previous: kind.crash_point().previous.clone(),
            follows: point.follows.clone(),
            phase: point.phase,
            skip: kind.crash_point().skip.unwrap_or(0),
            skips_empty_for: limit / 2,
            is_for_rejection: kind.rejects_call(),
        };
        let mut renewal = began;
        while began.elapsed() < limit && is_loading() {
            if Instant::now() >= renewal {
                calls.execute(Command::Set(*fault, breakpoint.clone())).await?;
                renewal = Instant::now() + RENEWAL_INTERVAL;
            }
            calls.refresh(POLL_INTERVAL).await?;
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
        let Some((call, _)) = self.calls.hits(self.fault) else { return on_node };
        // Another target must not release the message before this one is hit.
        let ends = [call.callee, call.caller];
        let involved = ends.into_iter().find(|end| self.targets.contains(end)).unwrap_or(self.targets[0]);
        if node == involved { Box::new(Breaking { at: self, on_node, node, call }) } else { on_node }
    }

    async fn clear(&self) -> Result<(), DriverError> {
        self.calls.execute(Command::Clear(self.fault)).await
    }
}

struct Breaking {
    at: AtCall,
    on_node: Box<dyn Effect>,
    node: NodeId,
    call: CallId,
}

impl Effect for Breaking {
    fn inject<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        let AtCall { calls, fault, kind, .. } = &self.at;
        Box::pin(async move {
            if let Some(&BreakCall { action, count, .. }) = kind.downcast() {
                return Ok(calls.execute(Command::Apply(*fault, action, count)).await?);
            }
            // A graceful stop delivers what the member has sent. In a container, that would go with its network.
            let is_own_reply = self.at.point.phase == Phase::Reply && self.call.callee == self.node;
            match kind.process_state() {
                ProcessState::Stopped if is_own_reply => self.at.clear().await?,
                ProcessState::Stopped => {
                    let mut stop = self.on_node.inject(cluster);
                    let handled = async {
                        while !cluster.has_signalled(self.node) {
                            sleep(POLL_INTERVAL).await;
                        }
                        sleep(SIGNAL_DELAY).await;
                    };
                    tokio::select! {
                        stopped = &mut stop => return stopped.and(self.at.clear().await.map_err(Into::into)),
                        () = handled => {}
                    }
                    let (stopped, released) = tokio::join!(stop, self.at.clear());
                    return stopped.and(released.map_err(Into::into));
                }
                _ => {}
            }
            self.on_node.inject(cluster).await
        })
    }

    fn complete<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        let (AtCall { calls, fault, kind, .. }, CallId { caller, callee, .. }) = (&self.at, self.call);
        Box::pin(async move {
            match kind.process_state() {
                ProcessState::Untouched => return Ok(()),
                ProcessState::Killed if [caller, callee].contains(&self.node) => {
                    calls.execute(Command::Apply(*fault, Action::Reset, 1)).await?;
                }
                _ => {}
            }
            self.at.clear().await?;
            // The callee's FIN was held too, and is gone with its network. The caller must not wait for it.
            if kind.ends_process() && callee == self.node {
                cluster.drop_connections((caller, callee), true).await?;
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
        let hits = self.at.calls.hits(self.at.fault);
        Vec::from_iter(hits.map(|(_, count)| Observation::new("hit_calls", count as f64)))
    }
}

//! Lets a fault wait for an event of the faults before it.

use std::{collections::BTreeMap, ops::Range};

use loadgen_scenario::{After, Trigger};
use tokio::{sync::watch, time::sleep};
use veil_types::NodeId;
use veil_wire::client::Leadership;

use super::claims::Claims;

/// The nodes that each fault has claimed, by its number.
#[derive(Default)]
pub(super) struct Triggers(watch::Sender<BTreeMap<usize, Vec<NodeId>>>);

impl Triggers {
    pub(super) fn claimed(&self, fault: usize, nodes: Vec<NodeId>) {
        self.0.send_modify(|claimed| _ = claimed.insert(fault, nodes));
    }

    /// Waits until the fault that follows those with these numbers may be injected. Returns the nodes of the previous one.
    pub(super) async fn wait(
        &self,
        Range { start: first, end: fault }: Range<usize>,
        trigger: Trigger,
        claims: &Claims,
        mut leadership: watch::Receiver<Leadership>,
    ) -> Vec<NodeId> {
        let previous = fault.saturating_sub(1);
        let awaited = if trigger.after.is_of_previous() { previous..fault } else { first..fault };
        // These waits cannot fail, because the senders are borrowed.
        let _ = self
            .0
            .subscribe()
            .wait_for(|claimed| awaited.clone().all(|one| claimed.contains_key(&one)))
            .await;
        let healed = async { _ = claims.subscribe().wait_for(|active| !active.has_any(&awaited)).await };
        match trigger.after {
            After::Injection => {
                _ = claims.subscribe().wait_for(|active| !active.is_injecting(previous)).await;
            }
            // A trial only gets its injector in the steady state.
            After::Heal | After::AllHealed | After::Steady => healed.await,
            After::Election => {
                let leader = |seen: &Leadership| seen.leader.as_ref().map(|leader| leader.id);
                let old = leader(&leadership.borrow());
                let elected = async {
                    leadership.wait_for(|seen| leader(seen).is_some() && leader(seen) != old).await.is_ok()
                };
                tokio::select! {
                    biased;
                    true = elected => {}
                    () = healed => {}
                }
            }
        }
        sleep(trigger.wait).await;
        self.0.borrow().get(&previous).cloned().unwrap_or_default()
    }
}

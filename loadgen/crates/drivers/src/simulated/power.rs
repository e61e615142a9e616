//! The machines of a simulation that have no power. Their connections stay open at the other end.

use std::collections::BTreeSet;

use tokio::sync::watch;
use veil_types::NodeId;

/// The machines without power. Clones share state.
#[derive(Debug, Clone, Default)]
pub(super) struct PowerCuts(watch::Sender<BTreeSet<NodeId>>);

impl PowerCuts {
    /// A machine loses its power.
    pub(super) fn begin(&self, machine: NodeId) {
        self.0.send_modify(|dark| {
            dark.insert(machine);
        });
    }

    /// It has power again.
    pub(super) fn end(&self, machine: NodeId) {
        self.0.send_if_modified(|dark| dark.remove(&machine));
    }

    /// Waits until a machine has power.
    pub(super) async fn until_over(&self, machine: NodeId) {
        // This cannot fail, because `self` keeps the sender.
        let _ = self.0.subscribe().wait_for(|dark| !dark.contains(&machine)).await;
    }

    /// Waits until one of these machines loses its power, and returns its number.
    pub(super) async fn of_either(&self, one: NodeId, other: NodeId) -> NodeId {
        let mut dark = self.0.subscribe();
        // This cannot fail, because `self` keeps the sender.
        let _ = dark.wait_for(|dark| dark.contains(&one) || dark.contains(&other)).await;
        let is_first = dark.borrow().contains(&one);
        if is_first { one } else { other }
    }
}

//! Which faults are active on which nodes, and how those on one node take turns with its process.

use std::{ops::Range, time::Duration};

use loadgen_scenario::{
    Fault,
    fault::{
        Capability,
        ProcessState::{self, Killed, Paused, Slowed, Stopped, Unstable, Untouched},
    },
};
use tokio::sync::watch;
use veil_types::NodeId;

/// What other faults need to know about one.
#[derive(Debug, Clone)]
pub(super) struct Footprint {
    /// Its number in the scenario.
    fault: usize,
    name: &'static str,
    capability: Capability,
    process: ProcessState,
    silences: bool,
    /// Whether its injection restarts the node.
    restarts: bool,
    /// When the scenario has it active.
    planned: Range<Duration>,
    /// Whether it has waited long for its target.
    pub(super) is_late: bool,
}

impl Footprint {
    pub(super) fn of(number: usize, fault: &Fault) -> Self {
        let kind = &fault.kind;
        let length = if kind.properties().heals_by_itself {
            Duration::ZERO
        } else {
            fault.heal.unwrap_or(Duration::MAX)
        };
        Self {
            fault: number,
            name: kind.name(),
            capability: kind.capability(),
            process: kind.process_state(),
            silences: kind.properties().silences,
            restarts: kind.properties().restarts_real_nodes && !veil_env::executor::is_simulated(),
            planned: fault.at..fault.at.saturating_add(length),
            is_late: false,
        }
    }

    /// Whether it can be injected into a node on which the other one is active.
    fn can_join(&self, active: &Self) -> bool {
        let changes_files =
            |fault: &Self| matches!(fault.capability, Capability::Membership | Capability::Programs);
        match (self.process, active.process) {
            (Killed | Stopped, Paused) => true,
            // There is no running process to act on.
            (Killed | Stopped | Paused | Slowed, Killed | Stopped | Paused) => false,
            (_, Killed | Stopped | Paused | Slowed) if self.restarts => false,
            // Healing one would start the node before the other is ready for that.
            (Unstable, Unstable) => false,
            (Unstable, _) | (_, Unstable) if changes_files(self) || changes_files(active) => false,
            _ if self.capability == Capability::Command => self.name != active.name,
            _ => {
                self.capability != active.capability
                    || matches!(self.capability, Capability::Network | Capability::Calls)
            }
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Injecting,
    Active,
    /// Active, but another fault may have undone it.
    Stale,
    Healing,
    /// It could not be healed. Its node stays affected, but nobody waits for it to proceed.
    Failed,
}

#[derive(Debug)]
struct Entry {
    node: NodeId,
    footprint: Footprint,
    phase: Phase,
}

/// The active faults, in the order of their claims.
#[derive(Debug, Default)]
pub(super) struct Active(Vec<Entry>);

impl Active {
    fn on(&self, node: NodeId) -> impl Iterator<Item = &Footprint> {
        self.0.iter().filter(move |entry| entry.node == node).map(|entry| &entry.footprint)
    }

    pub(super) fn affects(&self, node: NodeId) -> bool {
        self.on(node).next().is_some()
    }

    /// Whether the fault with this number has yet to take effect on a node that it has claimed.
    pub(super) fn is_injecting(&self, fault: usize) -> bool {
        self.0.iter().any(|entry| entry.footprint.fault == fault && entry.phase == Phase::Injecting)
    }

    /// Whether a fault with one of these numbers is active, or could not be healed.
    pub(super) fn has_any(&self, faults: &Range<usize>) -> bool {
        self.0.iter().any(|entry| faults.contains(&entry.footprint.fault))
    }

    pub(super) fn admits(&self, node: NodeId, new: &Footprint) -> bool {
        self.on(node).all(|active| new.can_join(active))
    }

    /// Whether the node may be unable to answer, so that its last known role means nothing.
    pub(super) fn silences(&self, node: NodeId) -> bool {
        self.on(node).any(|active| active.silences || active.process == Unstable)
    }

    /// Whether only a long wait would make the fault overlap with another one. Chaos spares a majority by keeping
    /// faults apart in the schedule.
    pub(super) fn overlaps_unplanned(&self, new: &Footprint) -> bool {
        self.0.iter().filter(|entry| entry.phase != Phase::Failed).any(
            |Entry { footprint: active, .. }| {
                let apart =
                    active.planned.end <= new.planned.start || new.planned.end <= active.planned.start;
                apart && (active.is_late || new.is_late)
            },
        )
    }
}

/// The active faults of a run.
#[derive(Debug, Clone, Default)]
pub(super) struct Claims(watch::Sender<Active>);

impl Claims {
    /// Chooses nodes and claims them in one step.
    pub(super) fn take(
        &self,
        footprint: &Footprint,
        choose: impl FnOnce(&Active) -> Vec<NodeId>,
    ) -> Vec<Claim> {
        let mut nodes = Vec::new();
        self.0.send_if_modified(|active| {
            nodes = choose(active);
            let entry =
                |node: &NodeId| Entry { node: *node, footprint: footprint.clone(), phase: Phase::Injecting };
            active.0.extend(nodes.iter().map(entry));
            !nodes.is_empty()
        });
        let Footprint { fault, process, .. } = *footprint;
        nodes.into_iter().map(|node| Claim { active: self.0.clone(), node, fault, process }).collect()
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<Active> {
        self.0.subscribe()
    }

    /// Waits until no fault is active.
    pub(super) async fn until_none(&self) {
        // This cannot fail, because `self` keeps the sender.
        let _ = self.subscribe().wait_for(|active| active.0.is_empty()).await;
    }

    /// Whether another fault than this one affects the node.
    pub(super) fn has_other(&self, node: NodeId, fault: usize) -> bool {
        self.0.borrow().on(node).any(|active| active.fault != fault)
    }
}

/// Another fault that acts on the same process.
#[derive(Clone, Copy)]
struct Other {
    process: ProcessState,
    phase: Phase,
    is_earlier: bool,
}

impl Other {
    fn is_changing(self) -> bool {
        matches!(self.phase, Phase::Injecting | Phase::Healing)
    }

    fn suspends(self) -> bool {
        matches!(self.process, Killed | Stopped | Paused) || self.is_changing()
    }
}

/// One fault on one node, from its choice until it is healed.
pub(super) struct Claim {
    active: watch::Sender<Active>,
    /// The number of the process in the whole run.
    pub(super) node: NodeId,
    fault: usize,
    process: ProcessState,
}

impl Claim {
    /// Waits until it may be injected. A paused process is resumed before it is asked to stop.
    pub(super) async fn before_injection(&self) {
        let blocks = |other: &Other| {
            other.is_earlier && (other.is_changing() || (self.process, other.process) == (Stopped, Paused))
        };
        self.when(None, |_, others| !others.iter().any(blocks)).await;
    }

    pub(super) fn injected(&self) {
        self.set(Phase::Active);
    }

    /// Waits until it has to be injected again, into a process that was restarted or resumed.
    pub(super) async fn before_renewal(&self) {
        let is_due =
            |own, others: &[Other]| own == Phase::Stale && !others.iter().any(|other| other.suspends());
        self.when(Some(Phase::Injecting), is_due).await;
    }

    /// Waits until another fault ends this one early. A pause ends with its process, and a disk is repaired before the
    /// node is expected to start.
    pub(super) async fn until_displaced(&self) {
        let displaces = |other: &Other| match (self.process, other.process) {
            (Paused, Killed | Stopped) => true,
            (Unstable, Killed | Stopped) => other.phase == Phase::Healing,
            _ => false,
        };
        self.when(None, |_, others| others.iter().any(displaces)).await;
    }

    /// Waits until it may be healed. Returns whether another fault has the node down.
    pub(super) async fn before_healing(&self) -> bool {
        let blocks = |other: &Other| match (self.process, other.process) {
            (Paused, Killed) | (Killed | Stopped, Unstable) => other.phase == Phase::Injecting,
            (Unstable, Killed | Stopped) => other.phase != Phase::Healing,
            (Unstable | Slowed, _) => other.suspends(),
            _ => false,
        };
        let others = self.when(Some(Phase::Healing), |_, others| !others.iter().any(blocks)).await;
        if matches!(self.process, Killed | Stopped) {
            let is_displaced =
                |other: &Other| matches!(other.process, Paused | Unstable) && other.phase != Phase::Injecting;
            self.when(None, |_, others| !others.iter().any(is_displaced)).await;
        }
        others
            .iter()
            .any(|other| matches!(other.process, Killed | Stopped) && other.phase != Phase::Injecting)
    }

    pub(super) fn healed(self) {
        self.active.send_modify(|active| {
            active.0.retain(|entry| !self.is(entry));
            for entry in active.0.iter_mut().filter(|entry| entry.node == self.node) {
                if self.process != Untouched
                    && (entry.footprint.process, entry.phase) == (Slowed, Phase::Active)
                {
                    entry.phase = Phase::Stale;
                }
            }
        });
    }

    fn is(&self, entry: &Entry) -> bool {
        (entry.node, entry.footprint.fault) == (self.node, self.fault)
    }

    fn set(&self, phase: Phase) {
        self.active.send_if_modified(|active| {
            active.0.iter_mut().find(|entry| self.is(entry)).map(|entry| entry.phase = phase).is_some()
        });
    }

    /// Waits for a condition on its own phase and the other faults, and enters `next` in the same step. Returns the
    /// other faults at that moment.
    async fn when(&self, next: Option<Phase>, holds: impl Fn(Phase, &[Other]) -> bool) -> Vec<Other> {
        let mut changes = self.active.subscribe();
        loop {
            let mut found = None;
            self.active.send_if_modified(|Active(entries)| {
                let Some(own) = entries.iter().position(|entry| self.is(entry)) else { return false };
                let other = |(index, entry): (usize, &Entry)| {
                    let process = entry.footprint.process;
                    let shares = entry.node == self.node && process != Untouched && self.process != Untouched;
                    let other = Other { process, phase: entry.phase, is_earlier: index < own };
                    (shares && index != own && entry.phase != Phase::Failed).then_some(other)
                };
                let others: Vec<_> = entries.iter().enumerate().filter_map(other).collect();
                found = holds(entries[own].phase, &others).then_some(others);
                let Some(phase) = next.filter(|_| found.is_some()) else { return false };
                entries[own].phase = phase;
                true
            });
            if let Some(others) = found {
                return others;
            }
            // This cannot fail, because `self` keeps the sender.
            let _ = changes.changed().await;
        }
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.set(Phase::Failed);
    }
}

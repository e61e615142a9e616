//! Says when service is owed.

use std::collections::{BTreeMap, BTreeSet};

use loadgen_record::{EventKind, MemberKind, read::RunDirectory};
use loadgen_scenario::fault::{Capability, FaultKind};

use crate::service::AFTERMATH;

/// What the active faults leave of a system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Health {
    /// There are none.
    Whole,
    /// A majority of the nodes and all other members are up, so that most requests can succeed.
    Degraded,
    /// No service is owed.
    Down,
}

/// The time between two injections or heals.
#[derive(Debug, Clone, Copy)]
pub(super) struct Period {
    pub(super) from_s: f64,
    pub(super) to_s: f64,
    pub(super) health: Health,
    /// When the grace period after the injection or heal ends, s.
    pub(super) owed_s: f64,
}

/// All periods of the load. The first one precedes the first fault.
pub(super) fn of(run: &RunDirectory) -> Vec<Period> {
    let end_s = run.end_s();
    let mut periods = vec![Period { from_s: 0.0, to_s: end_s, health: Health::Whole, owed_s: 0.0 }];
    let (mut active, mut owed_s) = (BTreeMap::new(), 0.0_f64);
    for event in run.events.iter().filter(|event| event.invoked_s < end_s) {
        let began_s = match event.event {
            EventKind::Fault => active.entry((event.node, event.fault)).or_insert(event).invoked_s,
            EventKind::Heal => active.remove(&(event.node, event.fault)).unwrap_or(event).invoked_s,
            EventKind::Leader => continue,
        };
        let (mut nodes, mut has_single) = (BTreeSet::new(), false);
        for fault in active.values() {
            match FaultKind::named(&fault.detail) {
                Some(kind) if kind.properties().is_tolerable => {}
                // Any node may make that call.
                Some(kind) if kind.capability() == Capability::Calls => has_single = true,
                _ if MemberKind::of(fault.node) != MemberKind::Node => has_single = true,
                _ => {
                    nodes.extend((fault.node <= u64::from(run.scenario.cluster.nodes)).then_some(fault.node));
                }
            }
        }
        let health = match () {
            () if active.is_empty() => Health::Whole,
            () if has_single || 2 * nodes.len() >= run.scenario.cluster.nodes as usize => Health::Down,
            () => Health::Degraded,
        };
        let from_s = event.completed_s.min(end_s);
        // Retries back off for about as long as the fault has lasted.
        owed_s = owed_s.max(from_s + AFTERMATH.as_secs_f64().max(event.invoked_s - began_s));
        if let Some(last) = periods.last_mut() {
            last.to_s = event.invoked_s.max(last.from_s);
        }
        periods.push(Period { from_s, to_s: end_s, health, owed_s });
    }
    periods
}

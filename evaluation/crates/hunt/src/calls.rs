//! The call points that a hunt knows, and those that it has broken. No I/O.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use loadgen_calls::{Access, Phase, Protocol, name};
use loadgen_record::{calls::CallCount, quantity::counted};
use loadgen_run::search::Status;
use loadgen_scenario::{
    Fault,
    fault::{CLIENTS, CallPoint, Capability},
};
use serde::{Serialize, Serializer};
use serde_json::json;

use crate::shard::Shard;

/// Names with values that were not recognised must not fill the memory of a long hunt.
const MAX_POINTS: usize = 4000;
/// A longer fault is not repeated for the sake of the calls that follow it.
const MAX_CAUSE: Duration = Duration::from_secs(6);

/// What is known of a call point.
#[derive(Debug, Default)]
pub(crate) struct Known {
    pub(crate) protocol: Protocol,
    pub(crate) access: Access,
    /// Whether the call before it in its transaction is a read.
    pub(crate) follows_read: bool,
    /// The mean time between two such calls.
    pub(crate) interval_s: f64,
    /// If the call only follows errors, a fault that leads to it.
    pub(crate) cause: Option<Fault>,
    /// How often in a row a fault has waited for the call in vain.
    pub(crate) misses: u32,
    /// Whether it is a message that gets no reply, or a delivery.
    pub(crate) is_one_way: bool,
    is_regular: bool,
    is_merged: bool,
}

/// The points at which a fault can hit a call between members.
#[derive(Debug, Default)]
pub(crate) struct CallPoints(pub(crate) BTreeMap<CallPoint, Known>);

impl CallPoints {
    /// Takes note of a run that has recovered from these faults.
    pub(crate) fn learn(&mut self, status: &Status, faults: &[Fault]) {
        let elapsed_s = status.calls.iter().map(|row| row.last_s).fold(status.trial.ended_s, f64::max);
        let reads = BTreeSet::from_iter(
            status.calls.iter().filter(|row| row.access == Access::Read).map(|row| &row.name),
        );
        for row in status.calls.iter().filter(|row| row.caller != CLIENTS && row.count > row.pipelined) {
            for phase in [Phase::Request, Phase::Reply]
                .into_iter()
                .filter(|phase| row.only.is_none_or(|only| only == *phase))
            {
                if let Some(known) = self.add(row.point(phase), row, faults) {
                    (known.interval_s, known.follows_read) =
                        (elapsed_s / row.count as f64, reads.contains(&row.previous));
                }
            }
        }
        for (fault, &missed) in faults.iter().skip(status.trial.first_fault).zip(&status.missed) {
            let Some(point) = fault.kind.crash_point().call() else { continue };
            if let Some(known) = self.0.get_mut(&point) {
                known.misses = if missed { known.misses + 1 } else { 0 };
            }
        }
    }

    fn add(&mut self, point: CallPoint, row: &CallCount, faults: &[Fault]) -> Option<&mut Known> {
        let calm = row.count - row.during_faults;
        let is_regular = calm > 1 && 10 * calm > row.count;
        let cause = row.last_fault.and_then(|number| faults.get(number)).filter(|fault| {
            matches!(fault.kind.capability(), Capability::Calls | Capability::Process | Capability::Requests)
                && !fault.target.members().is_empty()
                && fault.heal <= Some(MAX_CAUSE)
        });
        if row.merged {
            self.0.retain(|other, _| !covers(&point, other));
        }
        if !self.0.contains_key(&point) {
            let is_covered = self.0.iter().any(|(other, known)| known.is_merged && covers(other, &point));
            // What has come only once may belong to the set-up.
            if is_covered || self.0.len() >= MAX_POINTS || !(is_regular || cause.is_some()) {
                return None;
            }
        }
        let known = self.0.entry(point).or_default();
        known.is_regular |= is_regular;
        known.is_merged |= row.merged;
        known.cause = cause.cloned().or(known.cause.take()).filter(|_| !known.is_regular);
        (known.protocol, known.is_one_way) = (row.protocol, row.only.is_some());
        known.access =
            known.access.max(if row.empty == row.count { row.access.min(Access::Read) } else { row.access });
        Some(known)
    }
}

/// Whether one point stands for another, among others.
fn covers(wide: &CallPoint, narrow: &CallPoint) -> bool {
    let previous = |point: &CallPoint| point.previous.clone().unwrap_or_default();
    wide != narrow
        && (&wide.call.caller, &wide.call.callee, wide.phase)
            == (&narrow.call.caller, &narrow.call.callee, narrow.phase)
        && name::matches(&wide.call.name, &narrow.call.name)
        && name::matches(&previous(wide), &previous(narrow))
}

/// For each call point of a shard, how often each type of fault took effect there.
#[derive(Debug, Default)]
pub(crate) struct CallCoverage(BTreeMap<CallPoint, BTreeMap<&'static str, u64>>);

impl CallCoverage {
    pub(crate) fn update(&mut self, points: &CallPoints, shard: Shard) {
        let own = points.0.keys().filter(|point| shard.owns(point));
        self.0 = own.map(|point| (point.clone(), self.0.remove(point).unwrap_or_default())).collect();
    }

    pub(crate) fn add(&mut self, fault: &Fault) {
        if let Some(counts) = fault.kind.crash_point().call().and_then(|point| self.0.get_mut(&point)) {
            *counts.entry(fault.kind.name()).or_default() += 1;
        }
    }

    /// How many were broken, and how many there are.
    pub(crate) fn counts(&self) -> (usize, usize) {
        (self.0.values().filter(|counts| !counts.is_empty()).count(), self.0.len())
    }

    /// `112 of 120 call points were broken, by 300 faults`; `None` if there are none.
    pub(crate) fn describe(&self) -> Option<String> {
        let (broken, _) = self.counts();
        let faults = counted(self.0.values().flat_map(BTreeMap::values).sum(), "fault");
        let all = counted(self.0.len() as u64, "call point");
        let unnamed =
            self.0.keys().map(|point| &point.call).filter(|call| name::UNNAMED.contains(&&*call.name));
        let links =
            BTreeSet::from_iter(unnamed.map(|call| format!("from {} to {}", call.caller, call.callee)));
        let note = match Vec::from_iter(links).join(", ") {
            links if links.is_empty() => links,
            links => format!("; calls in TLS or an unknown protocol cannot be told apart: {links}"),
        };
        (!self.0.is_empty()).then(|| format!("{broken} of {all} were broken, by {faults}{note}"))
    }
}

impl Serialize for CallCoverage {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().map(|(CallPoint { call, previous, phase }, faults)| {
            json!({ "call": call.to_string(), "previous": previous, "phase": phase, "faults": faults })
        }))
    }
}

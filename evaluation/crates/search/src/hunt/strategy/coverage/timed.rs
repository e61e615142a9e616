//! The faults that hit a member at no particular call.

use std::ops::Range;

use loadgen_scenario::{
    Fault, Member,
    fault::{Capability, DropConnections, Duplicate, FaultKind},
};

use super::{Candidate, Covered, Goal, GoalId, Source};
use crate::hunt::strategy::{Context, Knowledge};

/// What a hunt thinks of a type of fault.
struct Type {
    name: &'static str,
    /// Its weight at each member. It reflects how common the fault is in production, and how little else covers it.
    weight: f64,
    /// Several seconds outlast the timeouts of most requests and locks.
    seconds: Range<f64>,
}

const TYPES: [Type; 11] = [
    Type { name: "restart", weight: 12.0, seconds: 1.0..2.0 },
    Type { name: "kill", weight: 10.0, seconds: 1.0..1.5 },
    Type { name: "duplicate_request", weight: 8.0, seconds: 1.5..2.0 },
    Type { name: "drop_connections", weight: 3.5, seconds: 1.0..2.0 },
    Type { name: "pause", weight: 4.0, seconds: 2.5..5.0 },
    Type { name: "stop", weight: 2.0, seconds: 3.0..5.0 },
    Type { name: "power_cut", weight: 2.0, seconds: 0.2..0.8 },
    Type { name: "partition", weight: 1.5, seconds: 2.0..6.0 },
    Type { name: "link", weight: 1.0, seconds: 1.5..3.0 },
    Type { name: "throttle", weight: 1.0, seconds: 1.0..2.0 },
    // It goes unnoticed until a file needs another block.
    Type { name: "disk_full", weight: 1.0, seconds: 4.0..6.0 },
];
const OTHER: Type = Type { name: "", weight: 0.6, seconds: 1.5..3.0 };
/// The part of a type's weight that a fault at a call does not cover.
const ONLY_TIMED: f64 = 0.1;

fn type_of(kind: &FaultKind) -> Type {
    TYPES.into_iter().find(|listed| listed.name == kind.name()).unwrap_or(OTHER)
}

/// The goal of giving a member a type of fault, at a call or not, and its weight.
pub(super) fn goal(known: &Knowledge, kind: &FaultKind, member: &Member) -> (GoalId, f64) {
    let has_volume = known.inventory.members().iter().any(|info| info.member == *member && info.has_volume());
    let protocols = known.protocols_served_by(member);
    // A fault at a member tests its callers too. Between services, these have retries of their own, and not a driver's.
    let of_callers = match protocols.iter().map(|protocol| protocol.is_between_services()).max() {
        None => 0.0,
        Some(false) => 0.5,
        Some(true) => 1.5,
    };
    let reach = 1.0 + of_callers + if has_volume && !known.is_store() { 0.5 } else { 0.0 };
    (Goal::TypeAtMember(kind.name(), member).id(), reach * type_of(kind).weight)
}

/// Each type that keeps the data, with each member that can take it.
pub(super) fn pairs(known: &Knowledge) -> impl Iterator<Item = (&FaultKind, &Member)> {
    let kinds = known.kinds.iter().filter(|kind| !kind.properties().destroys_data);
    let pairs = known.pairs(&Vec::from_iter(kinds.map(|kind| kind.name())));
    pairs.into_iter().filter(|(kind, member)| known.settings.shard.owns_fault(kind, member))
}

pub(super) fn candidates<'a>(known: &'a Knowledge, covered: &Covered) -> Vec<Candidate<'a>> {
    let duplicates = known.message_kinds.iter().filter(|kind| kind.downcast::<Duplicate>().is_some());
    let candidate = |(kind, member): (&FaultKind, &Member)| {
        let ((shared, weight), own) = (goal(known, kind, member), Goal::Timed(kind.name(), member).id());
        let Range { start, end } = type_of(kind).seconds;
        Candidate {
            source: Source::Timed(Timed { round: covered.times(own) }),
            kind: kind.clone(),
            member: member.clone(),
            goals: vec![(shared, weight), (own, ONLY_TIMED * weight)],
            is_unprobed: false,
            planned_s: if kind.properties().heals_by_itself { 0.0 } else { start.midpoint(end) },
            factor: 1.0,
        }
    };
    pairs(known).chain(duplicates.map(|kind| (kind, &Member::Node(1)))).map(candidate).collect()
}

/// A timed fault that has been tried `round` times.
#[derive(Clone, Copy)]
pub(super) struct Timed {
    round: u32,
}

impl Timed {
    pub(super) fn faults(self, kind: &FaultKind, member: &Member, context: &mut Context) -> Vec<Fault> {
        let mut fault = context.fault(kind, member, type_of(kind).seconds);
        let is_odd = self.round % 2 == 1;
        // Restarts close connections too, so the silent drop comes first.
        if let Some(drawn) = fault.kind.downcast::<DropConnections>() {
            fault.kind = DropConnections { reset: is_odd, ..*drawn }.into();
        }
        // In a row, copies test deduplication; together, also whether that is atomic. Rare requests need a longer time.
        if let Some(drawn) = fault.kind.downcast::<Duplicate>() {
            fault.kind = Duplicate { together: !is_odd, ..drawn.clone() }.into();
            fault.heal = fault.heal.map(|heal| heal * (1 + self.round.min(4)));
        }
        let mut faults = vec![fault];
        // A process keeps traces of a shifted clock, which would put all later findings in doubt.
        let kill = context.known.pairs(&["kill"]).into_iter().find(|(_, other)| *other == member);
        if let Some((kill, _)) = kill.filter(|_| kind.capability() == Capability::Clock) {
            let kill = [context.fault(kill, member, type_of(kill).seconds)];
            faults.extend(context.allows(&kill).then_some(kill).into_iter().flatten());
        }
        faults
    }
}

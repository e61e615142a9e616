//! Gives each member each type of fault, in the order of how common they are in production.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    time::Duration,
};

use loadgen_scenario::{
    Fault, Member,
    fault::{Capability, DropConnections, FaultKind},
};

use super::{Context, Knowledge, News, Proposal, Strategy};

/// A type of fault, how often it is drawn relative to the others, and its length in seconds. Several seconds outlast the
/// timeouts of most requests and locks.
type Row = (&'static str, f64, Range<f64>);

const COMMON: [Row; 10] = [
    ("kill", 10.0, 1.0..1.5),
    ("pause", 7.0, 2.5..5.0),
    ("power_cut", 3.5, 0.2..0.8),
    ("stop", 2.0, 3.0..6.0),
    ("partition", 2.0, 2.0..6.0),
    ("link", 1.9, 1.5..3.0),
    ("throttle", 1.9, 1.0..2.0),
    ("drop_connections", 1.8, 1.0..2.0),
    ("restart", 1.5, 1.0..2.0),
    // It goes unnoticed until a file needs another block.
    ("disk_full", 1.0, 4.0..6.0),
];
/// About how long one of these trials takes.
const TRIAL: Duration = Duration::from_secs(7);
const RARE: Row = ("", 1.0, 1.5..3.0);

#[derive(Default)]
pub(super) struct Services {
    /// How often each type has been drawn for each member.
    draws: BTreeMap<(&'static str, String), u32>,
    /// The types that any strategy has tried.
    tried: BTreeSet<&'static str>,
}

fn row(kind: &FaultKind) -> Row {
    COMMON.into_iter().find(|row| row.0 == kind.name()).unwrap_or(RARE)
}

fn is_own(known: &Knowledge, (kind, member): &(&FaultKind, &Member)) -> bool {
    known.settings.shard.owns_fault(kind, member)
}

impl Services {
    /// How often this type was drawn for this member; `None` stands for all.
    fn count(&self, kind: Option<&FaultKind>, member: Option<&Member>) -> u32 {
        let (kind, member) = (kind.map(|kind| kind.name()), member.map(Member::to_string));
        let is_meant = |(name, at): &(&str, String)| {
            kind.is_none_or(|kind| kind == *name) && member.as_ref().is_none_or(|member| member == at)
        };
        self.draws.iter().filter(|(key, _)| is_meant(key)).map(|(_, count)| count).sum()
    }

    /// The members that have yet to get their first fault: a restart, as at every deployment.
    fn untouched<'a>(&self, known: &'a Knowledge) -> Vec<(&'a FaultKind, &'a Member)> {
        let mut pairs = known.pairs(&["restart"]);
        pairs.retain(|pair| is_own(known, pair) && self.count(None, Some(pair.1)) == 0);
        pairs
    }

    /// Whether it is time for faults at calls to give way, so that half of all types are tried, as a pass requires.
    fn lacks_types(&self, known: &Knowledge, left: Duration) -> bool {
        let is_tried = |kind: &&FaultKind| self.tried.contains(kind.name());
        let tried = 2 * known.kinds.iter().filter(is_tried).count()
            + known.message_kinds.iter().filter(is_tried).count();
        // One more, in case a fault has no effect.
        let missing = (known.kinds.len() + 2).min(2 * known.kinds.len()).saturating_sub(tried).div_ceil(2);
        !known.calls.0.is_empty()
            && missing > 0
            && left < (TRIAL * (missing as u32 + 1)).max(known.settings.time_limit / 3)
    }

    fn draw(&self, context: &mut Context, kind: &FaultKind, member: &Member) -> Vec<Fault> {
        let mut faults = vec![context.fault(kind, member, row(kind).2)];
        // Restarts close connections too, so the silent drop comes first.
        if let Some(drawn) = faults[0].kind.downcast::<DropConnections>() {
            faults[0].kind =
                DropConnections { reset: self.count(Some(kind), Some(member)) % 2 == 1, ..*drawn }.into();
        }
        // A process keeps traces of a shifted clock, which would put all later findings in doubt.
        let kill = context.known.pairs(&["kill"]).into_iter().find(|(_, other)| *other == member);
        if let Some((kill, _)) = kill.filter(|_| kind.capability() == Capability::Clock) {
            let kill = [context.fault(kill, member, row(kill).2)];
            faults.extend(context.allows(&kill).then_some(kill).into_iter().flatten());
        }
        faults
    }
}

impl Strategy for Services {
    fn propose(&mut self, context: &mut Context) -> Option<Proposal> {
        let known = context.known;
        // The episodes of a data store favour the common types anyway.
        let wants_variety = known.is_store() || self.lacks_types(known, context.left);
        let names = Vec::from_iter(
            known.kinds.iter().filter(|kind| !kind.properties().destroys_data).map(|kind| kind.name()),
        );
        let mut pairs = known.pairs(&names);
        pairs.retain(|pair| is_own(known, pair));
        pairs.sort_by_cached_key(|(kind, member)| {
            // Faults at calls cover much of what the others do, but leave no connection dead for good.
            let boost = if kind.properties().dead_connection_timeout.is_some() && !known.calls.0.is_empty() {
                2.0
            } else {
                1.0
            };
            let turn = (f64::from(self.count(Some(kind), None)) + 0.5) / (row(kind).1 * boost);
            let is_covered =
                wants_variety && (self.tried.contains(kind.name()) || self.count(Some(kind), None) > 0);
            (
                self.count(None, Some(member)) > 0,
                is_covered,
                (turn * 1e3) as u64,
                self.count(Some(kind), Some(member)),
                self.count(None, Some(member)),
            )
        });
        self.untouched(known).into_iter().chain(pairs).find_map(|(kind, member)| {
            let faults = Some(self.draw(context, kind, member)).filter(|faults| context.allows(faults))?;
            *self.draws.entry((kind.name(), member.to_string())).or_default() += 1;
            Some(Proposal::Trials(faults))
        })
    }

    fn hear(&mut self, news: &News, _: &Knowledge) {
        if let News::Recovered(faults, _) = news {
            self.tried.extend(faults.iter().map(|fault| fault.kind.name()));
        }
    }

    fn is_urgent(&self, known: &Knowledge, left: Duration) -> bool {
        !self.untouched(known).is_empty() || self.lacks_types(known, left)
    }
}

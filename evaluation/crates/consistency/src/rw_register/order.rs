//! Infers which versions of a register precede which others, if the isolation level holds.

use std::collections::{BTreeMap, BTreeSet};

use super::registers::{Access, Registers};
use crate::{Level, history::NONE, isolation::Order, object::Object};

/// With how many predecessors an access is compared. That keeps the work linear.
const MAX_PREDECESSORS: usize = 32;

/// One version precedes another, not necessarily directly.
pub(super) struct Succession {
    pub earlier: usize,
    pub later: usize,
    reason: Reason,
}

/// The simplest comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    Initial,
    /// The writer of the later version read the earlier one.
    Update,
    /// This transaction has the later version, and read from the writer of the earlier one.
    Snapshot(usize),
    /// The transaction with the earlier version precedes that with the later one, in its session or in real time.
    Order(usize, usize),
    /// The earlier version ends a chain of updates, and the later one begins a chain that follows it.
    Chains {
        assumes_order: bool,
    },
}

impl Succession {
    pub fn assumes_order(&self) -> bool {
        matches!(self.reason, Reason::Order(..) | Reason::Chains { assumes_order: true })
    }

    pub fn explain(&self, object: &Object) -> String {
        let show = |transaction: usize| object.show(object.ops[transaction]).text;
        match self.reason {
            Reason::Initial => String::new(),
            Reason::Chains { .. } => {
                " (later, as no write may come between a read and its update)".to_owned()
            }
            Reason::Update => " after reading the earlier one".to_owned(),
            Reason::Snapshot(reader) => {
                format!(" (later, as {} saw the writer of the earlier one)", show(reader))
            }
            Reason::Order(first, second) => {
                format!(" (later, as {} ended before {} began)", show(first), show(second))
            }
        }
    }
}

/// The first and the last version that a transaction had of a key.
fn span(access: &Access, level: Level) -> Option<(usize, usize)> {
    let read = access.read.first().copied();
    // Below snapshot isolation, a read may be stale.
    let first = read.filter(|_| level.forbids_g_single()).or(access.written)?;
    Some((first, access.written.or(read)?))
}

/// From snapshot isolation on, an update directly follows the version that it read. So if one version of a chain of
/// updates precedes one of another chain, all do.
fn between_chains(registers: &Registers, known: &[Succession]) -> Vec<Succession> {
    let updates = known.iter().filter(|one| one.reason == Reason::Update);
    let updated: BTreeSet<_> = updates.clone().map(|one| one.later).collect();
    let next: BTreeMap<_, _> = updates.map(|one| (one.earlier, one.later)).collect();
    let mut ends: Vec<_> = (0..registers.versions.len()).map(|version| (version, version)).collect();
    for head in next.keys().filter(|version| !updated.contains(version)) {
        let chain: Vec<_> = std::iter::successors(Some(head), |version| next.get(version)).copied().collect();
        chain.iter().for_each(|version| ends[*version] = (*head, chain[chain.len() - 1]));
    }
    let across = known.iter().filter(|one| ends[one.earlier] != ends[one.later]).map(|one| Succession {
        earlier: ends[one.earlier].1,
        later: ends[one.later].0,
        reason: Reason::Chains { assumes_order: one.assumes_order() },
    });
    // A chain that forks is a lost update, which is reported as that.
    let is_blind = |version: usize| registers.versions[version].writer != NONE && !updated.contains(&version);
    across.filter(|one| is_blind(one.later)).collect()
}

pub(super) fn infer(object: &Object, registers: &Registers, level: Level) -> Vec<Succession> {
    let ops = &object.ops;
    let writer = |version: usize| registers.versions[version].writer as usize;
    let mut all = Vec::new();
    let mut add = |earlier, later, reason| {
        if earlier != later && writer(later) != NONE as usize {
            all.push(Succession { earlier, later, reason });
        }
    };
    let session = |at: usize| (level.order == Some(Order::Session)).then(|| object.history.process(ops[at]));
    let precedes = |first: usize, second: usize| {
        ops.get(first).zip(ops.get(second)).is_some_and(|(one, other)| one.is_ok() && one.end < other.begin)
            && session(first) == session(second)
    };
    // The invocations and completions of the transactions that must follow each other on a key.
    let mut timelines = BTreeMap::<_, Vec<_>>::new();
    for (at, accesses) in registers.accesses.iter().enumerate().filter(|(at, _)| registers.is_committed[*at])
    {
        let seen: BTreeSet<_> =
            accesses.iter().flat_map(|(_, access)| &access.read).map(|read| writer(*read)).collect();
        for (key, access) in accesses {
            if let Some(written) = access.written {
                add(*key, written, Reason::Initial);
                access.read.iter().for_each(|read| add(*read, written, Reason::Update));
            }
            let Some((first, last)) = span(access, level) else { continue };
            for theirs in
                seen.iter().take(MAX_PREDECESSORS).filter_map(|other| registers.accesses.get(*other))
            {
                if let Ok(place) = theirs.binary_search_by_key(key, |(key, _)| *key)
                    && let (_, Access { written: Some(written), read }) = &theirs[place]
                    // Otherwise the opposite order is known, and the anomaly is this read.
                    && !read.contains(&first)
                {
                    add(*written, first, Reason::Snapshot(at));
                }
            }
            if level.order.is_some() {
                let timeline = timelines.entry((*key, session(at))).or_default();
                timeline.push((ops[at].begin, at, first));
                timeline.extend(ops[at].is_ok().then_some((ops[at].end, at, last)));
            }
        }
    }
    for mut timeline in timelines.into_values() {
        timeline.sort_unstable();
        // The completed transactions that no other completed one follows.
        let mut frontier: Vec<(usize, usize)> = Vec::new();
        for (event, at, version) in timeline {
            if event == ops[at].end {
                frontier.retain(|(other, _)| !precedes(*other, at));
                frontier.insert(0, (at, version));
                frontier.truncate(MAX_PREDECESSORS);
                continue;
            }
            for &(other, theirs) in &frontier {
                // If both orders follow, that of the writes shows the anomaly as the stale read that it is.
                if precedes(writer(version), writer(theirs)) {
                    add(version, theirs, Reason::Order(writer(version), writer(theirs)));
                } else {
                    add(theirs, version, Reason::Order(other, at));
                }
            }
        }
    }
    if level.forbids_g_single() {
        all.extend(between_chains(registers, &all));
    }
    all.sort_unstable_by_key(|one| (one.earlier, one.later, one.assumes_order(), one.reason));
    all.dedup_by_key(|one| (one.earlier, one.later));
    all
}

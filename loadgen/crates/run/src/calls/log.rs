//! Counts the calls of a run by their kind, and keeps the latest ones. No I/O.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    ops::Range,
    time::SystemTime,
};

use loadgen_calls::{
    Call, Outcome, Phase,
    control::{CallId, Change, Event},
};
use loadgen_record::calls::{CallCount, CallRecord, RecordedCalls};
use loadgen_scenario::fault::{CLIENTS, CallName};
use veil_types::NodeId;

use super::names::Names;
use crate::search::CallSequence;

/// Further kinds of calls are not recorded.
const MAX_KINDS: usize = 5000;
/// How many calls are kept, and among how many of those a reply looks for its request.
const MAX_RECENT: usize = 200_000;
const MAX_OPEN: usize = 20_000;
/// For how many of the latest faults calls are written, and how many on each side of its injection and its heal.
const FAULTS: usize = 30;
const AROUND: usize = 400;
/// A call this soon after a heal may still be an effect of the fault, s.
const AFTERMATH_S: f64 = 0.5;

/// Caller, callee, name, and previous name.
type Key = [String; 4];

struct Entry {
    id: CallId,
    /// An index of [`Log::kinds`].
    kind: usize,
    at_s: f64,
    end: Option<(f64, Outcome)>,
    fault: Option<usize>,
}

/// The time in which a fault was active, s.
struct Window {
    fault: usize,
    from_s: f64,
    to_s: f64,
}

pub(super) struct Log {
    /// When the load begins. Earlier calls belong to the set-up.
    started: SystemTime,
    members: BTreeMap<NodeId, String>,
    /// By callee.
    names: BTreeMap<String, Names>,
    kinds: Vec<CallCount>,
    index: BTreeMap<Key, usize>,
    /// How often each kind has followed a call of each name.
    sequences: BTreeMap<(usize, String), u64>,
    recent: VecDeque<Entry>,
    windows: Vec<Window>,
    /// The names that 0.1.5 gave to calls which now have another.
    pub(super) renamed: BTreeSet<CallName>,
    /// The first call that each fault has hit, and how many it has.
    pub(super) hits: BTreeMap<usize, (CallId, u64)>,
}

impl Log {
    pub(super) fn new(started: SystemTime, members: BTreeMap<NodeId, String>) -> Self {
        let (names, kinds, index, sequences, recent, windows, renamed, hits) = Default::default();
        Self { started, members, names, kinds, index, sequences, recent, windows, renamed, hits }
    }

    pub(super) fn add(&mut self, Event(time, id, change): Event) {
        let at_s = time.duration_since(self.started).ok().map(|since| since.as_secs_f64());
        let mut latest = self.recent.iter_mut().rev().take(MAX_OPEN);
        match (change, at_s) {
            (Change::Hit(fault), _) => {
                self.hits.entry(fault).or_insert((id, 0)).1 += 1;
                if let Some(entry) = latest.find(|entry| entry.id == id) {
                    entry.fault = Some(fault);
                }
            }
            (Change::Began(call), Some(at_s)) => _ = self.begin(id, call, at_s),
            (Change::Ended(outcome), Some(at_s)) => {
                if let Some(entry) = latest.find(|entry| entry.id == id) {
                    self.kinds[entry.kind].empty += u64::from(outcome == Outcome::Empty);
                    entry.end = Some((at_s, outcome));
                }
            }
            (_, None) => {}
        }
    }

    fn begin(&mut self, id: CallId, call: Call, at_s: f64) -> Option<()> {
        let Call { name, previous, follows, protocol, access, is_pipelined, only, former } = call;
        let (caller, callee) = (self.members.get(&id.caller)?.clone(), self.members.get(&id.callee)?.clone());
        if let Some(former) = former.filter(|former| former.name != name && self.renamed.len() < MAX_KINDS) {
            self.renamed.insert(CallName {
                caller: caller.clone(),
                callee: callee.clone(),
                name: former.name,
            });
        }
        let new = self.mask(CallCount {
            caller,
            callee,
            name,
            previous,
            protocol,
            only,
            first_s: at_s,
            ..CallCount::default()
        });
        if self.kinds.len() == MAX_KINDS && !self.index.contains_key(&key(&new)) {
            return None;
        }
        let kind = *self.index.entry(key(&new)).or_insert(self.kinds.len());
        self.kinds.extend((kind == self.kinds.len()).then_some(new));
        if !follows.is_empty() && self.kinds[kind].previous.is_empty() {
            let sequence = (kind, self.mask_name(kind, follows));
            if self.sequences.len() < MAX_KINDS || self.sequences.contains_key(&sequence) {
                *self.sequences.entry(sequence).or_default() += 1;
            }
        }
        let near = self
            .windows
            .iter()
            .rev()
            .take(FAULTS)
            .find(|one| (one.from_s..one.to_s + AFTERMATH_S).contains(&at_s));
        let one = CallCount {
            access,
            only,
            count: 1,
            pipelined: is_pipelined.into(),
            during_faults: near.is_some().into(),
            last_fault: near.map(|window| window.fault),
            last_s: at_s,
            ..CallCount::default()
        };
        merge(&mut self.kinds[kind], &one);
        if self.recent.len() == MAX_RECENT {
            self.recent.pop_front();
        }
        self.recent.push_back(Entry { id, kind, at_s, end: None, fault: None });
        Some(())
    }

    /// Removes the values from paths and keys. The names of tables are no values.
    fn mask(&mut self, mut kind: CallCount) -> CallCount {
        if let Some(separators) = kind.protocol.separators() {
            let names = self.names.entry(kind.callee.clone()).or_default();
            for name in [&mut kind.name, &mut kind.previous] {
                let masked = names.learn(name, separators);
                kind.merged |= masked != *name;
                *name = masked;
            }
        }
        kind
    }

    /// Removes the values from another name between the same ends as this kind.
    fn mask_name(&mut self, kind: usize, name: String) -> String {
        self.mask(CallCount { name, ..self.kinds[kind].clone() }).name
    }

    pub(super) fn sequences(&mut self) -> Vec<CallSequence> {
        let (kinds, mut sums) = (self.masked_kinds(), BTreeMap::<_, u64>::new());
        for ((kind, follows), count) in self.sequences.clone() {
            let call = kinds[kind].point(Phase::Request).call;
            *sums.entry((call, self.mask_name(kind, follows))).or_default() += count;
        }
        sums.into_iter().map(|((call, follows), count)| CallSequence { call, follows, count }).collect()
    }

    pub(super) fn inject(&mut self, fault: usize, at_s: f64) {
        self.windows.push(Window { fault, from_s: at_s, to_s: f64::INFINITY });
    }

    pub(super) fn heal(&mut self, fault: usize, at_s: f64) {
        self.windows.iter_mut().filter(|window| window.fault == fault).for_each(|window| window.to_s = at_s);
    }

    /// [`Self::kinds`] without the values that have been recognised since.
    fn masked_kinds(&mut self) -> Vec<CallCount> {
        self.kinds.clone().into_iter().map(|kind| self.mask(kind)).collect()
    }

    /// Leaves out the kinds that have only come in these times, s.
    pub(super) fn counts(&mut self, left_out: &[Range<f64>]) -> Vec<CallCount> {
        let is_left_out = |at_s: f64| left_out.iter().rev().any(|span| span.contains(&at_s));
        let mut suspects =
            BTreeSet::from_iter((0..self.kinds.len()).filter(|kind| {
                is_left_out(self.kinds[*kind].first_s) && is_left_out(self.kinds[*kind].last_s)
            }));
        for entry in &self.recent {
            if suspects.contains(&entry.kind) && !is_left_out(entry.at_s) {
                suspects.remove(&entry.kind);
            }
        }
        let mut sums = BTreeMap::new();
        for (_, kind) in
            self.masked_kinds().into_iter().enumerate().filter(|(kind, _)| !suspects.contains(kind))
        {
            sums.entry(key(&kind)).and_modify(|sum| merge(sum, &kind)).or_insert(kind);
        }
        sums.into_values().collect()
    }

    /// The latest calls whose places are wanted.
    pub(super) fn records(&mut self, is_wanted: impl Fn(usize) -> bool) -> Vec<CallRecord> {
        let kinds = self.masked_kinds();
        let record = |(_, Entry { id, kind, at_s, end, fault }): (usize, &Entry)| {
            let CallCount { caller, callee, name, access, .. } = kinds[*kind].clone();
            let (ended_s, outcome) = end.as_ref().map(|(at_s, outcome)| (*at_s, outcome.to_string())).unzip();
            CallRecord {
                at_s: *at_s,
                caller,
                port: id.port,
                callee,
                name,
                access,
                ended_s,
                outcome,
                fault: *fault,
            }
        };
        let mut records =
            Vec::from_iter(self.recent.iter().enumerate().filter(|(place, _)| is_wanted(*place)).map(record));
        records.sort_by(|a, b| a.at_s.total_cmp(&b.at_s));
        records
    }

    /// The calls between members from this time on, in order. Each has its kind, and the time when it began, s.
    pub(super) fn since(&self, from_s: f64) -> Vec<(CallCount, f64)> {
        let latest = self.recent.iter().rev().take(MAX_OPEN).filter(|entry| entry.at_s >= from_s);
        let mut calls = Vec::from_iter(latest.map(|entry| (self.kinds[entry.kind].clone(), entry.at_s)));
        calls.retain(|(kind, _)| kind.caller != CLIENTS);
        calls.reverse();
        calls.sort_by(|a, b| a.1.total_cmp(&b.1));
        calls
    }

    pub(super) fn recorded(&mut self) -> RecordedCalls {
        let moments = self.windows.iter().rev().take(FAULTS).flat_map(|window| [window.from_s, window.to_s]);
        let places = moments.map(|at_s| self.recent.partition_point(|entry| entry.at_s < at_s));
        let mut wanted =
            BTreeSet::from_iter(places.flat_map(|place| place.saturating_sub(AROUND)..place + AROUND));
        // A blocking read may have been sent long before its reply was hit.
        wanted.extend(
            (0..self.recent.len()).rev().filter(|place| self.recent[*place].fault.is_some()).take(AROUND),
        );
        RecordedCalls { counts: self.counts(&[]), near_faults: self.records(|place| wanted.contains(&place)) }
    }
}

fn key(CallCount { caller, callee, name, previous, .. }: &CallCount) -> Key {
    [caller, callee, name, previous].map(String::clone)
}

/// Adds calls that began no earlier.
fn merge(sum: &mut CallCount, more: &CallCount) {
    sum.access = sum.access.max(more.access);
    sum.count += more.count;
    sum.pipelined += more.pipelined;
    sum.empty += more.empty;
    sum.during_faults += more.during_faults;
    sum.last_fault = sum.last_fault.max(more.last_fault);
    sum.last_s = sum.last_s.max(more.last_s);
    sum.merged |= more.merged;
    sum.only = sum.only.and(more.only);
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, UNIX_EPOCH};

    use loadgen_calls::Protocol;

    use super::*;

    /// A call each second, and a fault from 2 s to 3 s.
    fn record(protocol: Protocol, names: impl Iterator<Item = String>) -> RecordedCalls {
        let mut log = Log::new(UNIX_EPOCH, [(1, "app".into()), (2, "api".into())].into());
        log.inject(7, 2.0);
        log.heal(7, 3.0);
        for (number, name) in (0..).zip(names) {
            let began = Change::Began(Call { name, protocol, ..Call::default() });
            log.add(Event(
                UNIX_EPOCH + Duration::from_secs(number),
                CallId { caller: 1, callee: 2, port: 1, number },
                began,
            ));
        }
        log.recorded()
    }

    #[test]
    fn words_that_turn_out_to_be_values_are_removed_from_earlier_calls_too() {
        let calls = record(Protocol::Http, ('a'..='z').map(|name| format!("GET /carts/{name}/items")));
        let [sum] = &calls.counts[..] else { panic!("{calls:?}") };
        assert_eq!((sum.count, sum.during_faults, sum.last_fault), (26, 2, Some(7)));
        assert_eq!([&sum.name, &calls.near_faults[0].name], ["GET /carts/*/items"; 2]);
    }

    #[test]
    fn what_only_comes_during_checks_can_be_left_out() {
        let mut log = Log::new(UNIX_EPOCH, [(1, "app".into()), (2, "api".into())].into());
        for (number, name) in (0..).zip(["audit", "order", "order", "order", "audit"]) {
            let (id, call) = (
                CallId { caller: 1, callee: 2, port: 1, number },
                Call { name: name.into(), ..Call::default() },
            );
            log.add(Event(UNIX_EPOCH + Duration::from_secs(number), id, Change::Began(call)));
        }
        assert_eq!(
            Vec::from_iter(log.counts(&[0.0..1.5, 2.5..5.0]).into_iter().map(|kind| kind.name)),
            ["order"]
        );
    }

    #[test]
    fn tables_keep_their_names_and_only_calls_near_faults_are_written() {
        let calls =
            record(Protocol::Postgres, ('a'..='z').cycle().take(5000).map(|name| format!("SELECT {name}")));
        assert_eq!((calls.counts.len(), calls.near_faults.len()), (26, AROUND + 3));
    }
}

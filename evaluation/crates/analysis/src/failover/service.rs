//! The service that the load got from the cluster, indexed by time.

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
};

use loadgen_record::{
    read::{Operation, RunDirectory, totals::Totals},
    statistics::milliseconds,
    table::{Rows, Sorter, Table},
};
use loadgen_scenario::OperationId;

use super::{
    Gap,
    answers::Answers,
    recovery::{SLOWER, Waits},
};
use crate::downtime::{Stretch, Stretches, Sweep, demand};

/// The first good second is searched for in steps of this length, s.
pub(super) const STEP_S: f64 = 0.1;
/// The length of the intervals that are compared with the time before the fault, s.
pub(super) const SECOND_S: f64 = 1.0;
/// The latency of a kind of operation is compared with that before a fault if this many were answered then.
const MIN_BEFORE: usize = 20;
/// Times that are equal on paper may differ in the last bit.
const EPSILON_S: f64 = 1e-9;

/// The service before a fault.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Baseline {
    /// When the measurement began, s.
    pub from_s: f64,
    /// When the measurement ended, s.
    pub to_s: f64,
    /// The successes that arrived in this time, per second.
    pub throughput: f64,
    /// The p99 latency of the operations that were due and succeeded in this time, ms.
    pub p99_ms: f64,
}

/// A test of one second of service.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Test {
    /// Whether service was as good as before.
    AsGood,
    /// Whether users were answered as reliably as before.
    Answered,
}

/// How long users waited in some time: all of them, and those of each kind of operation.
#[derive(Debug)]
pub(super) struct Period {
    all: Waits,
    by_kind: BTreeMap<OperationId, Waits>,
}

impl Period {
    fn of(main: &BTreeSet<OperationId>, operations: impl Iterator<Item = Operation>) -> Self {
        let mut by_kind: BTreeMap<OperationId, Vec<f64>> = BTreeMap::new();
        for operation in operations {
            by_kind
                .entry(operation.kind)
                .or_default()
                .push(operation.latency_ns().map_or(f64::INFINITY, milliseconds));
        }
        let all = Waits::of(by_kind.values().flatten().copied());
        by_kind.retain(|kind, _| main.contains(kind));
        let by_kind = by_kind.into_iter().map(|(kind, waits)| (kind, Waits::of(waits.into_iter())));
        Self { all, by_kind: by_kind.collect() }
    }

    /// A quantile of the latency of a kind of operation; of all kinds, if none of that kind was answered.
    pub(super) fn quantile_ms(&self, kind: OperationId, q: f64) -> Option<f64> {
        self.by_kind.get(&kind).and_then(|waits| waits.quantile_ms(q)).or_else(|| self.all.quantile_ms(q))
    }
}

impl Test {
    /// Whether all operations together pass, and each kind that was asked for.
    fn passes(self, period: &Period, before: &Period) -> bool {
        let kind_passes = |(kind, waits): (&OperationId, &Waits)| {
            let before = before.by_kind.get(kind);
            let is_known = before.is_some_and(|before| before.answered().len() >= MIN_BEFORE);
            if is_known { self } else { Self::Answered }.holds(waits, before)
        };
        self.holds(&period.all, Some(&before.all)) && period.by_kind.iter().all(kind_passes)
    }

    fn holds(self, waits: &Waits, before: Option<&Waits>) -> bool {
        match (self, before) {
            (Self::AsGood, Some(before)) => waits.is_as_good_as(before),
            (Self::AsGood, None) => false,
            (Self::Answered, Some(before)) => waits.is_answered_like(before),
            (Self::Answered, None) => waits.is_answered(),
        }
    }
}

/// The parameters of a search: the test, the time to compare with, the origin of the steps, and the end of the search.
#[derive(Debug, Clone, Copy, PartialEq)]
struct Asked {
    before: (f64, f64),
    start_s: f64,
    limit_s: f64,
}

/// The results of the last search.
#[derive(Debug, Default)]
struct Known {
    asked: Option<Asked>,
    /// Where each search began, and the first second that passed.
    found: Vec<(f64, Option<f64>)>,
}

/// The beginning and the end of some time, s.
type Span = (f64, f64);
/// The parameters of the last search for a bad second.
type Sought = (f64, f64, f64, f64);

/// The load of a run, indexed.
#[derive(Debug)]
pub(super) struct Service<'a> {
    run: &'a RunDirectory,
    /// When the load ended, s; see [`RunDirectory::end_s`].
    pub end_s: f64,
    /// Whether it was ended early.
    pub cut_off: bool,
    /// When successes completed, ascending.
    successes: Table<f64>,
    /// In the order in which they were due.
    pub(super) operations: Rows<'a, Operation>,
    kinds: Vec<OperationId>,
    /// The operations that are judged one by one.
    pub(super) main: BTreeSet<OperationId>,
    /// The outages of all operations together.
    stretches: Stretches,
    /// The outages of each kind of operation, if there are several: users who requested other kinds do not count.
    by_kind: BTreeMap<OperationId, Stretches>,
    /// The operations that were not answered in time, in the same order.
    pub(super) lost: Table<Operation>,
    /// The longest time that a user waited, s.
    pub(super) longest_wait_s: f64,
    /// The last baseline that was used, s, with its operations.
    before: RefCell<Option<(Span, Rc<Period>)>>,
    /// The good seconds that were found.
    known: RefCell<Known>,
    /// The last search for a bad second, with its result.
    last_bad: Cell<Option<(Sought, f64)>>,
    /// How many seconds were tested.
    pub(super) looks: Cell<u64>,
}

impl<'a> Service<'a> {
    /// Indexes a whole load.
    pub(super) fn of(run: &'a RunDirectory) -> Self {
        Self::of_part(run, run.rows())
    }

    /// Indexes some consecutive operations of a load.
    pub(super) fn of_part(run: &'a RunDirectory, operations: Rows<'a, Operation>) -> Self {
        let timeout_ns = run.scenario.load.timeout.as_nanos();
        let end_s = run.end_s();
        let demand = demand(run);
        let kinds = Totals::of(operations).kinds;
        let sweep = || Sweep::new(end_s, run.storage());
        let mut all = sweep();
        let mut by_kind: BTreeMap<_, _> =
            kinds.iter().filter(|_| kinds.len() > 1).map(|kind| (*kind, sweep())).collect();
        let mut successes = Sorter::new(run.storage());
        let mut lost = Table::new(run.storage());
        let mut longest_wait_s: f64 = 0.0;
        for operation in operations {
            let demand = demand(&operation);
            all.add(demand);
            if let Some(sweep) = by_kind.get_mut(&operation.kind) {
                sweep.add(demand);
            }
            longest_wait_s = longest_wait_s.max(demand.end_s - demand.due_s);
            if let Some(done_s) = operation.latency_ns().and(operation.done_s()) {
                successes.push(done_s);
            }
            if operation.latency_ns().is_none_or(|latency| u128::from(latency) > timeout_ns) {
                lost.push(operation);
            }
        }
        Self {
            run,
            end_s,
            cut_off: run.manifest.interrupted.is_some(),
            successes: successes.finish(),
            operations,
            kinds,
            main: run.scenario.load.main_operations(),
            stretches: Stretches::new(all.finish()),
            by_kind: by_kind
                .into_iter()
                .map(|(kind, sweep)| (kind, Stretches::new(sweep.finish())))
                .collect(),
            lost,
            longest_wait_s,
            before: RefCell::default(),
            known: RefCell::default(),
            last_bad: Cell::default(),
            looks: Cell::default(),
        }
    }

    /// The kinds of operations that the load contains.
    pub(super) fn kinds(&self) -> impl Iterator<Item = OperationId> {
        self.kinds.iter().copied()
    }

    /// The service between two times, of the operations that were due and ended by then; `None` if none was answered.
    pub(super) fn baseline(&self, from_s: f64, to_s: f64) -> Option<Baseline> {
        let waits = self.waits_within(from_s, to_s).all;
        let p99_ms = waits.quantile_ms(0.99)?;
        let throughput = count_between(self.successes.rows(), from_s, to_s) as f64 / (to_s - from_s);
        Some(Baseline { from_s, to_s, throughput, p99_ms })
    }

    /// The beginning of the first second that is as good as `before` and lies between `from_s` and `limit_s`, in steps
    /// of 100 ms counted from `start_s`.
    pub(super) fn first_good_second(
        &self,
        before: &Baseline,
        start_s: f64,
        from_s: f64,
        limit_s: f64,
    ) -> Option<f64> {
        // Faults that are injected at the same time are judged by the same seconds, so the results are cached.
        let asked = Asked { before: (before.from_s, before.to_s), start_s, limit_s };
        let known = &mut *self.known.borrow_mut();
        if known.asked != Some(asked) {
            *known = Known { asked: Some(asked), found: Vec::new() };
        }
        let holds = |(since_s, second): &(f64, Option<f64>)| {
            *since_s <= from_s && second.is_none_or(|second| second >= from_s)
        };
        if let Some((_, second)) = known.found.iter().find(|found| holds(found)) {
            return *second;
        }
        let before = self.usual(before);
        let passes = |second: &f64| {
            self.looks.set(self.looks.get() + 1);
            Test::AsGood.passes(&self.waits_between(*second, second + SECOND_S), &before)
        };
        let second = seconds(start_s, from_s, limit_s).find(passes);
        // A search that began earlier replaces those that it includes.
        known.found.retain(|found| !(from_s <= found.0 && found.1 == second));
        known.found.push((from_s, second));
        second
    }

    /// The beginning of the last second in this time that had requests and was not as good as `before`. Until then,
    /// service was
    /// certainly not good. `from_s` if there is none.
    pub(super) fn last_bad_second(&self, before: &Baseline, from_s: f64, limit_s: f64) -> f64 {
        let asked = (before.from_s, before.to_s, from_s, limit_s);
        if let Some((_, found)) = self.last_bad.get().filter(|(of, _)| *of == asked) {
            return found;
        }
        let is_bad = |second: &f64| self.is_bad_second(before, *second);
        let found =
            Vec::from_iter(seconds(from_s, from_s, limit_s)).into_iter().rfind(is_bad).unwrap_or(from_s);
        self.last_bad.set(Some((asked, found)));
        found
    }

    /// The beginning of the last bad second in this time that follows another. A single one may be chance.
    pub(super) fn last_relapse(&self, before: &Baseline, from_s: f64, to_s: f64) -> Option<f64> {
        let whole =
            (1..((to_s - from_s) / SECOND_S) as u32).map(|place| from_s + f64::from(place) * SECOND_S);
        whole.rev().find(|at_s| [*at_s, at_s - SECOND_S].iter().all(|at_s| self.is_bad_second(before, *at_s)))
    }

    fn is_bad_second(&self, before: &Baseline, from_s: f64) -> bool {
        self.looks.set(self.looks.get() + 1);
        let waits = self.waits_between(from_s, from_s + SECOND_S);
        !waits.all.is_empty() && !Test::AsGood.passes(&waits, &self.usual(before))
    }

    /// When the last operation between two times was due that was lost in a second in which more were lost than `before`.
    pub(super) fn last_loss(&self, before: &Baseline, from_s: f64, to_s: f64) -> Option<f64> {
        let mut to_s = to_s;
        loop {
            let last_s = self.lost.rows().due_between(from_s, to_s.max(from_s)).last()?.due_s();
            to_s = last_s - SECOND_S;
            self.looks.set(self.looks.get() + 1);
            let second = self.waits_between(to_s.max(from_s), last_s + EPSILON_S);
            if !Test::Answered.passes(&second, &self.usual(before)) {
                return Some(last_s);
            }
        }
    }

    /// An outage of one kind of operation, with the nearest answers of any kind as its upper bound.
    pub(super) fn between_answers(&self, mut stretch: Stretch) -> Stretch {
        let successes = self.successes.rows();
        let before = successes.slice(0..successes.partition_point(|at_s| *at_s <= stretch.from_s));
        stretch.last_answer_s =
            before.last().map_or(stretch.last_answer_s, |at_s| at_s.max(stretch.last_answer_s));
        let after = successes.get(successes.partition_point(|at_s| *at_s < stretch.to_s));
        if let Some(at_s) = after.filter(|_| !stretch.open_ended) {
            stretch.next_answer_s = at_s.min(stretch.next_answer_s);
        }
        stretch
    }

    /// The number of whole seconds with requests.
    pub(super) fn asked_seconds(&self, from_s: f64, to_s: f64) -> usize {
        let whole = ((to_s - from_s) / SECOND_S + EPSILON_S).floor().max(0.0) as usize;
        let is_asked = |place: &usize| {
            let second = from_s + *place as f64 * SECOND_S;
            !self.operations.due_between(second, second + SECOND_S).is_empty()
        };
        (0..whole).filter(is_asked).count()
    }

    /// How long users waited before a fault. Consecutive faults often have the same baseline, so the last one is
    /// cached.
    pub(super) fn usual(&self, before: &Baseline) -> Rc<Period> {
        let time = (before.from_s, before.to_s);
        let mut memory = self.before.borrow_mut();
        match memory.as_ref().filter(|(of, _)| *of == time) {
            Some((_, waits)) => waits.clone(),
            None => memory.insert((time, Rc::new(self.waits_within(time.0, time.1)))).1.clone(),
        }
    }

    /// How many operations were not answered before a fault, and how many there were.
    pub(super) fn losses(&self, before: &Baseline) -> (f64, f64) {
        // Those that were already late then, and timed out afterwards, are not part of the baseline.
        let late_s = (before.to_s - SLOWER * before.p99_ms / 1e3).max(before.from_s);
        let timeout_s = self.run.scenario.load.timeout.as_secs_f64() - EPSILON_S;
        let timed_out = |one: &Operation| self.end_of(one) > before.to_s.max(one.due_s() + timeout_s);
        let waiting =
            self.lost.rows().due_between(before.from_s, late_s).iter().filter(timed_out).count() as f64;
        let (lost, of) = self.usual(before).all.losses();
        (lost + waiting, of + waiting)
    }

    /// When an operation was answered, or its user gave up or was refused, s.
    pub(super) fn end_of(&self, operation: &Operation) -> f64 {
        demand(self.run)(operation).end_s
    }

    /// How long users waited whose operations were due between two times.
    fn waits_between(&self, from_s: f64, to_s: f64) -> Period {
        Period::of(&self.main, self.operations.due_between(from_s, to_s).iter())
    }

    /// The same, but without operations that ended later: what came later affected them.
    fn waits_within(&self, from_s: f64, to_s: f64) -> Period {
        let demand = demand(self.run);
        Period::of(
            &self.main,
            self.operations
                .due_between(from_s, to_s)
                .iter()
                .filter(|one| demand(one).end_s < to_s - EPSILON_S),
        )
    }

    /// Operations due in `[from_s, to_s)` that were not answered in time.
    pub(super) fn lost_between(&self, from_s: f64, to_s: f64) -> u64 {
        self.lost.rows().due_between(from_s, to_s.max(from_s)).len() as u64
    }

    /// The outages of one kind of operation, or of all.
    pub(super) fn stretches(&self, kind: Option<OperationId>) -> &Stretches {
        kind.and_then(|kind| self.by_kind.get(&kind)).unwrap_or(&self.stretches)
    }

    /// The longest gap between two successes that overlaps `[from_s, to_s]`. Only the part before `to_s` decides which
    /// one is the
    /// longest, because this fault is not the cause of what came later.
    pub(super) fn longest_gap(&self, from_s: f64, to_s: f64) -> Gap {
        let successes = self.successes.rows();
        let last_s = successes.slice(0..successes.partition_point(|at_s| *at_s <= from_s)).last();
        if self.cut_off && last_s.is_some_and(|last_s| last_s > self.end_s) {
            return Gap { from_s, to_s: from_s, open_ended: false };
        }
        Answers::new(self.run, successes).longest_gap(from_s, to_s)
    }

    /// The mean time between successes, ms; `None` if there were none.
    pub(super) fn mean_gap_ms(&self, (from_s, to_s): (f64, f64)) -> Option<f64> {
        let answered = count_between(self.successes.rows(), from_s, to_s);
        (answered > 0).then(|| (to_s - from_s) * 1e3 / answered as f64)
    }
}

/// The beginnings of the seconds between `from_s` and `limit_s`, in steps counted from `start_s`.
fn seconds(start_s: f64, from_s: f64, limit_s: f64) -> impl Iterator<Item = f64> {
    let first = ((from_s - start_s) / STEP_S - EPSILON_S).ceil().max(0.0) as u64;
    (first..)
        .map(move |step| start_s + step as f64 * STEP_S)
        .take_while(move |second| second + SECOND_S <= limit_s + EPSILON_S)
}

fn count_between(sorted: Rows<'_, f64>, from: f64, to: f64) -> usize {
    let start = sorted.partition_point(|&t| t < from);
    let end = sorted.partition_point(|&t| t < to);
    end.saturating_sub(start)
}

//! The impact of a fault: the requests that it failed, and until when requests suffered. Pure.

use std::collections::BTreeMap;

use loadgen_record::{read::Operation, statistics::milliseconds, table::Rows};
use loadgen_scenario::OperationId;

use super::{
    recovery::SLOWER,
    service::{Baseline, SECOND_S, Service},
};

/// Slow requests belong to a fault as long as they are this share of all.
const SLOW_SHARE: f64 = 0.1;
/// Losses belong to a fault if chance explains them this rarely. An upper bound is wrong as rarely.
const RARELY: f64 = 1e-3;

/// The earliest and the latest time at which something ended, s. The latest is infinite if no further request shows it.
pub(super) type End = (f64, f64);

/// The requests that a fault may have hit: those that were in flight when it was requested, and those due afterwards.
pub(super) struct Exposed<'a> {
    service: &'a Service<'a>,
    asked_s: f64,
    /// When the observation ends.
    to_s: f64,
    /// When the observation of the previous fault ended.
    previous_s: f64,
    /// When the next fault was requested.
    next_s: f64,
    /// A request that has waited for longer than this is late.
    patience_s: f64,
}

impl<'a> Exposed<'a> {
    pub(super) fn new(
        service: &'a Service<'a>,
        before: Option<Baseline>,
        (asked_s, to_s): (f64, f64),
        (previous_s, next_s): (f64, f64),
    ) -> Self {
        let patience_s = before.map_or(0.0, |before| SLOWER * before.p99_ms / 1e3);
        Self { service, asked_s, to_s, previous_s, next_s, patience_s }
    }

    /// Those that were not answered in time, in the order in which they were due. One that waited through two faults
    /// belongs to the fault in whose time it became late.
    pub(super) fn lost(&self) -> impl Iterator<Item = Operation> {
        let lost = self.service.lost.rows();
        let lost = lost.due_between(self.asked_s - self.service.longest_wait_s, self.to_s.max(self.asked_s));
        lost.iter().filter(|one| {
            let end_s = self.service.end_of(one);
            let late_s = end_s.min(one.due_s() + self.patience_s);
            let is_earlier = late_s < self.asked_s && one.due_s() < self.previous_s;
            end_s >= self.asked_s && late_s < self.next_s && !is_earlier
        })
    }

    pub(super) fn lost_by_operation(&self) -> BTreeMap<OperationId, u64> {
        let mut counts = BTreeMap::new();
        self.lost().for_each(|one| *counts.entry(one.kind).or_default() += 1);
        counts
    }

    /// How many of the requests would have been lost at the rate of `before`.
    pub(super) fn lost_anyway(&self, before: &Baseline) -> u64 {
        let (lost, of) = self.service.losses(before);
        let all = self.service.operations.due_between(self.asked_s, self.to_s.max(self.asked_s)).len();
        (all as f64 * lost / of) as u64
    }

    /// When requests stopped being lost more often than `before`, however few of them were.
    ///
    /// That is a change point: the end of the prefix whose losses are least likely by chance. The search then repeats
    /// from there, since a small relapse would drown in a large outage.
    pub(super) fn end_of_losses(&self, before: &Baseline) -> Option<End> {
        let (all, earlier) = (self.service.operations, self.service.losses(before));
        // Laplace's rule, which never gives 0.
        let usual = (earlier.0 + 1.0) / (earlier.1 + 2.0);
        let lost = Vec::from_iter(self.lost().map(|one| one.due_s()));
        let (mut rest, mut first) = (&lost[..], all.due_before(lost.first()?.min(self.asked_s)));
        let mut end = None;
        loop {
            let prefixes = rest.iter().zip(1..).map(|(due_s, count): (_, usize)| {
                let of = all.due_before(due_s.next_up()).saturating_sub(first).max(count);
                let share = count as f64 / of as f64;
                (if share > usual { divergence(share, usual) * of as f64 } else { 0.0 }, count, of)
            });
            let best = prefixes.max_by(|a, b| a.0.total_cmp(&b.0));
            let Some((_, count, of)) =
                best.filter(|&(_, count, of)| has_risen(earlier, (count as f64, of as f64)))
            else {
                return end;
            };
            end = after(all, &rest[..count]);
            (rest, first) = (&rest[count..], first + of);
        }
    }

    /// When requests stopped being slow, if the second from `bad_s` on was the last one that was not as good as `before`.
    pub(super) fn end_of_slowness(&self, before: &Baseline, bad_s: f64) -> Option<End> {
        let (all, usual) = (self.service.operations, self.service.usual(before));
        let (mut slow, mut best, mut own) = (Vec::new(), 0.0, 0);
        let requests = all.due_between(bad_s, (bad_s + SECOND_S).min(self.to_s).max(bad_s)).iter();
        let answered = requests.filter_map(|one| Some((one, milliseconds(one.latency_ns()?))));
        for ((one, ms), count) in answered.zip((1..).map(f64::from)) {
            if usual.quantile_ms(one.kind, 0.99).is_some_and(|p99_ms| ms > SLOWER * p99_ms) {
                slow.push(one.due_s());
            }
            let excess = slow.len() as f64 - SLOW_SHARE * count;
            if excess > best {
                (best, own) = (excess, slow.len());
            }
        }
        after(all, &slow[..own])
    }
}

/// The end of a time in which the requests that were due at these times suffered. The next ones may have been spared by chance.
fn after(all: Rows<'_, Operation>, suffered_s: &[f64]) -> Option<End> {
    // Good requests before a relapse say nothing about its density.
    let (last_s, late) = (*suffered_s.last()?, &suffered_s[suffered_s.len() / 2..]);
    let share = late.len() as f64 / all.due_between(late[0], last_s.next_up()).len() as f64;
    let spared = (RARELY.ln() / (1.0 - share.min(1.0)).ln()) as usize;
    let next = all.get(all.due_before(last_s.next_up()).saturating_add(spared));
    Some((last_s, next.map_or(f64::INFINITY, |one| one.due_s())))
}

/// Whether the second sample has more losses than chance explains: a G-test, since the first is only a sample too. Each is a
/// number of losses and of requests.
fn has_risen(earlier: (f64, f64), later: (f64, f64)) -> bool {
    let pooled = (earlier.0 + later.0) / (earlier.1 + later.1);
    let evidence: f64 = [earlier, later].map(|(lost, of)| of * divergence(lost / of, pooled)).iter().sum();
    later.0 / later.1 > pooled && evidence > -RARELY.ln()
}

/// The log-likelihood ratio for each request that this share is lost, and not the usual one: the Kullback-Leibler divergence.
fn divergence(share: f64, usual: f64) -> f64 {
    let term = |p: f64, q: f64| if p > 0.0 { p * (p / q).ln() } else { 0.0 };
    term(share, usual) + term(1.0 - share, 1.0 - usual)
}

//! *unavailable*: the longest outage in some time, and whether it is distinguishable from noise. Pure.

use loadgen_record::read::{Operation, RunDirectory};
use loadgen_scenario::{OperationId, OutcomeKind};

use super::{noise::Noise, service::Service};
use crate::downtime::{Stretch, Stretches};

/// After an outage of everything, one kind of operation may wait longer by this share without being named.
const SLOWEST_KIND: f64 = 0.05;

/// The time in which the longest outage is searched for, s.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Window {
    /// Outages that were in progress at this time count,
    pub from_s: f64,
    /// and those that began before this one.
    pub to_s: f64,
    /// Only the parts before this time decide which outage is the longest.
    pub seen_s: f64,
}

/// The longest time in which users waited and none was answered, with the noise to compare it with.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Unavailable {
    /// The longest outage.
    pub stretch: Stretch,
    /// The longest outages without a fault; `None` if there was no time without one.
    pub noise: Option<Noise>,
    /// The kind of operation that was not answered; `None` if no operation of any kind was.
    pub operation: Option<OperationId>,
    /// The usual latency that the outage leaves out and its noise does not, s.
    pub usual_s: f64,
}

/// Which outages of a window count.
#[derive(Debug, Clone, Copy)]
pub(super) enum Begun {
    /// All, and all of one that was in progress when the window began.
    Whole,
    /// The same, to be reported and not to decide whether service is good.
    Later,
    /// Only the rest of that one, because a fault is injected then.
    Rest,
    /// The same, but only those whose last answer came by this time, s. For a rare kind of operation,
    /// that includes the wait of its first request after the fault, however late it comes.
    By(f64),
    /// The others.
    After(f64),
}

impl Window {
    fn longest(self, stretches: &Stretches, begun: Begun) -> Stretch {
        let Self { from_s, to_s, seen_s } = self;
        let longest = match begun {
            Begun::Whole | Begun::Later => stretches.longest(from_s, to_s, seen_s),
            Begun::Rest => stretches.longest_after(from_s, to_s, seen_s),
            Begun::By(at_s) => {
                stretches.longest_after(from_s, to_s.min(stretches.first_after_answer(at_s)), seen_s)
            }
            Begun::After(at_s) => stretches.longest(stretches.first_after_answer(at_s), to_s, seen_s),
        };
        longest.unwrap_or_else(|| Stretch::nothing(from_s))
    }

    /// How long an outage has to begin in, s.
    fn length_s(self, begun: Begun) -> f64 {
        match begun {
            Begun::Whole | Begun::Later | Begun::Rest => self.to_s - self.from_s,
            Begun::By(at_s) => self.to_s.min(at_s) - self.from_s,
            Begun::After(at_s) => self.to_s - at_s,
        }
    }
}

impl Unavailable {
    /// The longest outage of one kind of operation, or of all together.
    pub(super) fn of(
        service: &Service<'_>,
        operation: Option<OperationId>,
        (window, begun): (Window, Begun),
        quiet: &[(f64, f64)],
    ) -> Self {
        let stretches = service.stretches(operation);
        let noise = Noise::of(stretches, quiet, window.length_s(begun));
        Self { stretch: window.longest(stretches, begun), noise, operation, usual_s: 0.0 }
    }

    /// The outage of the worst kind of operation: the longest, unless that is normal for its kind and a shorter one is
    /// not.
    pub(super) fn worst(
        service: &Service<'_>,
        (window, begun): (Window, Begun),
        quiet: &[(f64, f64)],
    ) -> Self {
        let all = Self::of(service, None, (window, begun), quiet);
        let length = |stretch: &Stretch| stretch.to_s.min(window.seen_s) - stretch.from_s;
        let each = service
            .kinds()
            .filter(|kind| service.main.contains(kind))
            .map(|kind| (kind, length(&window.longest(service.stretches(Some(kind)), begun))));
        let mut longer: Vec<(OperationId, f64)> = each.filter(|kind| kind.1 > length(&all.stretch)).collect();
        longer.sort_by(|a, b| b.1.total_cmp(&a.1));
        let longer = longer.into_iter().filter_map(|(kind, length_s)| {
            let one = Self::of(service, Some(kind), (window, begun), quiet);
            // After an outage of everything, the slowest kind is the last to be answered. That is no outage of its own.
            let usual_ms = one.noise.map_or(0.0, |noise| noise.worst.at_least_ms());
            let excess_s = length_s - length(&all.stretch);
            let is_of_all =
                excess_s * 1e3 <= usual_ms || (excess_s < SLOWEST_KIND * length_s && all.is_notable());
            if is_of_all && !matches!(begun, Begun::Whole | Begun::Rest) {
                return None;
            }
            // The last answer to a rare kind may be long ago, but a time in which nobody asked is no outage.
            let narrow = |stretch| service.between_answers(stretch);
            let noise = one.noise.map(|noise| Noise {
                latest: narrow(noise.latest),
                worst: narrow(noise.worst),
                ..noise
            });
            let narrowed = Self { stretch: narrow(one.stretch), noise: noise.or(all.noise), ..one };
            // If this kind really was down, answers to others say nothing of when that began and ended.
            let last_answer_s =
                one.stretch.last_answer_s.max(window.from_s.min(narrowed.stretch.last_answer_s));
            let own = Self { stretch: Stretch { last_answer_s, ..one.stretch }, ..narrowed };
            Some(if narrowed.is_distinguishable() == Some(true) { own } else { narrowed })
        });
        let mut longest_first = longer.chain([all]);
        let longest = longest_first.next().unwrap_or(all);
        match longest.is_distinguishable() {
            Some(false) => {
                longest_first.find(|one| one.is_distinguishable() == Some(true)).unwrap_or(longest)
            }
            Some(true) | None => longest,
        }
    }

    /// The same without the time in which only requests waited that were due before `at_s`. After an outage, some are still
    /// being retried, and that is no further outage.
    pub(super) fn without_due_before(self, run: &RunDirectory, at_s: f64) -> Self {
        let Stretch { from_s, to_s, open_ended, .. } = self.stretch;
        if open_ended || !self.is_notable() {
            return self;
        }
        let waited = |one: &Operation| {
            self.operation.is_none_or(|kind| kind == one.kind)
                && (one.outcome != OutcomeKind::Ok || one.done_s().is_none_or(|done_s| done_s > from_s))
        };
        let first_s = run.rows().due_between(at_s, to_s).iter().find(waited).map_or(to_s, |one| one.due_s());
        Self { stretch: Stretch { from_s: from_s.max(first_s), ..self.stretch }, ..self }
    }

    /// The upper bound of the longest outage without a fault, ms.
    pub fn noise_ms(&self) -> Option<f64> {
        self.noise.map(|noise| noise.worst.at_most_ms().unwrap_or(noise.worst.at_least_ms()))
    }

    /// Whether users waited, and that is not known to be noise.
    pub fn is_notable(&self) -> bool {
        self.is_distinguishable() != Some(false) && !self.nobody_waited()
    }

    /// Whether no user waited, usually because there were no requests.
    pub fn nobody_waited(&self) -> bool {
        self.stretch.to_s + self.usual_s <= self.stretch.from_s && !self.stretch.open_ended
    }

    /// The lower bound of the outage, ms.
    pub fn at_least_ms(&self) -> f64 {
        self.stretch.at_least_ms()
    }

    /// The upper bound of the outage, ms. `None` if its end was not seen.
    pub fn at_most_ms(&self) -> Option<f64> {
        self.stretch.at_most_ms()
    }

    /// The lower bound, ms; infinite if there were requests until the end, and no answers.
    pub fn figure_ms(&self) -> f64 {
        if self.stretch.is_endless() { f64::INFINITY } else { self.at_least_ms() }
    }

    /// Whether it is distinguishable from noise, which means longer. `None` if there is no noise to compare it with, or
    /// too little.
    pub fn is_distinguishable(&self) -> Option<bool> {
        let waited = Stretch { to_s: self.stretch.to_s + self.usual_s, ..self.stretch };
        self.noise.and_then(|noise| noise.is_exceeded_by(&waited))
    }
}

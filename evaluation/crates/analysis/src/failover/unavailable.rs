//! *unavailable*: the longest outage in some time, and whether it is distinguishable from noise. Pure.

use loadgen_scenario::OperationId;

use super::{noise::Noise, service::Service};
use crate::downtime::{Stretch, Stretches};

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
}

/// What counts of an outage that was in progress when a window begins.
#[derive(Debug, Clone, Copy)]
pub(super) enum Begun {
    /// All of it.
    Whole,
    /// The rest, because a fault is injected then.
    Rest,
}

impl Window {
    fn longest(self, stretches: &Stretches, begun: Begun) -> Stretch {
        let Self { from_s, to_s, seen_s } = self;
        let longest = match begun {
            Begun::Whole => stretches.longest(from_s, to_s, seen_s),
            Begun::Rest => stretches.longest_after(from_s, to_s, seen_s),
        };
        longest.unwrap_or_else(|| Stretch::nothing(from_s))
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
        let noise = Noise::of(stretches, quiet, window.to_s - window.from_s);
        Self { stretch: window.longest(stretches, begun), noise, operation }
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
        let longer = longer.into_iter().map(|(kind, _)| {
            let one = Self::of(service, Some(kind), (window, begun), quiet);
            // The last answer to a rare kind may be long ago, but a time in which nobody asked is no outage.
            let narrow = |stretch| service.between_answers(stretch);
            let noise = one.noise.map(|noise| Noise {
                latest: narrow(noise.latest),
                worst: narrow(noise.worst),
                ..noise
            });
            Self { stretch: narrow(one.stretch), noise: noise.or(all.noise), ..one }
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

    /// Whether no user waited, usually because there were no requests.
    pub fn nobody_waited(&self) -> bool {
        self.stretch.to_s <= self.stretch.from_s && !self.stretch.open_ended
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
        self.noise.and_then(|noise| noise.is_exceeded_by(&self.stretch))
    }
}

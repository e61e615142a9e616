//! Decides when, for how long and at which rate a run ages the system, so that logs are compacted and rotated. No I/O.

use std::time::Duration;

use loadgen_scenario::{Arrival, Scenario};

use super::attempt::Outcome;

/// The length of the first such run. A quarter of each is its warm-up.
const SHORTEST: Duration = Duration::from_secs(20);
/// None is longer than this, or than this part of the hunt.
const LONGEST: Duration = Duration::from_secs(1200);
const PARTS: u32 = 8;
/// These bound the history of a run, and the memory and data of its nodes.
const MAX_OPERATIONS: f64 = 500_000.0;
const MAX_BYTES: u64 = 4 << 30;
/// Up to this multiple of the scenario's rate, an overload excuses nothing.
const MODERATE: f64 = 2.0;

/// The search for the highest sustainable rate, and the time spent at it.
pub(super) struct Aging {
    /// The rate of the scenario.
    usual: f64,
    /// The highest that the system is believed to sustain.
    pub(super) rate: f64,
    ceiling: f64,
    /// By which the rate rises after it was sustained.
    factor: f64,
    /// By how much the nodes may grow.
    room_bytes: f64,
    /// The operations of the largest run so far, and how many fit at its growth.
    largest: u64,
    max_operations: f64,
    /// How many runs have aged it.
    pub(super) runs: u32,
    /// The time that other runs have earned for these, s.
    pub(super) credit_s: f64,
    /// The seed of the run in progress. Two would halve each other's rate.
    pub(super) seed: Option<u64>,
}

impl Aging {
    pub(super) fn new(usual: f64, may_raise: bool, free_bytes: u64) -> Self {
        let ceiling = if may_raise { usual.max(20_000.0) } else { usual };
        let rate = ceiling.min(4.0 * usual);
        // Short runs find most bugs, so they come first.
        Self {
            usual,
            rate,
            ceiling,
            factor: 2.5,
            room_bytes: (free_bytes / 4).clamp(MAX_BYTES / 16, MAX_BYTES) as f64,
            largest: 0,
            max_operations: MAX_OPERATIONS,
            runs: 0,
            credit_s: -40.0,
            seed: None,
        }
    }

    /// The length of the next aged run, if one is due.
    pub(super) fn due(&self, limit: Duration, left: Duration) -> Option<Duration> {
        let length = (SHORTEST * 2u32.pow(self.runs.min(8))).min(limit / PARTS).clamp(SHORTEST, LONGEST);
        let length = length.min(left / 4 * 3).as_secs().min((self.max_operations / self.rate) as u64);
        let is_due = self.seed.is_none() && self.credit_s >= 0.0 && left.min(limit) >= 2 * SHORTEST;
        is_due.then_some(Duration::from_secs(length.max(4)))
    }

    /// Lowers the rate, if a run of this length would be too large.
    pub(super) fn fit(&mut self, length: Duration) {
        self.rate = self.rate.min((self.max_operations / length.as_secs_f64()).ceil()).max(self.usual);
    }

    pub(super) fn has_drawn(&self, scenario: &Scenario) -> bool {
        self.seed == Some(scenario.seed)
    }

    /// A rate that leaves nodes room to catch up.
    pub(super) fn with_headroom(&self) -> f64 {
        (0.75 * self.rate).round().max(self.usual)
    }

    pub(super) fn may_overload(&self, scenario: &Scenario) -> bool {
        scenario.load.arrival != Arrival::Closed
            && scenario.load.stages.iter().any(|stage| stage.rate_to > MODERATE * self.usual)
    }

    /// Prompt answers have hidden a backlog, so later runs keep to a rate at which every rule applies.
    pub(super) fn back_off(&mut self) {
        self.ceiling = self.ceiling.min(MODERATE * self.usual);
        self.rate = self.rate.min(self.ceiling);
    }

    /// Takes note of a run; `None` if it could not start.
    pub(super) fn learn(&mut self, scenario: &Scenario, outcome: Option<&Outcome>) {
        let is_own = self.seed.take_if(|seed| *seed == scenario.seed).is_some();
        let Some(outcome) = outcome else { return };
        if outcome.operations > self.largest {
            self.largest = outcome.operations;
            self.max_operations =
                MAX_OPERATIONS.min(self.largest as f64 * self.room_bytes / outcome.added_bytes.max(1.0));
        }
        if scenario.load.arrival == Arrival::Closed {
            self.rate = outcome.operations as f64 / scenario.load.length().as_secs_f64();
            return;
        }
        if !is_own {
            return;
        }
        // A checker gives up on too many overlapping operations.
        let is_sustained =
            outcome.sustained >= 0.9 && (outcome.undecided.is_none() || !outcome.findings.is_empty());
        if !is_sustained {
            self.factor = 1.35;
        }
        let factor = if is_sustained { self.factor } else { outcome.sustained.clamp(0.3, 0.8) };
        self.rate = (self.rate * factor).round().clamp(self.usual, self.ceiling);
    }
}

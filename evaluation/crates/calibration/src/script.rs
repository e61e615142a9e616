//! What a scripted system does, and what it did. All times are whole milliseconds, like those of the simulated clock.

use std::ops::Range;

use loadgen_scenario::OperationKind;
use rand::{Rng, RngExt as _};

/// The behaviour of a system that serves `register`, `grant` and `seal`.
#[derive(Debug, Clone, Default)]
pub struct Script {
    /// How many requests it begins per second; the others queue. `None` is no limit.
    pub capacity: Option<f64>,
    /// How long a request takes after that.
    pub latency: Latency,
    /// Answers wait for the next multiple of this time.
    pub batch: Option<i64>,
    /// Requests that arrive before the first time take longer by the second.
    pub cold: (i64, i64),
    /// The share of the grants that it refuses.
    pub errors: f64,
    /// Outages without a fault. Their times count from the beginning of the load.
    pub outages: Vec<Outage>,
    /// The weight of each node in the assignment of seals. Without weights, node 1 does all.
    pub weights: Vec<u32>,
    /// What follows each kill, in order.
    pub failovers: Vec<Failover>,
}

/// A shifted exponential distribution, rounded to milliseconds.
#[derive(Debug, Clone, Copy, Default)]
pub struct Latency {
    /// The lowest value.
    pub least: i64,
    /// The mean of the rest.
    pub tail: f64,
}

impl Latency {
    /// Its quantile, before rounding.
    pub fn quantile(self, q: f64) -> f64 {
        self.least as f64 - self.tail * (1.0 - q).ln()
    }

    /// A random value.
    pub fn draw(self, rng: &mut impl Rng) -> i64 {
        self.quantile(rng.random()).round() as i64
    }
}

/// A time in which requests do not succeed.
#[derive(Debug, Clone)]
pub struct Outage {
    /// From when to when.
    pub during: Range<i64>,
    /// The only kind of request that has it.
    pub only: Option<OperationKind>,
    /// What becomes of them.
    pub effect: Effect,
}

/// What an outage does to requests.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Effect {
    /// Those that become ready are answered at its end.
    Holds,
    /// No request begins either, so a queue builds up.
    Stalls,
    /// This share of those that become ready fails.
    Refuses(f64),
    /// All fail at once, also those in progress at the kill.
    Aborts,
}

/// The effects of a kill. Times count from its instant.
#[derive(Debug, Clone, Default)]
pub struct Failover {
    /// The time from the request of the kill to that instant.
    pub delay: i64,
    /// When the driver confirms it.
    pub confirmed: i64,
    /// Whether the node's connections stay open, so that only its silence shows that it is gone.
    pub is_silent: bool,
    /// When the other nodes notice, if it was the leader.
    pub detected: i64,
    /// When one of them is elected.
    pub elected: i64,
    /// The outages.
    pub outages: Vec<Outage>,
}

/// What a system did, in times since the beginning of the load.
#[derive(Debug, Clone, Default)]
pub struct Ledger {
    /// Each request once, however often it was sent. Those of the set-up have negative times.
    pub requests: Vec<Served>,
    /// The instant of each kill.
    pub kills: Vec<i64>,
}

/// A request.
#[derive(Debug, Clone, Copy)]
pub struct Served {
    /// Its kind.
    pub kind: OperationKind,
    /// When it first reached a node that could serve it.
    pub received: i64,
    /// When it succeeded, and at which node.
    pub succeeded: Option<(i64, u64)>,
}

//! What a request or flow has answered in some time.

use std::time::Duration;

use loadgen_scenario::OperationId;
use serde::{Deserialize, Serialize};

/// How much of an error is kept, characters.
const MAX_ERROR: usize = 1000;
/// The histogram of latencies begins here, s.
const FIRST_BIN_S: f64 = 1e-3;
/// It has this many bins for each doubling.
const BINS: f64 = 8.0;

/// No faster answer counts as slow, since a busy machine adds that much, s.
pub(super) const SLOW_S: f64 = 0.05;

/// An operation, and the index of its node if the generator chooses that.
pub type Endpoint = (OperationId, Option<usize>);

/// What an endpoint has answered.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Answers {
    /// The requests in flight.
    pub pending: u64,
    /// Those of them that have taken much longer than most successes.
    pub overdue: u64,
    /// Those that succeeded.
    pub ok: u64,
    /// Those that failed or timed out.
    pub failed: u64,
    /// The histogram of the latencies of successes.
    pub latencies: Vec<u64>,
    /// The error of the last failure.
    pub error: String,
    /// Its latency, s.
    pub error_latency_s: f64,
}

fn latency_s(bin: usize) -> f64 {
    FIRST_BIN_S * (bin as f64 / BINS).exp2()
}

fn bin(latency_s: f64) -> usize {
    (BINS * (latency_s / FIRST_BIN_S).log2()).round() as usize
}

impl Answers {
    /// These numbers of answers, of which nothing else is known.
    pub fn counted(ok: u64, failed: u64) -> Self {
        Self { ok, failed, ..Self::default() }
    }

    /// Counts a success, or a failure with its error.
    pub fn add(&mut self, result: Result<(), &str>, latency: Duration) {
        if let Err(error) = result {
            self.failed += 1;
            self.error = error.chars().take(MAX_ERROR).collect();
            self.error_latency_s = latency.as_secs_f64();
            return;
        }
        self.ok += 1;
        let bin = bin(latency.as_secs_f64());
        self.latencies.resize(self.latencies.len().max(bin + 1), 0);
        self.latencies[bin] += 1;
    }

    /// Adds later answers. The requests in flight are then theirs.
    pub fn extend(&mut self, later: &Self) {
        (self.pending, self.overdue) = (later.pending, later.overdue);
        self.ok += later.ok;
        self.failed += later.failed;
        self.latencies.resize(self.latencies.len().max(later.latencies.len()), 0);
        self.latencies.iter_mut().zip(&later.latencies).for_each(|(own, more)| *own += more);
        if later.failed > 0 {
            (self.error, self.error_latency_s) = (later.error.clone(), later.error_latency_s);
        }
    }

    /// Those that have come since an earlier count.
    pub(super) fn since(&self, earlier: &Self) -> Self {
        let mut new = self.clone();
        new.ok = self.ok.saturating_sub(earlier.ok);
        new.failed = self.failed.saturating_sub(earlier.failed);
        new.latencies
            .iter_mut()
            .zip(&earlier.latencies)
            .for_each(|(own, old)| *own = own.saturating_sub(*old));
        new
    }

    /// The answers to an operation at a node, or at all nodes. Several generators may each have an entry for it.
    pub(super) fn at(all: &[(Endpoint, Self)], (operation, node): Endpoint) -> Self {
        let mut sum = Self::default();
        for (_, one) in all.iter().filter(|(at, _)| at.0 == operation && (node.is_none() || at.1 == node)) {
            let in_flight = (sum.pending + one.pending, sum.overdue + one.overdue);
            sum.extend(one);
            (sum.pending, sum.overdue) = in_flight;
        }
        sum
    }

    /// How many have ended.
    pub fn all(&self) -> u64 {
        self.ok + self.failed
    }

    /// The share of those that failed.
    pub fn error_rate(&self) -> f64 {
        self.failed as f64 / self.all().max(1) as f64
    }

    /// A quantile of the latencies of successes, s.
    pub(super) fn quantile_s(&self, q: f64) -> Option<f64> {
        let (rank, mut seen) = ((q * self.ok as f64) as u64, 0);
        let bin = self.latencies.iter().position(|count| {
            seen += count;
            seen > rank
        });
        bin.map(latency_s)
    }

    /// How many successes took longer.
    pub(super) fn slower_than(&self, limit_s: f64) -> u64 {
        self.latencies.iter().skip(bin(limit_s).saturating_add(1)).sum()
    }

    /// Whether a request that has been in flight for this long may never be answered.
    pub fn is_overdue(&self, waited: Duration) -> bool {
        self.quantile_s(0.99).is_some_and(|slowest_s| waited.as_secs_f64() > 2.0 * slowest_s + SLOW_S)
    }
}

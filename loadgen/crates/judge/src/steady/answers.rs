//! What a request has answered in some time.

use std::{collections::VecDeque, time::Duration};

use loadgen_scenario::OperationId;
use serde::{Deserialize, Serialize};

/// How many latencies are kept.
const LATENCIES: usize = 32;
/// How much of an error is kept, characters.
const MAX_ERROR: usize = 1000;

/// No faster answer counts as slow, since a busy machine adds that much, s.
pub(super) const SLOW_S: f32 = 0.05;

/// An operation, and the index of its node if the generator chooses that.
pub type Endpoint = (OperationId, Option<usize>);

/// What an endpoint has answered.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Answers {
    /// The requests in flight.
    pub pending: u64,
    /// Those of them that have taken much longer than any recent success.
    pub overdue: u64,
    /// Those that succeeded.
    pub ok: u64,
    /// Those that failed or timed out.
    pub failed: u64,
    /// The failures after the first success.
    pub relapses: u64,
    /// The successes since the last failure.
    pub streak: u64,
    /// The latencies of the last successes, the latest last, s.
    pub latencies_s: VecDeque<f32>,
    /// The error of the last failure.
    pub error: String,
    /// Its latency, s.
    pub error_latency_s: f64,
}

impl Answers {
    /// Counts a success, or a failure with its error.
    pub fn add(&mut self, result: Result<(), &str>, latency: Duration) {
        if let Err(error) = result {
            self.failed += 1;
            self.relapses += u64::from(self.ok > 0);
            self.streak = 0;
            self.error = error.chars().take(MAX_ERROR).collect();
            self.error_latency_s = latency.as_secs_f64();
            return;
        }
        self.ok += 1;
        self.streak += 1;
        if self.latencies_s.len() == LATENCIES {
            self.latencies_s.pop_front();
        }
        self.latencies_s.push_back(latency.as_secs_f32());
    }

    /// Whether a request that has been in flight for this long may never be answered.
    pub fn is_overdue(&self, waited: Duration) -> bool {
        let slowest_s = self.latencies_s.iter().copied().reduce(f32::max);
        slowest_s.is_some_and(|slowest_s| waited.as_secs_f32() > 2.0 * slowest_s + SLOW_S)
    }

    /// The answers to an operation at a node, or at all nodes. Several generators may each have an entry for it.
    pub fn at(all: &[(Endpoint, Self)], (operation, node): Endpoint) -> Self {
        let mut sum = Self::default();
        for (_, one) in all.iter().filter(|(at, _)| at.0 == operation && (node.is_none() || at.1 == node)) {
            sum.pending += one.pending;
            sum.overdue += one.overdue;
            sum.ok += one.ok;
            sum.failed += one.failed;
            sum.relapses += one.relapses;
            sum.streak += one.streak;
            sum.latencies_s.extend(&one.latencies_s);
            if one.failed > 0 {
                (sum.error, sum.error_latency_s) = (one.error.clone(), one.error_latency_s);
            }
        }
        sum
    }
}

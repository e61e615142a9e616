//! Policies that choose the worker for a task.
//!
//! To add a policy, implement [`Policy`], and add it to [`PolicyName`].

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use veil_types::NodeId;

use super::HealthSample;

/// A node that can do a task.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Candidate {
    /// The node ID.
    pub node: NodeId,
    /// Its latest measurement.
    pub sample: HealthSample,
    /// How much the measurement counts: 1 if it was just taken, and less the older it is, down to 0.
    pub trust: f32,
    /// The number of tasks that were assigned to the node after the measurement.
    pub assigned: u32,
    /// The CPU time of the node's process in the last seconds, in percent of one core.
    pub cpu_average: f32,
}

impl Candidate {
    /// The number of tasks that each sealing thread has to do.
    fn tasks(&self) -> f32 {
        let Self { sample, assigned, .. } = self;
        sample.each_thread(sample.active + sample.queued + assigned)
    }
}

/// Chooses the worker for the next task.
pub trait Policy: Send {
    /// Chooses one of the candidates, which are sorted by number. Returns `None` only if there are none. `random` gives a
    /// random number each time.
    fn choose(&mut self, candidates: &[Candidate], random: &mut dyn FnMut() -> u64) -> Option<NodeId>;
}

/// The policies by name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PolicyName {
    /// The node with the best health score.
    #[default]
    Health,
    /// The node with the fewest tasks for each sealing thread.
    LeastLoaded,
    /// Of two random nodes, the one with fewer tasks.
    TwoChoices,
    /// One node after the other.
    RoundRobin,
    /// A random node.
    Random,
    /// The node whose process has used the least CPU time in the last seconds.
    CpuLoadAverage,
}

impl PolicyName {
    /// All policies.
    pub const ALL: [Self; 6] = [
        Self::Health,
        Self::LeastLoaded,
        Self::TwoChoices,
        Self::RoundRobin,
        Self::Random,
        Self::CpuLoadAverage,
    ];

    /// The name in configuration files.
    pub fn name(self) -> &'static str {
        match self {
            Self::Health => "health",
            Self::LeastLoaded => "least_loaded",
            Self::TwoChoices => "two_choices",
            Self::RoundRobin => "round_robin",
            Self::Random => "random",
            Self::CpuLoadAverage => "cpu_load_average",
        }
    }

    /// The policy itself.
    pub fn policy(self) -> Box<dyn Policy> {
        match self {
            Self::Health => Box::new(Health::default()),
            Self::LeastLoaded => Box::new(LeastLoaded),
            Self::TwoChoices => Box::new(TwoChoices),
            Self::RoundRobin => Box::new(RoundRobin::default()),
            Self::Random => Box::new(Random),
            Self::CpuLoadAverage => Box::new(CpuLoadAverage),
        }
    }
}

/// The candidate with the lowest value; of several, the one with the lowest number.
fn lowest(candidates: &[Candidate], value: impl Fn(&Candidate) -> f32) -> Option<NodeId> {
    let lowest = candidates.iter().min_by(|a, b| value(a).total_cmp(&value(b)));
    lowest.map(|candidate| candidate.node)
}

/// A random index below `count`, which must not be 0.
fn place(random: u64, count: usize) -> usize {
    (random % count as u64) as usize
}

#[cfg(test)]
mod tests;

/// Chooses the lowest CPU time in the last seconds for each sealing thread, and ignores everything else. By
/// default, a node has one thread for each processor that it may use, even in a container. So a small node is not
/// mistaken for an idle one.
///
/// This is how simple systems balance their load. All tasks go to the same node until its average has risen. This
/// policy exists for comparisons.
struct CpuLoadAverage;

impl Policy for CpuLoadAverage {
    fn choose(&mut self, candidates: &[Candidate], _random: &mut dyn FnMut() -> u64) -> Option<NodeId> {
        lowest(candidates, |candidate| candidate.cpu_average / candidate.sample.workers.max(1) as f32)
    }
}

/// Chooses by the [health score](super::HealthSample::score), and by the tasks that were assigned since it was
/// measured.
///
/// Two rules keep a burst of tasks from all going to the node that looked best before. Old measurements count less:
/// with age, the average of all nodes gradually replaces them. And every task since the measurement worsens the score
/// of its node by the average duration of a seal on all nodes. The duration on the node itself includes the time in the
/// queue, so with it, the other nodes would get too many tasks.
#[derive(Default)]
struct Health {
    /// How many tasks went to others since each node got one.
    passed: BTreeMap<NodeId, u32>,
}

/// Only a task measures a node's latency, so an idle node gets one after this many, however slow it was.
const MAX_PASSED: u32 = 128;

impl Policy for Health {
    fn choose(&mut self, candidates: &[Candidate], _random: &mut dyn FnMut() -> u64) -> Option<NodeId> {
        let average = |value: fn(&Candidate) -> f32| {
            candidates.iter().map(value).sum::<f32>() / candidates.len().max(1) as f32
        };
        let (score, latency) =
            (average(|candidate| candidate.sample.score()), average(|candidate| candidate.sample.latency()));
        let passed = |one: &Candidate| self.passed.get(&one.node).copied().unwrap_or(0);
        let forgotten = candidates.iter().find(|one| one.tasks() == 0.0 && passed(one) >= MAX_PASSED);
        let best = lowest(candidates, |candidate| {
            let Candidate { sample, trust, assigned, .. } = *candidate;
            sample.score() * trust + score * (1.0 - trust) + latency * sample.each_thread(assigned)
        });
        let chosen = forgotten.map(|one| one.node).or(best)?;
        for Candidate { node, .. } in candidates {
            let passed = self.passed.entry(*node).or_default();
            *passed = if *node == chosen { 0 } else { passed.saturating_add(1) };
        }
        Some(chosen)
    }
}

/// Chooses the fewest tasks for each sealing thread. If several are equal, one of them is chosen at random.
struct LeastLoaded;

impl Policy for LeastLoaded {
    fn choose(&mut self, candidates: &[Candidate], random: &mut dyn FnMut() -> u64) -> Option<NodeId> {
        let fewest = candidates.iter().map(Candidate::tasks).min_by(f32::total_cmp)?;
        let equals: Vec<NodeId> = candidates
            .iter()
            .filter(|candidate| candidate.tasks() <= fewest)
            .map(|candidate| candidate.node)
            .collect();
        match equals.as_slice() {
            [] => None,
            [only] => Some(*only),
            equals => Some(equals[place(random(), equals.len())]),
        }
    }
}

/// Chooses each node with the same probability, however busy it is.
struct Random;

impl Policy for Random {
    fn choose(&mut self, candidates: &[Candidate], random: &mut dyn FnMut() -> u64) -> Option<NodeId> {
        if candidates.is_empty() {
            return None;
        }
        Some(candidates[place(random(), candidates.len())].node)
    }
}

/// Chooses the nodes in turn, in the order of their numbers, however busy they are.
#[derive(Default)]
struct RoundRobin {
    last: NodeId,
}

impl Policy for RoundRobin {
    fn choose(&mut self, candidates: &[Candidate], _random: &mut dyn FnMut() -> u64) -> Option<NodeId> {
        let next = candidates.iter().find(|candidate| candidate.node > self.last).or(candidates.first())?;
        self.last = next.node;
        Some(next.node)
    }
}

/// Draws two different nodes, and chooses the one with fewer tasks for each sealing thread.
///
/// Even with old measurements, no node gets most of the tasks, because it is only drawn now and then.
struct TwoChoices;

impl Policy for TwoChoices {
    fn choose(&mut self, candidates: &[Candidate], random: &mut dyn FnMut() -> u64) -> Option<NodeId> {
        let count = candidates.len();
        if count < 2 {
            return candidates.first().map(|candidate| candidate.node);
        }
        let first = place(random(), count);
        let second = (first + 1 + place(random(), count - 1)) % count;
        let (first, second) = (&candidates[first], &candidates[second]);
        Some(if second.tasks() < first.tasks() { second.node } else { first.node })
    }
}

//! Policies that choose the worker for a task, one in each file.
//!
//! To add a policy, write its file, and add it to [`PolicyName`].

mod cpu_load_average;
mod health;
mod least_loaded;
mod random;
mod round_robin;
mod two_choices;

use serde::{Deserialize, Serialize};
use veil_types::NodeId;

use self::{
    cpu_load_average::CpuLoadAverage, health::Health, least_loaded::LeastLoaded, random::Random,
    round_robin::RoundRobin, two_choices::TwoChoices,
};
use super::HealthSample;

/// A node that can do a task.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Candidate {
    /// The number of the node.
    pub node: NodeId,
    /// Its latest measurement.
    pub sample: HealthSample,
    /// How much the measurement counts: 1 if it was just taken, and less the older it is, down to 0.
    pub trust: f32,
    /// The number of tasks that were assigned to the node after the measurement.
    pub assigned: u32,
    /// The processor time of the node's process in the last seconds, in percent of one core.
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
    /// The node whose process has used the least processor time in the last seconds.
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
            Self::Health => Box::new(Health),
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

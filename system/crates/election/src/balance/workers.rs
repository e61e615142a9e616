//! What is known about the nodes that can do tasks, and the choice among them.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use veil_types::NodeId;

use super::{Candidate, HealthSample, Policy, PolicyName};

/// A node whose latest measurement is older gets no tasks. Two round trips are added.
const STALE_AFTER: Duration = Duration::from_millis(800);
/// How long a client may take to learn its worker and to send the image there. Only later measurements include the
/// task.
const TRANSIT: Duration = Duration::from_millis(20);
/// The time constant of the average processor time.
const CPU_AVERAGE: Duration = Duration::from_secs(5);

/// What is known about a node.
#[derive(Debug, Clone)]
struct Known {
    sample: HealthSample,
    taken: Duration,
    /// The times at which those tasks were assigned that the sample does not include, the oldest first.
    assigned: VecDeque<Duration>,
    cpu_average: f32,
    /// Whether the node has been unreachable since the sample.
    unreachable: bool,
}

/// The latest measurement of each node, and the policy that chooses among them. Times are durations since the start of any
/// monotonic clock.
pub struct Workers {
    known: BTreeMap<NodeId, Known>,
    policy: Box<dyn Policy>,
    stale_after: Duration,
}

impl Workers {
    /// Starts without any nodes.
    pub fn new(policy: PolicyName) -> Self {
        Self { known: BTreeMap::new(), policy: policy.policy(), stale_after: STALE_AFTER }
    }

    /// Sets how far away the nodes are. A sample is a round trip old when it arrives, and the next one takes another.
    pub fn set_round_trip(&mut self, round_trip: Duration) {
        self.stale_after = STALE_AFTER + 2 * round_trip;
    }

    /// Stores the sample of a node, which was taken at `taken`, or later.
    pub fn report(&mut self, node: NodeId, sample: HealthSample, taken: Duration) {
        let Some(known) = self.known.get_mut(&node) else {
            let (assigned, cpu_average) = (VecDeque::new(), sample.cpu_percent);
            self.known.insert(node, Known { sample, taken, assigned, cpu_average, unreachable: false });
            return;
        };
        let since = taken.saturating_sub(known.taken).as_secs_f32();
        let weight = 1.0 - (-since / CPU_AVERAGE.as_secs_f32()).exp();
        known.cpu_average += weight * (sample.cpu_percent - known.cpu_average);
        while known.assigned.front().is_some_and(|assigned| *assigned + TRANSIT <= taken) {
            known.assigned.pop_front();
        }
        (known.sample, known.taken, known.unreachable) = (sample, taken, false);
    }

    /// Notes that nobody listens at the address of a node. It gets no tasks until it reports again.
    pub fn lose(&mut self, node: NodeId) {
        if let Some(known) = self.known.get_mut(&node) {
            known.unreachable = true;
        }
    }

    /// How old the latest sample of each node is.
    pub fn ages(&self, now: Duration) -> BTreeMap<NodeId, Duration> {
        self.known.iter().map(|(node, known)| (*node, known.age(now))).collect()
    }

    /// Whether a node has reported before, and is unreachable or silent now.
    pub fn is_lost(&self, node: NodeId, now: Duration) -> bool {
        self.known.get(&node).is_some_and(|known| !known.is_fresh(now, self.stale_after))
    }

    /// Chooses a node with a recent sample, and counts the task that will be sent there. Nodes in `avoid` are only chosen
    /// if there is no other. `random` gives a random number each time.
    pub fn assign(
        &mut self,
        avoid: &[NodeId],
        now: Duration,
        random: &mut dyn FnMut() -> u64,
    ) -> Option<NodeId> {
        let fresh: Vec<Candidate> = self
            .known
            .iter()
            .filter_map(|(node, known)| known.candidate(*node, now, self.stale_after))
            .collect();
        let others: Vec<Candidate> =
            fresh.iter().filter(|candidate| !avoid.contains(&candidate.node)).copied().collect();
        let node = self.policy.choose(if others.is_empty() { &fresh } else { &others }, random)?;
        if let Some(known) = self.known.get_mut(&node) {
            known.assigned.push_back(now);
        }
        Some(node)
    }
}

impl Known {
    fn age(&self, now: Duration) -> Duration {
        now.saturating_sub(self.taken)
    }

    fn is_fresh(&self, now: Duration, stale_after: Duration) -> bool {
        !self.unreachable && self.age(now) <= stale_after
    }

    /// The node as a candidate, if the sample is recent enough.
    fn candidate(&self, node: NodeId, now: Duration, stale_after: Duration) -> Option<Candidate> {
        self.is_fresh(now, stale_after).then(|| Candidate {
            node,
            sample: self.sample,
            trust: 1.0 - self.age(now).as_secs_f32() / stale_after.as_secs_f32(),
            assigned: self.assigned.len() as u32,
            cpu_average: self.cpu_average,
        })
    }
}

#[cfg(test)]
mod tests;

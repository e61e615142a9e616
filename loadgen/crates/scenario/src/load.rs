//! The load: operations, users and rates.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    time::Duration,
};

use serde::{Deserialize, Serialize};

use crate::{OperationId, OperationKind};

/// The load of a scenario.
#[derive(Debug, Clone, PartialEq)]
pub struct Load {
    /// The number of simulated users.
    pub clients: u32,
    /// The number of load generators that share the users.
    pub generators: u32,
    /// Where the load generators run.
    pub from: Origin,
    /// How gaps between operations are drawn.
    pub arrival: Arrival,
    /// The maximum number of operations in flight. Beyond it, operations that are due are shed.
    pub max_in_flight: u32,
    /// When an operation without an answer is given up, counted from its due time.
    pub timeout: Duration,
    /// The stages, in order.
    pub stages: Vec<Stage>,
    /// Relative frequency of each operation, zeros included; at least one is above zero.
    pub mix: BTreeMap<OperationId, u32>,
    /// Where the photos come from.
    pub images: Images,
    /// The width and height of all generated photos, pixels; `None` for a mix of sizes.
    pub photo_size: Option<(u32, u32)>,
    /// Whether users ask all nodes at once, instead of only the leader.
    pub multicast: bool,
    /// Whether every write has a request ID, so that it can be retried.
    pub request_ids: bool,
    /// The operations of the mix that are flows.
    pub flows: BTreeMap<OperationId, FlowLoad>,
}

/// What a flow adds to the load.
#[derive(Debug, Clone, PartialEq)]
pub struct FlowLoad {
    /// Its requests.
    pub steps: Vec<OperationId>,
    /// Those that no condition skips.
    pub certain: Vec<OperationId>,
    /// Whether conditions decide how many requests it sends.
    pub varies: bool,
    /// The sum of its mean think times.
    pub think: Duration,
}

impl Load {
    /// The maximum number of load generators.
    pub const MAX_GENERATORS: u32 = 16;
    /// The maximum number of operations of a run with history checks, which keep all of them in memory.
    pub const MAX_OPERATIONS: u64 = 50_000_000;
    /// The same without history checks.
    pub(crate) const MAX_UNCHECKED_OPERATIONS: u64 = 400_000_000;
    /// The default of [`settle_timeout`](Self::settle_timeout). Nodes that do not answer at all get no more.
    pub const MIN_SETTLE_TIMEOUT: Duration = Duration::from_secs(30);

    /// How long a built-in system may take for each step of its set-up, and to converge after the load.
    pub fn settle_timeout(&self) -> Duration {
        self.timeout.clamp(Self::MIN_SETTLE_TIMEOUT, Duration::from_secs(600))
    }

    /// Whether this number of generators can share the load.
    ///
    /// # Errors
    /// If one of them would have nothing to do.
    pub fn can_be_split(&self, generators: u32) -> Result<(), SplitError> {
        let refuse = |expected: String| Err(SplitError { generators, expected });
        let (clients, most) = (self.clients, self.max_in_flight);
        if generators == 0 || generators > Self::MAX_GENERATORS {
            return refuse(format!("a whole number from 1 to {}", Self::MAX_GENERATORS));
        }
        // Each generator needs two users: one shares an image, and the other one views it.
        if generators > 1 && generators > clients / 2 {
            return refuse(format!("at least two of the {clients} clients for each"));
        }
        if generators > most {
            return refuse(format!("at least one of the {most} of max_in_flight for each"));
        }
        Ok(())
    }

    /// Whether simulated users pass on images to each other, which requires peers.
    pub fn has_peers(&self) -> bool {
        let peers = [OperationKind::Fetch, OperationKind::Story, OperationKind::Thumbnail];
        peers.into_iter().any(|kind| self.sends(kind))
    }

    /// Whether an operation has a weight above zero, or is a step of a flow that has.
    pub fn sends(&self, operation: impl Into<OperationId>) -> bool {
        self.weight(operation.into()) > 0.0
    }

    /// The weight of an operation, with those of the flows of which it is a step.
    fn weight(&self, operation: OperationId) -> f64 {
        let own = |id| self.mix.get(&id).copied().map_or(0.0, f64::from);
        let times = |flow: &FlowLoad| flow.steps.iter().filter(|step| **step == operation).count() as f64;
        own(operation) + self.flows.iter().map(|(id, flow)| own(*id) * times(flow)).sum::<f64>()
    }

    /// How often an operation occurs for each arrival, on average.
    pub fn share(&self, operation: OperationId) -> f64 {
        self.weight(operation) / self.mix.values().copied().map(f64::from).sum::<f64>()
    }

    /// The mean number of requests for each arrival. Only flows make it more than 1.
    pub fn requests_per_arrival(&self) -> f64 {
        1.0 + self
            .flows
            .iter()
            .map(|(id, flow)| self.share(*id) * (flow.steps.len() as f64 - 1.0))
            .sum::<f64>()
    }

    /// Whether flows would occupy half of the users at the highest rate, if each request took `latency_s`. Random arrivals
    /// may then find none free.
    pub fn is_short_of_users(&self, latency_s: f64) -> bool {
        let peak = self.stages.iter().map(|stage| stage.rate_from.max(stage.rate_to)).fold(0.0, f64::max);
        let length_s = |flow: &FlowLoad| flow.think.as_secs_f64() + latency_s * flow.steps.len() as f64;
        let busy: f64 = self.flows.iter().map(|(id, flow)| peak * self.share(*id) * length_s(flow)).sum();
        2.0 * busy >= f64::from(self.clients.min(self.max_in_flight))
    }

    /// The operations that show whether the system takes writes; all, if the load only reads.
    pub fn writes(&self) -> impl Fn(OperationId) -> bool + use<> {
        use OperationKind::{Discover, DiscoverStale, Get, Read};
        let is_read =
            |kind: OperationId| matches!(kind.built_in(), Some(Read | Get | Discover | DiscoverStale));
        let only_reads = self.mix.iter().all(|(kind, weight)| *weight == 0 || is_read(*kind));
        move |kind| only_reads || !is_read(kind)
    }

    /// The operations whose downtime and recovery are judged one by one. Of many named requests, the rare ones only count
    /// together with all others: the time between two of their failures says little about the service.
    pub fn main_operations(&self) -> BTreeSet<OperationId> {
        const FEW: usize = 20;
        const MIN_SHARE: f64 = 0.02;
        const MIN_PER_SECOND: f64 = 20.0;
        let rate = self.stages.iter().map(Stage::operations).sum::<f64>() / self.length().as_secs_f64();
        let min_share = MIN_SHARE.min(MIN_PER_SECOND / rate);
        let total: f64 = self.mix.values().copied().map(f64::from).sum();
        let own =
            self.mix.iter().filter(|(id, _)| self.mix.len() <= FEW || self.weight(**id) >= min_share * total);
        own.map(|(id, _)| *id).chain(OperationKind::KNOWN.map(Into::into)).collect()
    }

    /// How long all stages last.
    pub fn length(&self) -> Duration {
        self.stages.iter().map(|stage| stage.length).sum()
    }

    /// Cuts the stages off after this time, or lets the last rate go on until then.
    pub fn end_after(&mut self, length: Duration) {
        let mut left = length;
        self.stages.retain_mut(|stage| {
            let kept = stage.length.min(left);
            if kept < stage.length {
                stage.rate_to =
                    stage.rate_from + (stage.rate_to - stage.rate_from) * kept.div_duration_f64(stage.length);
            }
            (stage.length, left) = (kept, left.saturating_sub(kept));
            !kept.is_zero()
        });
        // A load has a stage that is measured.
        let is_warmup = self.stages.iter().all(|stage| stage.warmup);
        if let Some(&Stage { rate_to, .. }) = self.stages.last().filter(|_| is_warmup || !left.is_zero()) {
            self.stages.push(Stage {
                length: left.max(Duration::from_secs(1)),
                rate_from: rate_to,
                rate_to,
                warmup: false,
            });
        }
    }

    /// The stage at the time `at` from the start of the first one, and how long it has lasted then; `None` if all
    /// stages are over.
    pub fn stage_at(&self, at: Duration) -> Option<(&Stage, Duration)> {
        let mut into = at;
        for stage in &self.stages {
            match into.checked_sub(stage.length) {
                None => return Some((stage, into)),
                Some(beyond) => into = beyond,
            }
        }
        None
    }

    /// Whether an operation that is due this many nanoseconds after the start of the first stage is measured.
    /// Operations in warm-up stages and during the set-up are not.
    pub fn is_measured(&self, due_ns: i64) -> bool {
        let due = u64::try_from(due_ns).ok().map(Duration::from_nanos);
        // Flows go on after the last stage.
        let last = || self.stages.last().filter(|_| !self.flows.is_empty());
        due.and_then(|due| self.stage_at(due).map(|(stage, _)| stage).or_else(last))
            .is_some_and(|stage| !stage.warmup)
    }

    /// The index of the stage in which an operation was due; the last one if it was due later.
    pub fn stage_index(&self, due: Duration) -> usize {
        let ends = self.stages.iter().scan(Duration::ZERO, |end, stage| {
            *end += stage.length;
            Some(*end)
        });
        ends.take_while(|end| *end <= due).count().min(self.stages.len().saturating_sub(1))
    }

    /// The rate at the time `at` from the start of the first stage, operations per second; 0 after the last one.
    pub fn rate_at(&self, at: Duration) -> f64 {
        (self.stage_at(at)).map_or(0.0, |(stage, into)| stage.rate_at(into))
    }
}

/// The load cannot be split among this number of generators.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{generators} load generators are not possible; expected {expected}")]
pub struct SplitError {
    /// The requested number of load generators.
    pub generators: u32,
    /// What would have been right.
    pub expected: String,
}

/// Where the load comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "snake_case")]
pub enum Origin {
    /// This machine, outside the nodes' network.
    Outside,
    /// Containers in the nodes' own network.
    Inside,
}

impl Origin {
    /// Both places.
    pub const ALL: [Self; 2] = [Self::Outside, Self::Inside];

    /// The name used in scenarios and reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::Outside => "outside",
            Self::Inside => "inside",
        }
    }
}

/// How gaps between operations are drawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Arrival {
    /// Exponential gaps: a Poisson process.
    Poisson,
    /// Equal gaps between operations, which follow the rate of the stage.
    Constant,
    /// None: each user sends its next operation when the last one has ended.
    Closed,
}

impl Arrival {
    /// All values, in the order in which messages list them.
    pub const ALL: [Self; 3] = [Self::Poisson, Self::Constant, Self::Closed];

    /// A warning about figures that were measured with this setting; `None` if there is nothing to consider.
    pub fn caveat(self) -> Option<&'static str> {
        match self {
            Self::Poisson | Self::Constant => None,
            Self::Closed => Some(
                "closed loop: clients wait for each response before they send again, so latency is understated (coordinated omission)",
            ),
        }
    }

    /// The name used in scenarios and reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::Poisson => "poisson",
            Self::Constant => "constant",
            Self::Closed => "closed",
        }
    }
}

/// A stage of the load.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Stage {
    /// How long it lasts.
    pub length: Duration,
    /// Operations per second when it begins.
    pub rate_from: f64,
    /// Operations per second when it ends. In a ramp, this differs from `rate_from`.
    pub rate_to: f64,
    /// A warm-up stage is shown in figures and left out of limits.
    pub warmup: bool,
}

impl Stage {
    /// How many operations are due in it, on average: the area under its rate.
    pub fn operations(&self) -> f64 {
        (self.rate_from + self.rate_to) / 2.0 * self.length.as_secs_f64()
    }

    /// The rate at the time `into` the stage, operations per second.
    pub fn rate_at(&self, into: Duration) -> f64 {
        let part = into.as_secs_f64() / self.length.as_secs_f64();
        self.rate_from + (self.rate_to - self.rate_from) * part
    }
}

/// Where the photos come from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Images {
    /// The built-in set, which is drawn from a seed.
    Photos,
    /// PNG and JPEG files of a folder.
    Folder(PathBuf),
}

//! The data of the live view.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use loadgen_cluster::{MemberKind, process_name};
use loadgen_record::{
    Event, EventKind, NodeSample,
    interval::{Interval, Times},
    quantity,
};
use loadgen_scenario::{Arrival, Cluster, Fault, Load, OperationId, OutcomeKind, Scenario};
use loadgen_workload::generator::Counts;
use veil_types::NodeId;
use veil_wire::client::Leadership;

/// The number of seconds in the graphs.
const SECONDS: usize = 120;
/// The time in seconds after which a silent node counts as not answering. Nodes are asked every second.
const SILENCE_S: f64 = 2.5;

/// A new observation.
#[derive(Debug, Clone, Default)]
pub struct Observation {
    /// How long ago the first stage began; zero before.
    pub at: Duration,
    /// How many operations have ended so far.
    pub counts: Counts,
    /// The operations that have ended since the last observation.
    pub interval: Interval,
    /// The samples of nodes since the last observation.
    pub nodes: Vec<NodeSample>,
    /// The latest leader and its term, as far as any node has reported them.
    pub leadership: Leadership,
    /// Faults that were injected or healed since the last observation.
    pub faults: Vec<Event>,
    /// Whether no further operations are begun.
    pub stopping: bool,
}

/// A second of the load.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) struct Second {
    /// Operations that were answered.
    pub(super) answered: u64,
    /// Operations that ended in another way.
    pub(super) others: u64,
    /// The median latency of answered operations.
    pub(super) p50: Duration,
    /// The 99th percentile of their latencies.
    pub(super) p99: Duration,
}

/// The data of the live view.
#[derive(Debug, Clone)]
pub struct Model {
    pub(super) name: String,
    pub(super) load: Load,
    pub(super) names: loadgen_scenario::client::OperationNames,
    /// The operations in the order of their table, each with its limits.
    pub(super) operations: Vec<(OperationId, String)>,
    pub(super) cluster: Cluster,
    /// Whether the run can tell which node leads.
    pub(super) names_leader: bool,
    /// The faults of the scenario, in order of time.
    pub(super) planned: Vec<Fault>,
    pub(super) now: Observation,
    /// The operations that have ended since the first stage began.
    pub(super) total: Interval,
    /// The last seconds, the oldest first.
    pub(super) seconds: VecDeque<Second>,
    /// The current second: its start, and the operations that have ended in it.
    open: (u64, Interval),
    /// The latest sample of each node.
    pub(super) nodes: BTreeMap<NodeId, NodeSample>,
    /// Faults that were injected and healed.
    pub(super) faults: Vec<Event>,
    terms: BTreeSet<u64>,
}

/// The fault that comes next.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Next<'a> {
    pub(super) fault: &'a Fault,
    /// How long until it is due; `None` if it waits until the cluster is healthy.
    pub(super) wait: Option<Duration>,
}

impl Model {
    /// A run that has not begun yet.
    pub fn new(name: impl Into<String>, scenario: &Scenario) -> Self {
        let with_limits = |kind| {
            let own = scenario.pass.limits.iter().filter(|limit| limit.operation == Some(kind));
            let prefix = format!("{}.", scenario.operation_name(kind));
            (
                kind,
                Vec::from_iter(own.map(|limit| limit.text.strip_prefix(&prefix).unwrap_or(&limit.text)))
                    .join("; "),
            )
        };
        Self {
            operations: scenario.operations_in_order().into_iter().map(with_limits).collect(),
            cluster: scenario.cluster.clone(),
            name: name.into(),
            load: scenario.load.clone(),
            names: scenario.operation_names(),
            names_leader: scenario.cluster.names_leader(),
            planned: scenario.faults.clone(),
            now: Observation::default(),
            total: Interval::default(),
            seconds: VecDeque::new(),
            open: Default::default(),
            nodes: BTreeMap::new(),
            faults: Vec::new(),
            terms: BTreeSet::new(),
        }
    }

    /// Adds an observation.
    pub fn observe(&mut self, mut seen: Observation) {
        while self.open.0 < seen.at.as_secs() {
            let (began, interval) = std::mem::take(&mut self.open);
            self.open.0 = began + 1;
            if self.seconds.len() == SECONDS {
                self.seconds.pop_front();
            }
            self.seconds.push_back(Second::of(&interval));
        }
        let interval = std::mem::take(&mut seen.interval);
        self.open.1.merge(&interval);
        self.total.merge(&interval);
        self.nodes.extend(seen.nodes.drain(..).map(|sample| (sample.node, sample)));
        self.faults.append(&mut seen.faults);
        if seen.leadership.leader.is_some() {
            self.terms.insert(seen.leadership.term);
        }
        self.now = seen;
    }

    /// What the user calls a node.
    pub(super) fn label(&self, node: NodeId) -> String {
        self.cluster.node_labels().remove(&node).unwrap_or_else(|| process_name(node))
    }

    /// An event in words: `17.003 s  kill n1`.
    pub(super) fn words(&self, event: &Event) -> String {
        let name = match event.fault.and_then(|index| self.planned.get(index)) {
            Some(fault) if MemberKind::of(event.node) == MemberKind::Service => fault.target.to_string(),
            _ => self.label(event.node),
        };
        let healed = if event.event == EventKind::Heal { "healed: " } else { "" };
        format!("{:.3} s  {healed}{} {name}", event.completed_s, event.detail)
    }

    /// The last complete second.
    pub(super) fn second(&self) -> Second {
        self.seconds.back().copied().unwrap_or_default()
    }

    /// The number of observed elections, which are leaders of a new term.
    pub fn elections(&self) -> u64 {
        self.terms.len().saturating_sub(1) as u64
    }

    /// All operations that have ended since the load began.
    pub fn total(&self) -> &Interval {
        &self.total
    }

    /// Whether a node has not answered for a while.
    pub(super) fn is_silent(&self, node: &NodeSample) -> bool {
        self.now.at.as_secs_f64() - node.at_s > SILENCE_S
    }

    /// The faults that affect a node.
    pub(super) fn active(&self, node: NodeId) -> Vec<&str> {
        let mut active: Vec<&Event> = Vec::new();
        for event in self.faults.iter().filter(|event| event.node == node) {
            match event.event {
                EventKind::Heal => active.retain(|fault| fault.fault != event.fault),
                EventKind::Fault | EventKind::Leader => active.push(event),
            }
        }
        active.into_iter().map(|event| event.detail.as_str()).collect()
    }

    /// The fault that is injected next, if there is one.
    pub(super) fn next_fault(&self) -> Option<Next<'_>> {
        let last = self.faults.iter().filter_map(|event| event.fault).max();
        let fault = self.planned.get(last.map_or(0, |last| last + 1))?;
        Some(Next { fault, wait: fault.at.checked_sub(self.now.at).filter(|wait| !wait.is_zero()) })
    }

    /// The current phase of the load: `load 12 s of 35 s at 300/s`.
    pub(super) fn phase(&self) -> String {
        let (at, length) = (self.now.at, self.load.length());
        let name = match self.load.stage_at(at) {
            _ if self.now.stopping => "stopping",
            Some((stage, _)) if stage.warmup => "warm-up",
            Some(_) => "load",
            None if self.planned.iter().any(Fault::begins_trial) => {
                return format!("trials, {} s", at.as_secs());
            }
            None => "last answers",
        };
        let rate = match self.load.arrival {
            Arrival::Closed => ", closed loop".to_owned(),
            Arrival::Poisson | Arrival::Constant => format!(" at {:.0}/s", self.load.rate_at(at)),
        };
        format!("{name} {} s of {} s{rate}", at.as_secs().min(length.as_secs()), length.as_secs())
    }
}

impl Second {
    /// The median and the 99th percentile in words. Without answers, there are none.
    pub(super) fn latencies(&self) -> [String; 2] {
        [self.p50, self.p99].map(|latency| if self.answered == 0 { "-".to_owned() } else { short(latency) })
    }

    fn of(interval: &Interval) -> Self {
        let answered: Times = interval.times_of(|ended| ended.outcome == OutcomeKind::Ok);
        let quantile = |q| answered.quantile(q).unwrap_or_default();
        Self {
            answered: answered.count(),
            others: interval.count(|ended| ended.outcome != OutcomeKind::Ok),
            p50: quantile(0.5),
            p99: quantile(0.99),
        }
    }
}

/// A time in the format of reports.
pub(super) fn short(time: Duration) -> String {
    quantity::time(time.as_secs_f64() * 1e3)
}

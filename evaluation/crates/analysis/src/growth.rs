//! Finds resources that grow steadily under steady load, and among them the leaks. Pure.

use std::{cmp::Reverse, collections::BinaryHeap, fmt};

use loadgen_record::{
    EventKind,
    read::RunDirectory,
    resources::{Point, amount, growth_per_minute},
    table::Ordered as _,
};
use loadgen_scenario::{NodeResource, OutcomeKind};

/// A series is cut into this many parts. Warm-up levels off, and so does not raise each of them.
const PARTS: usize = 5;
/// Fewer descriptors than this may be a pool that still fills.
const MIN_LEAK: f64 = 100.0;
/// A node may hold on to a request for this long after its client gave up, s.
const LINGER_S: f64 = 5.0;

/// A resource of a node that grew steadily.
#[derive(Debug, Clone, PartialEq)]
pub struct Growth {
    /// The node.
    pub node: u64,
    /// What grew.
    pub resource: NodeResource,
    label: String,
    first: Point,
    last: Point,
    per_minute: f64,
}

impl Growth {
    /// When it was first and last measured, s.
    pub fn span_s(&self) -> (f64, f64) {
        (self.first.0, self.last.0)
    }
}

impl fmt::Display for Growth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [from, to, rate] =
            [self.first.1, self.last.1, self.per_minute].map(|value| amount(self.resource, value));
        let name = self.resource.name().replace('_', " ");
        let seconds = self.last.0 - self.first.0;
        write!(f, "{name} of {} grew steadily from {from} to {to} in {seconds:.0} s ({rate}/min)", self.label)
    }
}

/// For each resource that grew steadily, the node on which it grew fastest. This may be stored data or a cache.
pub fn steady(run: &RunDirectory) -> Vec<Growth> {
    let resources = run.resources();
    let fastest = |resource| {
        let of_node = |node| find(run, node, resource, resources.series(node, resource));
        let all = resources.node_ids().into_iter().filter_map(of_node);
        all.max_by(|a, b| a.per_minute.total_cmp(&b.per_minute))
    };
    NodeResource::ALL.into_iter().filter_map(fastest).collect()
}

/// Steady growth of file descriptors that neither data files nor waiting clients nor a lasting fault explain.
pub fn leaks(run: &RunDirectory) -> Vec<Growth> {
    let resources = run.resources();
    let of_node = |node| {
        let series = resources.column(node, |sample| sample.open_files?.checked_sub(sample.regular_files?));
        let growth = find(run, node, NodeResource::OpenFiles, series)?;
        let (end_s, last) = growth.last;
        // A request may hold a connection to every node.
        let in_use = (most_in_flight(run, end_s) * run.manifest.nodes.len().max(2)
            + kept_by_users(run, growth.span_s())) as f64;
        let count =
            |kind| run.events.iter().filter(|event| event.event == kind && event.completed_s < end_s).count();
        let is_healed = count(EventKind::Heal) >= count(EventKind::Fault);
        (is_healed && last - growth.first.1 >= MIN_LEAK + in_use).then_some(growth)
    };
    resources.node_ids().into_iter().filter_map(of_node).collect()
}

/// The connections that simulated users may have opened and kept in some time: each has its own, like a browser, unless the load has only single requests.
fn kept_by_users(run: &RunDirectory, (from_s, to_s): (f64, f64)) -> usize {
    let (load, cluster) = (&run.scenario.load, &run.scenario.cluster);
    let has_login = cluster
        .http_requests()
        .is_some_and(|requests| requests.values().any(|request| request.saved().next().is_some()));
    let shares = cluster.client().and_then(|client| client.http.shares_connections);
    if shares.unwrap_or(load.flows.is_empty() && !has_login) {
        return 0;
    }
    let arrivals = |at_s| run.rows().due_before(at_s) as f64 / load.requests_per_arrival();
    // Each arrival goes to a random user, so this many had not connected yet.
    let users = f64::from(load.clients);
    (users * (-arrivals(from_s) / users).exp()).min(arrivals(to_s) - arrivals(from_s)).ceil() as usize
}

/// The most requests that nodes may have held at once before some time. Connection pools grow to that size.
fn most_in_flight(run: &RunDirectory, end_s: f64) -> usize {
    let mut ends = BinaryHeap::new();
    let mut most = 0;
    for operation in run.rows().due_between(0.0, end_s).iter().filter(|o| o.outcome != OutcomeKind::Shed) {
        while ends.peek().is_some_and(|Reverse(end)| *end <= operation.due_s().key()) {
            ends.pop();
        }
        let linger_s = if operation.outcome == OutcomeKind::Unknown { LINGER_S } else { 0.0 };
        ends.push(Reverse((operation.done_s().unwrap_or(end_s) + linger_s).key()));
        most = most.max(ends.len());
    }
    most
}

/// The longest time after the warm-up in which the rate stayed the same, s.
fn steady_load(run: &RunDirectory) -> Option<(f64, f64)> {
    let stages: Vec<_> = run
        .scenario
        .load
        .stages
        .iter()
        .zip(run.phases().stages())
        .map(|(stage, times)| {
            ((!stage.warmup && stage.rate_from == stage.rate_to).then_some(stage.rate_to), times)
        })
        .collect();
    let alike = stages.chunk_by(|a, b| a.0 == b.0).filter(|alike| alike[0].0.is_some());
    let times = alike.map(|alike| (alike[0].1.0, alike[alike.len() - 1].1.1.min(run.end_s())));
    times.max_by(|a, b| (a.1 - a.0).total_cmp(&(b.1 - b.0)))
}

fn find(run: &RunDirectory, node: u64, resource: NodeResource, mut series: Vec<Point>) -> Option<Growth> {
    let (from_s, to_s) = steady_load(run)?;
    series.retain(|(at_s, _)| (from_s..to_s).contains(at_s));
    let series = run.resources().longest_uptime(node, &series);
    // The lowest value of each part is what garbage collection or compaction has left.
    let floor = |part: usize| {
        let points = &series[part * series.len() / PARTS..(part + 1) * series.len() / PARTS];
        points.iter().map(|(_, value)| *value).reduce(f64::min)
    };
    let floors: Vec<f64> = (0..PARTS).map(floor).collect::<Option<_>>()?;
    let rise = floors[PARTS - 1] - floors[0];
    let noise = match resource {
        NodeResource::Memory | NodeResource::Disk => f64::from(8 << 20),
        NodeResource::Cpu => 20.0,
        NodeResource::OpenFiles => 10.0,
    };
    let mean_step = rise / (PARTS - 1) as f64;
    let is_steady = rise >= noise && floors.windows(2).all(|pair| pair[1] - pair[0] >= mean_step / 3.0);
    let per_minute = growth_per_minute(series).filter(|_| is_steady)?;
    Some(Growth {
        node,
        label: run.label(node),
        resource,
        first: *series.first()?,
        last: *series.last()?,
        per_minute,
    })
}

#[cfg(test)]
mod tests {
    use evaluation_synthetic::machine::{limit, plan};
    use loadgen_record::resources::ResourceSample;
    use loadgen_scenario::{FlowLoad, OperationId};

    use super::*;

    /// A run whose only sampled node has so many sockets and files in each second.
    fn run(sockets: fn(u64) -> u64, files: fn(u64) -> u64) -> RunDirectory {
        let mut run = plan(&[]).run();
        run.nodes.clear();
        run.resources.extend((0..20).map(|second| ResourceSample {
            at_s: second as f64,
            node: 1,
            open_files: Some(sockets(second) + files(second)),
            regular_files: Some(files(second)),
            ..ResourceSample::default()
        }));
        run
    }

    #[test]
    fn only_descriptors_that_are_neither_warm_up_nor_data_are_a_leak() {
        let found = |run: RunDirectory| (steady(&run).len(), leaks(&run).len());
        assert_eq!(found(run(|s| 50 * s, |_| 3)), (1, 1));
        assert_eq!(found(run(|_| 9, |s| 50 * s)), (1, 0), "data files");
        assert_eq!(found(run(|s| 50 * s.min(10), |_| 3)), (0, 0), "a pool fills");
        assert_eq!(found(run(|s| 200 * (s % 7), |_| 3)), (0, 0), "garbage is collected");
        let mut ramp = run(|s| 50 * s, |_| 3);
        ramp.scenario.load.stages[0].rate_from = 1.0;
        assert_eq!(found(ramp), (0, 0), "the load grows");
    }

    #[test]
    fn the_connections_that_users_keep_are_no_leak() {
        let with = |sockets: fn(u64) -> u64| {
            let mut run = run(sockets, |_| 3);
            let flow =
                FlowLoad { steps: Vec::new(), certain: Vec::new(), varies: false, think: Default::default() };
            (run.scenario.load.clients, run.scenario.load.flows) = (256, [(OperationId(100), flow)].into());
            leaks(&run).len()
        };
        assert_eq!([with(|s| 13 * s), with(|s| 50 * s)], [0, 1]);
    }

    #[test]
    fn a_restart_does_not_hide_growth_from_a_limit() {
        let mut run = run(|s| 10 * (s % 12), |_| 0);
        run.resources[12..].iter_mut().for_each(|sample| sample.pid = 2);
        limit(&mut run, &["open_files.growth < 5/s", "n1.open_files <= 110", "disk < 1GB"]);
        let reports = crate::limit::evaluate(&run, &[]);
        let results: Vec<_> = reports[..3].iter().map(|report| (report.holds, report.undecided)).collect();
        assert_eq!(results, [(false, false), (true, false), (false, true)]);
        assert_eq!(reports[0].shown, "600/min (n1)");
    }
}

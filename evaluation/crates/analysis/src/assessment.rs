//! Everything that a run shows, computed once. Reports and figures only present it.

use std::collections::BTreeMap;

use evaluation_check::CheckReport;
use evaluation_run::{ErrorCount, Operation, RunDirectory};
use loadgen_record::{
    limit::Stalls,
    properties::Property,
    statistics::{Latencies, LatencyRecorder, Precision},
};
use loadgen_scenario::{OperationId, OutcomeKind};

use crate::{
    failover::{self, Failover, KindFigures},
    findings::{self, Finding},
    limit::{self, LimitReport},
    released,
    series::{self, Bucket},
    verdict::{self, Judgement},
    waits::{self, Wait},
};

/// Everything that a run shows.
#[derive(Debug, Clone)]
pub struct Assessment {
    /// The verdict and its reasons.
    pub judgement: Judgement,
    /// Why the run does not pass, the most serious first. The verdict follows from them alone.
    pub findings: Vec<Finding>,
    /// All operations of the load together, warm-up included.
    pub total: Tally,
    /// The same for each kind of operation.
    pub by_operation: BTreeMap<OperationId, Tally>,
    /// The figures of every fault.
    pub failovers: Vec<Failover>,
    /// The same for each kind of fault.
    pub kinds: Vec<KindFigures>,
    /// The results of the checkers.
    pub checks: Vec<CheckReport>,
    /// What became of the user's own rules, the worst first.
    pub properties: Vec<Property>,
    /// Which limits hold.
    pub limits: Vec<LimitReport>,
    /// The times in which the machine itself stalled.
    pub stalls: Stalls,
    /// Whether a limit leaves them out.
    pub excludes_stalls: bool,
    /// The long waits with their causes, the longest first.
    pub waits: Vec<Wait>,
    /// Why operations were not answered, the most frequent error first.
    pub errors: Vec<ErrorCount>,
    /// How operations ended in each tenth of a second.
    pub series: Vec<Bucket>,
    /// A caveat about latencies that were measured in this way, if they are easily misunderstood.
    pub caveat: Option<&'static str>,
}

impl Assessment {
    /// The findings that fail the run.
    pub fn failures(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| finding.is_failure())
    }

    /// Whether the service was overloaded or down before a fault, so that the downtime after it says little about it.
    pub fn was_overloaded(&self, fault: &Failover) -> bool {
        const WINDOW_S: f64 = 2.0;
        // Later, an earlier fault may be the reason.
        let to_s =
            fault.baseline.map_or(self.failovers.first().unwrap_or(fault).asked_s, |before| before.to_s);
        let from_s = fault.baseline.map_or(0.0, |before| before.from_s).max(to_s - WINDOW_S);
        let first = self.series.partition_point(|bucket| bucket.from_s < from_s);
        let before =
            self.series[first..].iter().take_while(|bucket| bucket.from_s + series::BUCKET_S <= to_s);
        let sum = |count: fn(&Bucket) -> u64| before.clone().map(count).sum::<u64>() as f64;
        let (offered, ok) = (sum(|bucket| bucket.offered), sum(|bucket| bucket.ok));
        // Some refusals may be normal, as from followers.
        let backlog = offered - ok - if ok > offered / 10.0 { sum(|bucket| bucket.failed) } else { 0.0 };
        // At the start of the load, the requests in flight would look like a backlog.
        from_s > 0.0 && backlog > (offered / 4.0).max(3.0 * offered.sqrt())
    }

    /// Puts the first failure with this signature in front, if there is one.
    pub fn lead_with(&mut self, signature: &str) {
        if let Some(at) =
            self.findings.iter().position(|one| one.is_failure() && one.signature() == signature)
        {
            self.findings[..=at].rotate_right(1);
            self.judgement = verdict::judge(&self.findings);
        }
    }

    /// The first finding of a kind.
    pub fn finding(&self, kind: findings::Kind) -> Option<&Finding> {
        self.findings.iter().find(|finding| finding.kind == kind)
    }
}

/// How operations ended, and how long the answered ones took.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Tally {
    /// Operations that were due.
    pub offered: u64,
    /// Operations that were answered.
    pub ok: u64,
    /// Operations that certainly had no effect.
    pub failed: u64,
    /// Operations that got no answer in time and may have taken effect.
    pub unknown: u64,
    /// Operations that were never sent, because too many were in flight.
    pub shed: u64,
    /// Latencies of the answered operations, from when they were due.
    pub latencies: Latencies,
    /// How late each operation was sent: the load generator's own error.
    pub send_errors: Latencies,
}

impl Tally {
    /// Counts operations.
    pub fn count(operations: impl Iterator<Item = Operation>, precision: Precision) -> Self {
        let mut count = Count::new(precision);
        operations.for_each(|operation| count.add(&operation));
        count.finish()
    }

    /// The sum of several tallies.
    fn sum<'a>(tallies: impl Iterator<Item = &'a Self> + Clone) -> Self {
        let count = |of: fn(&Self) -> u64| tallies.clone().map(of).sum::<u64>();
        Self {
            offered: count(|tally| tally.offered),
            ok: count(|tally| tally.ok),
            failed: count(|tally| tally.failed),
            unknown: count(|tally| tally.unknown),
            shed: count(|tally| tally.shed),
            latencies: Latencies::together(tallies.clone().map(|tally| &tally.latencies)),
            send_errors: Latencies::together(tallies.map(|tally| &tally.send_errors)),
        }
    }
}

/// A tally in progress.
#[derive(Debug)]
struct Count {
    /// In the order of [`OutcomeKind::ALL`].
    ended: [u64; OutcomeKind::ALL.len()],
    latencies_ns: LatencyRecorder,
    send_errors_ns: LatencyRecorder,
}

impl Count {
    fn new(precision: Precision) -> Self {
        Self {
            ended: Default::default(),
            latencies_ns: LatencyRecorder::new(precision),
            send_errors_ns: LatencyRecorder::new(precision),
        }
    }

    fn add(&mut self, operation: &Operation) {
        self.ended[operation.outcome as usize] += 1;
        self.latencies_ns.add(operation.latency_ns());
        self.send_errors_ns.add(operation.send_error_ns());
    }

    fn finish(self) -> Tally {
        let [ok, failed, unknown, shed] = self.ended;
        Tally {
            offered: ok + failed + unknown + shed,
            ok,
            failed,
            unknown,
            shed,
            latencies: self.latencies_ns.finish(),
            send_errors: self.send_errors_ns.finish(),
        }
    }
}

/// Computes all results of a run. This is a pure function without I/O.
pub fn assess(run: &RunDirectory) -> Assessment {
    let failovers = failover::analyse(run);
    let checks = evaluation_check::run_all(run);
    let limits = released::limits(run, &failovers).unwrap_or_else(|| limit::evaluate(run, &failovers));
    let findings = findings::find(run, &failovers, &checks, &limits);
    let mut counts: BTreeMap<OperationId, Count> = BTreeMap::new();
    for operation in run.rows() {
        counts.entry(operation.kind).or_insert_with(|| Count::new(run.precision())).add(&operation);
    }
    let by_operation: BTreeMap<OperationId, Tally> =
        counts.into_iter().map(|(kind, count)| (kind, count.finish())).collect();
    let stalls = run.stalls();
    Assessment {
        judgement: verdict::judge(&findings),
        findings,
        total: Tally::sum(by_operation.values()),
        by_operation,
        checks,
        limits,
        kinds: failover::kinds(&failovers),
        series: series::of_run(run),
        waits: waits::find(run, &failovers, &stalls),
        stalls,
        excludes_stalls: run.scenario.pass.limits.iter().any(|limit| limit.excludes_stalls),
        errors: run.history.errors.clone(),
        caveat: run.scenario.load.arrival.caveat().filter(|_| !run.scenario.runs_commands()),
        properties: run.properties.all.clone(),
        failovers,
    }
}

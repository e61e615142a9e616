//! Everything that a run shows, computed once. Reports and figures only present it.

use std::{cmp::Reverse, collections::BTreeMap};

use crate::check::CheckReport;
use loadgen_record::{
    limit::Stalls,
    properties::Property,
    read::{ErrorCount, RunDirectory},
};
use loadgen_scenario::{OperationId, client::OperationNames};

pub use crate::tally::Tally;
use crate::{
    curve::Curve,
    failover::{self, Failover, KindFigures},
    findings::{self, Finding},
    limit::{self, LimitReport},
    load::LoadFigures,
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
    /// Throughput, success rate and latency after the warm-up.
    pub load: LoadFigures,
    /// What the scenario calls its operations.
    pub names: OperationNames,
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
    /// The operations for which plots have room. Tables and files have all.
    pub fn busiest(&self) -> Vec<OperationId> {
        let mut kinds: Vec<_> = self.by_operation.keys().copied().collect();
        kinds.sort_by_key(|kind| Reverse(self.by_operation[kind].offered));
        kinds.truncate(20);
        kinds
    }

    /// Throughput and latency against the offered load.
    pub fn curve(&self) -> Curve {
        Curve::of(&[&self.load.steps])
    }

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

/// Computes all results of a run. This is a pure function without I/O.
pub fn assess(run: &RunDirectory) -> Assessment {
    let failovers = failover::analyse(run);
    let checks = crate::check::run_all(run);
    let limits = limit::evaluate(run, &failovers);
    let findings = findings::find(run, &failovers, &checks, &limits);
    let by_operation = Tally::by_kind(run.rows().iter(), run.precision());
    let series = series::of_run(run);
    let stalls = run.stalls();
    Assessment {
        judgement: verdict::judge(&findings),
        findings,
        total: Tally::sum(by_operation.values()),
        by_operation,
        checks,
        limits,
        kinds: failover::kinds(&failovers),
        load: LoadFigures::of(run),
        names: run.scenario.operation_names(),
        series,
        waits: waits::find(run, &failovers, &stalls),
        stalls,
        excludes_stalls: run.scenario.pass.limits.iter().any(|limit| limit.excludes_stalls),
        errors: run.history.errors.clone(),
        caveat: run.scenario.load.arrival.caveat().filter(|_| !run.scenario.runs_commands()),
        properties: run.properties.all.clone(),
        failovers,
    }
}

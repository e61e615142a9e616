//! The result of a run: one number for each metric.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use evaluation_analysis::{
    assessment::{Assessment, Tally},
    findings::{Kind, Rule},
    limit::{LimitReport, unexcused_if_starved},
    load::Period,
};
use evaluation_run::RunDirectory;

use loadgen_scenario::{Driver, Implied, OutcomeKind};

use super::{Metric, alike};
use crate::overlay::Facts;

/// The median of an operation is compared if this many were answered.
pub(super) const MIN_ANSWERS: usize = 100;
/// The same for a custom system, whose runs may be short. The spread between runs shows how exact it is.
const MIN_CUSTOM_ANSWERS: usize = 10;
/// Shorter outages count as this long, ms.
const SHORTEST_MS: f64 = 0.1;

/// The numbers of one run.
#[derive(Debug, Clone, PartialEq)]
pub struct Numbers {
    /// The run directory.
    pub run: PathBuf,
    /// The scenario's name.
    pub scenario: String,
    /// The source of its programs, if known.
    pub commit: Option<String>,
    /// When it began, RFC 3339, UTC.
    pub started: String,
    /// What must be the same in runs that are compared.
    pub facts: Facts,
    /// The metrics of which a run has one value.
    pub values: BTreeMap<Metric, f64>,
    /// *unavailable* after each fault, by type, ms.
    pub outages: BTreeMap<String, Vec<f64>>,
    /// How many leaders were elected during the load.
    pub elections: u64,
    /// Checks that found a violation, in words.
    pub violations: Vec<String>,
    /// Why the run does not show everything, in words that are the same for all runs: checks of the scenario that could
    /// not be made, and a load generator that was late.
    pub blind: BTreeSet<String>,
    /// Every limit of the scenario, written or implied, and whether the run broke it.
    pub limits: BTreeMap<String, bool>,
    /// Why the run is not complete, if it is not.
    pub interrupted: Option<String>,
    /// A caveat about its latencies, if they are easily misunderstood.
    pub caveat: Option<&'static str>,
}

impl Numbers {
    /// The numbers of an assessed run.
    pub fn of(path: &Path, run: &RunDirectory, assessment: &Assessment) -> Self {
        let terms: BTreeSet<u64> = run.events.iter().filter_map(|event| event.term).collect();
        let leaders = run.events.iter().filter(|event| event.event == loadgen_record::EventKind::Leader);
        let without_term = leaders.filter(|event| event.term.is_none()).count();
        let outages = assessment.kinds.iter().map(|kind| {
            let outages = kind.unavailable.sorted().iter().map(|ms| ms.max(SHORTEST_MS)).collect();
            (kind.kind.clone(), outages)
        });
        // Base and head share the machine, so a head that is starved more often needs more CPU time.
        let unexcused = unexcused_if_starved(run, &assessment.failovers);
        let reports = unexcused.as_ref().unwrap_or(&assessment.limits);
        Self {
            run: path.to_owned(),
            scenario: run.manifest.scenario.clone(),
            commit: run.manifest.commit.clone(),
            started: run.manifest.started.clone(),
            facts: alike::facts(&run.scenario, &run.manifest),
            values: values(run, assessment),
            outages: outages.collect(),
            // The first leader was there before the load.
            elections: (terms.len() + without_term).saturating_sub(1) as u64,
            violations: violations(run, assessment),
            blind: blind(assessment, reports),
            limits: limits(reports),
            interrupted: run.manifest.interrupted.clone(),
            caveat: assessment.caveat,
        }
    }

    /// Whether time was simulated, so that the results do not depend on this machine.
    pub fn is_simulated(&self) -> bool {
        self.facts.get(alike::DRIVER).is_some_and(|driver| driver == Driver::Simulated.name())
    }
}

/// The values that the release of a run gave it, where they differ from those of today's definitions. `None` for a new run.
pub(crate) fn as_released(
    run: &RunDirectory,
    assessment: &Assessment,
    values: &BTreeMap<Metric, f64>,
) -> Option<Vec<(Metric, f64)>> {
    let Period { throughput, seconds, due, .. } = &assessment.load.all;
    // They counted a success when it was due.
    let goodput = due.ok as f64 / seconds;
    let cpu = values.get(&Metric::Processor).map(|ms| (Metric::Processor, ms * throughput / goodput));
    let values = [(Metric::Goodput, goodput)].into_iter().chain(cpu).filter(|(_, value)| value.is_finite());
    run.has_first_definitions().then(|| values.collect())
}

/// The failures that no comparison excuses. Limits are compared with those of the base.
fn violations(run: &RunDirectory, assessment: &Assessment) -> Vec<String> {
    let mut violations = Vec::from_iter(assessment.failures().filter_map(|finding| match finding.rule {
        Rule::Check(check) => Some(format!("{}: {}", check.name(), finding.violations)),
        Rule::Limit { .. } => None,
        Rule::Restarts if run.has_earlier_rules => None,
        Rule::Serves if finding.members.is_empty() => None,
        _ => Some(finding.text.clone()),
    }));
    violations.dedup();
    violations
}

/// What the run could not show. A load generator that was late has measured itself.
fn blind(assessment: &Assessment, reports: &[LimitReport]) -> BTreeSet<String> {
    let is_late = assessment.finding(Kind::GeneratorLate).is_some();
    let reasons = assessment.findings.iter().filter_map(|finding| match (finding.kind, &finding.rule) {
        (Kind::GeneratorLate, _) => Some("the load generator was late".to_owned()),
        (Kind::Undecided, Rule::Property(source, _)) => {
            Some(format!("{} {:?} could not be decided", source.name(), finding.variant.as_ref()?.name()))
        }
        (Kind::Undecided, Rule::Check(check)) => {
            Some(format!("check {} could not be completed", check.name()))
        }
        (Kind::Undecided, Rule::Limit { text, implied: Some(Implied::Recovered) }) if !is_late => {
            let is_undecided = reports.iter().any(|report| report.text == *text && report.undecided);
            is_undecided.then(|| format!("limit {text:?} could not be decided"))
        }
        _ => None,
    });
    reasons.collect()
}

/// Which limits were broken.
fn limits(reports: &[LimitReport]) -> BTreeMap<String, bool> {
    reports.iter().map(|limit| (limit.text.clone(), !limit.holds && !limit.undecided)).collect()
}

fn values(run: &RunDirectory, assessment: &Assessment) -> BTreeMap<Metric, f64> {
    let phases = run.phases();
    let Period { throughput, seconds, due: measured, .. } = &assessment.load.all;
    let answered = throughput * seconds;
    let mut values = BTreeMap::new();
    if *seconds > 0.0 {
        values.insert(Metric::Goodput, *throughput);
    }
    values.extend(measured.success_rate().map(|share| (Metric::Answered, 100.0 * share)));
    values.extend(measured.latencies.quantile_ms(0.99).map(|ms| (Metric::Tail, ms)));
    let min_answers = if run.scenario.system().has_known_noise { MIN_ANSWERS } else { MIN_CUSTOM_ANSWERS };
    let flows = run.flows.rows().iter().filter(|flow| run.scenario.load.is_measured(flow.due_ns));
    let flows = Tally::by_kind(flows, run.precision());
    let requests = assessment.load.by_operation.iter().map(|(kind, period)| (kind, &period.due));
    for (kind, Tally { latencies, .. }) in requests.chain(&flows) {
        if latencies.count() >= min_answers {
            values.extend(latencies.quantile_ms(0.5).map(|ms| (Metric::Median(*kind), ms)));
        }
    }
    if answered > 0.0 && !run.nodes.is_empty() {
        // A row describes the second before it.
        let during = |at_s: f64| at_s > 0.5 && at_s < run.end_s() + 0.5 && !phases.is_warmup(at_s - 0.5);
        let percent: f64 =
            run.nodes.iter().filter(|row| during(row.at_s)).map(|row| f64::from(row.cpu_percent)).sum();
        let cpu = percent * 10.0 / answered;
        let mut memory: BTreeMap<u64, u64> = BTreeMap::new();
        for row in &run.nodes {
            let largest = memory.entry(row.node).or_default();
            *largest = row.memory_bytes.max(*largest);
        }
        let memory = memory.values().sum::<u64>() as f64 / 1e6;
        // Simulated nodes use neither.
        let used =
            [(Metric::Processor, cpu), (Metric::Memory, memory)].into_iter().filter(|used| used.1 > 0.0);
        values.extend(used);
    }
    // A node counts from 0 again after a restart.
    if run.scenario.faults.is_empty() {
        let all = run.all_rows().iter().filter(|o| o.outcome == OutcomeKind::Ok).count() as f64;
        let of_stage = |stage: &str| -> u64 { run.of_stage(stage).iter().map(|sample| sample.count).sum() };
        for (metric, count) in [
            (Metric::Entries, of_stage("propose")),
            (Metric::Messages, of_stage("replicate")),
            (Metric::Syncs, of_stage("sync")),
            (Metric::Bytes, run.manifest.cluster_bytes.unwrap_or(0)),
        ] {
            if count > 0 && all > 0.0 {
                values.insert(metric, count as f64 / all);
            }
        }
    }
    values
}

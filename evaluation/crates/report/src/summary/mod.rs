//! `summary.json`: for scripts and CI. Fields may be added. If a field changes, the format gets a new number.

mod causes;
mod faults;
mod finding;
mod measured;

use std::collections::BTreeMap;

use loadgen_record::{
    Containers, Machine, NodeLimits, NodeManifest, StageSample, formats,
    properties::{Property, Status},
};
use loadgen_scenario::client::OperationNames;
use serde::Serialize;

pub use self::{
    causes::{ErrorCount, MachineStalls, Wait},
    faults::{Fault, Kind, Outage, OverFaults},
};
use self::{finding::Finding, measured::AfterWarmup};
use evaluation_analysis::{
    assessment::{Assessment, Tally},
    check::{CheckReport, CheckResult},
    limit::LimitReport,
};
use loadgen_record::{
    read::{RunDirectory, Unrecorded, escape},
    statistics::Latencies,
};

use crate::words;

/// How many of the longest waits are listed.
const MAX_WAITS: usize = 20;

/// The whole summary. Times are milliseconds if the name says `_ms`, and seconds since the load began if it says `_s`.
/// Values that
/// did not exist or were not observed are `null`.
#[derive(Serialize)]
pub struct Summary {
    /// The version of this format; 3.
    pub format: u32,
    /// The run's name.
    pub run: String,
    /// The scenario file's name.
    pub scenario: String,
    /// The seed of the scenario.
    pub seed: u64,
    /// The commit of the system under test.
    pub commit: Option<String>,
    /// `pass`, `fail` or `inconclusive`.
    pub verdict: &'static str,
    /// The verdict in words.
    pub sentence: String,
    /// Why it is not a pass.
    pub reasons: Vec<String>,
    /// Counts, warm-up included: of all at the top, and of each operation under its name.
    pub operations: WithEach<Counts>,
    /// Latencies of answered operations from their due time, after the warm-up: of all at the top, and of each operation
    /// under its name.
    pub latency_ms: WithEach<Quantiles>,
    /// Load generator lag, from the scheduled time to sending: of all at the top, and of each operation under its name.
    pub send_error_ms: WithEach<Quantiles>,
    /// Every fault, in order of time.
    pub faults: Vec<Fault>,
    /// The same, grouped by kind.
    pub fault_kinds: Vec<Kind>,
    /// Where writes spent their time; empty if the nodes did not report it.
    pub stages: Vec<StageSample>,
    /// The results of all checks.
    pub checks: Vec<Check>,
    /// Every limit of the scenario, in its order, and then those that it implies.
    pub limits: Vec<LimitReport>,
    /// The machine, the nodes and their versions.
    pub environment: Environment,
    /// How the nodes were started, as in `environment`.
    pub driver: String,
    /// How many nodes there were.
    pub nodes: usize,
    /// When the run began, RFC 3339, UTC.
    pub started: String,
    /// How long the load lasted, s; less than was scheduled, if the run was ended early.
    pub duration_s: f64,
    /// Requests per second, after the warm-up.
    pub rate_per_s: Rate,
    /// The versions of the programs.
    pub versions: Versions,
    /// What the nodes ran, such as `veil`.
    pub system: &'static str,
    /// How much the machine itself stalled; `null` if it was not measured.
    pub machine_stalls: Option<MachineStalls>,
    /// The longest waits with their causes.
    pub waits: Vec<Wait>,
    /// Why operations were not answered, the most frequent error first.
    pub errors: Vec<ErrorCount>,
    /// Why it is not a pass, as data, the most serious first. The verdict follows from them alone.
    findings: Vec<Finding>,
    /// Throughput, success rate and latency after the warm-up, as every other output has them.
    measured: AfterWarmup,
    /// The HTTP responses by operation and status; only with HTTP templates.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    statuses: Vec<loadgen_record::statuses::StatusCount>,
    /// The user's own rules, the worst first; only if there are any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    properties: Vec<PropertyResult>,
    /// The figures of each flow, after the warm-up; only if there are any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    flows: Vec<crate::traffic::FlowFigures>,
    /// The phases and bytes of each request; only with HTTP templates.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    timings: Vec<loadgen_record::traffic::Timing>,
    /// Where the scenario may not do what was meant; only if there are any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    /// The rows of `excused.csv`; only if there are any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    excused: Vec<loadgen_record::excused::Excused>,
    /// What another version of the program concluded; only if there is a `summary.original.json`.
    #[serde(skip_serializing_if = "Option::is_none")]
    original: Option<Original>,
    /// What runs record today, and this one did not; only if there is any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    not_recorded: Vec<Unrecorded>,
}

/// The result in `summary.original.json`.
#[derive(Serialize)]
struct Original {
    /// `pass`, `fail` or `inconclusive`.
    verdict: &'static str,
    /// The version of the program that wrote it.
    version: String,
}

/// How many operations were requested, and how they ended.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Rate {
    /// Operations that were due.
    pub offered: f64,
    /// Successes that arrived.
    pub throughput: f64,
}

/// Versions of the programs.
#[derive(Debug, Clone, Serialize)]
pub struct Versions {
    /// Of nodes and load generator.
    pub run: String,
    /// Of the program that evaluated the run.
    pub evaluation: &'static str,
}

/// Where the run took place. [`loadgen_record::Manifest`] describes the fields.
#[derive(Debug, Clone, Serialize)]
#[expect(missing_docs, reason = "they bear the names of the manifest's fields")]
pub struct Environment {
    pub driver: String,
    /// What the nodes ran, if it was not Veil.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub system: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_version: Option<String>,
    pub containers: Option<Containers>,
    /// What each node was allowed to use.
    pub limits: Option<NodeLimits>,
    pub links: Option<String>,
    /// Only of runs with load generators on other hosts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock_error_s: Option<f64>,
    pub version: String,
    pub build: String,
    pub started: String,
    pub first_request_s: Option<f64>,
    pub machine: Machine,
    pub nodes: Vec<Node>,
}

/// A node of the cluster.
#[derive(Debug, Clone, Serialize)]
#[expect(missing_docs, reason = "they bear the names of the manifest's fields")]
pub struct Node {
    pub id: u64,
    pub client_address: String,
    pub peer_address: Option<String>,
    pub container: Option<String>,
    pub log: Option<String>,
}

/// A value for all operations together, and one for each kind.
#[derive(Debug, Clone, Serialize)]
pub struct WithEach<T> {
    /// The value for all operations together.
    #[serde(flatten)]
    pub all: T,
    /// The value for each kind of operation, by name.
    #[serde(flatten)]
    pub each: BTreeMap<&'static str, T>,
}

impl<T> WithEach<T> {
    fn of(assessment: &Assessment, names: OperationNames, one: impl Fn(&Tally) -> T) -> Self {
        Self {
            all: one(&assessment.total),
            each: assessment.by_operation.iter().map(|(kind, tally)| (names.of(*kind), one(tally))).collect(),
        }
    }
}

/// How operations ended.
#[derive(Debug, Clone, Copy, Serialize)]
#[expect(missing_docs, reason = "the names of outcomes")]
pub struct Counts {
    pub offered: u64,
    pub ok: u64,
    pub failed: u64,
    pub unknown: u64,
    pub shed: u64,
}

impl Counts {
    fn of(&Tally { offered, ok, failed, unknown, shed, .. }: &Tally) -> Self {
        Self { offered, ok, failed, unknown, shed }
    }
}

/// Quantiles of latency, and its mean.
#[derive(Debug, Clone, Copy, Serialize)]
#[expect(missing_docs, reason = "the names of quantiles")]
pub struct Quantiles {
    pub mean: Option<f64>,
    pub p50: Option<f64>,
    pub p90: Option<f64>,
    pub p95: Option<f64>,
    pub p99: Option<f64>,
    pub p999: Option<f64>,
    pub max: Option<f64>,
}

impl Quantiles {
    fn of(latencies: &Latencies) -> Self {
        let quantile = |q| latencies.quantile_ms(q).map(rounded);
        Self {
            mean: latencies.mean_ms().map(rounded),
            p50: quantile(0.5),
            p90: quantile(0.9),
            p95: quantile(0.95),
            p99: quantile(0.99),
            p999: quantile(0.999),
            max: quantile(1.0),
        }
    }
}

/// The result of a check.
#[derive(Debug, Clone, Serialize)]
pub struct Check {
    /// Its name in scenarios.
    pub name: &'static str,
    /// `pass`, `fail` or `inconclusive`.
    pub result: &'static str,
    /// How many operations it examined.
    pub operations: u64,
    /// A description of what it examined, if the number does not say enough.
    pub examined: Option<String>,
    /// Whether the scenario asks for it.
    pub required: bool,
    /// How many violations it found.
    pub violations: u64,
    /// The first of them, or why it is inconclusive.
    pub details: Vec<String>,
    /// Whether it examined anything. If not, a `pass` says nothing.
    pub exercised: bool,
}

impl Summary {
    /// Summarizes an assessed run.
    pub fn of(run: &RunDirectory, assessment: &Assessment) -> Self {
        let names = run.scenario.operation_names();
        Self {
            format: formats::SUMMARY.written.into(),
            run: run.manifest.name.clone(),
            scenario: run.manifest.scenario.clone(),
            seed: run.manifest.seed,
            commit: run.manifest.commit.clone(),
            verdict: assessment.judgement.verdict.name(),
            sentence: words::sentence(assessment),
            reasons: assessment.judgement.reasons.clone(),
            operations: WithEach::of(assessment, names, Counts::of),
            latency_ms: WithEach {
                all: Quantiles::of(&assessment.load.all.due.latencies),
                each: (assessment.load.by_operation.iter())
                    .map(|(kind, period)| (names.of(*kind), Quantiles::of(&period.due.latencies)))
                    .collect(),
            },
            send_error_ms: WithEach::of(assessment, names, |tally| Quantiles::of(&tally.send_errors)),
            faults: Fault::all(run, &assessment.failovers),
            fault_kinds: assessment.kinds.iter().map(Kind::of).collect(),
            stages: run.stages.clone(),
            checks: assessment.checks.iter().map(Check::of).collect(),
            limits: assessment.limits.clone(),
            environment: Environment::of(run),
            driver: run.manifest.driver.clone(),
            nodes: run.manifest.nodes.len(),
            started: run.manifest.started.clone(),
            duration_s: rounded(run.end_s()),
            rate_per_s: Rate {
                offered: rounded(assessment.load.all.offered),
                throughput: rounded(assessment.load.all.throughput),
            },
            versions: Versions { run: run.manifest.version.clone(), evaluation: env!("CARGO_PKG_VERSION") },
            system: run.scenario.cluster.system.name(),
            machine_stalls: MachineStalls::of(run, assessment),
            waits: assessment.waits.iter().take(MAX_WAITS).map(|wait| Wait::of(wait, names)).collect(),
            errors: assessment.errors.iter().map(|error| ErrorCount::of(error, names)).collect(),
            findings: assessment.findings.iter().map(Finding::of).collect(),
            measured: AfterWarmup::of(run, assessment),
            statuses: run.statuses.clone(),
            flows: crate::traffic::FlowFigures::after_warmup(run),
            timings: run.traffic.timings.clone(),
            warnings: crate::traffic::warnings(run),
            excused: run.excused.clone(),
            properties: (run.properties.all.iter().cloned())
                .map(|property| PropertyResult { result: property.status(), property })
                .collect(),
            original: (run.original.as_ref())
                .map(|one| Original { verdict: one.verdict, version: one.version.clone() }),
            not_recorded: run.not_recorded.clone(),
        }
    }
}

/// A row of `properties.csv` with its result.
#[derive(Serialize)]
struct PropertyResult {
    /// `pass`, `fail`, `inconclusive` or `not_reached`.
    result: Status,
    /// The row.
    #[serde(flatten)]
    property: Property,
}

/// JSON for people to read too.
pub fn to_json(summary: &impl Serialize) -> String {
    // Strings, finite numbers and maps with text keys can always be serialized.
    let text = serde_json::to_string_pretty(summary).unwrap_or_default();
    escape::json(&text) + "\n"
}

impl Environment {
    fn of(run: &RunDirectory) -> Self {
        let (m, system) = (run.manifest.clone(), &run.scenario.cluster.system);
        Self {
            driver: m.driver,
            system: (!run.scenario.system().is_default).then(|| system.name()),
            server_version: m.server_version,
            containers: m.containers,
            limits: m.limits,
            links: m.links,
            clock_error_s: m.clock_error_s,
            version: m.version,
            build: m.build,
            started: m.started,
            first_request_s: m.first_request_s,
            machine: m.machine,
            nodes: m.nodes.into_iter().map(Node::of).collect(),
        }
    }
}

impl Node {
    fn of(node: NodeManifest) -> Self {
        let NodeManifest { id, client_address, peer_address, container, log } = node;
        Self { id, client_address, peer_address, container, log }
    }
}

impl Check {
    fn of(check: &CheckReport) -> Self {
        let (violations, details) = match &check.result {
            CheckResult::Pass => (0, vec![]),
            CheckResult::Fail { violations, examples } => (*violations, examples.clone()),
            CheckResult::Inconclusive { reason } => (0, vec![reason.clone()]),
        };
        Self {
            name: check.check.name(),
            result: check.result.name(),
            operations: check.operations,
            examined: check.effort.clone(),
            required: check.required,
            violations,
            details,
            exercised: check.operations > 0 || violations > 0,
        }
    }
}

/// Milliseconds to the microsecond: further digits are noise.
pub(crate) fn rounded(value: f64) -> f64 {
    (value * 1e3).round() / 1e3
}

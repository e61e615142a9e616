//! The table of runs, from which experiments, the gate, overlays and `history` take their figures. A [`Run`] is a row, and a
//! [`Metric`] a column.

mod demand;
pub(crate) mod facts;
mod folders;
mod metric;
mod profile;
mod requests;
mod values;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use evaluation_analysis::{
    assessment::Assessment,
    findings::{Kind, Rule},
    limit::{LimitReport, unexcused_if_starved},
    verdict::Verdict,
};
use evaluation_report::words;
use loadgen_record::{
    read::RunDirectory,
    statistics::{Distribution, Latencies, LatencyRecorder, Precision},
};
use loadgen_scenario::{Driver, Implied};

use self::facts::Facts;
pub(crate) use self::{
    demand::Demand,
    folders::{identify, read_set, run_folders, unfinished},
    metric::{MIN_LIMIT, SHORTEST_MS},
    profile::Profile,
    requests::Requests,
    values::MIN_CUSTOM_ANSWERS,
};
pub use self::{
    folders::SetError,
    metric::{Metric, Quantile, Time},
};

/// The labels and the figures of one run.
#[derive(Debug, Clone, PartialEq)]
pub struct Run {
    /// The run directory.
    pub(crate) path: PathBuf,
    /// The name that it was recorded under.
    pub(crate) name: String,
    /// The scenario's name.
    pub(crate) scenario: String,
    /// The source of its programs, if known.
    pub(crate) commit: Option<String>,
    /// When it began, RFC 3339, UTC.
    pub(crate) started: String,
    /// What must be the same in runs of two versions that are compared.
    pub(crate) facts: Facts,
    /// The program that ran it, and the machine.
    pub(crate) circumstances: Facts,
    pub(crate) profile: Profile,
    pub(crate) verdict: Verdict,
    /// The metrics of which a run has one value.
    pub(crate) values: BTreeMap<Metric, f64>,
    /// The times of its faults, by type. None of these is empty.
    pub(crate) times: BTreeMap<(Time, String), Distribution>,
    /// Its latencies after the warm-up, from which the tail of several runs is taken.
    pub(crate) latencies: Latencies,
    pub(crate) requests: Requests,
    pub(crate) demand: Demand,
    /// How many leaders were elected during the load.
    pub(crate) elections: u64,
    /// Checks that found a violation, in words.
    pub(crate) violations: Vec<String>,
    /// Why the run does not show everything, in words that are the same for all runs: checks of the scenario that could
    /// not be made, and a load generator that was late.
    pub(crate) blind: BTreeSet<String>,
    /// Every limit of the scenario, written or implied, and whether the run broke it.
    pub(crate) limits: BTreeMap<String, bool>,
    /// Why the run is not complete, if it is not. Then its figures do not count.
    pub(crate) interrupted: Option<String>,
    /// A caveat about its latencies, if they are easily misunderstood.
    pub(crate) caveat: Option<&'static str>,
    /// For a stored run: what it did not record, and its original verdict if that was another.
    pub(crate) remarks: Vec<String>,
}

impl Run {
    /// The row of an assessed run.
    pub fn of(path: &Path, run: &RunDirectory, assessment: &Assessment) -> Self {
        let terms: BTreeSet<u64> = run.events.iter().filter_map(|event| event.term).collect();
        let leaders = run.events.iter().filter(|event| event.event == loadgen_record::EventKind::Leader);
        let without_term = leaders.filter(|event| event.term.is_none()).count();
        let times = assessment.kinds.iter().flat_map(|kind| {
            let faults = || assessment.failovers.iter().filter(|fault| fault.group == kind.kind);
            Time::ALL.map(|time| {
                ((time, kind.kind.clone()), Distribution::from_iter(faults().filter_map(|one| time.of(one))))
            })
        });
        // Base and head share the machine, so a head that is starved more often needs more CPU time.
        let unexcused = unexcused_if_starved(run, &assessment.failovers);
        let reports = unexcused.as_ref().unwrap_or(&assessment.limits);
        let (manifest, values) = (&run.manifest, values::values(run, assessment));
        let has_changed =
            run.original.as_ref().is_some_and(|then| then.verdict != assessment.judgement.verdict.name());
        let changed = words::original_verdict(run)
            .filter(|_| has_changed)
            .map(|then| format!("{}: {then}", manifest.name));
        let latencies = assessment.load.all.due.latencies.counts();
        let latencies = latencies.flat_map(|(ns, count)| std::iter::repeat_n(ns, count));
        Self {
            latencies: LatencyRecorder::collect(Precision::ThreeDigits, latencies),
            requests: Requests::of(run),
            demand: Demand::of(run, assessment, &values),
            path: path.to_owned(),
            name: manifest.name.clone(),
            scenario: manifest.scenario.clone(),
            commit: manifest.commit.clone(),
            started: manifest.started.clone(),
            facts: facts::facts(&run.scenario, manifest),
            circumstances: facts::circumstances(manifest),
            profile: Profile::of(&run.scenario, &values),
            verdict: assessment.judgement.verdict,
            values,
            times: times.filter(|(_, times)| times.count() > 0).collect(),
            // The first leader was there before the load.
            elections: (terms.len() + without_term).saturating_sub(1) as u64,
            violations: violations(assessment),
            blind: blind(assessment, reports),
            limits: reports
                .iter()
                .map(|limit| (limit.text.clone(), !limit.holds && !limit.undecided))
                .collect(),
            interrupted: manifest.interrupted.clone(),
            caveat: assessment.caveat,
            remarks: words::not_recorded(run).into_iter().chain(changed).collect(),
        }
    }

    /// Its value of a metric, if it has one.
    pub fn value(&self, metric: &Metric) -> Option<f64> {
        match metric {
            Metric::Faults(time, quantile, kind) => {
                self.times(*time, kind)?.supported_quantile(quantile.share())
            }
            _ => self.values.get(metric).copied(),
        }
    }

    /// The metrics of [`values`](Self::values) that are compared between versions.
    pub(crate) fn compared(&self) -> impl Iterator<Item = &Metric> {
        self.values.keys().filter(|metric| metric.limit().is_some())
    }

    /// A time of all faults of a type that have it.
    pub(crate) fn times(&self, time: Time, kind: &str) -> Option<&Distribution> {
        self.times.get(&(time, kind.to_owned()))
    }

    /// Each type of fault that it had, with the downtimes.
    pub(crate) fn outages(&self) -> impl Iterator<Item = (&str, &Distribution)> {
        let downtimes = self.times.iter().filter(|((time, _), _)| *time == Time::Downtime);
        downtimes.map(|((_, kind), times)| (kind.as_str(), times))
    }

    /// The name that its directory has now.
    pub(crate) fn folder_name(&self) -> String {
        self.path.file_name().unwrap_or_default().to_string_lossy().into_owned()
    }

    /// Whether time was simulated, so that the results do not depend on this machine.
    pub(crate) fn is_simulated(&self) -> bool {
        self.facts.get(facts::DRIVER).is_some_and(|driver| driver == Driver::Simulated.name())
    }
}

/// The [remarks](Run::remarks) on these runs, each once.
pub(crate) fn remarks<'a>(runs: impl IntoIterator<Item = &'a Run>) -> BTreeSet<String> {
    runs.into_iter().flat_map(|run| run.remarks.clone()).collect()
}

/// The failures that no comparison excuses. Limits are compared with those of the base.
fn violations(assessment: &Assessment) -> Vec<String> {
    let mut violations = Vec::from_iter(assessment.failures().filter_map(|finding| match finding.rule {
        Rule::Check(check) => Some(format!("{}: {}", check.name(), finding.violations)),
        Rule::Limit { .. } => None,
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

#[cfg(test)]
impl Run {
    /// A run with these values, and with a number that gives its name and its time.
    pub(crate) fn with(number: usize, values: &[(Metric, f64)]) -> Self {
        Self {
            path: format!("run-{number}").into(),
            name: format!("run-{number}"),
            scenario: "steady".to_owned(),
            commit: None,
            started: format!("{number:04}"),
            facts: Facts::from([("seed".to_owned(), "1".to_owned())]),
            circumstances: Facts::new(),
            profile: Profile::default(),
            verdict: Verdict::Pass,
            values: values.iter().cloned().collect(),
            times: BTreeMap::new(),
            latencies: Latencies::default(),
            requests: Requests::default(),
            demand: Demand::default(),
            elections: 0,
            violations: Vec::new(),
            blind: BTreeSet::new(),
            limits: BTreeMap::from([("success_rate >= 0.99".to_owned(), false)]),
            interrupted: None,
            caveat: None,
            remarks: Vec::new(),
        }
    }

    /// Gives it kills with these downtimes, ms.
    pub(crate) fn set_kills(&mut self, downtimes: impl IntoIterator<Item = f64>) {
        self.times.insert((Time::Downtime, "kill".to_owned()), downtimes.into_iter().collect());
    }
}

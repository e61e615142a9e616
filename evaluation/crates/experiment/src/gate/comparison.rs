//! Runs and decisions with what their released types have no room for: verdicts of runs, versions, and the user's names for
//! requests.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use evaluation_analysis::{assessment::assess, verdict::Verdict};
use evaluation_run::RunDirectory;
use loadgen_scenario::custom::OperationNames;
use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;

use super::{
    Decision, Limits, Looks, Metric, Numbers, SetError, decide, metric::Profile, numbers::MIN_ANSWERS,
};

/// With fewer answers, the p99 of a run rests on less than ten requests.
const TAIL_ANSWERS: f64 = 1_000.0;
/// CPU time is counted in ticks of 10 ms. Less than this has an error of more than 1 %, ms.
const RESOLVED_CPU_MS: f64 = 1_000.0;
/// A shorter median latency varies with the time that the kernel takes to wake a process, ms.
const RESOLVED_LATENCY_MS: f64 = 2.0;

/// A run that was read and assessed.
#[derive(Debug, Clone)]
pub(crate) struct JudgedRun {
    pub(crate) numbers: Numbers,
    pub(crate) verdict: Verdict,
    pub(crate) profile: Profile,
}

impl JudgedRun {
    pub(crate) fn read(path: &Path) -> Result<Self, SetError> {
        let run = RunDirectory::open_lean(path)?;
        let assessment = assess(&run);
        let numbers = Numbers::of(path, &run, &assessment);
        let mut profile = Profile::of(&run.scenario);
        if profile.is_custom {
            let stages = run.scenario.load.stages.iter().filter(|stage| !stage.warmup);
            let value = |metric| numbers.values.get(&metric).copied().unwrap_or_default();
            let answers =
                value(Metric::Goodput) * stages.map(|stage| stage.length.as_secs_f64()).sum::<f64>();
            profile.coarse.extend((answers < TAIL_ANSWERS).then_some(Metric::Tail));
            let cpu_ms = value(Metric::Processor) * answers;
            profile.coarse.extend((cpu_ms < RESOLVED_CPU_MS).then_some(Metric::Processor));
            let mix = &run.scenario.load.mix;
            let total: f64 = mix.values().copied().map(f64::from).sum();
            for (kind, weight) in mix {
                let is_rare = answers * f64::from(*weight) / total < MIN_ANSWERS as f64;
                let is_short = value(Metric::Median(*kind)) < RESOLVED_LATENCY_MS;
                profile.coarse.extend((is_rare || is_short).then_some(Metric::Median(*kind)));
            }
        }
        Ok(Self { numbers, verdict: assessment.judgement.verdict, profile })
    }
}

/// A run in the tables of a comparison.
#[derive(Debug, Clone)]
pub(crate) struct Listed {
    pub(crate) path: PathBuf,
    pub(crate) commit: Option<String>,
    pub(crate) verdict: Verdict,
}

/// The result for one scenario.
#[derive(Debug, Clone)]
pub(crate) struct Comparison {
    /// The scenario's name.
    pub(crate) name: String,
    pub(crate) decision: Decision,
    pub(crate) names: OperationNames,
    /// What the base and the head are, if known.
    pub(crate) versions: Option<[String; 2]>,
    /// The runs of the base and those of the head, in the order of their pairs.
    pub(crate) runs: [Vec<Listed>; 2],
}

/// How runs are compared.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Rule<'a> {
    pub(crate) limits: &'a Limits,
    pub(crate) looks: Looks,
    /// The keys of the scenario in which the sides may differ.
    pub(crate) varied: &'a [String],
}

impl Comparison {
    /// A decision of which nothing else is known.
    pub(super) fn bare(name: &str, decision: &Decision) -> Self {
        Self {
            name: name.to_owned(),
            decision: decision.clone(),
            names: OperationNames::default(),
            versions: None,
            runs: Default::default(),
        }
    }

    /// Compares the n-th run of the base with the n-th of the head, with the same resamples each time. The error lists how
    /// runs differ that must not.
    pub(crate) fn of(
        name: &str,
        sides: &[Vec<JudgedRun>; 2],
        rule: Rule<'_>,
        disturbed: Option<&str>,
    ) -> Result<Self, Vec<String>> {
        let is_varied = |fact: &str| {
            let mut rests = rule.varied.iter().filter_map(|key| fact.strip_prefix(key.as_str()));
            rests.any(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
        };
        let numbers = |run: &JudgedRun| {
            let mut numbers = run.numbers.clone();
            numbers.facts.retain(|fact, _| !is_varied(fact));
            numbers
        };
        let [base, head] = sides;
        let pairs: Vec<_> =
            base.iter().zip(head).map(|(base, head)| [numbers(base), numbers(head)]).collect();
        let mut profile = base.first().map(|run| run.profile.clone()).unwrap_or_default();
        // One run with a stall must not excuse a metric.
        let is_coarse = |metric: &Metric| {
            2 * base.iter().filter(|run| run.profile.coarse.contains(metric)).count() >= base.len()
        };
        profile.coarse = Metric::all().into_iter().filter(is_coarse).collect();
        let names = profile.names;
        let limits = rule.limits.clone().with(profile);
        let decision = decide(&pairs, &limits, rule.looks, disturbed, &mut ChaCha8Rng::seed_from_u64(1))?;
        let listed = |run: &JudgedRun| Listed {
            path: run.numbers.run.clone(),
            commit: run.numbers.commit.clone(),
            verdict: run.verdict,
        };
        let commits = |runs: &Vec<JudgedRun>| {
            let all: BTreeSet<_> = runs.iter().map(|run| run.numbers.commit.as_deref()).collect();
            Some(all.into_iter().collect::<Option<Vec<_>>>()?.join(", "))
        };
        Ok(Self {
            name: name.to_owned(),
            decision,
            names,
            versions: commits(base).zip(commits(head)).map(Into::into),
            runs: sides.each_ref().map(|runs| runs.iter().map(listed).collect()),
        })
    }

    /// Whether it has compared the metric of this name.
    pub(crate) fn has(&self, metric: &str) -> bool {
        self.decision.rows.iter().any(|row| row.metric.name(self.names) == metric)
    }
}

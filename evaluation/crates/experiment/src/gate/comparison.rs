//! Runs and decisions with what their released types have no room for: verdicts of runs, versions, and the user's names for
//! requests.

use std::{collections::BTreeSet, path::PathBuf};

use evaluation_analysis::verdict::Verdict;
use loadgen_scenario::client::OperationNames;
use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;

use super::{Decision, JudgedRun, Limits, Looks, Metric, decide};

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
        profile.coarse = Metric::all_named(profile.names).filter(is_coarse).collect();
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

//! What a hunt has tried and found, as JSON and in words.

use std::{collections::BTreeMap, fmt, path::PathBuf};

use evaluation_analysis::verdict::Verdict;
use evaluation_run::escape;
use loadgen_record::{properties::Status, quantity::counted};
use serde::Serialize;

use super::{attempt::Outcome, coverage::Coverage, properties::Totals};

/// How many reasons for undecided runs are listed.
const LISTED: usize = 3;
/// How many properties that were not reached are.
const UNREACHED: usize = 20;
const ONLY_LIMITS: &str = "the scenario's only checks are limits, which a hunt drops because faults break them; replace them \
                           with answers of type = \"violation\", or add a [check]";

/// The runs of a search, without those that shrink a finding.
#[derive(Debug, Default, Serialize)]
pub(super) struct Summary {
    pub(super) seed: u64,
    /// Until the finding, or the end.
    pub(super) seconds: f64,
    pub(super) runs: u64,
    pub(super) undecided: u64,
    undecided_reasons: Vec<String>,
    /// Why the search ended early.
    pub(super) interrupted: Option<String>,
    operations: u64,
    /// How many faults of each type took effect in decided runs.
    faults: BTreeMap<String, u64>,
    /// What was not tried, and why.
    pub(super) not_tried: BTreeMap<String, String>,
    pub(super) smallest: Option<Smallest>,
    pub(super) coverage: Coverage,
    properties: Totals,
    /// Whether limits were dropped from a scenario whose workload checks nothing.
    #[serde(skip)]
    pub(super) has_dropped_checks: bool,
}

/// The smallest scenario that failed.
#[derive(Debug, Serialize)]
pub(super) struct Smallest {
    pub(super) scenario: PathBuf,
    pub(super) faults: Vec<String>,
    /// The number of faults before shrinking.
    pub(super) shrunk_from: usize,
    pub(super) reproduction: Reproduction,
}

/// How often a scenario was run, and failed in the same way.
#[derive(Debug, Default, Serialize)]
pub(super) struct Reproduction {
    pub(super) failed: u64,
    pub(super) runs: u64,
}

impl Summary {
    pub(super) fn new(seed: u64, not_tried: BTreeMap<String, String>) -> Self {
        Self { seed, not_tried, ..Self::default() }
    }

    pub(super) fn add(&mut self, outcome: &Outcome) {
        self.operations += outcome.operations;
        self.properties.add(&outcome.properties);
        for (kind, why) in outcome.doubtful.iter().filter(|(kind, _)| !self.faults.contains_key(kind)) {
            self.not_tried.insert(kind.clone(), why.clone());
        }
        if let Some(why) = outcome.undecided.as_ref().filter(|_| outcome.findings.is_empty()) {
            return self.add_undecided(why.clone());
        }
        self.runs += 1;
        for hit in &outcome.effective {
            *self.faults.entry(hit.kind.clone()).or_default() += 1;
            self.not_tried.remove(&hit.kind);
            self.coverage.add(hit);
        }
    }

    pub(super) fn add_undecided(&mut self, why: String) {
        self.runs += 1;
        self.undecided += 1;
        if self.undecided_reasons.len() < LISTED && !self.undecided_reasons.contains(&why) {
            self.undecided_reasons.push(why);
        }
    }

    /// The verdict of a hunt without a finding, and the reason if it is no pass.
    pub(super) fn verdict(&self) -> (Verdict, Option<String>) {
        let missed = self.coverage.missed().join(", ");
        let doubt = match self.runs {
            _ if self.interrupted.is_some() => self.interrupted.clone(),
            0 => Some("no run ended in time; raise --time-limit".to_owned()),
            _ if self.has_dropped_checks && !self.properties.examine_data() => Some(ONLY_LIMITS.to_owned()),
            _ if self.faults.is_empty() => Some("no fault took effect in a decided run".to_owned()),
            runs if 2 * self.undecided > runs => {
                Some(format!("{} of {runs} runs were undecided", self.undecided))
            }
            _ if missed.is_empty() => self.properties.unanswered().map(|name| {
                format!("{name} never succeeded, so its rule was not tested; see `evaluation try`")
            }),
            _ => Some(format!("no fault took effect on {missed}; raise --time-limit")),
        };
        (if doubt.is_some() { Verdict::Inconclusive } else { Verdict::Pass }, doubt)
    }

    pub(super) fn counts(&self) -> String {
        let runs = counted(self.runs, "run");
        let faults = counted(self.faults.values().sum::<u64>(), "fault");
        format!("{runs} ({} undecided), {faults}, {}", self.undecided, counted(self.operations, "operation"))
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut row = |label: &str, text: &str| writeln!(f, "{label:<11} {}", escape::line(text));
        row("hunt", &format!("{:.0} s with seed {}: {}", self.seconds, self.seed, self.counts()))?;
        if let Some(Smallest { scenario, faults, shrunk_from, reproduction }) = &self.smallest {
            row("smallest", &format!("{} of {}", faults.len(), counted(*shrunk_from as u64, "fault")))?;
            faults.iter().try_for_each(|fault| row("", fault))?;
            match reproduction {
                Reproduction { runs: 0, .. } => row("reproduces", "not measured; raise --shrink-limit")?,
                Reproduction { failed, runs } => row("reproduces", &format!("in {failed} of {runs} runs"))?,
            }
            return row("scenario", &scenario.display().to_string());
        }
        for (index, line) in self.coverage.table().iter().enumerate().filter(|_| !self.faults.is_empty()) {
            row(if index == 0 { "tried" } else { "" }, line)?;
        }
        let [passed, unreached] =
            [Status::Pass, Status::NotReached].map(|status| self.properties.with(status).count());
        if passed + unreached > 0 {
            row("properties", &format!("{passed} passed, {unreached} not reached"))?;
        }
        for property in self.properties.with(Status::NotReached).take(UNREACHED) {
            row("not reached", &format!("{} ({})", property.title(), property.kind.name()))?;
        }
        if unreached > UNREACHED {
            row("", "--json lists the others")?;
        }
        let mut by_reason: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        self.not_tried.iter().for_each(|(what, why)| by_reason.entry(why).or_default().push(what));
        by_reason
            .iter()
            .try_for_each(|(why, what)| row("not tried", &format!("{}: {why}", what.join(", "))))?;
        self.undecided_reasons.iter().try_for_each(|why| row("undecided", why))
    }
}

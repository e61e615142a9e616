//! Groups the findings of a hunt, and tells which faults lead to them. No I/O.

use std::{collections::BTreeSet, path::PathBuf};

use evaluation_report::ci;
use loadgen_record::properties::Harm;
use loadgen_run::atomicity::{Broken, Judgement};
use loadgen_scenario::{Accepted, Fault};
use serde::Serialize;

use crate::hunt::{
    outcome::{Finding, Outcome},
    trial::{Avoided, Trigger, describe_all, is_shared},
};

/// Further distinct findings are not listed.
const MAX_ENTRIES: usize = 200;
/// For this many times what a finding has cost, the hunt keeps away from similar faults.
const AVOID_SIMILAR: f64 = 5.0;
/// The same for the very faults that have caused it.
const AVOID_SAME: f64 = 15.0;
const ANY_CAUSE: &str = "this accepts every bug with that symptom; `faults` in [[hunt.accept]] narrows it";

/// The distinct findings, in the order in which they were found.
#[derive(Debug, Default, Serialize)]
#[serde(transparent)]
pub(crate) struct Findings {
    pub(crate) all: Vec<Entry>,
    #[serde(skip)]
    pub(crate) accept: Vec<Accepted>,
}

/// The occurrences of one finding.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Entry {
    pub(crate) signature: String,
    /// What happened the first time.
    pub(crate) text: String,
    /// What it means to users, if it violates a rule for data.
    pub(crate) harm: Option<Harm>,
    /// How many runs had it.
    pub(crate) runs: u64,
    /// Until the first of them had ended.
    pub(crate) seconds: f64,
    /// Why the scenario accepts it.
    pub(crate) accepted: Option<String>,
    /// What the hunt could not establish about it.
    pub(crate) caveat: Option<String>,
    /// Its run directory.
    pub(crate) folder: Option<PathBuf>,
    pub(crate) smallest: Option<Smallest>,
    /// The trial after which it first showed, if that is known.
    pub(crate) trial: Option<String>,
    /// The probe that has found it, if it was not found under load.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) probe: Option<Broken>,
    /// The faults of that trial.
    #[serde(skip)]
    triggers: BTreeSet<Trigger>,
    /// Whether it is unknown which of those has caused it.
    #[serde(skip)]
    is_shared: bool,
    /// When it last occurred, and how much time all its occurrences have cost, s.
    #[serde(skip)]
    last_s: f64,
    #[serde(skip)]
    cost_s: f64,
}

/// The smallest scenario that failed.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Smallest {
    pub(crate) scenario: PathBuf,
    pub(crate) faults: Vec<String>,
    /// The number of faults before shrinking.
    pub(crate) shrunk_from: usize,
    pub(crate) reproduction: Reproduction,
}

/// How often a scenario was run, and failed in the same way.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(crate) struct Reproduction {
    pub(crate) failed: u32,
    pub(crate) runs: u32,
}

impl From<Broken> for Entry {
    fn from(broken: Broken) -> Self {
        let is_half_done = broken.deviation.judgement == Judgement::HalfDone;
        Self {
            signature: broken.signature.clone(),
            text: broken.text(),
            harm: Some(if is_half_done { Harm::Inconsistent } else { Harm::Acknowledged }),
            runs: 1,
            seconds: broken.span_s.1,
            accepted: broken.accepted.clone(),
            caveat: (broken.runs == 1)
                .then(|| "the request no longer worked after it, so the probe was not repeated".to_owned()),
            probe: Some(broken),
            ..Self::default()
        }
    }
}

impl Findings {
    pub(crate) fn new(accept: Vec<Accepted>) -> Self {
        Self { all: Vec::new(), accept }
    }

    /// Why the scenario accepts a finding of a run with these faults, if it does.
    pub(crate) fn reason(&self, finding: &Finding, outcome: &Outcome, faults: &[Fault]) -> Option<&str> {
        finding.accepted_by(&self.accept, outcome.until(finding, faults)).map(|one| &*one.reason)
    }

    /// The trial of a finding that is only accepted for an earlier fault. Repeating it alone shows whether it is the cause.
    pub(crate) fn other_suspect<'a>(
        &self,
        finding: &Finding,
        outcome: &Outcome,
        faults: &'a [Fault],
    ) -> Option<&'a [Fault]> {
        let trial =
            outcome.trial_of(finding, faults).filter(|trial| !trial.is_empty() && !finding.is_anomaly)?;
        (self.reason(finding, outcome, faults).is_some()
            && finding.accepted_by(&self.accept, trial).is_none())
        .then_some(trial)
    }

    /// Lets no accepted finding explain another away, and leaves no accepted one in doubt.
    pub(crate) fn uncover(&self, outcome: &mut Outcome, faults: &[Fault]) {
        let is_accepted = |one: &Finding| self.reason(one, outcome, faults).is_some();
        let (mut accepted, doubts): (Vec<_>, _) = outcome.doubts.iter().cloned().partition(is_accepted);
        let has_accepted = outcome.findings.iter().any(is_accepted);
        if !accepted.is_empty() {
            outcome.set_doubts(doubts);
        }
        if has_accepted {
            accepted.extend(outcome.consequences.extract_if(.., |one| !one.is_accepted_with_cause));
        }
        outcome.findings.append(&mut accepted);
    }

    /// Counts the findings of a run, which have cost `cost_s`. Returns those that are new and not accepted, with their indexes.
    pub(crate) fn add(
        &mut self,
        outcome: &Outcome,
        faults: &[Fault],
        cluster: &loadgen_scenario::Cluster,
        seconds: f64,
        cost_s: f64,
    ) -> Vec<(usize, Finding)> {
        let mut new = Vec::new();
        let mut seen = BTreeSet::new();
        for finding in outcome.findings.iter().filter(|finding| seen.insert(&finding.signature)) {
            let accepted = self.reason(finding, outcome, faults).map(str::to_owned);
            let suspects = suspects(finding, outcome, faults);
            let is_related = |own: &BTreeSet<Trigger>| {
                let shares_one = own.iter().any(|one| suspects.iter().any(|other| one.resembles(other)));
                finding.has_cause || own.is_empty() || suspects.is_empty() || shares_one
            };
            let known = self.all.iter().position(|entry| {
                (&entry.signature, &entry.accepted) == (&finding.signature, &accepted)
                    && is_related(&entry.triggers)
            });
            let index = known.unwrap_or(self.all.len());
            if known.is_none()
                && (index < MAX_ENTRIES || (accepted.is_none() && self.failures().next().is_none()))
            {
                new.extend(accepted.is_none().then(|| (index, finding.clone())));
                let trial = outcome.trial_of(finding, faults).filter(|trial| !trial.is_empty());
                let caveat = match finding.accepted_by(&self.accept, outcome.until(finding, faults)) {
                    Some(accepted) => accepted.faults.is_empty().then(|| ANY_CAUSE.to_owned()),
                    None => finding.caveat.clone(),
                };
                self.all.push(Entry {
                    caveat,
                    signature: finding.signature.clone(),
                    text: finding.text.clone(),
                    harm: finding.harm,
                    seconds,
                    accepted,
                    trial: trial.map(|trial| describe_all(trial, cluster)),
                    triggers: trial.map(Trigger::all).unwrap_or_default(),
                    is_shared: trial.is_some_and(is_shared),
                    ..Entry::default()
                });
            }
            let Some(entry) = self.all.get_mut(index) else { continue };
            (entry.runs, entry.last_s, entry.cost_s) = (entry.runs + 1, seconds, entry.cost_s + cost_s);
            // A trial that several faults had shared has been narrowed down, or another call has shown the same.
            if let Some(trial @ [only]) = outcome
                .trial_of(finding, faults)
                .filter(|_| entry.triggers.iter().all(|one| one.call.is_some()))
                && only.kind.crash_point().call().is_some()
                && !entry.triggers.is_empty()
            {
                if std::mem::take(&mut entry.is_shared) {
                    (entry.trial, entry.triggers) = (Some(describe_all(trial, cluster)), BTreeSet::new());
                }
                entry.triggers.extend(Trigger::all(trial));
            }
            // It needs no fault.
            entry.triggers.retain(|_| !suspects.is_empty());
        }
        new
    }

    /// Those that are not accepted.
    pub(crate) fn failures(&self) -> impl Iterator<Item = &Entry> {
        self.all.iter().filter(|entry| entry.accepted.is_none())
    }

    /// The trials to leave out at this time. They come again later, because they may show other bugs too.
    pub(crate) fn avoided(&self, seconds: f64) -> Vec<Avoided> {
        let avoided = self.all.iter().filter_map(|entry| {
            let times = (seconds - entry.last_s) / entry.cost_s;
            let is_broad = times < AVOID_SIMILAR && (entry.accepted.is_none() || entry.runs > 1);
            (times < AVOID_SAME).then(|| Avoided { triggers: entry.triggers.clone(), is_broad })
        });
        avoided.collect()
    }

    /// The signatures of the violations that need not end a run, because their trigger does not matter.
    pub(crate) fn tolerated(&self) -> BTreeSet<String> {
        let accepted = self.accept.iter().filter(|one| one.faults.is_empty()).map(|one| &one.signature);
        accepted
            .chain(self.failures().filter(|entry| entry.triggers.is_empty()).map(|entry| &entry.signature))
            .cloned()
            .collect()
    }

    /// Those that need not end a run once it has had a certain type of fault, as `TYPE=SIGNATURE`.
    pub(crate) fn tolerated_after(&self) -> Vec<String> {
        self.accept
            .iter()
            .flat_map(|one| one.faults.iter().map(|kind| format!("{kind}={}", one.signature)))
            .collect()
    }

    /// A test case for each.
    pub(crate) fn cases(&self) -> Vec<ci::Case> {
        let case = |entry: &Entry| ci::Case {
            name: entry.signature.clone(),
            outcome: entry
                .accepted
                .clone()
                .map_or_else(|| ci::Outcome::Failed(entry.text.clone()), ci::Outcome::Skipped),
        };
        self.all.iter().map(case).collect()
    }
}

/// The faults that may have caused a finding: those of its trial, if that is certain, or else all until then.
fn suspects(finding: &Finding, outcome: &Outcome, faults: &[Fault]) -> BTreeSet<Trigger> {
    let own = finding
        .trial
        .and_then(|index| outcome.trials.get(index))
        .map_or(0..faults.len(), |trial| trial.fault_numbers());
    Trigger::all(faults.get(if finding.is_anomaly { 0..own.end } else { own }).unwrap_or(faults))
}

//! Groups the findings of a hunt, and tells which faults lead to them. No I/O.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use evaluation_report::ci;
use loadgen_scenario::{
    Accepted, Fault,
    fault::{Capability, FaultKind},
};
use rand::{RngExt as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use serde::Serialize;

use super::{
    attempt::{Finding, Outcome},
    pace::restarts,
};

/// Further distinct findings are not listed.
const MAX_ENTRIES: usize = 200;
/// How many runs of a finding are remembered for steering.
const MAX_SAMPLES: usize = 32;
/// How many types of faults are left out for one finding. One that needs no fault would otherwise exclude all.
const MAX_AVOIDED: usize = 3;

/// The distinct findings, in the order in which they were found.
#[derive(Debug, Default, Serialize)]
#[serde(transparent)]
pub(super) struct Findings {
    pub(super) all: Vec<Entry>,
    #[serde(skip)]
    pub(super) accept: Vec<Accepted>,
}

/// The occurrences of one finding.
#[derive(Debug, Default, Serialize)]
pub(super) struct Entry {
    pub(super) signature: String,
    /// What happened the first time.
    pub(super) text: String,
    /// How many runs had it.
    pub(super) runs: u64,
    /// Until the first of them had ended.
    pub(super) seconds: f64,
    /// Why the scenario accepts it.
    pub(super) accepted: Option<String>,
    /// Its run directory.
    pub(super) folder: Option<PathBuf>,
    pub(super) smallest: Option<Smallest>,
    /// The families of faults that all its runs had; of the first run, only that of the nearest fault, if it is known.
    #[serde(skip)]
    families: BTreeSet<Family>,
    /// The types of faults in each of its latest runs, with a weight for how suspect they are.
    #[serde(skip)]
    samples: Vec<BTreeMap<String, u32>>,
}

/// The smallest scenario that failed.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Smallest {
    pub(super) scenario: PathBuf,
    pub(super) faults: Vec<String>,
    /// The number of faults before shrinking.
    pub(super) shrunk_from: usize,
    pub(super) reproduction: Reproduction,
}

/// How often a scenario was run, and failed in the same way.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(super) struct Reproduction {
    pub(super) failed: u32,
    pub(super) runs: u32,
}

/// Faults that exercise the same code. A checker names only the symptom, so the same wrong answer in runs that share no
/// family is probably another bug.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Family {
    Recovery,
    Clock,
    Communication,
}

impl Family {
    fn of(kind: &FaultKind) -> Self {
        match kind.capability() {
            Capability::Clock => Self::Clock,
            _ if restarts(kind) => Self::Recovery,
            _ => Self::Communication,
        }
    }
}

impl Findings {
    pub(super) fn new(accept: Vec<Accepted>) -> Self {
        Self { all: Vec::new(), accept }
    }

    /// Why the scenario accepts a finding of this run, if it does.
    pub(super) fn reason(&self, finding: &Finding, outcome: &Outcome) -> Option<&str> {
        let had = |kind: &String| outcome.effective.iter().any(|hit| hit.kind == *kind);
        let mut alike = self.accept.iter().filter(|one| one.signature == finding.signature);
        alike.find(|one| one.faults.is_empty() || one.faults.iter().any(had)).map(|one| &*one.reason)
    }

    /// Lets no accepted finding explain another anomaly away.
    pub(super) fn uncover(&self, outcome: &mut Outcome) {
        let mut anomalies = outcome.findings.iter().filter(|one| one.is_anomaly);
        if anomalies.any(|one| self.reason(one, outcome).is_some()) {
            outcome.findings.extend(outcome.consequences.extract_if(.., |one| one.is_anomaly));
        }
    }

    /// Counts the findings of a run. Returns those that are new and not accepted, with their indexes.
    pub(super) fn add<'a>(
        &mut self,
        outcome: &'a Outcome,
        faults: &[Fault],
        seconds: f64,
    ) -> Vec<(usize, &'a Finding)> {
        let injected = outcome.injected_s.keys().filter_map(|index| faults.get(*index));
        let families: BTreeSet<_> = injected.clone().map(|fault| Family::of(&fault.kind)).collect();
        let mut new = Vec::new();
        let mut seen = BTreeSet::new();
        for finding in outcome.findings.iter().filter(|finding| seen.insert(&finding.signature)) {
            let accepted = self.reason(finding, outcome).map(str::to_owned);
            let is_related =
                |own: &BTreeSet<_>| own.is_empty() || families.is_empty() || !own.is_disjoint(&families);
            let known = self.all.iter().position(|entry| {
                (&entry.signature, &entry.accepted) == (&finding.signature, &accepted)
                    && (!finding.is_anomaly || is_related(&entry.families))
            });
            let nearest = finding.fault.and_then(|index| faults.get(index));
            let index = known.unwrap_or(self.all.len());
            if known.is_none() && index < MAX_ENTRIES + self.accept.len() {
                new.extend(accepted.is_none().then_some((index, finding)));
                self.all.push(Entry {
                    signature: finding.signature.clone(),
                    text: finding.text.clone(),
                    seconds,
                    accepted,
                    families: nearest
                        .map_or_else(|| families.clone(), |fault| [Family::of(&fault.kind)].into()),
                    ..Entry::default()
                });
            }
            let Some(entry) = self.all.get_mut(index) else { continue };
            entry.runs += 1;
            entry.families = &entry.families & &families;

            let weighted = injected.clone().map(|fault| (fault, 2)).chain(nearest.map(|fault| (fault, 3)));
            entry
                .samples
                .insert(0, weighted.map(|(fault, weight)| (fault.kind.name().to_owned(), weight)).collect());
            entry.samples.truncate(MAX_SAMPLES);
        }
        new
    }

    /// Those that are not accepted.
    pub(super) fn failures(&self) -> impl Iterator<Item = &Entry> {
        self.all.iter().filter(|entry| entry.accepted.is_none())
    }

    /// The types of faults that the next run leaves out. Some runs keep them, because they may show other bugs too.
    pub(super) fn avoid(&self, rng: &mut ChaCha8Rng) -> BTreeSet<String> {
        let mut avoided = BTreeSet::new();
        for entry in &self.all {
            if rng.random_ratio(1, entry.runs.min(6) as u32 + 2) {
                continue;
            }
            // A greedy search for few types of which each of its runs had one.
            for _ in 0..MAX_AVOIDED {
                let left =
                    entry.samples.iter().filter(|sample| !sample.keys().any(|kind| avoided.contains(kind)));
                let mut weights = BTreeMap::<&String, u32>::new();
                left.flatten().for_each(|(kind, weight)| *weights.entry(kind).or_default() += weight);
                let mut weights = Vec::from_iter(weights);
                weights.shuffle(rng);
                avoided.extend(
                    weights.into_iter().max_by_key(|(_, weight)| *weight).map(|(kind, _)| kind.clone()),
                );
            }
        }
        avoided
    }

    /// A test case for each.
    pub(super) fn cases(&self) -> Vec<ci::Case> {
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

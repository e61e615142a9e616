//! Limits of the scenario that the head breaks and the base does not, and figures that could only be observed in the
//! base.

use std::collections::BTreeSet;

use evaluation_analysis::inference::more_runs;

use super::{estimates::ALPHA, pairs::Whole, row::DOUBTED_P};
use crate::runs::Run;

/// The findings about limits.
#[derive(Debug, Default)]
pub(super) struct Broken {
    /// The head breaks them in more runs than chance explains.
    pub(super) failures: Vec<String>,
    /// The head breaks them more often, which may be chance; or no run of the base breaks them.
    pub(super) doubts: Vec<String>,
    /// All others that a run of the head breaks.
    pub(super) notes: Vec<String>,
}

/// Compares how many runs broke each limit. The probability of a false alarm about any of them is `p`.
pub(super) fn broken(pairs: &Whole<'_>, p: f64) -> Broken {
    let limits: BTreeSet<&String> = pairs.iter().flat_map(|(_, [_, head])| head.limits.keys()).collect();
    let mut broken = Broken::default();
    for limit in &limits {
        let runs = |side: usize| pairs.iter().map(move |(_, pair)| pair[side].limits.get(*limit));
        let [base, head] =
            [0, 1].map(|side| runs(side).filter(|is_broken| *is_broken == Some(&true)).count());
        if head == 0 {
            continue;
        }
        let told = format!("limit {limit:?} was not met in {head} of {} runs of the head", pairs.len());
        // Recorded runs may have had other limits.
        if runs(0).chain(runs(1)).any(|is_broken| is_broken.is_none()) {
            broken.notes.push(format!("{told}; not all runs have it"));
            continue;
        }
        let findings = match more_runs(base, head, pairs.len()) {
            chance if chance < p / limits.len() as f64 => &mut broken.failures,
            chance if chance < DOUBTED_P || base == 0 => &mut broken.doubts,
            _ => &mut broken.notes,
        };
        findings.push(format!("{told}, and in {base} of the base"));
    }
    broken
}

/// The limits that a run of the head broke, if it is not compared.
pub(super) fn broken_by(head: &Run) -> Option<String> {
    let broken = head.limits.iter().filter(|(_, is_broken)| **is_broken);
    let broken: Vec<String> = broken.map(|(limit, _)| format!("{limit:?}")).collect();
    (!broken.is_empty())
        .then(|| format!("{}, a run of the head, did not meet {}", head.path.display(), broken.join(", ")))
}

/// What could not be observed in more runs of the head than chance explains; or in some of them, although every run of
/// the base
/// shows it. It may have been a regression. Each comes with whether chance may explain it.
pub(super) fn blind(pairs: &Whole<'_>) -> Vec<(String, bool)> {
    let runs = pairs.iter().flat_map(|(_, pair)| pair.iter());
    let reasons: BTreeSet<&String> = runs.flat_map(|run| &run.blind).collect();
    let mut told = Vec::new();
    for reason in reasons {
        let is_blind =
            |side: usize| pairs.iter().filter(|(_, pair)| pair[side].blind.contains(reason)).count();
        let [base, head] = [0, 1].map(is_blind);
        let may_be_chance = more_runs(base, head, pairs.len()) >= ALPHA;
        if head > 0 && (base == 0 || !may_be_chance) {
            let runs = format!("{head} of {} runs of the head, and in {base} of the base", pairs.len());
            told.push((format!("{reason} in {runs}"), may_be_chance));
        }
    }
    told
}

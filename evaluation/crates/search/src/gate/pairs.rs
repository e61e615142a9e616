//! Whether pairs of runs can be compared: only their programs may differ.

use crate::runs::{
    Run,
    facts::{Difference, differences},
};

/// A run of the base, and one of the head.
pub(super) type Pair<'a> = [&'a Run; 2];

/// Pairs of complete runs, with the index of each among all pairs.
pub(super) type Whole<'a> = [(usize, Pair<'a>)];

/// How runs differ that must not: the two of a pair in anything but the `varied` keys, and different pairs in what does not
/// depend on the seed.
pub(super) fn unlike(pairs: &[Pair<'_>], varied: &[String]) -> Vec<Difference> {
    let is_varied = |name: &str| {
        let mut rests = varied.iter().filter_map(|key| name.strip_prefix(key.as_str()));
        rests.any(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
    };
    let between = |one: &Run, other: &Run| {
        differences(&one.facts, &other.facts).into_iter().filter(|found| !is_varied(&found.name))
    };
    // A seed draws when faults come, and, with `[chaos]`, which.
    let is_drawn = |found: &Difference| found.name == "seed" || found.name.starts_with("fault");
    let mut all = pairs.iter().flat_map(|&[base, head]| {
        [between(base, head).collect(), between(pairs[0][0], base).filter(|one| !is_drawn(one)).collect()]
    });
    all.find(|found: &Vec<_>| !found.is_empty()).unwrap_or_default()
}

/// Whether base and head took turns, so that no three consecutive runs are of the same side. Otherwise, a machine that
/// slows down looks like a slower program.
pub(super) fn is_alternating(pairs: &[Pair<'_>]) -> bool {
    let mut runs: Vec<(&str, usize)> =
        pairs.iter().flat_map(|pair| [0, 1].map(|side| (pair[side].started.as_str(), side))).collect();
    runs.sort_unstable();
    runs.windows(3).all(|three| three.iter().any(|run| run.1 != three[0].1))
}

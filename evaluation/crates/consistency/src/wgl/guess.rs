//! A first division of a counter's history into chains. Operations are mostly answered in about the order in which they
//! took effect, so each take follows a supplier that was answered at about the same time.

use std::collections::BTreeMap;

use super::chain::{Link, NEVER};

/// How many suppliers are considered for a take.
const BAND: usize = 32;
/// The cost of leaving a take to operations of unknown outcome, in addition to its duration; and that if there are none.
const GAP: i64 = 20;
const IMPOSSIBLE: i64 = 1 << 30;

/// Chains by a time and their index, each with its last change so far.
type Open = BTreeMap<(i64, usize), Link>;

/// The takes that follow each setting, or else one that no setting can have supplied. Operations of unknown outcome begin
/// at `lost`.
pub(super) fn guess(settings: &[Link], mut takes: Vec<Link>, lost: i64) -> Result<Vec<Vec<Link>>, usize> {
    let mut chains = vec![Vec::new(); settings.len()];
    // By the value at which they end so far.
    let mut open: BTreeMap<u32, Open> = BTreeMap::new();
    for (chain, setting) in settings.iter().enumerate() {
        let time = if setting.end == NEVER { setting.begin } else { setting.end };
        open.entry(setting.value).or_default().insert((time, chain), *setting);
    }
    let mut unused = Open::new();
    takes.sort_unstable_by_key(|one| (one.position(), one.end, one.place));
    for same in takes.chunk_by(|one, other| one.value == other.value) {
        let above = open.split_off(&same[0].value);
        let exact = above.get(&same[0].value).into_iter().flatten().filter(|(_, last)| last.end != NEVER);
        let (keys, suppliers): (Vec<(i64, usize)>, Vec<Link>) = exact.unzip();
        unused.extend(above.into_values().flatten());
        let mut aligned: Vec<_> = same.iter().zip(align(same, &suppliers, lost)).collect();
        aligned.sort_by_key(|(_, supplier)| supplier.is_none());
        for (take, supplier) in aligned {
            let key = supplier.map(|at| keys[at]).or_else(|| nearest(&unused, take)).ok_or(take.place)?;
            unused.remove(&key);
            chains[key.1].push(*take);
            open.entry(take.leaves()).or_default().insert((take.end, key.1), *take);
        }
    }
    Ok(chains)
}

/// The chain whose last change overlaps a take most, among those next to it in time.
fn nearest(chains: &Open, take: &Link) -> Option<(i64, usize)> {
    let near = chains.range(..(take.end, 0)).rev().take(8).chain(chains.range((take.end, 0)..).take(2));
    near.min_by_key(|(_, last)| take.begin.max(last.begin) - take.end.min(last.end)).map(|(key, _)| *key)
}

/// How unlikely it is that a take follows a supplier.
fn distance(supplier: &Link, take: &Link) -> i64 {
    (take.end - supplier.end).abs()
        + (take.begin - supplier.end).max(0)
        + 2 * (supplier.begin - take.end).max(0)
}

/// For each take, the index of its supplier, if it gets one. Both are sorted by their ends and stay in that order, at the
/// least total distance.
fn align(takes: &[Link], suppliers: &[Link], lost: i64) -> Vec<Option<usize>> {
    // The first supplier that a way leaves free, its cost, and its last pair. A way that leaves fewer is cheaper.
    let mut ways: Vec<(usize, i64, Option<usize>)> = vec![(0, 0, None)];
    // A take, its supplier, and the pair before.
    let mut pairs: Vec<(usize, usize, Option<usize>)> = Vec::new();
    for (at, take) in takes.iter().enumerate() {
        let middle = suppliers.partition_point(|one| one.end < take.end);
        let first = middle.saturating_sub(BAND / 2);
        let gap = if lost <= take.end { GAP + take.end - take.begin } else { IMPOSSIBLE };
        let mut next: Vec<_> =
            ways.iter().map(|(free, cost, pair)| (*free, cost + gap, *pair, false)).collect();
        for (supplier, link) in suppliers.iter().enumerate().take(middle + BAND / 2).skip(first) {
            if let Some((_, cost, pair)) = ways[..ways.partition_point(|(free, ..)| *free <= supplier)].last()
            {
                next.push((supplier + 1, cost + distance(link, take), *pair, true));
            }
        }
        next.sort_by_key(|(free, cost, ..)| (first.max(*free), *cost));
        ways.clear();
        for (free, cost, mut pair, is_paired) in next {
            if ways.last().is_none_or(|(_, least, _)| cost < *least) {
                if is_paired {
                    pairs.push((at, free - 1, pair));
                    pair = Some(pairs.len() - 1);
                }
                ways.push((free, cost, pair));
            }
        }
    }
    let mut aligned = vec![None; takes.len()];
    for pair in std::iter::successors(ways.last().and_then(|(.., pair)| *pair), |pair| pairs[*pair].2) {
        aligned[pairs[pair].0] = Some(pairs[pair].1);
    }
    aligned
}

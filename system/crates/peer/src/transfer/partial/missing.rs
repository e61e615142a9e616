//! Which pieces of a file are missing.

use std::ops::Range;

/// The missing pieces of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Missing {
    missing: Vec<bool>,
    count: usize,
}

impl Missing {
    /// All of so many pieces.
    pub fn all(pieces: usize) -> Self {
        Self { missing: vec![true; pieces], count: pieces }
    }

    /// How many are missing.
    pub fn count(&self) -> usize {
        self.count
    }

    /// Whether this piece is missing.
    pub fn contains(&self, piece: u32) -> bool {
        self.missing.get(piece as usize).is_some_and(|missing| *missing)
    }

    /// Notes that a piece is there.
    pub fn remove(&mut self, piece: u32) {
        if self.contains(piece) {
            self.missing[piece as usize] = false;
            self.count -= 1;
        }
    }

    /// The first `limit` ranges of missing pieces, in the order in which one of several sources should send them. The
    /// first source (`turn` 0) begins at the beginning, and others where it would come last.
    pub fn ranges(&self, turn: usize, limit: usize) -> Vec<Range<u32>> {
        let mut missing = (0..).zip(&self.missing).filter(|(_, missing)| **missing).map(|(piece, _)| piece);
        let skipped = self.count * turn / (turn + 1);
        let start = missing.nth(skipped).unwrap_or_default();
        let mut ranges: Vec<Range<u32>> = Vec::new();
        for piece in (start..self.missing.len() as u32).chain(0..start).filter(|piece| self.contains(*piece))
        {
            let is_full = ranges.len() == limit;
            match ranges.last_mut() {
                Some(last) if last.end == piece => last.end += 1,
                _ if is_full => break,
                _ => ranges.push(piece..piece + 1),
            }
        }
        ranges
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_second_source_begins_in_the_middle() {
        let mut missing = Missing::all(8);
        assert_eq!(missing.ranges(0, 9), [0..8]);
        assert_eq!(missing.ranges(1, 9), [4..8, 0..4]);
        for piece in [0, 1, 5] {
            missing.remove(piece);
        }
        assert_eq!(missing.ranges(0, 9), [2..5, 6..8]);
        assert_eq!(missing.ranges(1, 9), [4..5, 6..8, 2..4]);
        assert_eq!(missing.ranges(1, 2), [4..5, 6..8]);
    }

    proptest! {
        #[test]
        fn ranges_are_exactly_what_is_missing(
            present in prop::collection::vec(any::<bool>(), 0..200),
            turn in 0..4usize,
            limit in 1..200usize,
        ) {
            let mut missing = Missing::all(present.len());
            for (piece, _) in (0..).zip(&present).filter(|(_, present)| **present) {
                missing.remove(piece);
                missing.remove(piece);
            }
            let expected: Vec<u32> = (0..).zip(&present).filter(|(_, there)| !**there).map(|(at, _)| at).collect();
            prop_assert_eq!(missing.count(), expected.len());
            let ranges = missing.ranges(turn, limit);
            prop_assert!(ranges.len() <= limit && ranges.iter().all(|range| !range.is_empty()));
            prop_assert_eq!(ranges.is_empty(), expected.is_empty());
            let mut named: Vec<u32> = ranges.iter().cloned().flatten().collect();
            named.sort_unstable();
            prop_assert!(named.windows(2).all(|pair| pair[0] < pair[1]));
            prop_assert!(named.iter().all(|piece| missing.contains(*piece)));
            if ranges.len() < limit {
                prop_assert_eq!(named, expected);
            }
        }
    }
}

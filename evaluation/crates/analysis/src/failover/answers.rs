//! The gaps between answers, with or without requests in them.

use loadgen_record::{read::RunDirectory, table::Rows};

use super::Gap;

/// When operations were answered.
pub(super) struct Answers<'a> {
    sorted_s: Rows<'a, f64>,
    end_s: f64,
}

impl<'a> Answers<'a> {
    /// The answers of a run at these times, which are sorted.
    pub(super) fn new(run: &RunDirectory, times_s: Rows<'a, f64>) -> Self {
        let end_s = run.end_s();
        // After an early end, fewer and fewer were waiting.
        let seen = times_s.partition_point(|at_s| run.manifest.interrupted.is_none() || *at_s <= end_s);
        let sorted_s = times_s.slice(0..seen);
        Self { sorted_s, end_s: sorted_s.last().map_or(end_s, |last_s| last_s.max(end_s)) }
    }

    /// The longest gap that overlaps a time. Only its part before `to_s` decides which one that is.
    pub(super) fn longest_gap(&self, from_s: f64, to_s: f64) -> Gap {
        let first = self.sorted_s.partition_point(|at_s| *at_s <= from_s);
        let mut longest = Gap { from_s, to_s: from_s, open_ended: false };
        let mut longest_s = 0.0;
        let mut last_s = self.sorted_s.slice(0..first).last().unwrap_or(0.0);
        for next_s in self.sorted_s.skip(first).iter().map(Some).chain([None]) {
            let gap =
                Gap { from_s: last_s, to_s: next_s.unwrap_or(self.end_s), open_ended: next_s.is_none() };
            if gap.to_s.min(to_s) - last_s > longest_s {
                longest = gap;
                longest_s = gap.to_s.min(to_s) - last_s;
            }
            last_s = gap.to_s;
            if last_s >= to_s {
                break;
            }
        }
        longest
    }
}

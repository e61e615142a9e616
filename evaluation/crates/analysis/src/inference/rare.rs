//! Tests for events that are too rare for a ratio.

use statrs::distribution::{DiscreteCDF as _, Hypergeometric};

/// The probability that `head` or more of the runs in which something happened are on the second of two sides with so many
/// `runs` each, if it is equally frequent on both (Fisher, "Statistical Methods for Research Workers", 1934).
pub fn more_runs(base: usize, head: usize, runs: usize) -> f64 {
    let Some(fewer) = head.checked_sub(1) else { return 1.0 };
    let (all, happened, drawn) = (2 * runs as u64, (base + head) as u64, runs as u64);
    Hypergeometric::new(all, happened, drawn).map_or(1.0, |those| those.sf(fewer as u64))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_happens_in_all_runs_of_one_side_is_no_chance() {
        // One of as many ways as there are to choose 12 of 24.
        for (base, head, p) in [(0, 12, 1.0 / 2_704_156.0), (0, 1, 0.5), (12, 12, 1.0), (3, 0, 1.0)] {
            let found = more_runs(base, head, 12);
            assert!((found - p).abs() < 1e-9, "{base} {head}: {found}");
        }
    }
}

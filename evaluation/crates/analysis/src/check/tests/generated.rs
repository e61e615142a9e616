//! Whatever a real directory answers is right.

use evaluation_synthetic::generated::{self, HistoryPlan};

use super::*;

const PLAN: HistoryPlan = HistoryPlan {
    seed: 0,
    operations: 6_000,
    users: 14,
    overlap: 5,
    unknown_one_in: 60,
    nodes: 3,
    founders_leave: false,
};

#[test]
fn what_a_directory_answers_passes_every_check() {
    for seed in 1..=6 {
        for report in run_all(&generated::run(HistoryPlan { seed, ..PLAN })) {
            let (check, effort) = (report.check, &report.effort);
            assert_eq!(report.result, CheckResult::Pass, "seed {seed}: {check:?}: {effort:?}");
            // Nobody has an image to themselves, as in a story.
            let is_examined = report.operations > 0 || check == HistoryCheck::Stories;
            assert!(is_examined, "seed {seed}: {check:?}: {effort:?}");
        }
    }
}

/// Many operations at a time, many answers that never come, few or many users, and groups that end: much cannot be decided
/// then, and nothing is wrong.
#[test]
fn a_directory_that_is_hard_to_follow_is_accused_of_nothing() {
    let seeds = std::env::var("SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(24);
    let mut accused = Vec::new();
    for seed in 1..=seeds {
        let plan = HistoryPlan {
            seed,
            operations: 1_500,
            users: [5, 14, 40][seed as usize % 3],
            overlap: [3, 12, 40][seed as usize / 3 % 3],
            unknown_one_in: [6, 30][seed as usize % 2],
            founders_leave: seed % 4 > 0,
            ..PLAN
        };
        for CheckReport { check, result, .. } in run_all(&generated::run(plan)) {
            if let CheckResult::Fail { examples, .. } = result {
                accused.push(format!("{plan:?}: {check:?}: {}", examples[0]));
            }
        }
    }
    assert!(accused.is_empty(), "{} times:\n{}", accused.len(), accused.join("\n"));
}

//! Counts the results of seeds, and puts them into words.

use std::path::{Path, PathBuf};

use evaluation_analysis::verdict::Verdict;
use serde::Serialize;

use super::{Finding, SeedResult};

/// How many broken seeds are listed besides the first, and how many undecided ones.
const LISTED: usize = 100;

/// The result of all seeds so far. Its size does not grow with their number.
#[derive(Debug, Default, Serialize)]
pub(super) struct Summary {
    /// How many were run. They are consecutive.
    pub(super) seeds: u64,
    /// How long that took.
    pub(super) seconds: f64,
    /// Whether a signal or an error has kept further seeds from being run.
    pub(super) interrupted: bool,
    /// The operations of all seeds.
    operations: usize,
    /// The faults of all seeds.
    faults: usize,
    /// How many broke an invariant.
    pub(super) broken: u64,
    /// In how many of them a check found that. In the others, the run could not be carried out as planned.
    by_checks: u64,
    /// In how many seeds nothing was broken, but a check could not examine everything.
    undecided: u64,
    /// The first seed in which a check found something, or else the first that is broken.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) first: Option<Broken>,
    /// Further broken ones, up to [`LISTED`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    others: Vec<SeedResult>,
    /// The first undecided ones, up to [`LISTED`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    undecided_seeds: Vec<SeedResult>,
}

/// A seed that breaks an invariant.
#[derive(Debug, Serialize)]
pub(super) struct Broken {
    #[serde(flatten)]
    pub(super) result: SeedResult,
    /// Where it is kept.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) kept: Option<Kept>,
}

/// The run directory of a seed.
#[derive(Debug, Serialize)]
pub(super) struct Kept {
    pub(super) run: PathBuf,
    /// The smallest number of faults that still breaks an invariant.
    pub(super) faults: usize,
    /// The scenario with only these faults.
    pub(super) least: PathBuf,
}

impl Summary {
    /// Counts the next seed.
    pub(super) fn add(&mut self, result: SeedResult) {
        self.seeds += 1;
        self.operations += result.operations;
        self.faults += result.faults;
        if result.is_broken() {
            self.add_broken(result);
        } else if !result.undecided.is_empty() {
            self.undecided += 1;
            self.undecided_seeds.push(result);
            self.undecided_seeds.truncate(LISTED);
        }
    }

    fn add_broken(&mut self, result: SeedResult) {
        let by_a_check = !result.findings.iter().all(Finding::is_of_run);
        // The finding of a check is more informative than a node that did not start.
        if self.first.is_none() || (by_a_check && self.by_checks == 0) {
            let earlier = self.first.replace(Broken { result, kept: None });
            self.others.splice(..0, earlier.map(|earlier| earlier.result));
        } else {
            self.others.push(result);
        }
        self.others.truncate(LISTED);
        self.broken += 1;
        self.by_checks += u64::from(by_a_check);
    }

    /// Seeds only pass if they were not interrupted, and at least one of them was examined completely.
    pub(super) fn verdict(&self) -> Verdict {
        Verdict::of(self.broken > 0, self.interrupted || self.undecided == self.seeds)
    }

    /// The result for a terminal. `scenario` is the file that was run, with these flags.
    pub(super) fn in_words(&self, scenario: Option<&Path>, liveness: bool, drawing: Option<&str>) -> String {
        let Self { seeds, seconds, operations, faults, broken, undecided, .. } = self;
        let rate = *seeds as f64 * 60.0 / seconds.max(0.001);
        let mut text = format!("{seeds} seeds in {seconds:.0} s, {rate:.0} a minute: {broken} broken\n");
        text += &format!("{operations} operations, {faults} faults\n");
        if self.interrupted {
            text += "interrupted: the remaining seeds were not run\n";
        }
        if *undecided > 0 {
            let named = |one: &SeedResult| format!("{} ({})", one.seed, one.undecided.join(", "));
            let listed = list(self.undecided_seeds.iter().map(named).collect(), *undecided);
            text += &format!("seeds in which a check could not examine everything: {listed}\n");
        }
        let Some(Broken { result, kept }) = &self.first else { return text };
        text += &result.in_words();
        if *broken > 1 {
            let listed = list(self.others.iter().map(|other| other.seed.to_string()).collect(), broken - 1);
            text += &format!("other broken seeds: {listed}\n");
        }
        // `run` neither checks liveness nor varies the load.
        let seed = format!("--seed {}{}", result.seed, if liveness { " --liveness" } else { "" });
        let scenario = scenario.map(|path| format!(" {}", path.display())).unwrap_or_default();
        let again = match (liveness, drawing) {
            (_, Some(flag)) => format!("evaluation simulate{scenario} {seed} {flag}"),
            (true, None) => format!("evaluation simulate{scenario} {seed}"),
            (false, None) => format!("evaluation run{scenario} --driver simulated {seed}"),
        };
        let from_scratch = format!("again, with the same options: {again}\n");
        let Some(Kept { run, faults, least }) = kept else {
            return text + &from_scratch;
        };
        let drawn = run.join("scenario.toml");
        text += &match liveness {
            // Only the flag that draws a backlog checks it.
            _ if result.findings.iter().any(|finding| finding.by == super::backlog::NAME) => from_scratch,
            true => format!("again: evaluation simulate {} {seed}\n", drawn.display()),
            false => format!("again: evaluation run {}\n", drawn.display()),
        };
        text += &format!("run directory: {}\n", run.display());
        text + &format!("{faults} of {} faults are enough: {}\n", result.faults, least.display())
    }
}

/// Lists the first of `all` items, and says how many are left out.
fn list(items: Vec<String>, all: u64) -> String {
    match all - items.len() as u64 {
        0 => items.join(", "),
        more => format!("{} and {more} more", items.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn good(seed: u64) -> SeedResult {
        SeedResult { findings: Vec::new(), ..SeedResult::nothing(seed, String::new()) }
    }

    fn undecided(seed: u64) -> SeedResult {
        SeedResult { undecided: vec!["quota".to_owned()], ..good(seed) }
    }

    fn broken(seed: u64, by: &str) -> SeedResult {
        let finding = Finding {
            by: by.to_owned(),
            violations: 1,
            example: "so it is".to_owned(),
            signature: by.to_owned(),
        };
        SeedResult { findings: vec![finding], ..good(seed) }
    }

    fn of(seeds: impl IntoIterator<Item = SeedResult>) -> Summary {
        let mut summary = Summary::default();
        seeds.into_iter().for_each(|result| summary.add(result));
        summary
    }

    #[test]
    fn seeds_do_not_pass_unless_something_was_seen() {
        assert_eq!(of([]).verdict(), Verdict::Inconclusive);
        assert_eq!(of([undecided(1)]).verdict(), Verdict::Inconclusive);
        assert_eq!(Summary { interrupted: true, ..of([good(1)]) }.verdict(), Verdict::Inconclusive);
        assert_eq!(of([undecided(1), good(2)]).verdict(), Verdict::Pass);
        assert_eq!(Summary { interrupted: true, ..of([broken(1, "quota")]) }.verdict(), Verdict::Fail);
    }

    #[test]
    fn the_first_finding_of_a_check_is_shown_and_other_seeds_are_listed() {
        let seeds =
            [broken(1, "run"), undecided(2), broken(3, "run"), broken(4, "inbox"), broken(5, "quota")];
        let text = of(seeds).in_words(None, false, None);
        for line in
            ["seed 4: inbox (1): so it is\n", "other broken seeds: 1, 3, 5\n", "everything: 2 (quota)\n"]
        {
            assert!(text.contains(line), "{text}");
        }
    }

    #[test]
    fn the_command_that_repeats_a_seed_checks_liveness_and_varies_the_load_once() {
        let mut summary = of([broken(4, "liveness")]);
        let text = summary.in_words(Some(Path::new("a.toml")), true, Some("--vary-load"));
        assert!(text.contains("evaluation simulate a.toml --seed 4 --liveness --vary-load\n"), "{text}");
        summary.first.as_mut().unwrap().kept = Some(Kept { run: "b".into(), faults: 0, least: "c".into() });
        let text = summary.in_words(Some(Path::new("a.toml")), true, Some("--vary-load"));
        assert!(text.contains("evaluation simulate b/scenario.toml --seed 4 --liveness\n"), "{text}");
    }

    #[test]
    fn long_lists_say_how_many_seeds_they_leave_out() {
        let summary = of((1..=300).map(|seed| broken(seed, "quota")).chain((301..=450).map(undecided)));
        let text = summary.in_words(None, false, None);
        assert!(
            text.contains(" 101 and 199 more\n") && text.contains(" 400 (quota) and 50 more\n"),
            "{text}"
        );
    }
}

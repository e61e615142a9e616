//! One simulation, from its start to the verdict.

use std::{
    fs, io,
    os::unix::process::parent_id,
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};

use anyhow::Context as _;
use clap::Args;
use evaluation_analysis::findings::{checks, violation};
use loadgen_cli::{Reseed, simulate};
use loadgen_console as console;
use loadgen_record::{
    interruption::Interruption,
    read::{RunDirectory, escape},
};
use loadgen_run::RunOptions;
use loadgen_scenario::{Driver, Scenario};
use serde::{Deserialize, Serialize};

use super::{
    backlog,
    liveness::{self, Liveness},
};
use crate::child;

/// The command line of the hidden subcommand that runs one seed.
#[derive(Debug, Args)]
pub struct SeedArgs {
    /// The scenario file.
    scenario: PathBuf,
    /// The seed to run.
    seed: u64,
    /// The folder for the recordings. It is removed at the end.
    out: PathBuf,
    /// The process that has started this one. This one ends with it.
    #[arg(long, value_name = "PID")]
    parent: Option<u32>,
    /// Check liveness, too.
    #[arg(long)]
    liveness: bool,
    /// Check that every node has caught up by the end of the load.
    #[arg(long)]
    catch_up: bool,
}

/// The result of a seed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeedResult {
    /// The seed that was run.
    pub seed: u64,
    /// BLAKE3 of the history, which is the same each time.
    pub history: String,
    /// How many operations there were.
    pub operations: usize,
    /// The number of faults that were scheduled.
    pub faults: usize,
    /// The broken invariants; empty if there are none.
    pub findings: Vec<Finding>,
    /// The checks that could not examine everything.
    pub undecided: Vec<String>,
}

impl SeedResult {
    /// Adds a finding if the same seed gave another history or verdict when it was run again. The examples of a check may
    /// differ, because it runs outside the simulation.
    pub(super) fn compare(&mut self, again: &Self) {
        let outcome = |result: &Self| (result.history.clone(), result.findings.is_empty());
        if outcome(self) != outcome(again) {
            let message = "the same seed gave another history or verdict when it was run again";
            self.findings.push(Finding::of_run("not_repeatable".to_owned(), message.to_owned()));
        }
    }

    /// Whether something was found.
    pub(super) fn is_broken(&self) -> bool {
        !self.findings.is_empty()
    }

    /// Whether a check that found something in `other` has found something here, too. If only the run failed there, it has
    /// to fail here in the same way.
    pub(super) fn is_broken_like(&self, other: &Self) -> bool {
        let mut checks = other.findings.iter().filter(|finding| !finding.is_of_run()).peekable();
        if checks.peek().is_some() {
            return checks
                .any(|check| self.findings.iter().any(|finding| finding.signature == check.signature));
        }
        let first = other.findings.first();
        first.is_some_and(|first| self.findings.iter().any(|finding| finding.signature == first.signature))
    }

    /// A line for each finding.
    pub(super) fn in_words(&self) -> String {
        let line = |Finding { by, violations, example, .. }: &Finding| {
            format!("seed {}: {by} ({violations}): {}\n", self.seed, escape::line(example))
        };
        self.findings.iter().map(line).collect()
    }

    /// A seed that has not ended within this real time.
    pub(super) fn hung(seed: u64, limit: Duration) -> Self {
        let text =
            format!("the simulation hangs: it has not ended after {}", humantime::format_duration(limit));
        Self::only(seed, Finding::of_run(HANG.to_owned(), text))
    }

    /// Whether it would never end if it were run again.
    pub(super) fn hangs(&self) -> bool {
        self.findings.iter().any(|finding| finding.signature == HANG)
    }

    /// A seed that could not be run for this reason.
    pub(super) fn nothing(seed: u64, reason: String) -> Self {
        Self::only(seed, Finding::of_run(signature("error", &reason), reason))
    }

    fn only(seed: u64, finding: Finding) -> Self {
        let findings = vec![finding];
        Self { seed, history: String::new(), operations: 0, faults: 0, findings, undecided: Vec::new() }
    }
}

/// Used instead of the name of a check.
const OF_RUN: &str = "run";
/// The signature of a simulation that does not end.
const HANG: &str = "hang";

/// The signature of a failed run. The message tells panics and errors apart. Its numbers do not count: those of faults and
/// nodes change when a fault is removed.
fn signature(cause: &str, message: &str) -> String {
    let words = Vec::from_iter(message.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty()));
    format!("{cause}/{}", words.join(" "))
}

/// Something that is wrong.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// The check that found it, or `run`, if the run could not be carried out as planned.
    pub by: String,
    /// The number of violations.
    pub violations: u64,
    /// The first violation, in words.
    pub example: String,
    /// Equal for two occurrences of the same failure.
    #[serde(default)]
    pub signature: String,
}

impl Finding {
    /// Says that a run was not carried out as planned. In a simulation, only the cluster can be the reason.
    fn of_run(signature: String, example: String) -> Self {
        Self { by: OF_RUN.to_owned(), violations: 1, example, signature }
    }

    /// The first interruption is the likely cause of the others.
    fn of_interruptions(interruptions: &[Interruption], example: String) -> Option<Self> {
        interruptions
            .first()
            .map(|first| Self::of_run(signature(&first.cause.name(), &first.detail), example))
    }

    /// A violation of a check that only simulations have.
    fn of_check(name: &str, violations: u64, example: String) -> Self {
        Self { by: name.to_owned(), violations, example, signature: name.to_owned() }
    }

    /// Whether no check found this.
    pub fn is_of_run(&self) -> bool {
        self.by == OF_RUN
    }
}

/// Runs a seed, and prints [`SeedResult`] as a line of JSON.
///
/// # Errors
/// If the scenario cannot be read, this machine has no room for the recordings, or the result cannot be printed.
pub fn run_seed(args: &SeedArgs, reseed: Option<Reseed>) -> anyhow::Result<ExitCode> {
    child::reply(run_and_clean_up(args, reseed))
}

fn run_and_clean_up(args: &SeedArgs, reseed: Option<Reseed>) -> anyhow::Result<SeedResult> {
    // A simulation that hangs would otherwise keep a processor busy for ever.
    #[cfg(target_os = "linux")]
    rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))?;
    anyhow::ensure!(args.parent.is_none_or(|parent| parent == parent_id()), "this seed was cancelled");
    let mut scenario = Scenario { seed: args.seed, ..Scenario::load(&args.scenario)? };
    scenario.cluster.driver = Driver::Simulated;
    let result = judge(scenario, args, reseed);
    let can_write = if result.is_broken() { try_to_write(&args.out) } else { Ok(()) };
    // Whoever made the folder removes it in the end, too.
    let _ = fs::remove_dir_all(&args.out);
    can_write.with_context(|| args.out.display().to_string())?;
    Ok(result)
}

/// Fails if the real disk is full. That breaks a run in many ways, none of which is the fault of its simulation.
fn try_to_write(folder: &Path) -> io::Result<()> {
    fs::write(folder.join("room"), vec![1; 1 << 20])
}

fn judge(scenario: Scenario, args: &SeedArgs, reseed: Option<Reseed>) -> SeedResult {
    let seed = scenario.seed;
    let options = RunOptions {
        // No check reads them.
        latencies: false,
        ..RunOptions::new(scenario, "seed".to_owned(), args.out.clone(), PathBuf::new())
    };
    let run = simulate(options, reseed).and_then(|folder| Ok(RunDirectory::open(&folder)?));
    match run {
        Ok(run) => examine(&run, args),
        Err(error) => SeedResult::nothing(seed, console::sentence(&error)),
    }
}

fn examine(run: &RunDirectory, args: &SeedArgs) -> SeedResult {
    let reports = evaluation_analysis::check::run_all(run);
    let mut findings =
        Vec::from_iter(checks::violations(run, &[], &reports).iter().map(violation).map(|found| Finding {
            by: found.rule.name().to_owned(),
            signature: found.signature(),
            violations: found.violations,
            example: found.evidence.into_iter().next().unwrap_or_default(),
        }));
    let mut undecided =
        Vec::from_iter(checks::open(run, &reports).iter().map(|(check, _)| check.name().to_owned()));
    match args.liveness.then(|| liveness::check(&run.scenario, &run.events, &run.history.operations)) {
        Some(Liveness::Violated(violations, example)) => {
            findings.push(Finding::of_check(liveness::NAME, violations, example));
        }
        Some(Liveness::Undecided) => undecided.push(liveness::NAME.to_owned()),
        Some(Liveness::Holds) | None => {}
    }
    if args.catch_up {
        let laggards = backlog::laggards(&run.scenario, &run.nodes);
        let violations = laggards.len() as u64;
        findings.extend(
            laggards.into_iter().next().map(|example| Finding::of_check(backlog::NAME, violations, example)),
        );
    }
    let silent = run.readback.iter().flat_map(|readback| &readback.silent);
    let silent = silent.map(|(node, why)| {
        Finding::of_run(signature("not_serving", why), format!("n{node} does not answer at the end: {why}"))
    });
    let interrupted = run.manifest.interrupted.clone().unwrap_or_default();
    findings.extend(
        Finding::of_interruptions(&run.manifest.interruptions, interrupted).into_iter().chain(silent),
    );
    SeedResult {
        seed: run.scenario.seed,
        history: run
            .manifest
            .history
            .as_ref()
            .map(|history| history.whole.blake3.clone())
            .unwrap_or_default(),
        operations: run.history.operations.len(),
        faults: run.scenario.faults.len(),
        findings,
        undecided,
    }
}

#[cfg(test)]
mod tests {
    use loadgen_record::interruption::Cause;

    use super::*;

    fn result(history: &str) -> SeedResult {
        SeedResult {
            history: history.to_owned(),
            findings: Vec::new(),
            ..SeedResult::nothing(7, String::new())
        }
    }

    #[test]
    fn fewer_faults_have_to_break_the_same_check() {
        let broken = |by: &[&str]| {
            let finding = |by: &&str| Finding::of_check(by, 1, String::new());
            SeedResult { findings: by.iter().map(finding).collect(), ..result("aa") }
        };
        let original = broken(&["quota", OF_RUN]);
        assert!(broken(&["inbox", "quota"]).is_broken_like(&original));
        assert!(!broken(&["inbox", OF_RUN]).is_broken_like(&original));
        assert!(!broken(&[]).is_broken_like(&broken(&[OF_RUN])));
    }

    #[test]
    fn fewer_faults_have_to_make_the_run_fail_in_the_same_way() {
        let failed = |reasons: &str| {
            let all =
                Vec::from_iter(reasons.split("; ").map(|why| Interruption::new(Cause::FaultFailed, why)));
            SeedResult::only(7, Finding::of_interruptions(&all, reasons.to_owned()).unwrap())
        };
        let original = failed("fault 3: n2 does not start; fault 4: there was no leader");
        assert!(failed("fault 0: n1 does not start").is_broken_like(&original));
        assert!(!failed("fault 0: there was no leader").is_broken_like(&original));
        assert!(!SeedResult::hung(7, Duration::from_secs(300)).is_broken_like(&original));
    }

    #[test]
    fn a_seed_that_does_not_repeat_itself_is_broken() {
        let mut first = result("aa");
        first.compare(&result("aa"));
        assert_eq!(first, result("aa"));
        first.compare(&result("ab"));
        assert!(first.findings.iter().any(Finding::is_of_run), "{first:?}");
    }
}

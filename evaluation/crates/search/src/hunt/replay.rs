//! Repeats a finding until it occurs again, or until enough runs have passed to call it fixed.

use std::{
    fmt,
    path::{Path, PathBuf},
    process::ExitCode,
    time::{Duration, Instant},
};

use clap::Args;

use crate::batch::{LEAST, Runs, parse_limit};
use evaluation_report::{file, terminal::Detail};
use loadgen_judge::search;
use loadgen_record::{quantity::counted, read::escape};
use loadgen_run::atomicity::{Broken, Order, Probed};
use loadgen_scenario::{Accepted, Fault, Reproduces, Scenario};
use serde::Serialize;

use crate::hunt::{
    args::CommonArgs,
    error::{HuntError, Result},
    findings::Findings,
    jobs::Jobs,
    output::Conclusion,
    pool::{Pool, STOPPED},
    probe_report, probes,
};

/// How likely it may be that a bug which is still there passes all runs.
const RISK: f64 = 0.05;
/// Another machine may fail less often than the one on which the rate was measured.
const MIN_RUNS: u32 = 5;

/// The command line of `evaluation replay`.
#[derive(Debug, Args)]
#[command(mut_arg("file", |file| file.required(true).help("The least.toml of a finding, or its run directory")))]
pub struct ReplayArgs {
    /// How many runs must pass. By default, so many that a bug at its measured rate would show with 95 % probability.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    runs: Option<u32>,
    /// Start no run after this time.
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = parse_limit)]
    time_limit: Duration,
    #[command(flatten)]
    common: CommonArgs,
}

impl ReplayArgs {
    /// Whether it uses the Docker driver.
    pub fn uses_docker(&self) -> bool {
        self.common.run.scenario.uses_docker()
    }

    /// The JUnit file that it is to write.
    pub fn junit(&self) -> Option<&Path> {
        self.common.junit.as_deref()
    }
}

/// What the runs have shown.
#[derive(Debug, Default, Serialize)]
struct Replay {
    /// What the hunt found.
    finding: Option<Reproduces>,
    needed: u32,
    passed: u32,
    undecided: u32,
    /// Why the last undecided run was.
    undecided_reason: Option<String>,
    /// That of the failure, which may be another than the hunt's.
    signature: Option<String>,
    /// The directory of the failing run.
    folder: Option<PathBuf>,
    /// A violation that may not be the system's. No later run clears it.
    doubt: Option<String>,
    /// The failure, if a probe has found it.
    #[serde(skip_serializing_if = "Option::is_none")]
    probe: Option<Broken>,
    /// What the last probes have covered, if they found nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    probes: Option<Probed>,
}

/// How many runs must pass. The rate is itself uncertain, so this applies Laplace's rule of succession to each run.
pub(crate) fn needed(failed: u32, runs: u32) -> u32 {
    let (mut all_pass, mut count) = (1.0, 0);
    while all_pass > RISK + 1e-9 {
        all_pass *= f64::from(runs - failed + count + 1) / f64::from(runs + count + 2);
        count += 1;
    }
    count.max(MIN_RUNS)
}

/// Repeats a scenario, and prints the result.
///
/// # Errors
/// If the scenario cannot be run on this machine, or the result cannot be written.
pub fn replay(mut args: ReplayArgs, detail: Detail) -> Result<ExitCode, HuntError> {
    args.common.check()?;
    if let Some(folder) = args.common.run.scenario.file.as_mut().filter(|path| path.is_dir()) {
        folder.push(LEAST);
    }
    let (scenario, hunt, _) = args.common.run.scenario.scenario_for_hunt()?;
    // Otherwise, the first request would only tell after the system has started.
    let needed_secrets = evaluation_report::secret_variables(&scenario.to_toml()).into_iter();
    let missing = Vec::from_iter(needed_secrets.filter(|name| std::env::var_os(name).is_none()));
    if !missing.is_empty() {
        return Err(HuntError::MissingSecrets(missing));
    }
    let (failed, runs) = hunt.finding.as_ref().map_or((0, 0), |finding| (finding.failed, finding.runs));
    let mut replay = Replay {
        finding: hunt.finding,
        needed: args.runs.unwrap_or(needed(failed, runs)),
        ..Replay::default()
    };
    let pool = Pool::new(&args.common.run)?;
    match replay.finding.clone().filter(|finding| finding.request.is_some()) {
        Some(finding) => pool.block_on(replay.probe(&args, &scenario, finding, hunt.accept, &pool))?,
        None => pool.block_on(replay.run(&args, &scenario, &Findings::new(hunt.accept), &pool))?,
    }
    let Replay { passed, needed, undecided, .. } = replay;
    let stopped = pool.is_interrupted.get().then(|| STOPPED.to_owned());
    let futile = || match replay.is_probe() {
        true => replay.undecided_reason.clone(),
        false => replay.is_futile().then(|| format!("{undecided} runs were undecided")),
    };
    let given_up = stopped.or_else(futile);
    let (failure, doubt) = (replay.signature.as_deref(), replay.doubt.as_deref());
    let (verdict, reason) = search::Replay { failure, doubt, passed, needed, given_up }.verdict();
    let success = format!("the finding did not occur in {}", counted(passed.into(), "run"));
    let failure = replay.folder.as_deref().zip(replay.signature.as_deref()).filter(|_| !replay.is_probe());
    Conclusion { verdict, reason, success, failure, cases: Vec::new() }.print(
        &args.common,
        ("replay", &replay),
        detail,
    )
}

impl Replay {
    fn is_probe(&self) -> bool {
        self.finding.as_ref().is_some_and(|finding| finding.request.is_some())
    }

    /// A fix may have moved the call of the finding, so it has to pass all probes of the request. These do not depend on luck.
    async fn probe(
        &mut self,
        args: &ReplayArgs,
        scenario: &Scenario,
        Reproduces { request, probe: first, .. }: Reproduces,
        accept: Vec<Accepted>,
        pool: &Pool,
    ) -> Result<()> {
        self.needed = args.runs.unwrap_or(1);
        let order = Order { time_limit: args.time_limit, accept, request, first, ..Order::default() };
        while self.passed < self.needed {
            let mut summary = probes::make(&args.common.run, scenario, &order, pool).await?;
            if let Some(entry) = summary.findings.failures().next() {
                (self.signature, self.folder) = (Some(entry.signature.clone()), entry.folder.clone());
                self.probe.clone_from(&entry.probe);
                break;
            }
            let Some(probed) = summary.probes.take() else { break };
            let doubts = probed.broken.iter().filter(|one| one.runs > 1).map(Broken::text);
            self.doubt = doubts.map(|text| format!("only once, {text}")).next();
            let is_whole = probed.probes > 0 && probed.left == 0 && !probed.is_cut_short;
            self.undecided_reason = probed.unchecked.first().filter(|_| !is_whole).cloned();
            self.probes = Some(probed);
            if !is_whole || self.doubt.is_some() {
                self.undecided += 1;
                break;
            }
            self.passed += 1;
        }
        Ok(())
    }

    fn is_futile(&self) -> bool {
        self.undecided >= MIN_RUNS + 2 * self.passed
    }

    async fn run(
        &mut self,
        args: &ReplayArgs,
        scenario: &Scenario,
        known: &Findings,
        pool: &Pool,
    ) -> Result<()> {
        let mut jobs = Jobs::new(args.common.jobs, scenario);
        let mut progress = pool.progress();
        let wanted = self.finding.as_ref().map(|finding| finding.signature.clone());
        // An earlier fault may violate another rule for data.
        let mut rules = scenario.cluster.data_rules().iter();
        pool.keeps_going.set(rules.any(|rule| Some(rule.signature()) == wanted));
        pool.tolerated.replace(known.tolerated());
        pool.tolerated_after.replace(known.tolerated_after());
        let began = Instant::now();
        let mut runs = Runs::default();
        let mut scenario = scenario.clone();
        // Only a hunt warms a system up above the rate at which it then tests it.
        let is_aged = wanted.is_some()
            && matches!(scenario.load.stages[..], [.., aging, last] if aging.warmup && aging.rate_to > last.rate_to);
        let run = |scenario: Scenario| async move { pool.run(&scenario, is_aged, None).await };
        let result = loop {
            let begin = |running: usize| {
                progress.show(format!(
                    "{} of {} runs passed, {} undecided; {running} running",
                    self.passed, self.needed, self.undecided
                ));
                // The first run does `node.prepare`.
                let has_room =
                    if self.passed + self.undecided == 0 { running == 0 } else { jobs.has_room(running) };
                let is_needed = self.passed + (running as u32) < self.needed && !self.is_futile();
                let has_time = began.elapsed() < args.time_limit && !pool.is_interrupted.get();
                (has_room && is_needed && has_time).then(|| run(scenario.clone()))
            };
            let mut run = match runs.next(begin).await {
                Some(Ok(Some(run))) => run,
                Some(Err(error)) => break Err(error),
                None | Some(Ok(None)) => break Ok(()),
            };
            pool.is_prepared.set(!jobs.is_serial());
            known.uncover(&mut run.outcome, &scenario.faults);
            let outcome = &run.outcome;
            let same = wanted.as_ref().and_then(|signature| outcome.find(signature));
            let other =
                outcome.findings.iter().find(|one| known.reason(one, outcome, &scenario.faults).is_none());
            if let Some(finding) = same.or(other) {
                self.signature = Some(finding.signature.clone());
                break run.keep(&args.common.run.output, "").map(|folder| self.folder = Some(folder));
            }
            let mut doubt = outcome.undecided.clone().or_else(|| outcome.fault_error.clone());
            let violation = outcome.doubts.iter().find(|one| !one.is_lateness);
            self.doubt = self.doubt.take().or_else(|| Some(violation?.text.clone()));
            if outcome.injected < scenario.faults.len()
                && let Some(stage) = scenario.load.stages.last_mut()
            {
                doubt.get_or_insert_with(|| "the load ended before the last fault".to_owned());
                stage.length += Duration::from_secs(2 + stage.length.as_secs() / 4);
            }
            if outcome.missed_crash_point {
                doubt = Some(after_miss(&mut scenario.faults).to_owned());
            }
            if doubt.is_some() {
                self.undecided += 1;
                self.undecided_reason = doubt;
            } else {
                self.passed += 1;
            }
        };
        pool.drain(runs).await;
        result
    }
}

/// Lets faults hit their calls wherever these now are in their transactions, and says what has happened.
fn after_miss(faults: &mut [Fault]) -> &'static str {
    let mut reason = "a fault missed its crash point";
    for Fault { kind, .. } in faults.iter_mut().filter(|fault| fault.kind.crash_point().call().is_some()) {
        let mut point = kind.crash_point().clone();
        reason = match point.previous.take() {
            Some(_) => "a call did not follow the same statement as before, so later runs ignore `previous`",
            None => "the call of a fault did not come; if your fix has removed it, hunt again",
        };
        *kind = kind.at_crash_point(point).unwrap_or_else(|| kind.clone());
    }
    reason
}

impl fmt::Display for Replay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut row = |label: &str, text: &str| writeln!(f, "{label:<11} {}", escape::line(text));
        let Self { passed, undecided, needed, .. } = self;
        let failed = u8::from(self.signature.is_some());
        row(
            "replay",
            &format!("{failed} failed, {passed} passed, {undecided} undecided; a fix has to pass {needed}"),
        )?;
        if let Some(Reproduces { signature, failed, runs, .. }) = &self.finding {
            let rate = (*runs > 0).then(|| format!(", which the hunt reproduced in {failed} of {runs}"));
            row("looked for", &format!("{signature}{}", rate.unwrap_or_default()))?;
            if let Some(other) = self.signature.as_ref().filter(|other| *other != signature) {
                row("but found", other)?;
            }
        }
        if let Some((broken, folder)) = self.probe.as_ref().zip(self.folder.as_ref()) {
            row("finding", &broken.text())?;
            probe_report::lines(broken).iter().try_for_each(|line| row("", line))?;
            row("report", &folder.join(file::MARKDOWN).display().to_string())?;
        }
        self.probes.iter().flat_map(probe_report::remarks).try_for_each(|(label, text)| row(label, &text))?;
        self.undecided_reason.iter().try_for_each(|why| row("undecided", why))
    }
}

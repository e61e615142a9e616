//! Makes the [control](loadgen_judge::control) of a run.

use std::{collections::BTreeMap, fs, path::Path, time::Duration};

use evaluation_analysis::{failover, findings, limit};
use loadgen_console as console;
use loadgen_judge::{Finding, control};
use loadgen_record::{file, read::RunDirectory};
use loadgen_run::{Retention, RunOptions, WatchOptions, live::DisplayMode};
use loadgen_scenario::{Driver, Scenario};

use crate::{Failure, Recorded, Reseed, execute};

const NO_COPY: &str = "nodes that were already running have no fresh copy for a control without faults";

/// Whether age or load may change a system in ways that Veil does not know.
pub fn may_need_control(scenario: &Scenario) -> bool {
    scenario.cluster.user_system().is_some() && scenario.cluster.driver != Driver::Simulated
}

/// How long the control of a run with these findings has to be, s; `None` if it has a failure that no control can change.
pub fn length_of_control(run: &RunDirectory, findings: &[&Finding], exits_s: Option<f64>) -> Option<f64> {
    let (open, others): (Vec<&Finding>, _) =
        findings.iter().copied().partition(|one| control::applies_to(one, &run.scenario));
    let lengths = open.iter().map(|one| control::length_for(one, run)).chain(exits_s);
    lengths.reduce(f64::max).filter(|_| !others.iter().any(|one| one.is_failure()))
}

/// Like [`execute`], and adds a control if the verdict depends on one.
///
/// # Errors
/// When there is nothing to judge.
pub fn execute_with_control(options: RunOptions, reseed: Option<Reseed>) -> Result<Recorded, Failure> {
    let recorded = execute(options.clone(), reseed)?;
    let has_faults = !options.scenario.faults.is_empty() || options.scenario.chaos.is_some();
    if recorded.stopped || !has_faults || !may_need_control(&options.scenario) {
        return Ok(recorded);
    }
    // The caller reports a directory that cannot be read.
    let Ok(run) = RunDirectory::open_lean(&recorded.folder) else { return Ok(recorded) };
    // The checkers of the history may take long, and run once, for the report.
    let failovers = failover::analyse(&run);
    let found = findings::find(&run, &failovers, &[], &limit::evaluate(&run, &failovers));
    let causes = Vec::from_iter(found.iter().filter(|one| !one.is_consequence(&found)));
    if let Some(length_s) =
        length_of_control(&run, &causes, control::length_for_exits(&run.excused, run.end_s()))
    {
        console::remark(format_args!(
            "running a control without faults for {length_s:.0} s, to see what the load alone does"
        ));
        add_control(options, &run, &recorded.folder, length_s)?;
    }
    Ok(recorded)
}

/// Gives a fresh copy the load of a run for some time, and stores that in the run's `folder`.
///
/// # Errors
/// If the folder cannot be written.
pub fn add_control(
    options: RunOptions,
    run: &RunDirectory,
    folder: &Path,
    length_s: f64,
) -> Result<(), Failure> {
    let is_running = options.nodes.is_some() || options.scenario.cluster.is_running();
    let options = RunOptions {
        scenario: without_faults(
            options.scenario,
            run,
            Duration::from_secs(length_s.ceil() as u64).max(Duration::from_secs(1)),
        ),
        out: folder.to_owned(),
        retention: Retention::Remove,
        watch: WatchOptions { shown: DisplayMode::Not, ..WatchOptions::default() },
        search: None,
        flush: false,
        latencies: false,
        copies_sources: false,
        ..options
    };
    let fail = |why: &str| fs::write(folder.join(file::CONTROL_ERROR), why);
    let stored = match (!is_running).then(|| execute(options, None)) {
        None => fail(NO_COPY),
        Some(Ok(control)) => fs::rename(control.folder, folder.join(file::CONTROL)),
        Some(Err(Failure::Interrupted)) => fail("its control without faults was stopped"),
        Some(Err(Failure::Unusable(error))) => {
            fail(&format!("a control without faults could not be run: {}", console::sentence(&error)))
        }
    };
    stored.map_err(|error| Failure::Unusable(anyhow::Error::from(error).context("cannot store the control")))
}

fn without_faults(mut scenario: Scenario, run: &RunDirectory, length: Duration) -> Scenario {
    (scenario.faults, scenario.chaos, scenario.pass.limits, scenario.pass.implied) = Default::default();
    scenario.cluster.skip_prepare();
    let load = &mut scenario.load;
    load.stages.clone_from(&run.scenario.load.stages);
    load.end_after(length);
    // Trials ask for rare requests more often than the mix does, which may use up their quota.
    if !run.trials.is_empty() && load.flows.is_empty() {
        let mut counts = BTreeMap::<_, u64>::new();
        run.rows().iter().for_each(|one| *counts.entry(one.kind).or_default() += 1);
        for (kind, weight) in load.mix.iter_mut().filter(|(_, weight)| **weight > 0) {
            *weight = 1 + (10_000 * counts.get(kind).unwrap_or(&0) / run.rows().len().max(1) as u64) as u32;
        }
    }
    scenario
}

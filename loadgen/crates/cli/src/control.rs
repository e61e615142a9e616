//! Makes the [control](loadgen_judge::control) of a run.

use std::{fs, path::Path};

use evaluation_analysis::{failover, findings, limit};
use loadgen_console as console;
use loadgen_judge::control;
use loadgen_record::{file, read::RunDirectory};
use loadgen_run::{Retention, RunOptions, WatchOptions, live::DisplayMode};
use loadgen_scenario::{Driver, Scenario};

use crate::{Failure, Recorded, Reseed, execute};

const NO_COPY: &str = "nodes that were already running have no fresh copy for a control without faults";

/// Whether age or load may change a system in ways that Veil does not know.
pub fn may_need_control(scenario: &Scenario) -> bool {
    scenario.cluster.user_system().is_some() && scenario.cluster.driver != Driver::Simulated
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
        control::length(&run, &causes, &found, control::length_for_exits(&run.excused, run.end_s()))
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
        scenario: control::scenario(options.scenario, run, length_s),
        out: folder.to_owned(),
        retention: Retention::Remove,
        watch: WatchOptions { shown: DisplayMode::Not, ..WatchOptions::default() },
        search: None,
        flush: false,
        latencies: false,
        copies_sources: false,
        ..options
    };
    let error_file = folder.join(file::CONTROL_ERROR);
    // The reason stays if this process is killed.
    let why = if is_running { NO_COPY } else { "its control without faults was stopped" };
    let stored =
        fs::write(&error_file, why).and_then(|()| match (!is_running).then(|| execute(options, None)) {
            None | Some(Err(Failure::Interrupted)) => Ok(()),
            Some(Ok(control)) => fs::rename(control.folder, folder.join(file::CONTROL))
                .and_then(|()| fs::remove_file(&error_file)),
            Some(Err(Failure::Unusable(error))) => fs::write(
                &error_file,
                format!("a control without faults could not be run: {}", console::sentence(&error)),
            ),
        });
    stored.map_err(|error| Failure::Unusable(anyhow::Error::from(error).context("cannot store the control")))
}

//! Decides whether a command has to run in a container of its Docker engine.

use std::{os::unix::fs::FileTypeExt as _, path::Path, process::ExitCode};

use loadgen_scenario::{Driver, ScenarioChange, ScenarioText};

use crate::values::set;

/// Whether a scenario has the Docker driver, given the options `--driver` and `--set`. An invalid one has not.
pub fn uses_docker(file: Option<&Path>, driver: Option<Driver>, settings: &[(String, String)]) -> bool {
    uses_docker_after(file, driver, |_| settings.iter().map(|(key, typed)| set(key, typed)).collect())
}

/// The same after any changes to its text.
pub(crate) fn uses_docker_after(
    file: Option<&Path>,
    driver: Option<Driver>,
    changes: impl FnOnce(&ScenarioText) -> Vec<ScenarioChange>,
) -> bool {
    if let Some(driver) = driver {
        return driver == Driver::Docker;
    }
    // A pipe can be read only once.
    let is_pipe = |file: &Path| file == "-" || file.metadata().is_ok_and(|found| found.file_type().is_fifo());
    let text = match file {
        Some(file) if is_pipe(file) => return false,
        file => file.map_or_else(|| Ok(ScenarioText::default()), ScenarioText::open),
    };
    let all = text.map(ScenarioText::with_default_stages).and_then(|text| text.experiment(&changes(&text)));
    all.is_ok_and(|all| all.combinations.iter().any(|one| one.scenario.cluster.driver == Driver::Docker))
}

/// Carries out this process's command line in a container, if the engine's containers cannot be reached from here. Returns its
/// exit code then.
///
/// # Errors
/// If the container cannot be started.
pub fn relocate() -> anyhow::Result<Option<ExitCode>> {
    Ok(crate::runtime()?.block_on(loadgen_drivers::docker::relocate())?)
}

//! The scenarios that are compared, and how each of them is run.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use loadgen_run::describe_machine;
use loadgen_scenario::{Driver, Scenario, ScenarioText};

use crate::{gate::expected, overlay::Facts};

/// A scenario that is run many times, to compare two builds.
#[derive(Debug)]
pub(super) struct RepeatedScenario {
    /// The name of its file, and of its folder.
    pub(super) name: String,
    /// The path of the scenario file.
    pub(super) file: PathBuf,
    /// Replaces the driver in the file.
    driver: Option<Driver>,
    /// The scenario as it will be executed.
    scenario: Scenario,
}

impl RepeatedScenario {
    /// Reads scenarios, and rejects now what cannot be executed, and not after an hour of runs.
    pub(super) fn all(files: &[PathBuf], driver: Option<Driver>) -> anyhow::Result<Vec<Self>> {
        let mut names = BTreeSet::new();
        let plans = files.iter().map(|file| {
            let plan = Self::of(file, driver)?;
            anyhow::ensure!(names.insert(plan.name.clone()), "two scenarios are called {}", plan.name);
            anyhow::Ok(plan)
        });
        plans.collect()
    }

    fn of(file: &Path, driver: Option<Driver>) -> anyhow::Result<Self> {
        let name = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        anyhow::ensure!(file.is_file(), "{}: there is no such scenario", file.display());
        let mut scenario = ScenarioText::open(file)?.experiment(&[])?.only()?;
        scenario.cluster.driver = driver.unwrap_or(scenario.cluster.driver);
        Ok(Self { name, file: file.to_owned(), driver, scenario: scenario.settle()? })
    }

    /// How its nodes are started.
    pub(super) fn driver(&self) -> Driver {
        self.scenario.cluster.driver
    }

    /// The known facts about its runs on this machine, before they are executed.
    pub(super) fn facts(&self) -> Facts {
        expected(&self.scenario, &describe_machine())
    }

    /// The options of `run` for the pair with this number. In a simulation, the same seed would give the same run
    /// again: each pair has one of its own.
    pub(super) fn options(&self, pair: usize) -> Vec<String> {
        let driver = self.driver.map(|driver| format!("--driver={}", driver.name()));
        let seed = (self.driver() == Driver::Simulated)
            .then(|| format!("--seed={}", self.scenario.seed.wrapping_add(pair as u64)));
        driver.into_iter().chain(seed).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_simulated_pair_has_a_seed_of_its_own_and_others_the_same() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("tiny.toml");
        let scenario = "version = 1\nseed = 7\n[load]\nstages = [{ for = \"1s\", rate = 10 }]\n";
        std::fs::write(&file, scenario).unwrap();
        let plan = |driver| RepeatedScenario::all(std::slice::from_ref(&file), driver).unwrap().remove(0);
        let options = |driver, pair| plan(driver).options(pair).join(" ");
        assert_eq!(options(None, 3), "");
        assert_eq!(options(Some(Driver::Docker), 3), "--driver=docker");
        assert_eq!(options(Some(Driver::Simulated), 0), "--driver=simulated --seed=7");
        assert_eq!(options(Some(Driver::Simulated), 3), "--driver=simulated --seed=10");
        assert_eq!(plan(Some(Driver::Docker)).facts()["the driver"], "docker");
        let twice = [file.clone(), file];
        assert_eq!(
            RepeatedScenario::all(&twice, None).unwrap_err().to_string(),
            "two scenarios are called tiny"
        );
    }
}

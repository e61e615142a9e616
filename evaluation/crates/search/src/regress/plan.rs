//! The scenarios that are compared, and how each of them is run.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use evaluation_analysis::inference::MIN_PAIRS;
use loadgen_run::describe_machine;
use loadgen_scenario::{
    Arrival, Driver, Edit, Scenario, ScenarioChange, ScenarioText, Target, client::OperationNames,
};
use toml::{Table, Value};

use crate::{
    gate::{MIN_FAULTS, MIN_RUNS},
    runs::{
        MIN_CUSTOM_ANSWERS, Metric,
        facts::{Facts, expected},
    },
};

/// The most pairs of a scenario, unless the user or its faults ask for another number.
const USUAL_PAIRS: usize = 24;

/// A scenario that is run many times, to compare two builds.
#[derive(Debug)]
pub(super) struct RepeatedScenario {
    /// The name of its file, and of its folder.
    pub(super) name: String,
    /// The path of the scenario file.
    pub(super) file: PathBuf,
    /// The names of the metrics to which the user has given a limit.
    pub(super) limited: Vec<String>,
    /// Replaces the driver in the file.
    driver: Option<Driver>,
    text: ScenarioText,
    /// The keys and values of `--set`.
    set: Vec<(String, String)>,
    /// The scenario as it will be executed.
    scenario: Scenario,
}

impl RepeatedScenario {
    /// Reads scenarios, and rejects now what cannot be executed, and not after an hour of runs.
    pub(super) fn all(
        files: &[PathBuf],
        driver: Option<Driver>,
        set: &[(String, String)],
    ) -> anyhow::Result<Vec<Self>> {
        let mut names = BTreeSet::new();
        let plans = files.iter().map(|file| {
            let plan = Self::of(file, driver, set)?;
            anyhow::ensure!(names.insert(plan.name.clone()), "two scenarios are called {}", plan.name);
            anyhow::Ok(plan)
        });
        plans.collect()
    }

    fn of(file: &Path, driver: Option<Driver>, set: &[(String, String)]) -> anyhow::Result<Self> {
        let name = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        anyhow::ensure!(file.is_file(), "{}: there is no such scenario", file.display());
        let text = ScenarioText::open(file)?;
        let scenario = read(&text, driver, set.iter().map(|(key, value)| (key, value)))?.settle()?;
        Ok(Self {
            name,
            file: file.to_owned(),
            limited: Vec::new(),
            driver,
            text,
            set: set.to_vec(),
            scenario,
        })
    }

    /// The scenario, with the value that one side has for a key.
    pub(super) fn with(&self, setting: Option<(&String, &String)>) -> anyhow::Result<Scenario> {
        // Both sides would be the same, and pass.
        if let Some(name) = setting.and_then(|(key, _)| key.strip_prefix("vars.")?.split(['.', '[']).next()) {
            let mut words = self.text.as_str().split(|c: char| !c.is_alphanumeric() && !"_-".contains(c));
            anyhow::ensure!(words.any(|word| word == name), "{} has no variable {name}", self.file.display());
        }
        read(&self.text, self.driver, self.set.iter().map(|(key, value)| (key, value)).chain(setting))
    }

    /// The folder of the user's system, without symbolic links. `None` for Veil and the built-in systems.
    pub(super) fn folder(&self) -> anyhow::Result<Option<PathBuf>> {
        let folder = self.scenario.cluster.folder();
        folder.map(|folder| folder.canonicalize().with_context(|| folder.display().to_string())).transpose()
    }

    /// The user's names for its requests.
    pub(super) fn names(&self) -> OperationNames {
        self.scenario.operation_names().only_own()
    }

    /// How its nodes are started.
    pub(super) fn driver(&self) -> Driver {
        self.scenario.cluster.driver
    }

    /// The known facts about its runs on this machine, before they are executed.
    pub(super) fn facts(&self) -> Facts {
        expected(&self.scenario, &describe_machine())
    }

    /// The pairs and the faults that it takes to compare the downtime of the rarest type of fault; 0 without faults.
    fn pairs_for_faults(&self) -> (usize, usize) {
        let mut counts = BTreeMap::<_, usize>::new();
        self.scenario.faults.iter().for_each(|fault| *counts.entry(fault.kind.name()).or_default() += 1);
        let needs = counts.into_iter().map(|(kind, count)| {
            let has_tail = self.limited.contains(&Metric::outages(kind)[1].to_string());
            let faults = MIN_FAULTS[usize::from(has_tail)];
            (faults.div_ceil(count).max(MIN_RUNS), faults)
        });
        needs.max().unwrap_or_default()
    }

    /// The most pairs that are run, if the user has `asked` for this many.
    pub(super) fn most_pairs(&self, asked: Option<usize>) -> usize {
        // Leaders and followers are not pooled, and one of the two roles gets at least half of the faults.
        let hits_only = |role: &Target| self.scenario.faults.iter().all(|fault| fault.target == *role);
        let has_one_role =
            !self.scenario.cluster.names_leader() || [Target::Leader, Target::Follower].iter().any(hits_only);
        asked.unwrap_or_else(|| USUAL_PAIRS.max(self.pairs_for_faults().0 * if has_one_role { 1 } else { 2 }))
    }

    /// Why a comparison with at most this many pairs cannot pass, if that is known before it starts.
    pub(super) fn cannot_pass(&self, pairs: usize) -> Option<String> {
        let (load, (for_faults, faults)) = (&self.scenario.load, self.pairs_for_faults());
        let arrivals: f64 =
            load.stages.iter().filter(|stage| !stage.warmup).map(|stage| stage.operations()).sum();
        let requests = arrivals * load.mix.keys().map(|kind| load.share(*kind)).fold(0.0, f64::max);
        let advice = |needed: usize| format!("Leave out --at-most, or raise it to {}", needed.div_ceil(2));
        if pairs < for_faults {
            Some(format!(
                "comparing downtime takes {faults} faults of each type, and so {for_faults} pairs. {}",
                advice(for_faults)
            ))
        } else if pairs < MIN_PAIRS {
            Some(format!("a decision takes {MIN_PAIRS} pairs. {}", advice(MIN_PAIRS)))
        } else {
            (load.arrival != Arrival::Closed && requests < MIN_CUSTOM_ANSWERS as f64).then(|| {
                format!("comparing latency takes {MIN_CUSTOM_ANSWERS} requests of one type in a run. Raise the rate or the duration")
            })
        }
    }

    /// The options of `run` for the pair with this number. In a simulation, the same seed would give the same run
    /// again: each pair has one of its own.
    pub(super) fn options(&self, pair: usize) -> Vec<String> {
        let driver = self.driver.map(|driver| format!("--driver={}", driver.name()));
        let seed = (self.driver() == Driver::Simulated)
            .then(|| format!("--seed={}", self.scenario.seed.wrapping_add(pair as u64)));
        let set = self.set.iter().map(|(key, value)| format!("--set={key}={value}"));
        set.chain(driver).chain(seed).collect()
    }
}

fn read<'a>(
    text: &ScenarioText,
    driver: Option<Driver>,
    set: impl Iterator<Item = (&'a String, &'a String)>,
) -> anyhow::Result<Scenario> {
    let written = Value::Table(text.as_str().parse().unwrap_or_default());
    let change = |(key, typed): (&String, &String)| ScenarioChange {
        // Errors name the option, and the value may be a secret.
        option: format!("{key}=…"),
        key: key.clone(),
        edit: Edit::Set(value(typed, key.split('.').try_fold(&written, |table, name| table.get(name)))),
    };
    let mut scenario = text.experiment(&set.map(change).collect::<Vec<_>>())?.only()?;
    scenario.cluster.driver = driver.unwrap_or(scenario.cluster.driver);
    Ok(scenario)
}

/// A value as TOML reads it, or else as text. It stays text where the file has text, or nothing and a number would change it:
/// the tag `1.10` is not `1.1`.
fn value(typed: &str, written: Option<&Value>) -> Value {
    match format!("value = {typed}").parse::<Table>().ok().and_then(|mut table| table.remove("value")) {
        Some(Value::Float(number)) if written.is_none() && Value::Float(number).to_string() != typed => {
            typed.into()
        }
        Some(read) if read.is_str() || read.is_array() || !written.is_some_and(Value::is_str) => read,
        _ => typed.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tag_that_looks_like_a_number_stays_as_it_is_typed() {
        assert_eq!(value("1.10", None), Value::from("1.10"));
        assert_eq!(value("17", Some(&"16".into())), Value::from("17"));
        assert_eq!(value("0.50", Some(&0.1.into())), Value::from(0.5));
        assert_eq!(value("redis:7", None), Value::from("redis:7"));
    }

    #[test]
    fn a_comparison_makes_enough_faults_or_says_that_it_cannot_pass() {
        let folder = tempfile::tempdir().unwrap();
        let plan = |rate: u32, fault: &str| {
            let file = folder.path().join("tiny.toml");
            std::fs::write(
                &file,
                format!("version = 1\nload.stages = [{{ for = '2s', rate = {rate} }}]\n{fault}"),
            )
            .unwrap();
            RepeatedScenario::all(&[file], None, &[]).unwrap().remove(0)
        };
        let mut one_kill = plan(100, "fault = [{ at = '1s', do = 'kill', target = 'leader' }]");
        assert_eq!([None, Some(20)].map(|asked| one_kill.most_pairs(asked)), [50, 20]);
        assert!(one_kill.cannot_pass(20).unwrap().ends_with("raise it to 25"));
        assert_eq!((one_kill.cannot_pass(50), plan(100, "").cannot_pass(6)), (None, None));
        assert_eq!(plan(100, "").most_pairs(None), 24);
        assert_eq!(plan(100, "fault = [{ at = '1s', do = 'kill', target = 'n1' }]").most_pairs(None), 100);
        one_kill.limited.push("kill.downtime.p99".to_owned());
        assert_eq!(one_kill.most_pairs(None), 100);
        assert!(plan(8, "").cannot_pass(24).is_some(), "16 requests are of several types");
        assert!(plan(100, "").cannot_pass(4).is_some() && plan(2, "").cannot_pass(24).is_some());
    }

    #[test]
    fn every_simulated_pair_has_a_seed_of_its_own_and_others_the_same() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("tiny.toml");
        let scenario = "version = 1\nseed = 7\n[load]\nstages = [{ for = \"1s\", rate = 10 }]\n";
        std::fs::write(&file, scenario).unwrap();
        let plan =
            |driver| RepeatedScenario::all(std::slice::from_ref(&file), driver, &[]).unwrap().remove(0);
        let options = |driver, pair| plan(driver).options(pair).join(" ");
        assert_eq!(options(None, 3), "");
        assert_eq!(options(Some(Driver::Docker), 3), "--driver=docker");
        assert_eq!(options(Some(Driver::Simulated), 0), "--driver=simulated --seed=7");
        assert_eq!(options(Some(Driver::Simulated), 3), "--driver=simulated --seed=10");
        assert_eq!(plan(Some(Driver::Docker)).facts()["the driver"], "docker");
        let twice = [file.clone(), file];
        assert_eq!(
            RepeatedScenario::all(&twice, None, &[]).unwrap_err().to_string(),
            "two scenarios are called tiny"
        );
    }
}

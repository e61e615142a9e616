//! The plan of a run: its scenario, and what of that may differ from the user's.

use std::{collections::VecDeque, time::Duration};

use loadgen_scenario::{
    Arrival, Edit, Fault, HuntSettings, Load, OperationKind, Scenario, ScenarioChange, Stage,
    client::Route,
    workload::{Ending, ModelSpec},
};
use rand::{RngExt as _, seq::IndexedRandom as _};
use rand_chacha::ChaCha8Rng;

use crate::hunt::shard::Shard;

/// Keys in use at a time, and operations on each. Few keys show races; short-lived ones keep a lost write from being
/// overwritten.
const CONTENTION: [(u32, u32); 4] = [(1, 40), (2, 16), (8, 8), (16, 30)];
/// The rate at which operations overlap often enough to race.
const RACING_RATE: f64 = 250.0;
/// The most by which a rate is multiplied for that.
const MAX_RAISE: f64 = 4.0;

/// What the user has fixed.
#[derive(Debug, Clone, Default)]
pub(crate) struct Settings {
    pub(crate) time_limit: Duration,
    /// For how long a member is watched after a crash.
    pub(crate) watch: Duration,
    /// Whether an option has set the rate.
    pub(crate) has_rate: bool,
    /// The memory that the machine has left.
    pub(crate) free_bytes: u64,
    pub(crate) hunt: HuntSettings,
    /// The keys that options set.
    pub(crate) options: Vec<ScenarioChange>,
    /// For how long each run injects faults.
    pub(crate) length: Option<Duration>,
    pub(crate) one_node: bool,
    pub(crate) shard: Shard,
    /// Whether no fault is aimed.
    pub(crate) is_random: bool,
}

impl Settings {
    pub(crate) fn is_option(&self, key: &str) -> bool {
        let own = change(key, String::new());
        self.options.iter().any(|option| option.is_within(key) || own.is_within(&option.key))
    }

    /// Only a data store under one of Veil's workloads is driven harder than the scenario says.
    pub(crate) fn may_raise_rate(&self, base: &Scenario) -> bool {
        let is_project = base.cluster.is_compose();
        let is_store = base.checks_history() && (!is_project || base.cluster.names_leader());
        is_store && !self.has_rate && !base.cluster.is_running() && base.load.arrival != Arrival::Closed
    }
}

/// A run that is yet to start.
#[derive(Debug, Clone)]
pub(crate) struct Plan {
    /// It has no faults. Its load lasts as long as the trials take, if that is longer.
    pub(crate) scenario: Scenario,
    /// The changes to the tables that are written as they were read.
    pub(crate) changes: Vec<ScenarioChange>,
    /// Its next trials.
    pub(crate) trials: VecDeque<Vec<Fault>>,
    /// For how long the strategies add others; `None` for as long as the run is useful.
    pub(crate) length: Option<Duration>,
}

impl Plan {
    /// A run as the user has written it, at the highest rate that it has.
    pub(crate) fn new(base: &Scenario) -> Self {
        let mut scenario = base.clone();
        scenario.load.stages.retain(|stage| stage.warmup);
        scenario.load.stages.push(stage(Duration::from_secs(1), peak_rate(&base.load)));
        Self { scenario, changes: Vec::new(), trials: VecDeque::new(), length: None }
    }

    /// The same with no other faults than these.
    pub(crate) fn only(base: &Scenario, faults: &[Fault]) -> Self {
        let trials = Fault::trials(faults).map(<[Fault]>::to_vec).collect();
        Self { trials, length: Some(Duration::ZERO), ..Self::new(base) }
    }

    /// Replaces the stage after the user's warm-up.
    pub(crate) fn set_stages(&mut self, stages: &[Stage]) {
        self.scenario.load.stages.pop();
        self.scenario.load.stages.extend(stages);
    }

    /// Only Veil's own workloads are known to work with any keys.
    pub(crate) fn set_contention(&mut self, settings: &Settings, contention: (u32, u32)) {
        let is_set =
            ["workload.keys", "workload.operations_per_key"].iter().any(|key| settings.hunt.is_set(key));
        let may_vary = !is_set && self.scenario.checks_history();
        if let Some(workload) = self.scenario.cluster.workload_mut().filter(|_| may_vary) {
            (workload.keys, workload.operations_per_key) = contention;
        }
    }

    /// Draws the variables that `[hunt.vars]` lists, except those that are chosen already.
    pub(crate) fn draw_variables(&mut self, settings: &Settings, rng: &mut ChaCha8Rng) {
        for (name, values) in &settings.hunt.vars {
            let key = format!("vars.{name}");
            if !settings.is_option(&key) && self.changes.iter().all(|change| change.key != key) {
                self.changes.extend(values.choose(rng).map(|value| change(&key, value.clone())));
            }
        }
    }

    /// Draws another shape for the load of a checked workload. `has_headroom` says that the system could take more.
    pub(crate) fn vary_load(&mut self, settings: &Settings, has_headroom: bool, rng: &mut ChaCha8Rng) {
        if has_headroom && settings.may_raise_rate(&self.scenario) && rng.random() {
            let usual = peak_rate(&self.scenario.load);
            self.set_stages(&[stage(Duration::from_secs(1), RACING_RATE.clamp(usual, MAX_RAISE * usual))]);
        }
        if let Some(contention) = CONTENTION.get(rng.random_range(0..=CONTENTION.len())) {
            self.set_contention(settings, *contention);
        }
        let Scenario { load, cluster, .. } = &mut self.scenario;
        let spec = cluster.workload().map(|workload| ModelSpec::of(workload.model));
        // Reads of a whole set are only kept rare in the default mix.
        let varies_mix =
            !settings.hunt.is_set("load.mix") && spec.is_none_or(|spec| !spec.reads_all_elements);
        for weight in load.mix.values_mut().filter(|_| varies_mix && rng.random_ratio(1, 3)) {
            *weight = (*weight * 4).min(1_000_000);
        }
        let Some((system, spec)) = cluster.user_system().zip(spec) else {
            if !settings.is_option("load.clients") {
                load.clients = load.clients.min(rng.random_range(8..=48) * load.generators);
            }
            return;
        };
        if spec.ending == Ending::Drain && rng.random() {
            dequeue_only_at_end(load, spec, settings);
        }
        // Only linearizability holds wherever a client goes. With `leader`, followers may be stale by design.
        match system.client.route {
            _ if settings.hunt.is_set("client.route") || rng.random() => {}
            Route::Fixed if spec.has_linearizable_keys => self.changes.push(change("client.route", "any")),
            Route::Any => self.changes.push(change("client.route", "fixed")),
            Route::Fixed | Route::Leader => {}
        }
    }
}

/// A dequeue with an unknown outcome leaves it undecided whether a message was lost, so some runs only drain their queue at the end.
pub(crate) fn dequeue_only_at_end(load: &mut Load, spec: &ModelSpec, settings: &Settings) {
    if spec.ending == Ending::Drain && !settings.is_option("load.mix") && load.sends(OperationKind::Add) {
        load.mix.insert(OperationKind::Get.into(), 0);
    }
}

/// The scenario with these faults, which follow its warm-up.
pub(crate) fn with_faults(scenario: &Scenario, faults: &[Fault]) -> Scenario {
    let at = warmup(&scenario.load);
    let mut scenario = Scenario {
        faults: faults.iter().map(|fault| Fault { at, ..fault.clone() }).collect(),
        ..scenario.clone()
    };
    scenario.fit_load_to_faults();
    scenario
}

pub(crate) fn change(key: &str, value: impl Into<toml::Value>) -> ScenarioChange {
    ScenarioChange { option: "hunt".to_owned(), key: key.to_owned(), edit: Edit::Set(value.into()) }
}

pub(crate) fn stage(length: Duration, rate: f64) -> Stage {
    Stage { length, rate_from: rate, rate_to: rate, warmup: false }
}

/// How long the warm-up lasts.
pub(crate) fn warmup(load: &Load) -> Duration {
    load.stages.iter().filter(|stage| stage.warmup).map(|stage| stage.length).sum()
}

/// The highest rate after the warm-up.
pub(crate) fn peak_rate(load: &Load) -> f64 {
    let measured = load.stages.iter().filter(|stage| !stage.warmup);
    measured.flat_map(|stage| [stage.rate_from, stage.rate_to]).fold(0.0, f64::max)
}

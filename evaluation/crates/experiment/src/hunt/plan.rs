//! Chooses the next run from what the earlier ones have shown.

use std::time::Duration;

use loadgen_scenario::{
    Arrival, Edit, Fault, Implied, Inventory, OperationKind, Scenario, ScenarioChange, ScenarioError, Stage,
    Target,
    custom::{Ending, ModelSpec, Route, Source},
    fault::FaultKind,
};
use rand::{RngExt as _, SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;

use super::{
    application::Application,
    attempt::Outcome,
    episode::{self, AIMED, Episode, Pattern},
    faults::is_survivable,
    isolation::Isolation,
    pace::{Pace, restarts},
};

/// The length of the runs in which nodes stay up, so that leaks show.
const SOAK: Duration = Duration::from_secs(20);
/// How long faults hit an application in a run. It takes long to start, so runs are longer than those of a cluster.
const APPLICATION_RUN: Duration = Duration::from_secs(30);
/// The further load after that, in which its connection pools recover.
const APPLICATION_TAIL: Duration = Duration::from_secs(5);
/// In this many runs, there are three such runs, and one that may destroy a node's data.
const ROUND: u64 = 30;
/// Keys in use at a time, and operations on each. Few keys show races; short-lived ones keep a lost write from being
/// overwritten.
const CONTENTION: [(u32, u32); 4] = [(1, 40), (2, 16), (8, 8), (16, 30)];

/// What the user has fixed.
#[derive(Debug, Default)]
pub(super) struct Settings {
    /// The length of each run.
    pub(super) length: Option<Duration>,
    pub(super) one_node: bool,
    /// Whether no episode is aimed.
    pub(super) is_random: bool,
}

/// Draws the scenarios of a hunt.
pub(super) struct Planner {
    base: Scenario,
    inventory: Inventory,
    application: Option<Application>,
    /// The types that all nodes take.
    kinds: Vec<FaultKind>,
    settings: Settings,
    pub(super) pace: Pace,
    rng: ChaCha8Rng,
    count: u64,
    /// Whether the last run suggests that the system can take a higher rate.
    has_headroom: bool,
    /// Patterns are drawn without replacement, so that a short hunt tries all.
    deck: Vec<Pattern>,
    /// A run that ended in an outage, and is to be repeated with time to recover.
    suspect: Option<Scenario>,
    /// No run is a suspect before this count. On a busy machine, repetitions would otherwise take all the time.
    next_suspect: u64,
    pub(super) isolation: Isolation,
}

impl Planner {
    pub(super) fn new(
        base: Scenario,
        inventory: Inventory,
        mut kinds: Vec<FaultKind>,
        settings: Settings,
    ) -> Self {
        let application = Application::new(&inventory, &kinds, settings.one_node);
        kinds.retain(|kind| {
            let nodes = inventory.targets(kind).into_iter().filter(|info| info.member.service().is_none());
            nodes.count() == base.cluster.nodes as usize
        });
        let mut pace = Pace::default();
        // Until it is measured: services wait for health checks.
        pace.restarts.extend(application.is_some().then_some(2.5));
        Self {
            inventory,
            application,
            rng: ChaCha8Rng::seed_from_u64(base.seed),
            isolation: if is_set(&base, "node.network") || base.cluster.is_running() {
                Isolation::Off
            } else {
                Isolation::Untested
            },
            base,
            kinds,
            deck: AIMED.into_iter().rev().filter(|_| !settings.is_random).collect(),
            settings,
            pace,
            count: 0,
            has_headroom: false,
            suspect: None,
            next_suspect: 0,
        }
    }

    /// Takes note of a run without a finding; `None` if it could not start.
    pub(super) fn learn(&mut self, scenario: &Scenario, outcome: Option<&Outcome>) {
        self.isolation = self.isolation.after(scenario, outcome);
        let Some(outcome) = outcome else { return };
        self.pace.add(&outcome.pace);
        self.has_headroom = outcome.is_fast;
        let is_stuck = if let Some(application) = &mut self.application {
            application.learn(&scenario.faults, outcome);
            // Any fault may cause an outage here, so only the time after the last heal tells.
            outcome.outage_s.min(outcome.after_heal_s) > APPLICATION_TAIL.as_secs_f64()
        } else {
            outcome.outage_s > (scenario.load.length() / 2).max(6 * self.pace.election()).as_secs_f64()
        };
        if is_stuck && self.count >= self.next_suspect && !scenario.pass.implied.contains(&Implied::Recovered)
        {
            self.next_suspect = self.count + 6;
            self.suspect = Some(scenario.clone());
        }
    }

    /// The next scenario, which should not take longer than the time that is `left`.
    pub(super) fn next(&mut self, left: Duration) -> Result<Scenario, ScenarioError> {
        if let Some(mut suspect) = self
            .suspect
            .take()
            .filter(|suspect| suspect.load.length() + self.pace.patience_after(&suspect.faults) < left)
        {
            suspect.load.stages[0].length += self.pace.patience_after(&suspect.faults);
            // An overload that the hunt has caused is no failure to recover.
            let rate = self.rate(false);
            suspect.load.stages[0].rate_from = rate;
            suspect.load.stages[0].rate_to = rate;
            suspect.pass.implied.push(Implied::Recovered);
            return Ok(suspect);
        }
        let mut scenario = self.base.clone();
        let is_control = self.isolation == Isolation::Wanted;
        if is_control {
            self.isolation = Isolation::Testing;
        } else {
            self.count += 1;
            scenario.seed = self.rng.random_range(0..1_000_000);
            scenario.faults = self.schedule(left);
            self.vary_load(&mut scenario);
        }
        let mut length = self.pace.end(&scenario.faults) + self.pace.tail(&scenario.faults);
        if self.application.is_some() {
            length += APPLICATION_TAIL;
        }
        if scenario.faults.is_empty() && !is_control {
            length = SOAK;
            scenario.pass.implied.push(Implied::Recovered);
        }
        let rate = self.rate(!scenario.faults.is_empty());
        scenario.load.stages = vec![Stage { length, rate_from: rate, rate_to: rate, warmup: false }];
        let changes = self.changes(&scenario, is_control);
        Scenario::parse_changed(&scenario.to_toml(), "the drawn scenario", &changes)
    }

    fn schedule(&mut self, left: Duration) -> Vec<Fault> {
        let (destructive, mut kinds): (Vec<_>, Vec<_>) =
            self.kinds.iter().cloned().partition(|kind| kind.destroys_data());
        let destroys = self.count % ROUND == 7 && !destructive.is_empty();
        let may_soak = left > SOAK && self.settings.length.is_none();
        // Several nodes may be a cluster, at which every other run aims.
        let is_for_nodes = self.base.cluster.nodes > 1 && self.count.is_multiple_of(2) && !kinds.is_empty();
        if let Some(application) = self.application.as_mut().filter(|_| !destroys && !is_for_nodes) {
            if self.count % ROUND == 8 && may_soak {
                return Vec::new();
            }
            // Early findings come sooner in short runs, and longer ones spend less of the time on starts.
            let usual = if self.count <= 3 { APPLICATION_RUN } else { 2 * APPLICATION_RUN };
            let length = self.settings.length.unwrap_or(usual).min(left / 2);
            return application.schedule(length, &self.pace, &mut self.rng);
        }
        if kinds.is_empty() || destroys {
            return self.fill(&destructive, Duration::ZERO);
        }
        if self.count == 1 {
            // It runs alone, and measures the pace.
            self.deck.push(episode::blackout);
            return self.fill(&kinds, Duration::ZERO);
        }
        match self.count % ROUND {
            // It has a run of its own, because a later restart would cure a node that is stuck.
            4 if !self.settings.is_random => {
                self.deck.push(episode::repair_disks);
                return self.fill(&kinds, Duration::ZERO);
            }
            8 if may_soak => return Vec::new(),
            10 if may_soak => {
                self.deck.push(episode::long_absence);
                return self.fill(&kinds, Duration::ZERO);
            }
            14 if may_soak => {
                kinds.retain(|kind| !restarts(kind));
                return self.fill(&kinds, SOAK);
            }
            _ => {}
        }
        // Swarm testing: one fault can hide the bug that another would show.
        kinds.shuffle(&mut self.rng);
        kinds.truncate(self.rng.random_range(kinds.len().div_ceil(2)..=kinds.len()));
        let length = self
            .settings
            .length
            .unwrap_or(Duration::from_secs(5) + 4 * (self.pace.election() + self.pace.restart()));
        self.fill(&kinds, length.min(left / 2))
    }

    /// Adds episodes until there is one, and they last for `length`.
    fn fill(&mut self, kinds: &[FaultKind], length: Duration) -> Vec<Fault> {
        /// This keeps a schedule within the limits of a scenario.
        const MAX_DRAWS: usize = 150;
        let election = self.pace.election();
        let gap = if self.rng.random_ratio(1, 4) { 0.2..1.5 } else { 1.5..3.0 };
        let mut guess = self.rng.random_range(0..u64::from(self.base.cluster.nodes));
        let mut faults = Vec::new();
        let mut postponed = Vec::new();
        for _ in 0..MAX_DRAWS {
            if !faults.is_empty() && self.pace.end(&faults) >= length {
                break;
            }
            let pattern = self.pattern();
            let mut episode = Episode {
                cluster: &self.base.cluster,
                kinds,
                election,
                timeout: self.base.load.timeout.div_duration_f64(election).clamp(2.0, 10.0),
                gap: if faults.is_empty() { 0.0..0.001 } else { gap.clone() },
                guess: &mut guess,
                rng: &mut self.rng,
                faults: Vec::new(),
            };
            let is_drawn = pattern(&mut episode).is_some();
            let longer = [&faults[..], &episode.faults].concat();
            let is_allowed =
                !self.settings.one_node || has_one_target(&episode.faults, self.base.cluster.nodes);
            let applies = episode.faults.iter().all(|fault| self.inventory.refusal(fault).is_none());
            if is_drawn && is_allowed && applies && is_survivable(&longer) {
                faults = longer;
            } else if postponed.len() < 3 {
                postponed.push(pattern);
            }
        }
        self.deck.append(&mut postponed);
        faults
    }

    fn pattern(&mut self) -> Pattern {
        if self.deck.is_empty() && !self.settings.is_random {
            self.deck.extend(AIMED);
            self.deck.extend([episode::random as Pattern; 6]);
            self.deck.shuffle(&mut self.rng);
        }
        self.deck.pop().unwrap_or(episode::random)
    }

    fn rate(&mut self, may_raise: bool) -> f64 {
        let load = &self.base.load;
        let peak = load.stages.iter().map(|stage| stage.rate_from.max(stage.rate_to)).fold(0.0, f64::max);
        let is_raised =
            may_raise && load.arrival != Arrival::Closed && self.has_headroom && self.rng.random();
        // Races need concurrent operations.
        let factor = if self.application.is_some() { 2.0 } else { 4.0 };
        if is_raised { (factor * peak).min(250.0).max(peak) } else { peak }
    }

    fn vary_load(&mut self, scenario: &mut Scenario) {
        let load = &mut scenario.load;
        for weight in load.mix.values_mut().filter(|_| self.rng.random_ratio(1, 3)) {
            *weight = (*weight * 4).min(1_000_000);
        }
        match &mut scenario.cluster.custom {
            Some(custom) => {
                // Each dequeue with an unknown outcome excuses a lost message, so some runs only drain at the end.
                let enqueues = load.sends(OperationKind::Add);
                if ModelSpec::of(custom.workload.model).ending == Ending::Drain
                    && enqueues
                    && self.rng.random()
                {
                    load.mix.insert(OperationKind::Get.into(), 0);
                }
                if let Some(contention) = CONTENTION.get(self.rng.random_range(0..=CONTENTION.len())) {
                    (custom.workload.keys, custom.workload.operations_per_key) = *contention;
                }
            }
            None => load.clients = load.clients.min(self.rng.random_range(8..=48) * load.generators),
        }
    }

    /// The changes to the tables that are written as they were read.
    fn changes(&mut self, scenario: &Scenario, is_control: bool) -> Vec<ScenarioChange> {
        let Some(custom) = &scenario.cluster.custom else { return Vec::new() };
        let mut keys = Vec::new();
        // Only linearizability holds wherever a client goes. With `leader`, followers may be stale by design.
        let may_roam = ModelSpec::of(custom.workload.model).has_linearizable_keys;
        match custom.client.route {
            Route::Fixed if may_roam && self.rng.random() => keys.push(("client.route", "any".to_owned())),
            Route::Any if self.rng.random() => keys.push(("client.route", "fixed".to_owned())),
            _ => {}
        }
        if is_control || self.isolation == Isolation::Works {
            keys.push(("node.network", "isolated".to_owned()));
        }
        let mut changes: Vec<_> = keys.into_iter().map(change).collect();
        // The defaults apply until the pace is known.
        if is_control {
            changes.extend(self.timeouts(self.pace.patience()));
        } else if self.count > 1 {
            changes.extend(self.timeouts(self.pace.deadline()));
        }
        changes
    }

    /// Gives nodes this long to start, stop and converge, except where the user has set a time.
    pub(super) fn timeouts(&self, time: Duration) -> Vec<ScenarioChange> {
        let Some(custom) = &self.base.cluster.custom else { return Vec::new() };
        let mut keys = vec![("client.timeouts.final_read", time / 2)];
        // A broker may take long to deliver an unacknowledged message again.
        if ModelSpec::of(custom.workload.model).ending != Ending::Drain {
            keys.push(("client.timeouts.convergence", time));
        }
        if custom.node.source == Source::Commands && !custom.node.is_running() {
            keys.extend(
                ["node.ready.timeout", "node.stop_timeout", "client.timeouts.setup"].map(|key| (key, time)),
            );
        }
        keys.retain(|(key, _)| !is_set(&self.base, key));
        keys.into_iter().map(|(key, time)| change((key, format!("{}s", time.as_secs())))).collect()
    }
}

fn is_set(scenario: &Scenario, key: &str) -> bool {
    let written = toml::Value::Table(scenario.to_toml().parse().unwrap_or_default());
    key.split('.').try_fold(&written, |table, name| table.get(name)).is_some()
}

fn change((key, value): (&str, String)) -> ScenarioChange {
    ScenarioChange { option: "hunt".to_owned(), key: key.to_owned(), edit: Edit::Set(value.into()) }
}

fn has_one_target(episode: &[Fault], nodes: u32) -> bool {
    episode.split_first().is_some_and(|(first, rest)| {
        first.target.count(nodes as usize) == 1 && rest.iter().all(|fault| fault.target == Target::Same)
    })
}

//! Chooses the next run from what the earlier ones have shown.

mod special;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use loadgen_scenario::{
    Arrival, Edit, Fault, Implied, Inventory, OperationKind, Scenario, ScenarioChange, ScenarioError, Stage,
    SystemProperties, Target,
    custom::{Ending, ModelSpec, Route, Source},
    fault::{Capability, FaultKind},
};
use rand::{
    RngExt as _, SeedableRng as _,
    seq::{IndexedRandom as _, SliceRandom as _},
};
use rand_chacha::ChaCha8Rng;

use super::{
    aging::Aging,
    application::Application,
    attempt::{Finding, Outcome},
    crash_points::CrashPoints,
    episode::{self, AIMED, Episode, Pattern},
    faults::is_survivable,
    findings::Findings,
    isolation::Isolation,
    leak::{self, Leak},
    pace::{Pace, restarts, warmup},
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
    pub(super) time_limit: Duration,
    /// Whether the rates of the scenario must not be exceeded.
    pub(super) has_rate: bool,
    /// The memory that the machine has left.
    pub(super) free_bytes: u64,
    /// The values to draw for each variable.
    pub(super) vars: BTreeMap<String, Vec<toml::Value>>,
    /// The keys that options set. They do not vary.
    pub(super) options: Vec<ScenarioChange>,
    /// For how long each run injects faults.
    pub(super) length: Option<Duration>,
    pub(super) one_node: bool,
    /// Whether no episode is aimed.
    pub(super) is_random: bool,
}

impl Settings {
    fn may_vary(&self, key: &str) -> bool {
        let own = change(key, Edit::Remove);
        !self.options.iter().any(|option| option.is_within(key) || own.is_within(&option.key))
    }
}

/// Draws the scenarios of a hunt.
pub(super) struct Planner {
    base: Scenario,
    inventory: Inventory,
    application: Option<Application>,
    crash_points: CrashPoints,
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
    pub(super) aging: Aging,
    pub(super) leak: Leak,
    /// The count from which the next run provokes retries; `None` until a run has shown that the system works.
    next_retries: Option<u64>,
    /// The types of faults that lead to known findings.
    avoided: BTreeSet<String>,
    /// Those that were injected, and whether one of them touched nothing.
    was_idle: BTreeMap<String, bool>,
}

impl Planner {
    pub(super) fn new(
        base: Scenario,
        inventory: Inventory,
        mut kinds: Vec<FaultKind>,
        settings: Settings,
    ) -> Self {
        let application = Application::new(&inventory, &kinds, settings.one_node);
        let crash_points = CrashPoints::new(&inventory, &kinds);
        kinds.retain(|kind| {
            let nodes = inventory.targets(kind).into_iter().filter(|info| info.member.service().is_none());
            nodes.count() == base.cluster.nodes as usize
        });
        let mut pace = Pace::default();
        // Until it is measured: services wait for health checks.
        pace.restarts.extend(application.is_some().then_some(2.5));
        Self {
            aging: Aging::new(
                rates(&base).1,
                !settings.has_rate && !base.cluster.is_running(),
                settings.free_bytes,
            ),
            leak: Leak::new(&base),
            next_retries: None,
            avoided: BTreeSet::new(),
            was_idle: BTreeMap::new(),
            inventory,
            application,
            crash_points,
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

    /// Keeps the next run away from what is already found.
    pub(super) fn steer(&mut self, findings: &Findings) {
        self.avoided = findings.avoid(&mut self.rng);
    }

    /// Removes the findings that the hunt's own rate may have caused.
    pub(super) fn excuse(&mut self, scenario: &Scenario, outcome: &mut Outcome) {
        let is_follow_up = self.leak.seed == Some(scenario.seed);
        if (is_follow_up || self.aging.has_drawn(scenario)) && self.aging.may_overload(scenario) {
            let is_overloaded = outcome.sustained < 0.75;
            let is_excused = |one: &mut Finding| one.depends_on_load || (one.is_late && is_overloaded);
            for finding in outcome.findings.extract_if(.., is_excused) {
                outcome.undecided = Some(format!("far above the scenario's rate, {}", finding.text));
                if finding.depends_on_load {
                    self.aging.back_off();
                }
            }
        }
    }

    /// Takes note of a run; `None` if it could not start.
    pub(super) fn learn(&mut self, scenario: &Scenario, outcome: Option<&Outcome>) {
        let is_heavy = self.aging.has_drawn(scenario) || self.leak.seed == Some(scenario.seed);
        self.isolation = self.isolation.after(scenario, outcome);
        self.aging.learn(scenario, outcome);
        let growth = outcome.and_then(|outcome| outcome.growth.as_ref());
        self.leak.learn(
            scenario,
            growth,
            outcome.filter(|one| one.undecided.is_none()).map_or(0, |one| one.operations),
        );
        let Some(outcome) = outcome else { return };
        self.crash_points.learn(&scenario.faults, &outcome.files);
        if let Some(application) = &mut self.application {
            application.learn(&scenario.faults, outcome);
        }
        outcome.effective.iter().for_each(|hit| _ = self.was_idle.entry(hit.kind.clone()).or_default());
        self.was_idle.extend(outcome.doubtful.iter().map(|(kind, _)| (kind.clone(), true)));
        if is_heavy {
            return;
        }
        if !outcome.effective.is_empty() {
            self.next_retries.get_or_insert(3);
            // An application has more pairs of fault and member to get through.
            let share = if self.application.is_some() { 0.2 } else { 1.0 };
            self.aging.credit_s += share * scenario.load.length().as_secs_f64();
        }
        if !outcome.findings.is_empty() {
            // A broken system says nothing about elections.
            self.pace.restarts.extend(&outcome.pace.restarts);
            return self.pace.add_overheads(&outcome.pace);
        }
        self.pace.add(&outcome.pace);
        self.has_headroom = outcome.is_fast;
        let is_stuck = if self.application.is_some() {
            // Any fault may cause an outage here, so only the time after the last heal tells.
            outcome.outage_s.min(outcome.after_heal_s) > APPLICATION_TAIL.as_secs_f64()
        } else {
            outcome.outage_s
                > ((scenario.load.length() - warmup(&scenario.load)) / 2)
                    .max(6 * self.pace.election())
                    .as_secs_f64()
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
            let length = suspect.load.stages.pop().map(|stage| stage.length).unwrap_or_default();
            // An overload that the hunt has caused is no failure to recover.
            suspect
                .load
                .stages
                .push(stage(length + self.pace.patience_after(&suspect.faults), self.rate(false)));
            suspect.pass.implied.push(Implied::Recovered);
            return Ok(suspect);
        }
        let mut scenario = self.base.clone();
        scenario.load.stages.retain(|stage| stage.warmup);
        let is_control = self.isolation == Isolation::Wanted;
        if is_control {
            self.isolation = Isolation::Testing;
            let rate = self.rate(false);
            self.add_stage(&mut scenario, rate);
        } else {
            scenario.seed = self.rng.random_range(0..1_000_000);
            let is_special = self.follow_up(&mut scenario, left)
                || self.age(&mut scenario, left)
                || self.provoke_retries(&mut scenario, left);
            if !is_special {
                self.draw(&mut scenario, left);
            }
        }
        let changes = self.changes(&scenario, is_control);
        Scenario::parse_changed(&scenario.to_toml(), "the drawn scenario", &changes)
    }

    /// An ordinary run.
    fn draw(&mut self, scenario: &mut Scenario, left: Duration) {
        self.count += 1;
        scenario.faults = self.schedule(left);
        self.vary_load(scenario);
        let rate = self.rate(!scenario.faults.is_empty());
        if scenario.faults.is_empty() {
            // The time before the first write is no outage.
            let delay = self.pace.start_delay().saturating_sub(warmup(&scenario.load));
            scenario
                .load
                .stages
                .extend((!delay.is_zero()).then_some(Stage { warmup: true, ..stage(delay, rate) }));
            scenario.load.stages.push(stage(SOAK, rate));
            scenario.pass.implied.push(Implied::Recovered);
        } else {
            self.add_stage(scenario, rate);
        }
    }

    /// Adds the stage in which the faults happen, and moves them behind the warm-up.
    fn add_stage(&self, scenario: &mut Scenario, rate: f64) {
        // A full disk goes unnoticed until a file needs another block.
        let is_idle = |kind: &FaultKind| {
            kind.capability() == Capability::DiskSpace && self.was_idle.get(kind.name()) == Some(&true)
        };
        for fault in scenario.faults.iter_mut().filter(|fault| is_idle(&fault.kind)) {
            fault.heal = fault.heal.map(|heal| heal.max(Duration::from_secs(5)));
        }
        let warmup = warmup(&scenario.load);
        let delay = self.pace.start_delay().saturating_sub(warmup);
        let mut length = delay + self.pace.end(&scenario.faults) + self.pace.tail(&scenario.faults);
        if self.application.is_some() {
            length += APPLICATION_TAIL;
        }
        scenario.faults.iter_mut().for_each(|fault| fault.at += warmup + delay);
        scenario.load.stages.push(stage(length, rate));
    }

    /// The types that may share a run, without the avoided ones if there are others.
    fn usual_kinds(&self) -> Vec<FaultKind> {
        let harmless = self.kinds.iter().filter(|kind| !kind.destroys_data()).cloned();
        let (avoided, others): (Vec<_>, Vec<_>) =
            harmless.partition(|kind| self.avoided.contains(kind.name()));
        if others.is_empty() { avoided } else { others }
    }

    fn usual_length(&self, left: Duration) -> Duration {
        let usual = Duration::from_secs(5) + 4 * (self.pace.election() + self.pace.restart());
        self.settings.length.unwrap_or(usual.min(left / 2))
    }

    fn schedule(&mut self, left: Duration) -> Vec<Fault> {
        if self.count % 6 == 5
            && let Some(faults) = self.aim_crashes(self.usual_length(left))
        {
            return faults;
        }
        let destructive = Vec::from_iter(self.kinds.iter().filter(|kind| kind.destroys_data()).cloned());
        let mut kinds = self.usual_kinds();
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
            let length = self.settings.length.unwrap_or(usual.min(left / 2));
            return application.schedule(length, &self.avoided, &self.pace, &mut self.rng);
        }
        if kinds.is_empty() || destroys {
            return self.fill(&destructive, Duration::ZERO);
        }
        if self.count == 1 {
            // It runs alone, and measures the pace.
            self.deck.push(episode::blackout);
            return self.fill(&kinds, self.settings.length.unwrap_or_default());
        }
        // A later restart or reset would hide a dead connection. With its clients, a system has many more.
        let turn = if SystemProperties::of(self.base.cluster.system).includes_client { 2 } else { 13 };
        let may_drop = kinds.iter().any(|kind| kind.name() == "drop_connections");
        if self.count % ROUND == turn && may_drop && !self.settings.is_random {
            let faults = self.repeat(episode::forget_connections, &kinds, Duration::ZERO);
            if !faults.is_empty() {
                return faults;
            }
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
        // The episodes favour a few types, so the others get runs of their own.
        let untried =
            Vec::from_iter(kinds.iter().filter(|kind| !self.was_idle.contains_key(kind.name())).cloned());
        if self.count >= 6 && self.count.is_multiple_of(3) && !self.was_idle.is_empty() {
            let faults = self.repeat(episode::random, &untried, self.usual_length(left));
            if !faults.is_empty() {
                return faults;
            }
        }
        // Swarm testing: one fault can hide the bug that another would show.
        kinds.shuffle(&mut self.rng);
        kinds.truncate(self.rng.random_range(kinds.len().div_ceil(2)..=kinds.len()));
        self.fill(&kinds, self.usual_length(left))
    }

    fn aim_crashes(&mut self, length: Duration) -> Option<Vec<Fault>> {
        // Aiming waits until a run has got as far as a fault.
        if self.settings.is_random || self.was_idle.is_empty() {
            return None;
        }
        self.crash_points.schedule(length, &self.avoided, &self.pace, &mut self.rng)
    }

    /// Adds episodes until there is one, and they last for `length`.
    fn fill(&mut self, kinds: &[FaultKind], length: Duration) -> Vec<Fault> {
        self.fill_with(None, kinds, length)
    }

    /// The same with one pattern; empty if that does not apply.
    fn repeat(&mut self, pattern: Pattern, kinds: &[FaultKind], length: Duration) -> Vec<Fault> {
        self.fill_with(Some(pattern).filter(|_| !self.settings.is_random), kinds, length)
    }

    fn fill_with(&mut self, only: Option<Pattern>, kinds: &[FaultKind], length: Duration) -> Vec<Fault> {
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
            let pattern = only.unwrap_or_else(|| self.pattern());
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
            } else if postponed.len() < 3 && only.is_none() {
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
        let (lowest, peak) = rates(&self.base);
        if self.settings.has_rate {
            return self.rng.random_range(lowest..=peak).ceil().min(peak);
        }
        let is_raised =
            may_raise && load.arrival != Arrival::Closed && self.has_headroom && self.rng.random();
        // Races need concurrent operations.
        let factor = if self.application.is_some() { 2.0 } else { 4.0 };
        if is_raised { (factor * peak).min(250.0).max(peak) } else { peak }
    }

    fn vary_load(&mut self, scenario: &mut Scenario) {
        let load = &mut scenario.load;
        let varies_mix = self.settings.may_vary("load.mix");
        for weight in load.mix.values_mut().filter(|_| varies_mix && self.rng.random_ratio(1, 3)) {
            *weight = (*weight * 4).min(1_000_000);
        }
        if let Some(custom) = &scenario.cluster.custom {
            // Each dequeue with an unknown outcome excuses a lost message, so some runs only drain at the end.
            let drains = ModelSpec::of(custom.workload.model).ending == Ending::Drain;
            if varies_mix && drains && load.sends(OperationKind::Add) && self.rng.random() {
                load.mix.insert(OperationKind::Get.into(), 0);
            }
            if let Some(contention) = CONTENTION.get(self.rng.random_range(0..=CONTENTION.len())) {
                self.set_contention(scenario, *contention);
            }
        } else if self.settings.may_vary("load.clients") {
            load.clients = load.clients.min(self.rng.random_range(8..=48) * load.generators);
        }
    }

    fn set_contention(&self, scenario: &mut Scenario, contention: (u32, u32)) {
        let may_vary =
            ["workload.keys", "workload.operations_per_key"].iter().all(|key| self.settings.may_vary(key));
        if let Some(custom) = scenario.cluster.custom.as_mut().filter(|_| may_vary) {
            (custom.workload.keys, custom.workload.operations_per_key) = contention;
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
        let mut changes: Vec<_> = keys.into_iter().map(set).collect();
        // The first run shows whether the scenario works as it is written.
        for (name, values) in self.settings.vars.iter().filter(|_| self.count > 1 && !is_control) {
            let value = match self.leak.seed {
                Some(seed) if seed == scenario.seed => {
                    values.iter().find(|value| self.leak.vars.get(name) == Some(value))
                }
                _ => values.choose(&mut self.rng),
            };
            changes.extend(value.map(|value| change(&format!("vars.{name}"), Edit::Set(value.clone()))));
        }
        changes.retain(|change| self.settings.may_vary(&change.key));
        // The defaults apply until the pace is known.
        if is_control {
            changes.extend(self.timeouts(self.pace.patience(), false));
        } else if self.count > 1 {
            changes.extend(self.timeouts(self.pace.deadline(), false));
        }
        changes
    }

    /// Gives nodes this long to start, stop and converge, except where the user has set a time.
    pub(super) fn timeouts(&self, time: Duration, shortens_drain: bool) -> Vec<ScenarioChange> {
        let Some(custom) = &self.base.cluster.custom else { return Vec::new() };
        let mut keys = vec![("client.timeouts.final_read", time / 2)];
        // A broker may take long to deliver an unacknowledged message again.
        if shortens_drain || ModelSpec::of(custom.workload.model).ending != Ending::Drain {
            keys.push(("client.timeouts.convergence", time));
        }
        if custom.node.source == Source::Commands && !custom.node.is_running() {
            keys.extend(
                ["node.ready.timeout", "node.stop_timeout", "client.timeouts.setup"].map(|key| (key, time)),
            );
        }
        keys.retain(|(key, _)| !is_set(&self.base, key));
        keys.into_iter().map(|(key, time)| set((key, format!("{}s", time.as_secs())))).collect()
    }
}

fn is_set(scenario: &Scenario, key: &str) -> bool {
    let written = toml::Value::Table(scenario.to_toml().parse().unwrap_or_default());
    key.split('.').try_fold(&written, |table, name| table.get(name)).is_some()
}

fn set((key, value): (&str, String)) -> ScenarioChange {
    change(key, Edit::Set(value.into()))
}

fn change(key: &str, edit: Edit) -> ScenarioChange {
    ScenarioChange { option: "hunt".to_owned(), key: key.to_owned(), edit }
}

fn stage(length: Duration, rate: f64) -> Stage {
    Stage { length, rate_from: rate, rate_to: rate, warmup: false }
}

/// The lowest and the highest rate after the warm-up.
fn rates(scenario: &Scenario) -> (f64, f64) {
    let measured = scenario.load.stages.iter().filter(|stage| !stage.warmup);
    let rates = measured.flat_map(|stage| [stage.rate_from, stage.rate_to]);
    rates.fold((f64::MAX, 0.0), |(lowest, peak), rate| (rate.min(lowest), rate.max(peak)))
}

fn has_one_target(episode: &[Fault], nodes: u32) -> bool {
    episode.split_first().is_some_and(|(first, rest)| {
        first.target.count(nodes as usize) == 1 && rest.iter().all(|fault| fault.target == Target::Same)
    })
}

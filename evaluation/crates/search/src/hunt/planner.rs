//! Divides the time of a hunt among the strategies, and decides when a run gives way to a fresh copy. No I/O.

use std::{collections::VecDeque, ops::ControlFlow, time::Duration};

use loadgen_judge::service::may_cure;
use loadgen_run::search::Status;
use loadgen_scenario::{
    Arrival, Fault, Scenario, ScenarioError, Target,
    client::Driving,
    fault::{CrashPoint, FaultKind, FileOperation},
    workload::ModelSpec,
};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use crate::hunt::{
    outcome::Outcome,
    plan::{self, Plan, change, peak_rate, warmup},
    strategy::{Context, Knowledge, News, Proposal, STRATEGIES, Strategy},
    trial::{Avoided, Trigger},
    watch::{Watch, Watches},
};

/// A run ends after this long, this many operations or this many faults. That bounds its history and its logs.
const MAX_LENGTH: Duration = Duration::from_secs(600);
const MAX_OPERATIONS: u64 = 500_000;
const MAX_FAULTS: usize = 500;
/// Users log in once for each run, and their tokens may expire after five minutes.
const MAX_SESSION: Duration = Duration::from_secs(180);
/// If there are other variables to draw, a run lasts for this many of its starts, or twice as many elections.
const STARTS: u32 = 8;
/// How many elections are remembered, since the load of the machine changes.
const ELECTIONS: usize = 30;

/// Observing costs a busy data store much CPU time, so only one of this many runs does it.
const OBSERVED_RUNS: u32 = 4;
const OBSERVE_CALLS: &str = "node.observe_calls";

/// Why a run is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// All strategies share it.
    Search,
    /// The one with this index has asked for it.
    Strategy(usize),
    /// It tries the doubtful finding with this index again.
    Retry(usize),
    /// Traffic can bypass the link proxy, so nodes are better isolated. But that breaks those that reach each other on
    /// loopback, which would look like a bug. This run shows whether it works.
    Isolation,
    /// It shows whether a wrong answer or a crash in that run comes from the isolation.
    IsolationAgain,
    /// It repeats the trial of an accepted finding without the earlier fault for which that is accepted.
    Repeat,
    /// It watches members after a crash, because no other run could.
    Watch,
}

impl Purpose {
    /// Whether the verdict depends on it, so that it is made even after the time limit.
    pub(crate) fn is_follow_up(self) -> bool {
        !matches!(self, Self::Search | Self::Strategy(_) | Self::Isolation)
    }

    pub(crate) fn is_isolation(self) -> bool {
        matches!(self, Self::Isolation | Self::IsolationAgain)
    }
}

/// A run in progress.
pub(crate) struct Run {
    pub(crate) plan: Plan,
    pub(crate) purpose: Purpose,
    /// Its faults so far.
    pub(crate) faults: Vec<Fault>,
    /// The numbers of those from which it has recovered, and that did not wait in vain.
    pub(crate) survived: Vec<usize>,
    pub(crate) has_raised_rate: bool,
    /// How long the system took to start.
    pub(crate) start: Duration,
    /// The watch after a crash that is in progress.
    pub(crate) watch: Option<Watch>,
    /// How many of its requests had failed when it was last steady.
    errors: u64,
    /// The strategy that pays for its time, and until when that is paid, s.
    account: (Option<usize>, f64),
}

impl Run {
    /// Its scenario with its faults.
    pub(crate) fn scenario(&self) -> Scenario {
        plan::with_faults(&self.plan.scenario, &self.faults)
    }

    pub(crate) fn last_trial(&self) -> &[Fault] {
        Fault::trials(&self.faults).next_back().unwrap_or_default()
    }
}

/// For how long a run has had trials.
fn age(run: &Run, status: &Status) -> Duration {
    let age = Duration::from_secs_f64(status.trial.ended_s).saturating_sub(warmup(&run.plan.scenario.load));
    if run.faults.is_empty() { Duration::ZERO } else { age }
}

struct Account {
    strategy: Box<dyn Strategy>,
    spent_s: f64,
    /// Whether a run of its own is waiting or in progress.
    is_busy: bool,
}

/// Chooses the runs of a hunt, and their trials.
pub(crate) struct Planner {
    pub(crate) known: Knowledge,
    /// In the order of [`STRATEGIES`].
    accounts: Vec<Account>,
    /// The runs that are to start next.
    pub(crate) queue: VecDeque<(Purpose, Plan)>,
    pub(crate) watches: Watches,
    /// The trials that Veil could not carry out.
    failed: Vec<Avoided>,
    rng: ChaCha8Rng,
    runs: u32,
    /// Whether the last run suggests that the system can take a higher rate.
    has_headroom: bool,
    isolates: bool,
    /// Whether a run was undecided.
    was_undecided: bool,
}

impl Planner {
    pub(crate) fn new(known: Knowledge) -> Self {
        let accounts =
            STRATEGIES.iter().map(|entry| Account { strategy: (entry.new)(), spent_s: 0.0, is_busy: false });
        let Knowledge { base, settings, .. } = &known;
        // The first run shows whether the scenario works as it is written.
        let mut queue = VecDeque::from([(Purpose::Search, Plan::new(base))]);
        let is_shared = base.cluster.has_commands_on_shared_network();
        if is_shared
            && base.cluster.nodes > 1
            && !base.cluster.is_running()
            && !settings.hunt.is_set("node.network")
        {
            let keys = [
                "node.ready.timeout",
                "client.timeouts.setup",
                "client.timeouts.final_read",
                "client.timeouts.convergence",
            ];
            let changes =
                keys.iter().filter(|key| !settings.hunt.is_set(key)).map(|key| change(key, "15s")).collect();
            queue.push_back((Purpose::Isolation, Plan { changes, ..Plan::only(base, &[]) }));
        }
        let mut rng = ChaCha8Rng::seed_from_u64(base.seed);
        rng.set_stream(settings.shard.index as u64);
        Self {
            known,
            accounts: accounts.collect(),
            queue,
            watches: Watches::default(),
            failed: Vec::new(),
            rng,
            runs: 0,
            has_headroom: false,
            isolates: false,
            was_undecided: false,
        }
    }

    /// Plans a fresh copy of the system.
    pub(crate) fn next_run(&mut self) -> Result<Run, ScenarioError> {
        let Knowledge { base, settings, .. } = &self.known;
        let next = self.queue.iter().position(|(purpose, _)| purpose.is_follow_up()).unwrap_or(0);
        let (purpose, mut plan) = self.queue.remove(next).unwrap_or_else(|| {
            let mut plan = Plan::new(base);
            if base.checks_history() {
                plan.vary_load(settings, self.has_headroom, &mut self.rng);
            }
            (Purpose::Search, plan)
        });
        if matches!(purpose, Purpose::Search | Purpose::Strategy(_)) {
            plan.scenario.seed = self.rng.random_range(0..1_000_000);
            if self.runs > 0 {
                plan.draw_variables(settings, &mut self.rng);
            }
            self.runs += 1;
        }
        if let Some(workload) =
            base.cluster.workload().filter(|_| self.was_undecided && !purpose.is_isolation())
        {
            plan::dequeue_only_at_end(&mut plan.scenario.load, ModelSpec::of(workload.model), settings);
        }
        if self.isolates || purpose.is_isolation() {
            plan.changes.push(change("node.network", "isolated"));
        }
        if self.observes_calls(purpose) {
            plan.changes.push(change(OBSERVE_CALLS, true));
        }
        plan.scenario =
            Scenario::parse_changed(&plan.scenario.to_toml(), "the drawn scenario", &plan.changes)?;
        let highest = |scenario: &Scenario| {
            scenario.load.stages.iter().map(|one| one.rate_to.max(one.rate_from)).fold(0.0, f64::max)
        };
        let has_raised_rate = highest(&plan.scenario) > highest(base);
        let payer = if let Purpose::Strategy(index) = purpose { Some(index) } else { None };
        Ok(Run {
            plan,
            purpose,
            faults: Vec::new(),
            survived: Vec::new(),
            has_raised_rate,
            start: Duration::ZERO,
            watch: None,
            errors: 0,
            account: (payer, 0.0),
        })
    }

    /// Whether the run that is being planned records the calls between members.
    fn observes_calls(&self, purpose: Purpose) -> bool {
        let Knowledge { base, settings, inventory, kinds, .. } = &self.known;
        // Only its first run shows what a project is.
        let is_unknown = inventory.has_project() && self.runs == 1 && !base.cluster.names_leader();
        let has_calls = is_unknown || inventory.members().len() > 1;
        let is_due = is_unknown
            || !self.known.is_store()
            || kinds.is_empty()
            || self.runs.is_multiple_of(OBSERVED_RUNS);
        purpose == Purpose::Search
            && has_calls
            && is_due
            && inventory.can_observe_calls()
            && !settings.hunt.is_set(OBSERVE_CALLS)
    }

    /// The scenario with which a run starts. It has one fault of each type for which the members are to be prepared.
    pub(crate) fn provisions(&mut self, run: &Run) -> Scenario {
        let cluster = &self.known.base.cluster;
        let mut kinds = Vec::from_iter(run.plan.trials.iter().flatten().map(|fault| fault.kind.clone()));
        if run.plan.length != Some(Duration::ZERO) {
            for mut kind in self.known.kinds.iter().filter(|kind| !kind.properties().destroys_data).cloned() {
                cluster.draw_settings(&mut kind, &mut self.rng);
                // Only the faulty disk shows the file operations at which a store is worth crashing.
                let any_write = FileOperation { kind: "write".to_owned(), path: "*".to_owned() };
                let aimed =
                    kind.at_crash_point(CrashPoint { before: Some(any_write), ..CrashPoint::default() });
                let is_worth = self.runs > 1 && self.known.is_store() && self.rng.random();
                kinds.extend(aimed.filter(|aimed| is_worth && !self.known.targets(aimed).is_empty()));
                kinds.push(kind);
            }
        }
        let example = |kind: FaultKind| {
            let target = kind.own_targets(cluster.nodes).map_or(Target::node(1), Target::Members);
            Fault {
                heal: (!kind.properties().heals_by_itself).then_some(Duration::from_secs(1)),
                ..Fault::new(kind, target)
            }
        };
        plan::with_faults(&run.plan.scenario, &Vec::from_iter(kinds.into_iter().map(example)))
    }

    /// The next trial of a run that is steady; `None` if it is to end, and no faults if it is to wait.
    pub(crate) fn next_trial(
        &mut self,
        run: &mut Run,
        status: &Status,
        left: Duration,
        avoided: &[Avoided],
    ) -> Option<Vec<Fault>> {
        self.charge(run, status.trial.ended_s);
        let had_errors = status.errors > std::mem::replace(&mut run.errors, status.errors);
        self.known.calls.learn(status, &run.faults, had_errors);
        for account in &mut self.accounts {
            account.strategy.hear(&News::Recovered(run.last_trial(), status), &self.known);
        }
        let survived = status
            .trial
            .fault_numbers()
            .enumerate()
            .filter(|(place, _)| status.missed.get(*place) != Some(&true));
        run.survived.extend(Vec::from_iter(
            survived.map(|(_, number)| number).filter(|number| !run.survived.contains(number)),
        ));
        if let ControlFlow::Break(next) = self.watch(run, status, left) {
            return next.inspect(|trial| run.faults.extend_from_slice(trial));
        }
        // A run that has started gets a trial, and a doubt gets its answer.
        let is_needed =
            run.faults.is_empty() || (run.purpose.is_follow_up() && run.purpose != Purpose::Watch);
        let is_over = left.is_zero() || status.operations >= MAX_OPERATIONS || run.faults.len() >= MAX_FAULTS;
        let trial = (is_needed || !is_over).then(|| self.choose(run, status, left, avoided)).flatten();
        // A watch goes on without trials, and a copy that is running is the cheapest for the next one.
        if trial.is_none()
            && run.watch.is_none()
            && left <= self.known.settings.time_limit / 4
            && let ControlFlow::Break(next) = self.watch(run, status, Duration::ZERO)
        {
            return next.inspect(|trial| run.faults.extend_from_slice(trial));
        }
        trial.or(run.watch.is_some().then(Vec::new))
    }

    /// Begins, continues and ends the watches of a run. It breaks with the next trial if that is not the strategies' choice.
    fn watch(&mut self, run: &mut Run, status: &Status, left: Duration) -> ControlFlow<Option<Vec<Fault>>> {
        // No crash may cure the system before the last rules have seen it.
        let is_fit =
            run.faults.is_empty() || (!status.has_last_rules && age(run, status) < self.lifetime(run));
        let most = if status.has_last_rules { 1 } else { usize::MAX };
        let Self { known, watches, rng, .. } = self;
        loop {
            if let Some(watch) = &mut run.watch {
                let (earlier, left) = (&run.faults[..], Duration::from_secs(3600));
                let mut context = Context {
                    known,
                    earlier,
                    has_disks: false,
                    has_calls: false,
                    avoided: &[],
                    is_watching: false,
                    left,
                    rng,
                };
                if let Some(crash) = watch.next_crash(&mut context) {
                    return ControlFlow::Break(Some(crash));
                }
                if !watch.is_over(status, known) {
                    return ControlFlow::Continue(());
                }
                run.watch = None;
            }
            let is_free = run.plan.trials.is_empty() || left.is_zero();
            let is_due = run.purpose == Purpose::Watch
                || (run.purpose == Purpose::Search && is_free && watches.are_due(known, left));
            match is_due.then(|| is_fit.then(|| watches.begin(known, most)).flatten()) {
                None => return ControlFlow::Continue(()),
                Some(None) => return ControlFlow::Break(None),
                Some(watch) => (run.watch, run.plan.trials) = (watch, VecDeque::new()),
            }
        }
    }

    /// Queues a run for the watches that are due, unless one is waiting.
    pub(crate) fn queue_watch(&mut self, left: Duration) {
        if self.watches.are_due(&self.known, left)
            && self.queue.iter().all(|(purpose, _)| *purpose != Purpose::Watch)
        {
            self.queue.push_back((Purpose::Watch, Plan::new(&self.known.base)));
        }
    }

    /// The next trial that is planned, or that a strategy proposes.
    fn choose(
        &mut self,
        run: &mut Run,
        status: &Status,
        left: Duration,
        avoided: &[Avoided],
    ) -> Option<Vec<Fault>> {
        // A job may have ended since.
        run.plan
            .trials
            .retain(|trial| trial.iter().all(|fault| self.known.inventory.refusal(fault).is_none()));
        if run.plan.trials.is_empty() && (run.watch.is_some() || age(run, status) < self.lifetime(run)) {
            let avoided = [avoided, &self.failed].concat();
            let has_disks = !status.files.is_empty();
            let faults = self
                .propose(run, has_disks, left, &avoided)
                .or_else(|| self.propose(run, has_disks, left, &[]));
            let Some(faults) = faults else {
                let awaits_calls = run.faults.is_empty()
                    && run.plan.scenario.observes_calls()
                    && self.known.kinds.is_empty();
                return (awaits_calls && !left.is_zero()).then(Vec::new);
            };
            run.plan.trials.extend(Fault::trials(&faults).map(<[Fault]>::to_vec));
        }
        // No fault may cure the system before the last rules have seen it, so a fresh copy goes on.
        if status.has_last_rules
            && run.purpose == Purpose::Search
            && !run.faults.is_empty()
            && run.plan.trials.front()?.iter().any(may_cure)
        {
            let trials = std::mem::take(&mut run.plan.trials);
            self.queue.push_back((Purpose::Search, Plan { trials, ..run.plan.clone() }));
            return None;
        }
        run.plan.trials.pop_front().inspect(|trial| run.faults.extend_from_slice(trial))
    }

    /// For how long the strategies add trials to a run.
    fn lifetime(&self, run: &Run) -> Duration {
        let Knowledge { base, settings, .. } = &self.known;
        let short = STARTS * run.start.max(2 * self.known.election());
        let usual = if self.known.is_store() {
            // Each run has another load.
            (STARTS / 2 * run.start).max(2 * STARTS * self.known.election())
        } else if !settings.hunt.vars.is_empty() || !self.queue.is_empty() || base.runs_commands() {
            short
        } else if base.checks_history() {
            // Some losses only show in the final reads.
            short * 2u32.pow(self.runs.min(10))
        } else {
            Duration::MAX
        };
        // The first run draws no variable, so it leaves time for one that does.
        let awaits_draw = self.runs == 1 && !settings.hunt.vars.is_empty();
        let usual = if awaits_draw { usual.min(settings.time_limit / 4) } else { usual };
        let logs_in = base.cluster.client().is_some_and(|client| match &client.driving {
            Driving::Http(requests) => {
                client.flows.values().any(|flow| flow.is_once)
                    || requests.values().any(|one| !one.save.is_empty())
            }
            Driving::Program { .. } => false,
        });
        run.plan.length.or(settings.length).unwrap_or(usual.min(if logs_in {
            MAX_SESSION
        } else {
            MAX_LENGTH
        }))
    }

    /// Asks the strategies for trials, the one that is furthest behind its share first.
    fn propose(
        &mut self,
        run: &mut Run,
        has_disks: bool,
        left: Duration,
        avoided: &[Avoided],
    ) -> Option<Vec<Fault>> {
        let Self { known, accounts, rng, queue, .. } = self;
        let share = |index: usize| {
            f64::from(if known.is_store() { STRATEGIES[index].store } else { STRATEGIES[index].application })
        };
        let mut order = Vec::from_iter(
            (0..accounts.len()).filter(|index| share(*index) > 0.0 && !accounts[*index].is_busy),
        );
        order.sort_by_cached_key(|&index| {
            let Account { strategy, spent_s, .. } = &accounts[index];
            (
                !strategy.is_urgent(known),
                (1e6 * (spent_s + STRATEGIES[index].cost_s / 2.0) / share(index)) as u64,
            )
        });
        let has_calls = run.plan.scenario.observes_calls();
        let is_watching = run.watch.is_some();
        let mut context =
            Context { known, earlier: &run.faults, has_disks, has_calls, avoided, is_watching, left, rng };
        for index in order {
            let is_free = has_calls && accounts[index].strategy.is_urgent(known);
            match accounts[index].strategy.propose(&mut context) {
                Some(Proposal::Trials(faults)) => {
                    if run.purpose == Purpose::Search {
                        run.account.0 = (!is_free).then_some(index);
                    }
                    return Some(faults);
                }
                Some(Proposal::Run(plan)) => {
                    accounts[index].is_busy = true;
                    queue.push_back((Purpose::Strategy(index), *plan));
                }
                None => {}
            }
        }
        None
    }

    fn charge(&mut self, run: &mut Run, until_s: f64) {
        let from_s = std::mem::replace(&mut run.account.1, until_s);
        if let Some(payer) = run.account.0 {
            self.accounts[payer].spent_s += (until_s - from_s).max(0.0);
        }
    }

    /// Takes note of a run that has ended; `None` if it could not be made.
    pub(crate) fn learn(&mut self, run: &mut Run, outcome: Option<&Outcome>) {
        // The wait for a system that does not recover is no cost of the strategy that has broken it.
        let last = outcome.and_then(|outcome| {
            Some(if outcome.is_clean() { outcome.load_s } else { outcome.trials.last()?.healed_s })
        });
        self.charge(run, last.unwrap_or_default());
        let scenario = run.scenario();
        if run.purpose == Purpose::Watch && run.faults.is_empty() && run.watch.is_none() {
            run.watch = self.watches.begin(&self.known, usize::MAX);
        }
        run.watch.iter().for_each(|watch| self.watches.cut_short(watch.clone()));
        match run.purpose {
            Purpose::Isolation => return self.isolates = outcome.is_some_and(Outcome::is_clean),
            Purpose::Strategy(index) => {
                let account = &mut self.accounts[index];
                account.is_busy = false;
                account.spent_s +=
                    outcome.map_or(STRATEGIES[index].cost_s, |_| 2.0 * run.start.as_secs_f64());
                outcome.inspect(|outcome| account.strategy.hear(&News::Ended(outcome), &self.known));
            }
            Purpose::IsolationAgain => return,
            Purpose::Search | Purpose::Retry(_) | Purpose::Repeat | Purpose::Watch => {}
        }
        let decided = outcome.filter(|outcome| outcome.undecided.is_none());
        self.known.leak.learn(
            &scenario,
            outcome.and_then(|one| one.growth.as_ref()),
            decided.map_or(0, |one| one.operations),
        );
        let Some(outcome) = outcome else { return };
        self.was_undecided |= decided.is_none();
        if outcome.fault_error.is_some() {
            self.failed.push(Avoided { triggers: Trigger::all(run.last_trial()), is_broad: false });
        }
        if scenario.load.arrival == Arrival::Closed {
            self.known.sustained_rate = outcome.operations as f64 / outcome.load_s.max(1.0);
        } else if outcome.sustained >= 0.9 {
            self.known.sustained_rate = self.known.sustained_rate.max(peak_rate(&scenario.load));
        }
        // A broken or saturated system says nothing about elections.
        if outcome.findings.is_empty() && run.purpose == Purpose::Search {
            self.has_headroom = outcome.is_fast;
            self.known.elections_s.splice(..0, outcome.elections_s.iter().copied());
            self.known.elections_s.truncate(ELECTIONS);
        }
    }
}

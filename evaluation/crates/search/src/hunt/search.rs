//! The state of a search: what it has tried and found, and what follows from that. No I/O.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use loadgen_judge::service::Answers;
use loadgen_run::search::{Members, Status, Terms};
use loadgen_scenario::{
    Fault, Inventory, Scenario,
    client::Route,
    fault::{Capability, FaultKind, Kill},
    rules::RuleKind,
};

use crate::hunt::{
    args::Request,
    calls::CallPoints,
    coverage::Coverage,
    doubts,
    error::Result,
    faults::FaultArgs,
    findings::Findings,
    growth::Leak,
    outcome::{Finding, Hit, Outcome},
    plan::{Plan, peak_rate, warmup},
    planner::{Planner, Purpose, Run},
    strategy::Knowledge,
    summary::Summary,
    trial::{self, Trigger},
};

/// How long an application is watched before its first fault, if the time limit allows.
const WARM_UP: Duration = Duration::from_secs(8);

/// Nothing says which requests a check or a test command covers, so with those it is empty.
fn unchecked_writes(scenario: &Scenario) -> Vec<String> {
    let Scenario { cluster, load, .. } = scenario;
    let (rules, has_checks) =
        (cluster.data_rules(), cluster.user_system().is_some_and(|one| !one.checks.is_empty()));
    if rules.is_empty() || has_checks || scenario.checks_history() || scenario.runs_commands() {
        return Vec::new();
    }
    let steps = load.flows.values().flat_map(|flow| &flow.steps);
    let sent = BTreeSet::from_iter(load.mix.keys().chain(steps).filter(|id| load.sends(**id)));
    let writes = |name: &&str| {
        cluster.http_requests().and_then(|all| all.get(*name)).is_some_and(|one| one.may_write())
    };
    // Other kinds do not see a write that was lost entirely.
    let sources =
        || rules.iter().filter(|rule| rule.kind == RuleKind::Acknowledged).flat_map(|rule| &rule.source);
    let has_rule = |name: &str| sources().any(|source| source.request == name);
    let names = sent.into_iter().map(|id| scenario.operation_name(*id));
    names.filter(writes).filter(|name| !has_rule(name)).map(str::to_owned).collect()
}

fn update_call_points(summary: &mut Summary, known: &Knowledge) {
    let own = known.calls.0.iter().filter(|(point, _)| known.settings.shard.owns(point));
    // Only a reset applies to every call. Most runs of a data store observe none.
    let may_break = known.message_kinds.iter().any(|kind| kind.name() == "reset_call")
        && !known.is_store()
        && !known.settings.is_random;
    summary.call_points.update(own, may_break);
}

/// A search in progress.
pub(crate) struct Search {
    pub(crate) planner: Planner,
    pub(crate) summary: Summary,
    faults: FaultArgs,
    /// What was known of the members before any had started.
    inventory: Inventory,
    /// What they have shown since.
    members: Option<Members>,
    /// The accepted findings whose trials were repeated alone.
    repeated: BTreeSet<(String, BTreeSet<Trigger>)>,
    /// See [`Terms::controlled`].
    controlled: BTreeMap<String, Answers>,
    /// The time that is set aside for the control of excused exits.
    reserved: Duration,
    /// When the system first worked, s. Building and pulling images is no part of the time limit.
    pub(crate) ready_s: Option<f64>,
}

impl Search {
    pub(crate) fn new(request: Request, faults: FaultArgs, inventory: Inventory) -> Result<Self> {
        let Request { base, settings, has_dropped_checks } = request;
        let mut summary = Summary::default();
        (summary.seed, summary.has_dropped_checks) = (base.seed, has_dropped_checks);
        summary.checks_history = base.checks_history();
        summary.unchecked_writes = unchecked_writes(&base);
        summary.findings = Findings::new(settings.hunt.accept.clone());
        summary.shard = (settings.shard.count > 1).then(|| settings.shard.to_string());
        let known = Knowledge {
            leak: Leak::new(&base),
            sustained_rate: peak_rate(&base.load),
            base,
            settings,
            inventory: inventory.clone(),
            kinds: Vec::new(),
            message_kinds: Vec::new(),
            calls: CallPoints::default(),
            probed: BTreeSet::new(),
            elections_s: Vec::new(),
        };
        let mut search = Self {
            planner: Planner::new(known),
            summary,
            faults,
            inventory,
            members: None,
            repeated: BTreeSet::new(),
            controlled: BTreeMap::new(),
            reserved: Duration::ZERO,
            ready_s: None,
        };
        search.choose_faults(!search.inventory.has_project())?;
        Ok(search)
    }

    /// The time that is left.
    pub(crate) fn left(&self) -> Duration {
        let spent_s = self.ready_s.map_or(0.0, |ready_s| self.summary.seconds - ready_s);
        self.planner.known.settings.time_limit.saturating_sub(Duration::from_secs_f64(spent_s))
    }

    /// The longest control of excused exits that a run may make; `None` once there has been one.
    pub(crate) fn exit_control(&self) -> Option<Duration> {
        self.summary.exit_control_s.is_none().then(|| self.planner.known.settings.time_limit / 4)
    }

    /// What a run gets to know.
    pub(crate) fn terms(&self) -> Terms {
        let Knowledge { base, settings, .. } = &self.planner.known;
        let warm_up = if base.cluster.has_named_requests() {
            WARM_UP.min(settings.time_limit / 4)
        } else {
            Duration::ZERO
        };
        let closing = self.left().saturating_sub(self.reserved) + settings.time_limit / 20;
        Terms { warm_up, controlled: self.controlled.clone(), closing: Some(closing), is_prepared: false }
    }

    fn choose_faults(&mut self, knows_members: bool) -> Result<()> {
        let known = &mut self.planner.known;
        let (kinds, mut not_tried) = self.faults.choose(&known.inventory, knows_members)?;
        let mut add = |what: &str, why: &str| _ = not_tried.insert(what.to_owned(), why.to_owned());
        for kind in &kinds {
            let why = match kind.capability() {
                Capability::Calls => "no call between members allows it, or its turn did not come in time",
                _ => "its turn did not come in time, or its runs were undecided; raise --time-limit",
            };
            add(kind.name(), why);
        }
        let cluster = &known.base.cluster;
        if known.is_store() && !cluster.names_leader() && cluster.nodes > 1 {
            add("aiming at the leader", "the client has no `status`");
        }
        if cluster.route() == Some(Route::Leader) {
            add(
                "requests to followers",
                "client.route is \"leader\"; set it to \"any\" if every node must answer correctly",
            );
        }
        (known.message_kinds, known.kinds) =
            kinds.into_iter().partition(|kind| kind.capability().is_of_messages());
        (self.summary.not_tried, self.summary.coverage) = (not_tried, Coverage::new(known));
        Ok(())
    }

    /// Takes note of the services of a project. A job that has once ended is never a target again.
    fn see(&mut self, members: &Members) -> Result<()> {
        let is_first = self.members.is_none();
        let seen = self.members.get_or_insert_with(|| members.clone());
        seen.missing.extend(Vec::from_iter(
            members.missing.iter().filter(|one| !seen.missing.contains(one)).cloned(),
        ));
        self.planner.known.inventory = seen.complete(self.inventory.clone())?;
        if is_first {
            self.choose_faults(true)?;
        }
        let inventory = &self.planner.known.inventory;
        self.summary.coverage.restrict(&self.planner.known);
        for info in inventory.members().iter().filter(|info| info.member.service().is_some()) {
            // What keeps a member from being killed keeps every fault from it.
            let obstacle = inventory.obstacle(&FaultKind::from(Kill), info);
            self.summary
                .not_tried
                .extend(obstacle.map(|why| (format!("the service {}", info.label), why.to_string())));
        }
        Ok(())
    }

    /// The next trial of a run that is steady; `None` if it is to end.
    pub(crate) fn next_trial(&mut self, run: &mut Run, status: &Status) -> Result<Option<Vec<Fault>>> {
        self.ready_s.get_or_insert(self.summary.seconds - (status.elapsed_s - status.trial.ended_s).max(0.0));
        if self.inventory.has_project() {
            self.see(&status.members)?;
        }
        if let (Some(was_noticed), [only]) = (status.trial.noticed, run.last_trial())
            && !only.target.is_nodes()
        {
            self.summary.coverage.note_absence(&only.target.to_string(), was_noticed);
        }
        let avoided = self.summary.findings.avoided(self.summary.seconds);
        if let Some((control_s, most)) = status.control_s.zip(self.exit_control()) {
            self.reserved = Duration::from_secs_f64(control_s).min(most) + run.start;
        }
        // A watch gathers the answers that the end of its run needs.
        let Planner { known, watches, .. } = &self.planner;
        let closing_s = if watches.are_open(known) || run.watch.is_some() { 0.0 } else { status.closing_s };
        let closing = Duration::from_secs_f64(closing_s).min(known.settings.time_limit / 4);
        let left = self.left().saturating_sub(self.reserved + closing);
        let trial = self.planner.next_trial(run, status, left, &avoided);
        self.summary.trials += u64::from(trial.as_ref().is_some_and(|faults| !faults.is_empty()));
        Ok(trial)
    }

    /// Counts the faults of a run that was ended before it was judged.
    pub(crate) fn add_unjudged(&mut self, run: &Run) {
        update_call_points(&mut self.summary, &self.planner.known);
        for (index, fault) in run.survived.iter().filter_map(|index| Some((*index, run.faults.get(*index)?)))
        {
            let members = fault.target.members().iter().map(ToString::to_string).collect();
            self.summary.add_fault(
                &Hit { index, kind: fault.kind.name().to_owned(), members },
                &run.faults,
                false,
            );
        }
    }

    /// Isolation can break a system in any way. But what does not recur with it is not its doing. Returns whether the run was
    /// decided.
    fn add_isolation(&mut self, run: &Run, outcome: &Outcome) -> bool {
        let Self { planner, summary, .. } = self;
        let wrong = outcome.findings.iter().chain(&outcome.doubts).filter(|one| !one.is_lateness);
        let wrong = Vec::from_iter(wrong.filter(|one| summary.findings.reason(one, outcome, &[]).is_none()));
        if run.purpose == Purpose::IsolationAgain {
            wrong.iter().for_each(|one| summary.doubts.blame_isolation(&one.signature));
            return true;
        }
        let why = outcome.findings.first().map(|one| &one.text).or(outcome.undecided.as_ref());
        summary.not_tried.extend(why.map(|why| ("isolated nodes".to_owned(), why.clone())));
        wrong.iter().for_each(|one| summary.doubts.add_of_isolation(one));
        if !wrong.is_empty() {
            planner.queue.push_front((Purpose::IsolationAgain, run.plan.clone()));
        }
        wrong.is_empty()
    }

    /// Counts a run. Returns whether it was decided, and its new findings with their indexes.
    pub(crate) fn add(&mut self, run: &mut Run, outcome: &mut Outcome) -> (bool, Vec<(usize, Finding)>) {
        let left = self.left();
        self.controlled.extend(outcome.controlled.iter().cloned());
        if outcome.exit_control_s.is_some() {
            (self.summary.exit_control_s, self.reserved) = (outcome.exit_control_s, Duration::ZERO);
        }
        let Self { planner, summary, repeated, .. } = self;
        // The run may have ended before a trial that it had been given.
        run.faults.truncate(outcome.trials.last().map_or(0, |last| last.fault_numbers().end));
        planner.learn(run, Some(outcome));
        planner.queue_watch(left);
        let why = "its run ended too soon, twice";
        summary
            .not_tried
            .extend(planner.watches.missed.iter().map(|one| (format!("the watch of {one}"), why.to_owned())));
        if run.purpose.is_isolation() {
            return (self.add_isolation(run, outcome), Vec::new());
        }
        outcome.usual.iter().for_each(|finding| summary.doubts.add_expected(finding));
        update_call_points(summary, &planner.known);
        summary.findings.uncover(outcome, &run.faults);
        summary.growth = planner.known.leak.suspicion.clone();
        if warmup(&run.plan.scenario.load) > warmup(&planner.known.base.load) {
            summary.aged_operations = summary.aged_operations.max(outcome.operations);
        }
        if let Purpose::Retry(index) = run.purpose {
            summary.doubts.resolve(index, run, outcome);
        }
        for finding in &outcome.doubts {
            let retry = doubts::retry(finding, run, outcome, &planner.known);
            let is_due = (!run.purpose.is_follow_up() || run.purpose == Purpose::Watch)
                && !finding.stays_in_doubt
                && retry.scenario.load.length() <= left + run.plan.scenario.load.length();
            if let Some(index) = summary.doubts.add(finding).filter(|_| is_due) {
                planner.queue.push_front((Purpose::Retry(index), retry));
            }
        }
        for finding in &outcome.findings {
            let Some(trial) = summary.findings.other_suspect(finding, outcome, &run.faults) else { continue };
            if repeated.insert((finding.signature.clone(), Trigger::all(trial))) {
                let plan = Plan {
                    trials: [trial.to_vec()].into(),
                    length: Some(Duration::ZERO),
                    ..run.plan.clone()
                };
                planner.queue.push_front((Purpose::Repeat, plan));
            }
        }
        // If the hunt goes on, it has to know which call to keep away from.
        let failed = outcome.findings.first().and_then(|finding| outcome.trial_of(finding, &run.faults));
        if let Some(apart) = failed.and_then(|trial| trial::split(trial, &planner.known.calls)) {
            let trials = Fault::trials(&apart).map(<[Fault]>::to_vec).collect();
            planner.queue.push_back((Purpose::Search, Plan { trials, ..run.plan.clone() }));
        }
        let cost_s = 2.0 * run.start.as_secs_f64()
            + outcome.trials.last().map_or(0.0, |last| last.ended_s - last.began_s);
        (
            summary.add(outcome, &run.faults),
            summary.findings.add(outcome, &run.faults, &planner.known.base.cluster, summary.seconds, cost_s),
        )
    }
}

//! Carries out one attempt at a request: it is sent, a call may be broken, and the data is watched until it has come to rest.

use std::{cell::Cell, collections::BTreeSet, time::Duration};

use loadgen_calls::{
    Access as CallAccess, Protocol,
    control::{Action, Breakpoint, Command},
};
use loadgen_cluster::DriverError;
use loadgen_data::{Access, Effect, Snapshot, Tracker};
use loadgen_record::calls::CallCount;
use loadgen_scenario::UserSystem;
use tokio::time::{Instant, sleep};

use super::{
    ProbeError,
    probe::{Deliveries, Fault, Probe},
    reply::Reply,
    sender::{Ready, Sender, Target},
};
use crate::{DryRun, calls::Calls, progress::Step};

/// For how long work in the background is awaited, unless more is known.
pub(super) const PATIENCE: Duration = Duration::from_secs(4);
/// For how long the system is watched without any request.
const IDLE: Duration = Duration::from_millis(2500);
/// How long a lost message stays lost, so that a short timeout expires.
const LOSS: Duration = Duration::from_secs(3);
/// How long the first copy of a request waits for the second.
const OVERLAP: Duration = Duration::from_millis(300);
/// The shortest and the longest pause between two readings.
const PAUSES: [Duration; 2] = [Duration::from_millis(30), Duration::from_millis(500)];
/// How often a reading is tried.
const READS: u32 = 3;
const HIT_POLL: Duration = Duration::from_millis(5);

/// A running system without any other load.
pub(super) struct Bench<'a> {
    run: &'a DryRun,
    calls: &'a Calls,
    access: &'a dyn Access,
    pub(super) sender: Sender<'a>,
    pub(super) tracker: Tracker,
    /// The requests that write.
    pub(super) targets: Vec<Target<'a>>,
    pub(super) system: &'a UserSystem,
    /// The calls that it makes by itself.
    pub(super) idle: Vec<CallCount>,
    /// The tables that change by themselves.
    restless: BTreeSet<String>,
    /// The number of the last breakpoint.
    breakpoint: Cell<usize>,
}

/// How a request, or the steps before it, have come to rest so far.
#[derive(Debug, Clone, Default)]
pub(super) struct Pace {
    /// Their last effect; `None` before the first.
    effect: Option<Effect>,
    /// The longest time for which work went on after the response.
    lag: Duration,
}

impl Pace {
    /// For how long nothing must change.
    pub(super) fn quiet(&self) -> Duration {
        (2 * self.lag).min(PATIENCE) + PAUSES[0]
    }

    pub(super) fn is_at_rest(&self, attempt: &Attempt) -> bool {
        self.effect.as_ref().is_some_and(|usual| attempt.effect.covers(usual))
            && attempt.quiet() >= self.quiet()
    }

    pub(super) fn learn(&mut self, attempt: &Attempt) {
        *self = Self { effect: Some(attempt.effect.clone()), lag: self.lag.max(attempt.lag) };
    }
}

/// What was sent, and what has become of it so far.
pub(super) struct Attempt {
    before: Snapshot,
    pub(super) from_s: f64,
    answered: Instant,
    /// When its effect last changed, and when it was last read.
    changed: Instant,
    read: Option<Instant>,
    /// For how long work has gone on after the response.
    lag: Duration,
    pub(super) effect: Effect,
    pub(super) calls: Vec<CallCount>,
    pub(super) hit: Option<Hit>,
}

impl Attempt {
    fn new(before: Snapshot, from_s: f64, answered: Instant, hit: Option<Hit>) -> Self {
        let (effect, calls, lag, changed) = (Effect::default(), Vec::new(), Duration::ZERO, Instant::now());
        Self { before, from_s, answered, changed, read: None, lag, effect, calls, hit }
    }

    /// For how long its effect was seen to stay the same.
    pub(super) fn quiet(&self) -> Duration {
        self.read.map_or(Duration::ZERO, |read| read.saturating_duration_since(self.changed))
    }
}

/// A probe that has broken its call.
pub(super) struct Hit {
    probe: Probe,
    /// The effect of the request until then.
    pub(super) passing: Effect,
    /// Whether the response had come by then.
    pub(super) is_late: bool,
}

impl<'a> Bench<'a> {
    /// `None` if there is nothing to probe. `unchecked` gets the reasons.
    pub(super) async fn new(
        run: &'a DryRun,
        access: &'a dyn Access,
        sender: Sender<'a>,
        system: &'a UserSystem,
        unchecked: &mut Vec<String>,
    ) -> Result<Option<Self>, ProbeError> {
        let step = Step::begin("finding the databases");
        let calls = run.calls.as_ref().ok_or_else(|| DriverError::new("calls cannot be observed"))?;
        let mut bench = Self {
            run,
            calls,
            access,
            sender,
            tracker: Tracker::default(),
            targets: Vec::new(),
            system,
            idle: Vec::new(),
            restless: BTreeSet::new(),
            breakpoint: Cell::new(0),
        };
        bench.tracker = Tracker::begin(access, &system.databases, !system.shares_data()).await?;
        unchecked.append(&mut bench.tracker.notes);
        if bench.tracker.is_empty() {
            unchecked.push("no database with a table was found".to_owned());
            return Ok(None);
        }
        drop(step);
        let _step = Step::begin("watching the idle system");
        // What follows the start and the login is no routine.
        let mut start = bench.begin_watch().await?;
        bench.watch(&mut start, IDLE, &Deliveries::default(), |start| start.quiet() >= IDLE / 5).await?;
        let mut idle = bench.begin_watch().await?;
        bench.watch(&mut idle, IDLE, &Deliveries::default(), |idle| idle.answered.elapsed() >= IDLE).await?;
        (bench.idle, bench.restless) = (idle.calls, idle.effect.tables());
        unchecked.extend(bench.restless.iter().map(|table| format!("{table} changes without any request")));
        let (writes, reads): (Vec<_>, Vec<_>) =
            bench.sender.targets().into_iter().partition(|one| one.may_write);
        bench.targets = writes;
        // A link in a flow may well confirm or create something.
        bench.targets.extend(reads.into_iter().filter(|one| one.step.is_some()));
        Ok(Some(bench))
    }

    pub(super) fn now_s(&self) -> f64 {
        self.run.start.elapsed().as_secs_f64()
    }

    /// The copy of a SQLite file may be torn by a write.
    async fn read(&self) -> Result<Snapshot, ProbeError> {
        for _ in 1..READS {
            if let Ok(snapshot) = self.tracker.read(self.access).await {
                return Ok(snapshot);
            }
            sleep(PAUSES[1]).await;
        }
        Ok(self.tracker.read(self.access).await?)
    }

    async fn begin_watch(&self) -> Result<Attempt, ProbeError> {
        Ok(Attempt::new(self.read().await?, self.now_s(), Instant::now(), None))
    }

    fn is_idle(&self, call: &CallCount) -> bool {
        let key = |one: &CallCount| [&one.caller, &one.callee, &one.name, &one.previous].map(String::clone);
        self.idle.iter().any(|other| key(other) == key(call))
    }

    /// Whether a request commits something to a database server, although its method says that it reads.
    pub(super) async fn commits(&self, target: Target<'a>) -> Result<bool, ProbeError> {
        let _step = Step::begin(format!("checking whether {} writes", target.name));
        // The first time may fill a cache.
        for _ in 0..2 {
            let Ok(ready) = self.sender.lead_to(target).await else { return Ok(false) };
            let from_s = self.now_s();
            self.sender.send(ready, None).await;
            let is_commit = |(call, _): &(CallCount, f64)| {
                call.access == CallAccess::Commit
                    && matches!(call.protocol, Protocol::Postgres | Protocol::MySql)
                    && !self.is_idle(call)
            };
            if !self.calls.since(from_s).await?.iter().any(is_commit) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Sends the steps before a request, and lets them come to rest at their `pace`. The inner error says why one has failed.
    pub(super) async fn lead_to(
        &self,
        target: Target<'a>,
        pace: &mut Pace,
    ) -> Result<Result<Ready<'a>, String>, ProbeError> {
        let start = if target.has_lead() { Some(self.begin_watch().await?) } else { None };
        let ready = self.sender.lead_to(target).await;
        if let Some(Attempt { before, from_s, .. }) = start.filter(|_| ready.is_ok()) {
            let mut steps = Attempt::new(before, from_s, Instant::now(), None);
            self.watch(&mut steps, PATIENCE, &Deliveries::default(), |steps| pace.is_at_rest(steps)).await?;
            pace.learn(&steps);
        }
        Ok(ready)
    }

    /// Sends a request. A `probe` waits for its call until `wait` after the response. The inner error says how the request fails
    /// without a probe.
    pub(super) async fn send(
        &self,
        ready: Ready<'a>,
        probe: Option<(&Probe, Duration)>,
    ) -> Result<Result<(Attempt, Reply), String>, ProbeError> {
        let (Attempt { before, from_s, .. }, answered) = (self.begin_watch().await?, Cell::new(None));
        if let Some((probe, _)) = probe {
            self.set_breakpoint(probe).await?;
        }
        let sending = async {
            let sent = self.sender.send(ready, probe.and_then(|(probe, _)| probe.twice())).await;
            answered.set(Some(Instant::now()));
            sent
        };
        let breaking = async {
            let Some((probe, wait)) = probe else { return Ok(None) };
            let hit = self.break_call(probe, (&before, from_s), &answered, wait).await;
            self.calls.execute(Command::Clear(self.breakpoint.get())).await?;
            hit
        };
        let ((reply, error), hit) = tokio::join!(sending, breaking);
        if probe.is_none() && !reply.is_ok {
            return Ok(Err(format!("it fails without a fault: {}", error.unwrap_or(reply.text))));
        }
        Ok(Ok((Attempt::new(before, from_s, answered.get().unwrap_or_else(Instant::now), hit?), reply)))
    }

    async fn set_breakpoint(&self, Probe { point, skip, fault, .. }: &Probe) -> Result<(), DriverError> {
        let breakpoint = Breakpoint {
            callers: self.calls.named(&point.call.caller),
            callees: self.calls.named(&point.call.callee),
            name: point.call.name.clone(),
            is_exact: self.calls.has_name(&point.call),
            previous: point.previous.clone(),
            follows: None,
            phase: point.phase,
            skip: *skip as u32,
            skips_empty_for: Duration::ZERO,
            is_for_rejection: matches!(fault, Fault::Break(Action::Reject(_))),
        };
        self.breakpoint.update(|number| number + 1);
        self.calls.execute(Command::Set(self.breakpoint.get(), breakpoint)).await
    }

    async fn break_call(
        &self,
        probe: &Probe,
        (before, from_s): (&Snapshot, f64),
        answered: &Cell<Option<Instant>>,
        wait: Duration,
    ) -> Result<Option<Hit>, ProbeError> {
        let number = self.breakpoint.get();
        while self.calls.hits(number).is_none() {
            if answered.get().is_some_and(|answered| answered.elapsed() > wait) {
                return Ok(None);
            }
            sleep(HIT_POLL).await;
            self.calls.execute(Command::Poll).await?;
        }
        let is_late = answered.get().is_some();
        let Fault::Break(action) = probe.fault else {
            sleep(OVERLAP).await;
            return Ok(Some(Hit { probe: probe.clone(), passing: Effect::default(), is_late }));
        };
        // While the call is held, the data is in a state on the way.
        let has_committed =
            self.calls.since(from_s).await?.iter().any(|(call, _)| call.access == CallAccess::Commit);
        let passing = match has_committed || self.tracker.has_embedded_database() {
            true => self.effect_since(before).await?,
            false => Effect::default(),
        };
        self.calls.execute(Command::Apply(number, action, 1)).await?;
        if action == Action::Lose {
            sleep(LOSS).await;
        }
        Ok(Some(Hit { probe: probe.clone(), passing, is_late }))
    }

    async fn effect_since(&self, before: &Snapshot) -> Result<Effect, ProbeError> {
        Ok(self.tracker.effect(before, &self.read().await?).without(&self.restless))
    }

    /// Reads the effect of an attempt, with those `deliveries` that have arrived, until it `is_done` or has been quiet for `limit`.
    pub(super) async fn watch(
        &self,
        attempt: &mut Attempt,
        limit: Duration,
        deliveries: &Deliveries,
        is_done: impl Fn(&Attempt) -> bool,
    ) -> Result<(), ProbeError> {
        let began = Instant::now();
        loop {
            let reading = Instant::now();
            let mut effect = self.effect_since(&attempt.before).await?;
            let calls = self.calls.since(attempt.from_s).await?;
            let last_s = calls
                .iter()
                .rfind(|(call, _)| call.access > CallAccess::Read && !self.is_idle(call))
                .map(|last| last.1);
            let last_call = last_s.map(|last_s| self.run.start + Duration::from_secs_f64(last_s));
            attempt.lag = attempt.lag.max(
                last_call.map_or(Duration::ZERO, |last| last.saturating_duration_since(attempt.answered)),
            );
            attempt.calls = calls.into_iter().map(|(call, _)| call).collect();
            let hit = attempt.hit.as_ref().map(|hit| &hit.probe);
            deliveries.add_to(&mut effect, &attempt.calls, hit);
            if effect != attempt.effect {
                attempt.lag =
                    attempt.lag.max(attempt.read.map_or(Duration::ZERO, |_| reading - attempt.answered));
                (attempt.effect, attempt.changed) = (effect, reading);
            }
            attempt.read = Some(reading);
            // Some data never comes to rest.
            if is_done(attempt) || attempt.quiet() >= limit || began.elapsed() >= limit + 3 * PATIENCE {
                return Ok(());
            }
            sleep((attempt.quiet() / 4).clamp(PAUSES[0], PAUSES[1])).await;
        }
    }

    /// Whether any member has made a call from this time on.
    pub(super) async fn has_calls(&self, from_s: f64) -> Result<bool, DriverError> {
        Ok(self.calls.since(from_s).await?.iter().any(|(call, _)| call.access > CallAccess::Session))
    }
}

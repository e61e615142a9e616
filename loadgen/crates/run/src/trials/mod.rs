//! Runs trials on a live system: see that it works, inject, heal, and wait until it works again.
//!
//! No fault follows one from which the system has not recovered, since that could cure it.

mod steady;
#[cfg(test)]
mod tests;

use std::{cell::Cell, path::Path, sync::Arc, time::Duration};

use loadgen_cluster::Cluster;
use loadgen_judge::{
    control,
    excuses::Hit,
    service::{Confidence, Endpoints, may_cure},
};
use loadgen_record::{
    evidence::finding,
    file,
    interruption::{Cause, Interruption},
    properties::Property,
    trials::{State, TrialRecord, Unsteady},
};
use loadgen_scenario::{After, Fault, Load, OutcomeKind, Scenario, Stage, Trigger};
use tokio::{
    sync::{Notify, watch},
    time::{Instant, sleep, sleep_until, timeout},
};
use veil_env::executor;

pub(crate) use self::steady::Steady;
use crate::{
    RunOptions,
    injection::{Injected, Injector, Progress, crash_point, evidence::Recorder, healthy::Watch as Health},
    progress::Step,
    recovery::POLL_INTERVAL,
    rules::Rules,
    search::{Members, Status, Terms},
};

/// How long a built-in system gets to recover.
const RECOVERY: Duration = Duration::from_secs(60);
/// How long the answers are gathered at most that make half of a reference.
const HALF_REFERENCE: Duration = Duration::from_secs(4);
/// How many such halves are tried until two agree.
const MAX_HALVES: u32 = 5;
/// How long before a late first fault the reference begins.
const LONGEST_REFERENCE: Duration = Duration::from_secs(30);
/// How long a fault that may cure the system waits at most to see whether it needs a cure.
const BEFORE_CURE: Duration = Duration::from_secs(3);
/// A shorter absence of a member may well go unnoticed.
const NOTICEABLE: Duration = Duration::from_secs(1);
/// How long the load goes on before a search that has no trial yet is asked again.
const ASK_AGAIN: Duration = Duration::from_secs(2);
/// Logs are searched for at most one part in this many of the time.
const SCAN_PARTS: u32 = 20;

/// All that keeps a system from its steady state.
type Troubles = Vec<Unsteady>;

/// The end of the trials for a reason that is recorded elsewhere.
fn ended(state: State) -> Troubles {
    vec![Unsteady::new(state, "", "")]
}

/// The same troubles in a system that has never worked for long.
fn not_ready(mut found: Troubles) -> Troubles {
    found.iter_mut().filter(|one| one.state != State::Violated).for_each(|one| one.state = State::NotReady);
    found
}

/// Says what to change if requests time out before any fault.
fn with_advice(mut found: Troubles, load: &Load) -> Troubles {
    let timeout = humantime::format_duration(load.timeout);
    for one in found.iter_mut().filter(|one| one.state == State::Unanswered) {
        one.detail += &format!(
            "; if the system is only slow, raise load.timeout from {timeout}, or lower the rate in load.stages"
        );
    }
    found
}

/// The rate at which the load goes on after its stages.
fn final_rate(load: &Load) -> f64 {
    let mut rates = load.stages.iter().rev().flat_map(|stage| [stage.rate_to, stage.rate_from]);
    rates.find(|rate| *rate > 0.0).unwrap_or_default()
}

/// Lets a load last at least this long.
fn extend(load: &mut Load, length: Duration) {
    let (more, rate) = (length.saturating_sub(load.length()), final_rate(load));
    match load.stages.last_mut() {
        _ if more.is_zero() => {}
        Some(last) if !last.warmup && (last.rate_from, last.rate_to) == (rate, rate) => last.length += more,
        _ => load.stages.push(Stage { length: more, rate_from: rate, rate_to: rate, warmup: false }),
    }
}

/// The scenario with as long a load as a run can have, since nobody knows how long its trials take.
pub(crate) fn open_ended(mut scenario: Scenario) -> Scenario {
    const LONGEST_S: f64 = 12.0 * 3600.0;
    let per_second = final_rate(&scenario.load) * scenario.load.requests_per_arrival();
    let seconds = (scenario.max_operations() as f64 / 2.0 / per_second).min(LONGEST_S);
    extend(&mut scenario.load, Duration::from_secs(seconds as u64));
    scenario
}

/// What the trials of a run act on.
pub(crate) struct Trials<'a> {
    pub(crate) options: &'a RunOptions,
    /// The run directory.
    pub(crate) folder: &'a Path,
    pub(crate) cluster: Arc<dyn Cluster>,
    pub(crate) injector: Injector,
    pub(crate) evidence: Recorder,
    pub(crate) steady: Steady<'a>,
    pub(crate) start: Instant,
    /// How long the system took to serve after its nodes were ready.
    pub(crate) set_up: Duration,
    pub(crate) is_injecting: Cell<bool>,
}

/// What the trials of a run have done.
pub(crate) struct Course {
    /// With the faults that were chosen, and as long a load as they took.
    pub(crate) scenario: Scenario,
    pub(crate) trials: Vec<TrialRecord>,
    pub(crate) unsteady: Vec<Unsteady>,
    pub(crate) injected: Injected,
}

impl Trials<'_> {
    /// Goes on until there is no further trial, or the system is not steady.
    pub(crate) async fn run(self) -> Course {
        let mut scenario = self.options.scenario.clone();
        scenario.faults.retain(|_| self.options.chooser().is_none());
        let raised_rate = self.options.search.as_ref().is_some_and(|search| search.has_raised_rate());
        let trials = vec![TrialRecord { raised_rate, ..TrialRecord::default() }];
        let mut course = Course { scenario, trials, unsteady: Vec::new(), injected: Injected::default() };
        let (interrupt, stop) = watch::channel(false);
        let watching = async {
            let broken = async {
                while self.breakage().is_none() {
                    sleep(POLL_INTERVAL).await;
                }
            };
            tokio::select! {
                biased;
                _ = self.injector.load_ended() => {}
                () = broken => {}
            }
            interrupt.send_replace(true);
            std::future::pending().await
        };
        let result = tokio::select! {
            biased;
            never = watching => never,
            result = self.repeat(&mut course, &stop) => result,
        };
        if let (Err(mut found), Some(last)) = (result, course.trials.last_mut()) {
            if *stop.borrow() {
                // What had no time to show a result says nothing.
                found.retain(|one| {
                    !matches!(one.state, State::NotReady | State::Unknown | State::Interrupted)
                });
                if found.is_empty() {
                    found = ended(self.breakage().unwrap_or(State::Interrupted));
                }
            }
            let Unsteady { state, subject, node, detail, .. } = found[0].clone();
            *last = TrialRecord { state, subject, node, detail, ended_s: self.now_s(), ..last.clone() };
            found.retain(|one| !one.subject.is_empty());
            course.unsteady = found;
        }
        self.save(&mut course).await;
        course
    }

    async fn repeat(&self, course: &mut Course, stop: &watch::Receiver<bool>) -> Result<(), Troubles> {
        let scenario = &self.options.scenario;
        let mut endpoints = Endpoints::new(scenario);
        let mut written = Fault::trials(&scenario.faults);
        let mut scanned = Duration::ZERO;
        sleep_until(self.start).await;
        self.steady.count_anew(&mut endpoints);
        let waited = self.steady.wait(&mut endpoints, None, self.limit(course), stop).await;
        waited.map_err(|found| not_ready(with_advice(found, &scenario.load)))?;
        course.trials[0].ended_s = self.now_s();
        // The load need not reach a follower. If one hangs, the run ends, and its final reads tell.
        let mut health = Health::default();
        let mut is_healthy =
            async |limit| matches!(timeout(limit, health.until_healthy(&*self.cluster)).await, Ok(Ok(())));
        let shows_health = self.options.chooser().is_some()
            && scenario.cluster.names_leader()
            && is_healthy(HALF_REFERENCE).await;
        let (mut since, mut is_idle) = (Instant::now(), false);
        self.learn_reference(&mut endpoints, stop).await;
        loop {
            self.scan(course, &mut scanned).await?;
            let next = match self.options.chooser() {
                Some(_) if shows_health && !is_healthy(self.limit(course) / 4).await => None,
                Some(_) => self.choose(course, &endpoints).await,
                None => written.next().map(<[Fault]>::to_vec),
            };
            let due = match next.as_deref() {
                Some([first, ..]) => (self.start + first.at)
                    .max(since + first.trigger.map_or(Duration::ZERO, |trigger| trigger.wait)),
                Some([]) => Instant::now() + ASK_AGAIN,
                None => self.start + scenario.load.length(),
            };
            // While a search waits, the run gathers the answers that its end needs.
            let waits = next.as_ref().is_some_and(Vec::is_empty);
            let wanted =
                |endpoints: &Endpoints| if waits { endpoints.wanted(Confidence::High) } else { Vec::new() };
            self.steady.gather(&mut endpoints, due..due, wanted, stop).await;
            let mut confidence = Confidence::Provisional;
            if next.is_none() {
                confidence = self.close(&mut endpoints, stop).await;
            } else if course.trials.len() > 1 && next.iter().flatten().any(may_cure) {
                let times = since
                    ..since
                        + BEFORE_CURE.saturating_sub(self.steady.loaded().saturating_sub(since.elapsed()));
                self.steady
                    .gather(&mut endpoints, times, |endpoints| endpoints.wanted(Confidence::Likely), stop)
                    .await;
            }
            // What changes before the first fault belongs to the reference.
            if course.trials.len() == 1 && !waits && next.is_some() && endpoints.has_relapses() {
                self.learn_reference(&mut endpoints, stop).await;
                endpoints.begin_recovery();
            }
            if *stop.borrow() {
                return Err(ended(State::Interrupted));
            }
            // The last trial may have a late effect, and a long wait may hide a failure that needs no fault.
            let has_waited = std::mem::replace(&mut is_idle, waits) && !waits;
            if next.is_none() || has_waited || !endpoints.wanted(confidence).is_empty() {
                // A search that would inject its first fault at once is still at the start.
                let is_start = course.trials.len() == 1
                    && self.options.chooser().is_some()
                    && next.iter().flatten().next().is_some_and(|first| first.at.is_zero());
                let waited =
                    self.steady.wait(&mut endpoints, Some(confidence), self.limit(course), stop).await;
                waited
                    .map_err(|found| {
                        if course.trials.len() == 1 { with_advice(found, &scenario.load) } else { found }
                    })
                    .map_err(|found| if is_start { not_ready(found) } else { found })?;
            }
            let Some(faults) = next else {
                self.steady.drain(self.recovery(), stop).await;
                return Ok(());
            };
            if !faults.is_empty() {
                self.trial(faults, course, &mut endpoints, stop).await?;
                since = Instant::now();
            }
        }
    }

    fn terms(&self) -> Terms {
        self.options.chooser().map(|search| search.terms()).unwrap_or_default()
    }

    /// Watches the system before its first fault, until two periods in a row agree. By then, its caches are warm, and it has used
    /// up the burst of a rate limit.
    async fn learn_reference(&self, endpoints: &mut Endpoints<'_>, stop: &watch::Receiver<bool>) {
        let _step = Step::under_load("measuring the answers without a fault");
        let Scenario { load, faults, .. } = &self.options.scenario;
        let (Terms { warm_up, controlled, .. }, now) = (self.terms(), self.start.elapsed());
        let first = match faults.first().filter(|_| self.options.chooser().is_none()) {
            Some(fault) => fault.at,
            None => load.stages.iter().filter(|stage| stage.warmup).map(|stage| stage.length).sum(),
        };
        let mut from = first.saturating_sub(LONGEST_REFERENCE).max(now);
        // At a lower rate, such as that of a warm-up, there may be fewer errors.
        if load.rate_at(first) > load.rate_at(from) {
            from = from.max(first);
        }
        let shortest = first.saturating_sub(from).max(warm_up) / 2;
        self.steady.gather(endpoints, self.start + from..self.start + from, |_| Vec::new(), stop).await;
        for _ in 0..MAX_HALVES {
            self.steady.count_anew(endpoints);
            let times = Instant::now() + shortest..Instant::now() + shortest.max(HALF_REFERENCE);
            self.steady.gather(endpoints, times, Endpoints::wanted_for_reference, stop).await;
            if endpoints.learn(&controlled) {
                break;
            }
        }
    }

    /// Gathers the answers after the last trial. Returns how sure the run then has to be that every request works.
    async fn close(&self, endpoints: &mut Endpoints<'_>, stop: &watch::Receiver<bool>) -> Confidence {
        let _step = Step::under_load("gathering the last answers");
        let is_strict =
            self.options.chooser().is_some() || self.options.scenario.pass.error_tolerance.is_some();
        match self.terms().closing {
            None if is_strict => return Confidence::High,
            None => {}
            Some(time) => {
                let times = Instant::now()..Instant::now() + time;
                self.steady
                    .gather(endpoints, times, |endpoints| endpoints.wanted(Confidence::High), stop)
                    .await;
            }
        }
        // A request that has once seemed to fail may be a finding, which is worth more time.
        if is_strict && endpoints.has_relapses() { Confidence::High } else { Confidence::Likely }
    }

    async fn trial(
        &self,
        faults: Vec<Fault>,
        course: &mut Course,
        endpoints: &mut Endpoints<'_>,
        stop: &watch::Receiver<bool>,
    ) -> Result<(), Troubles> {
        self.steady.count_anew(endpoints);
        let index = course.trials.len();
        let first_fault = course.trials[index - 1].fault_numbers().end;
        if self.options.chooser().is_some() {
            course.scenario.faults.extend_from_slice(&faults);
            self.save(course).await;
        }
        let (began_s, errors) = (self.now_s(), self.errors());
        let absence = match &faults[..] {
            [only] if only.kind.ends_process() && !course.scenario.runs_commands() => {
                only.heal.filter(|heal| *heal >= NOTICEABLE)
            }
            _ => None,
        };
        let sample = async {
            sleep(absence? * 3 / 4).await;
            Some(self.steady.rules?.checks_hold(stop).await)
        };
        self.is_injecting.set(true);
        let (injected, checks_held) = tokio::join!(self.inject(first_fault, &faults, stop), sample);
        self.is_injecting.set(false);
        let (healed_s, slowest_s) = (self.now_s(), self.steady.observed().slowest_s);
        // A slow shutdown leaves little of the absence.
        let half_s = absence.unwrap_or_default().as_secs_f64() / 2.0;
        let was_absent = injected.events.first().is_some_and(|down| down.completed_s < began_s + half_s);
        let raised_rate = course.trials[0].raised_rate;
        course.trials.push(TrialRecord {
            first_fault,
            faults: faults.len(),
            began_s,
            healed_s,
            raised_rate,
            ..TrialRecord::default()
        });
        self.steady.count_anew(endpoints);
        endpoints.begin_recovery();
        course.injected.events.extend(injected.events);
        course.injected.failures.extend(injected.failures);
        if let failures @ [_, ..] = &course.injected.failures[..] {
            // A fault may have failed because the system is dead, or have left it so.
            if failures.iter().all(|one| !matches!(one.cause, Cause::Crash | Cause::NotStarted)) {
                let waited = self
                    .steady
                    .wait(endpoints, Some(Confidence::Provisional), self.limit(course), stop)
                    .await;
                waited.map_err(|found| {
                    Vec::from_iter(found.into_iter().map(|one| Unsteady { state: State::Unknown, ..one }))
                })?;
            }
            return Err(ended(State::Interrupted));
        }
        self.steady.wait(endpoints, Some(Confidence::Provisional), self.limit(course), stop).await?;
        let has_changed_answers =
            self.errors() > errors || slowest_s.max(self.steady.observed().slowest_s) > half_s;
        course.trials[index].noticed =
            checks_held.filter(|_| was_absent).map(|held| has_changed_answers || !held);
        course.trials[index].ended_s = self.now_s();
        Ok(())
    }

    /// Injects and heals the faults of a trial, which have the numbers from `first` on.
    async fn inject(&self, first: usize, faults: &[Fault], stop: &watch::Receiver<bool>) -> Injected {
        let mut faults = faults.to_vec();
        // The trial may begin long after it was due. Its faults keep their distances.
        let delay = self.start.elapsed().saturating_sub(faults[0].at);
        faults.iter_mut().for_each(|fault| fault.at += delay);
        faults[0].trigger = Some(Trigger { after: After::Steady, wait: Duration::ZERO });
        let lengths = faults.iter().map(|fault| {
            let wait = fault.trigger.map(|trigger| trigger.wait).unwrap_or_default();
            fault.at - faults[0].at
                + wait
                + fault.kind.crash_point().longest_wait()
                + fault.heal.unwrap_or_default()
        });
        // A fault may wait in vain for its target, or have no `heal`.
        let limit = lengths.sum::<Duration>() + self.recovery().max(RECOVERY);
        let ((progress, seen), failed) = (watch::channel(Progress::Running), Arc::new(Notify::new()));
        let injector = self.injector.for_trial(first, seen, failed.clone());
        let ending = async {
            let mut stop = stop.clone();
            tokio::select! {
                biased;
                _ = stop.wait_for(|stop| *stop) => {}
                () = failed.notified() => {}
                () = sleep(limit) => {}
            }
            progress.send_replace(Progress::CutShort);
            std::future::pending().await
        };
        tokio::select! {
            biased;
            injected = injector.run(&faults, self.options.scenario.seed) => injected,
            never = ending => never,
        }
    }

    /// Asks the search for the next trial.
    async fn choose(&self, course: &mut Course, endpoints: &Endpoints<'_>) -> Option<Vec<Fault>> {
        let search = self.options.chooser()?.clone();
        if self.steady.rules.is_some_and(|rules| rules.has_load_ended()) {
            return None;
        }
        self.save(course).await;
        let (trial, counts) = (course.trials.last()?.clone(), self.steady.tally.total());
        // The calls of a check are not the application's.
        let checking = self.steady.rules.map(|rules| rules.times_of_checks(self.start)).unwrap_or_default();
        let status = Status {
            operations: OutcomeKind::ALL.into_iter().map(|outcome| counts.ended(outcome)).sum(),
            errors: self.errors(),
            elapsed_s: self.now_s(),
            closing_s: endpoints.arrivals_for(Confidence::Likely) / self.steady.rate(),
            control_s: control::length_for_exits(&self.steady.supervisor.excused(), self.now_s()),
            has_last_rules: self.steady.rules.is_some_and(Rules::has_last_rules),
            members: Members::of(&*self.cluster).await,
            files: crash_point::count(&*self.cluster).await,
            calls: self.injector.calls.as_ref().map(|calls| calls.counts(&checking)).unwrap_or_default(),
            sequences: self.injector.calls.as_ref().map(|calls| calls.sequences()).unwrap_or_default(),
            missed: trial.fault_numbers().map(|fault| self.evidence.has(fault, finding::MISSED)).collect(),
            trial,
        };
        let folder = self.folder.to_owned();
        let next = executor::spawn_blocking(move || search.next_trial(&folder, status)).await;
        next.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))
    }

    /// Looks for violations. `spent` is the time that searching the logs has taken so far.
    async fn scan(&self, course: &Course, spent: &mut Duration) -> Result<(), Troubles> {
        if let Some(rules) = self.steady.rules.filter(|_| *spent * SCAN_PARTS <= self.start.elapsed()) {
            let began = Instant::now();
            let faults = Hit::all(&course.injected.events, &course.scenario.faults);
            if let Some(found) = rules.scan(faults, self.start).await.iter().find(|one| self.counts(one)) {
                return Err(vec![Unsteady::new(State::Violated, &found.name, "")]);
            }
            *spent += began.elapsed();
        }
        self.breakage().map_or(Ok(()), |state| Err(ended(state)))
    }

    /// What ends the trials at once.
    fn breakage(&self) -> Option<State> {
        let is_violated = self.steady.rules.is_some_and(|rules| rules.is_violated(|one| self.counts(one)));
        // A node without a supervisor stays down. During an injection, its exit may be the fault's doing.
        let has_crash = self.steady.supervisor.has_failures()
            || (!self.is_injecting.get() && self.cluster.crash().is_some());
        is_violated.then_some(State::Violated).or(has_crash.then_some(State::Interrupted))
    }

    fn counts(&self, violated: &Property) -> bool {
        self.options.search.as_ref().is_none_or(|search| !search.tolerates(violated))
    }

    fn recovery(&self) -> Duration {
        self.options.scenario.cluster.convergence().unwrap_or(RECOVERY)
    }

    /// How long the system gets to recover from the last trial. Retries back off for about as long as that has lasted,
    /// and a restart may need what the first start needed.
    fn limit(&self, course: &Course) -> Duration {
        let timeouts = course.injected.events.iter().filter_map(|event| {
            let timeout =
                course.scenario.faults.get(event.fault?)?.kind.properties().dead_connection_timeout?;
            (Duration::from_secs_f64(event.completed_s) + timeout).checked_sub(self.start.elapsed())
        });
        let lasted_s = course.trials.last().map_or(0.0, |last| last.healed_s - last.began_s);
        timeouts.fold(self.recovery(), Duration::max)
            + self.set_up
            + Duration::from_secs_f64(lasted_s + course.trials[0].ended_s)
    }

    /// Keeps the run directory's scenario up to date, so that the run can be read at any time.
    async fn save(&self, course: &mut Course) {
        let elapsed = Duration::from_millis(self.start.elapsed().as_millis() as u64 + 1);
        extend(&mut course.scenario.load, elapsed);
        course.scenario.fit_load_to_faults();
        let (run, text) = (self.folder.to_owned(), course.scenario.to_redacted_toml());
        if let Ok(Err(error)) =
            executor::spawn_blocking(move || crate::folder::update_scenario(&run, &text)).await
        {
            let detail = format!("cannot write {}: {error}", file::SCENARIO);
            course.injected.failures.push(Interruption::new(Cause::HistoryDamaged, detail));
        }
    }

    fn errors(&self) -> u64 {
        let counts = self.steady.tally.total();
        OutcomeKind::ALL
            .into_iter()
            .filter(|kind| *kind != OutcomeKind::Ok)
            .map(|kind| counts.ended(kind))
            .sum()
    }

    fn now_s(&self) -> f64 {
        self.start.elapsed().as_secs_f64()
    }
}

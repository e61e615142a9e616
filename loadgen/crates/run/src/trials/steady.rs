//! Waits for the steady state, in which every member runs, and every request, command and check works.

use std::{cell::Cell, time::Duration};

use loadgen_judge::steady::{Answers, Confidence, Endpoint, Endpoints, cured_by_pause};
use loadgen_record::trials::{State, Unsteady};
use loadgen_scenario::{Arrival, Load, OperationId};
use loadgen_workload::generator::{
    REPORT_PERIOD,
    feedback::{Control, Observed},
};
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, sleep},
};

use super::{Troubles, ended, final_rate};
use crate::{
    pool::Tally,
    recovery::{Deadline, POLL_INTERVAL},
    rules::Rules,
    supervision::Supervisor,
};

/// How often a request that does not work yet is asked for.
const ASK_INTERVAL: Duration = Duration::from_millis(300);

/// For how long requests that seem to work are watched. A time rather than a longer streak, which would take minutes at a low rate.
const CONFIRMATION: Duration = Duration::from_secs(1);

/// No wait for further answers begins later than this.
const LONGEST_WATCH: Duration = Duration::from_secs(300);

/// A system under load.
pub(crate) struct Steady<'a> {
    pub(crate) load: &'a Load,
    pub(crate) tally: Tally,
    pub(crate) controls: mpsc::UnboundedSender<Control>,
    pub(crate) rules: Option<&'a Rules>,
    pub(crate) supervisor: &'a Supervisor,
    /// Whether flows must end within some time of the last heal.
    pub(crate) has_deadlines: bool,
    pub(crate) period: Cell<Period>,
}

/// A time for which the generators count the answers.
#[derive(Clone, Copy, Default)]
pub(crate) struct Period {
    number: u64,
    /// For how long the load has run in it until `running_since`.
    loaded: Duration,
    /// `None` while the load is paused.
    running_since: Option<Instant>,
}

impl Period {
    fn loaded(self) -> Duration {
        self.loaded + self.running_since.map(|since| since.elapsed()).unwrap_or_default()
    }
}

impl Steady<'_> {
    /// Forgets the answers so far.
    pub(super) fn watch_anew(&self) {
        let Period { number, running_since, .. } = self.period.get();
        let is_paused = number > 0 && running_since.is_none();
        self.period.set(Period {
            number: number + 1,
            loaded: Duration::ZERO,
            running_since: (!is_paused).then(Instant::now),
        });
        self.tell(Control::Watch(number + 1));
    }

    /// Forgets the answers so far, unless all were successes.
    fn watch_on(&self) {
        if self.observed().answers.iter().any(|(_, one)| one.failed + one.overdue > 0) {
            self.watch_anew();
        }
    }

    /// For how long the load has run in the present period.
    pub(super) fn loaded(&self) -> Duration {
        self.period.get().loaded()
    }

    pub(super) fn observed(&self) -> Observed {
        self.tally.observed(self.period.get().number)
    }

    fn tell(&self, control: Control) {
        // If the generators have ended, so has the run.
        let _ = self.controls.send(control);
    }

    fn pause_load(&self, is_paused: bool) {
        self.tell(Control::Pause(is_paused));
        self.period.update(|period| Period {
            loaded: period.loaded(),
            running_since: (!is_paused).then(Instant::now),
            ..period
        });
        if let Some(rules) = self.rules {
            rules.pause_commands(is_paused);
        }
    }

    /// For how long the users of a flow may think: twice their mean.
    fn think(&self) -> Duration {
        2 * self.load.flows.values().map(|flow| flow.think).max().unwrap_or_default()
    }

    /// Gives each part `limit` to work, and ends early at a `stop`. At the start, there is no `confidence`, as there is no baseline.
    ///
    /// Checks come last, so that they see the work of requests that followed the heal. They run even if requests fail, since one
    /// failure must not hide another.
    pub(super) async fn wait(
        &self,
        endpoints: &mut Endpoints<'_>,
        confidence: Option<Confidence>,
        limit: Duration,
        stop: &watch::Receiver<bool>,
    ) -> Result<(), Troubles> {
        self.supervisor.settle(stop.clone()).await;
        let load = async {
            // Jobs that are stuck occupy the users that the requests need.
            self.until_deadlines_are_decided(limit, stop).await;
            let mut found = self
                .until_requests_work(endpoints, confidence.unwrap_or(Confidence::Provisional), limit)
                .await;
            self.tell(Control::Ask(Vec::new()));
            if found.is_empty() {
                self.until_deadlines_are_decided(limit, stop).await;
                self.watch_on();
            }
            if let Some(rules) = self.rules {
                found.extend(rules.until_commands_succeed(limit, confidence.is_none()).await);
            }
            found
        };
        let mut stopped = stop.clone();
        let mut found = tokio::select! {
            biased;
            _ = stopped.wait_for(|stop| *stop) => return Err(ended(State::Interrupted)),
            found = load => found,
        };
        if let Some(rules) = self.rules.filter(|_| found.is_empty() || confidence.is_some()) {
            let limit = limit + self.think();
            found.extend(
                rules
                    .until_checks_hold(limit, found.is_empty(), |is_paused| self.pause_load(is_paused), stop)
                    .await,
            );
        }
        if !found.is_empty() {
            return Err(found);
        }
        self.pause_load(false);
        self.supervisor.settle(stop.clone()).await;
        Ok(())
    }

    /// Lets the present period go on until no request is `wanted` any more, or the time is up.
    pub(super) async fn gather(
        &self,
        until: Instant,
        wanted: impl Fn(&[(Endpoint, Answers)]) -> Vec<OperationId>,
    ) {
        let mut asked = Instant::now();
        while let wanted @ [_, ..] = &wanted(&self.observed().answers)[..]
            && Instant::now() < until
        {
            self.ask(wanted, &mut asked);
            sleep(POLL_INTERVAL).await;
        }
        self.tell(Control::Ask(Vec::new()));
    }

    /// Asks for these requests, unless they were `asked` for just now.
    fn ask(&self, wanted: &[OperationId], asked: &mut Instant) {
        if asked.elapsed() >= ASK_INTERVAL {
            *asked = Instant::now();
            self.tell(Control::Ask(wanted.to_vec()));
        }
    }

    /// Pauses the load, and lets the flows and requests in progress end. The last checks are not to see half of one.
    pub(super) async fn drain(&self, limit: Duration, stop: &watch::Receiver<bool>) {
        self.pause_load(true);
        let began = Instant::now();
        if !self.load.flows.is_empty() {
            self.watch_anew();
            sleep(2 * REPORT_PERIOD).await;
        }
        let is_busy = || self.observed().earlier_flows.all + self.tally.total().in_flight > 0;
        while is_busy() && began.elapsed() < limit && !*stop.borrow() {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits for the flows with a deadline that are in progress. The next fault would restart their time.
    async fn until_deadlines_are_decided(&self, limit: Duration, stop: &watch::Receiver<bool>) {
        if !self.has_deadlines {
            return;
        }
        let missed = || self.rules.map(Rules::missed_in_overload);
        let missed_before = missed();
        self.watch_anew();
        sleep(2 * REPORT_PERIOD).await;
        while self.observed().earlier_flows.with_deadline > 0 {
            sleep(POLL_INTERVAL).await;
        }
        // New flows would keep that overload up.
        if missed() > missed_before {
            self.drain(limit / 3, stop).await;
            self.pause_load(false);
        }
    }

    /// A slow system may never work off the queue that a fault has caused. So it spends a third of its time without load.
    /// One that refuses requests has no such queue, and has to recover under load.
    async fn until_requests_work(
        &self,
        endpoints: &mut Endpoints<'_>,
        confidence: Confidence,
        limit: Duration,
    ) -> Troubles {
        let mut found = self.watch(endpoints, confidence, limit / 3, true).await;
        let mut thirds = 1;
        while endpoints.is_refused(&self.observed().answers, &found) {
            if thirds == 3 {
                return match self.with_pauses(endpoints, confidence, limit, found.clone(), 1).await {
                    left if left.is_empty() => found.into_iter().map(cured_by_pause).collect(),
                    left => left,
                };
            }
            (found, thirds) = (self.watch(endpoints, confidence, limit / 3, true).await, thirds + 1);
        }
        self.with_pauses(endpoints, confidence, limit, found, 2).await
    }

    /// Pauses the load up to so many times, and returns what is left of the troubles.
    async fn with_pauses(
        &self,
        endpoints: &mut Endpoints<'_>,
        confidence: Confidence,
        limit: Duration,
        mut found: Troubles,
        pauses: u32,
    ) -> Troubles {
        for _ in 0..pauses {
            // A pause does not help where answers are only too few.
            if found.iter().all(|one| one.state == State::Unknown && one.requests > 0 && one.failed == 0) {
                break;
            }
            self.pause_load(true);
            self.watch(endpoints, Confidence::Provisional, limit / 6, false).await;
            let fine = endpoints.seem_fine(&self.observed().answers);
            let was_fine = |one: &Unsteady| fine.contains(&(one.subject.clone(), one.node));
            self.pause_load(false);
            // Its time under load is up, and the pause has changed nothing.
            if pauses == 1 && !found.iter().any(was_fine) {
                break;
            }
            found = self.watch(endpoints, confidence, limit / 6, true).await;
            for one in found.iter_mut().filter(|one| one.state != State::Unknown && was_fine(one)) {
                one.state = State::Overloaded;
            }
        }
        found
    }

    /// Watches one period. If it `may_extend` that, it does so for as long as more answers would decide a request.
    async fn watch(
        &self,
        endpoints: &mut Endpoints<'_>,
        confidence: Confidence,
        limit: Duration,
        may_extend: bool,
    ) -> Troubles {
        self.watch_anew();
        let rate = if self.load.arrival == Arrival::Closed {
            f64::INFINITY
        } else {
            final_rate(self.load).max(0.01)
        };
        // It may take this long to send each request a few times.
        let round = self.think()
            + 2 * self.load.timeout
            + Duration::from_secs_f64(4.0 * endpoints.requests_for_outage() as f64 / rate);
        let (mut deadline, mut asked) = (Deadline::after(limit.max(round)), Instant::now());
        let confirmation = if endpoints.is_demanding() { CONFIRMATION } else { Duration::ZERO };
        let (began, mut first_worked, mut earlier) = (Instant::now(), None, Vec::new());
        loop {
            let period = self.observed().answers;
            let wanted = endpoints.wanted(&period, confidence);
            if wanted.is_empty() && first_worked.get_or_insert_with(Instant::now).elapsed() >= confirmation {
                return endpoints.conclude(&period, confidence);
            }
            if deadline.has_passed() {
                if !(may_extend
                    && began.elapsed() < LONGEST_WATCH
                    && endpoints.needs_more(&period, &earlier, confidence))
                {
                    return endpoints.conclude(&period, confidence);
                }
                (deadline, earlier) = (Deadline::after(limit.max(round)), period.clone());
            }
            // While it waits for a relapse, it gathers the answers that a later restart has to wait for.
            let wanted =
                if wanted.is_empty() { endpoints.wanted(&period, Confidence::Likely) } else { wanted };
            self.ask(&wanted, &mut asked);
            sleep(POLL_INTERVAL).await;
        }
    }
}

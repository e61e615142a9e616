//! Waits for the steady state, in which every member runs, and every request, command and check works.

use std::{cell::Cell, ops::Range, time::Duration};

use loadgen_judge::service::{Confidence, Endpoints, cured_by_pause};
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
    progress::Step,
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
    /// When the load began.
    pub(crate) start: Instant,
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
    /// Leaves out the requests that are in flight.
    pub(super) fn count_anew(&self, endpoints: &mut Endpoints) {
        self.begin_period();
        self.look(endpoints);
    }

    fn begin_period(&self) {
        let Period { number, running_since, .. } = self.period.get();
        let is_paused = number > 0 && running_since.is_none();
        self.period.set(Period {
            number: number + 1,
            loaded: Duration::ZERO,
            running_since: (!is_paused).then(Instant::now),
        });
        self.tell(Control::Watch(number + 1));
    }

    /// Tells the endpoints what has been answered.
    fn look(&self, endpoints: &mut Endpoints) {
        let Observed { period, answers, .. } = self.observed();
        endpoints.observe(period, answers, self.start.elapsed().as_secs_f64());
    }

    /// The arrivals per second.
    pub(super) fn rate(&self) -> f64 {
        if self.load.arrival == Arrival::Closed { f64::INFINITY } else { final_rate(self.load).max(0.01) }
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
            let _step = Step::under_load("waiting until the requests work");
            // Jobs that are stuck occupy the users that the requests need.
            self.until_deadlines_are_decided(endpoints, limit, stop).await;
            let mut found = self
                .until_requests_work(endpoints, confidence.unwrap_or(Confidence::Provisional), limit)
                .await;
            self.tell(Control::Ask(Vec::new()));
            if found.is_empty() {
                self.until_deadlines_are_decided(endpoints, limit, stop).await;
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
            let (limit, _step) =
                (limit + self.think(), Step::under_load("waiting for the data and the checks"));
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

    /// Lets the load go on until the beginning of some time, and then until no request is `wanted` any more, or that time is up.
    pub(super) async fn gather<'a>(
        &self,
        endpoints: &mut Endpoints<'a>,
        time: Range<Instant>,
        wanted: impl Fn(&Endpoints<'a>) -> Vec<OperationId>,
        stop: &watch::Receiver<bool>,
    ) {
        let mut asked = Instant::now();
        while !*stop.borrow() {
            self.look(endpoints);
            let (wanted, now) = (wanted(endpoints), Instant::now());
            if now >= time.end || (now >= time.start && wanted.is_empty()) {
                break;
            }
            self.ask(&wanted, &mut asked);
            sleep(POLL_INTERVAL.min(time.end - now)).await;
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
        let (began, _step) = (Instant::now(), Step::under_load("waiting for the requests in progress"));
        if !self.load.flows.is_empty() {
            self.begin_period();
            sleep(2 * REPORT_PERIOD).await;
        }
        let is_busy = || self.observed().earlier_flows.all + self.tally.total().in_flight > 0;
        while is_busy() && began.elapsed() < limit && !*stop.borrow() {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits for the flows with a deadline that are in progress. The next fault would restart their time.
    async fn until_deadlines_are_decided(
        &self,
        endpoints: &mut Endpoints<'_>,
        limit: Duration,
        stop: &watch::Receiver<bool>,
    ) {
        if !self.has_deadlines {
            return;
        }
        let missed = || self.rules.map(Rules::missed_in_overload);
        let missed_before = missed();
        self.look(endpoints);
        self.count_anew(endpoints);
        sleep(2 * REPORT_PERIOD).await;
        while self.observed().earlier_flows.with_deadline > 0 {
            self.look(endpoints);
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
        for _ in 1..3 {
            if endpoints.is_refused(&found) {
                found = self.watch(endpoints, confidence, limit / 3, true).await;
            }
        }
        if !endpoints.is_refused(&found) {
            for _ in 0..2 {
                // A pause does not help where answers are only too few.
                if !found.iter().all(|one| one.state == State::Unknown && one.requests > 0 && one.failed == 0)
                {
                    let fine = self.pause(endpoints, limit / 6).await;
                    found = self.watch(endpoints, confidence, limit / 6, true).await;
                    let is_overloaded = |one: &&mut Unsteady| {
                        one.state != State::Unknown && fine.contains(&(one.subject.clone(), one.node))
                    };
                    found.iter_mut().filter(is_overloaded).for_each(|one| one.state = State::Overloaded);
                }
            }
            return found;
        }
        let fine = self.pause(endpoints, limit / 6).await;
        let is_cured = found.iter().all(|one| fine.contains(&(one.subject.clone(), one.node)))
            && self.watch(endpoints, confidence, limit / 6, false).await.is_empty();
        if is_cured { found.into_iter().map(cured_by_pause).collect() } else { found }
    }

    /// Sends only the requests that do not work, for some time. Returns those that seem to work then, with their nodes.
    async fn pause(&self, endpoints: &mut Endpoints<'_>, limit: Duration) -> Vec<(String, Option<u64>)> {
        self.pause_load(true);
        self.count_anew(endpoints);
        self.watch(endpoints, Confidence::Provisional, limit, false).await;
        let fine = endpoints.seem_fine();
        self.pause_load(false);
        self.count_anew(endpoints);
        endpoints.begin_period();
        fine
    }

    /// Waits until every request works. If it `may_extend` its time, it does so for as long as more answers would decide a request.
    async fn watch(
        &self,
        endpoints: &mut Endpoints<'_>,
        confidence: Confidence,
        limit: Duration,
        may_extend: bool,
    ) -> Troubles {
        self.look(endpoints);
        endpoints.begin_wait();
        // It may take this long to send each request a few times.
        let round = self.think()
            + 2 * self.load.timeout
            + Duration::from_secs_f64(4.0 * endpoints.requests_for_outage() as f64 / self.rate());
        let (mut deadline, mut asked) = (Deadline::after(limit.max(round)), Instant::now());
        let confirmation = if endpoints.is_demanding() { CONFIRMATION } else { Duration::ZERO };
        let (began, mut first_worked, mut progress) = (Instant::now(), None, 0);
        loop {
            self.look(endpoints);
            let wanted = endpoints.wanted(confidence);
            if wanted.is_empty() && first_worked.get_or_insert_with(Instant::now).elapsed() >= confirmation {
                return Vec::new();
            }
            if deadline.has_passed() {
                let earlier = std::mem::replace(&mut progress, endpoints.progress(confidence));
                if !may_extend || began.elapsed() >= LONGEST_WATCH || [0, earlier].contains(&progress) {
                    let mut found = endpoints.conclude(confidence);
                    found.iter_mut().for_each(|one| one.counted_s = Some(self.start.elapsed().as_secs_f64()));
                    return found;
                }
                deadline = Deadline::after(limit.max(round));
            }
            // While it waits for a relapse, it gathers the answers that a later restart has to wait for.
            let wanted = if wanted.is_empty() { endpoints.wanted(Confidence::Likely) } else { wanted };
            self.ask(&wanted, &mut asked);
            sleep(POLL_INTERVAL).await;
        }
    }
}

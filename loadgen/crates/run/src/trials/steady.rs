//! Waits for the steady state, in which every member runs, and every request, command and check works.

use std::{cell::Cell, time::Duration};

use loadgen_record::trials::State;
use loadgen_workload::generator::{
    REPORT_PERIOD,
    feedback::{Control, Observed},
};
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, sleep},
};

use super::endpoints::Endpoints;
use crate::{
    pool::Tally,
    recovery::{Deadline, POLL_INTERVAL, Unsteady},
    rules::Rules,
    supervision::Supervisor,
};

/// How often a request that does not work yet is asked for.
const ASK_INTERVAL: Duration = Duration::from_millis(300);

/// A system under load.
pub(crate) struct Steady<'a> {
    pub(crate) tally: Tally,
    pub(crate) controls: mpsc::UnboundedSender<Control>,
    pub(crate) rules: Option<&'a Rules>,
    pub(crate) supervisor: &'a Supervisor,
    /// Whether flows must end within some time of the last heal.
    pub(crate) has_deadlines: bool,
    /// The number of the period in which the generators count.
    pub(crate) period: Cell<u64>,
}

impl Steady<'_> {
    /// Forgets the answers so far.
    pub(super) fn watch_anew(&self) {
        self.period.update(|period| period + 1);
        self.tell(Control::Watch(self.period.get()));
    }

    pub(super) fn observed(&self) -> Observed {
        self.tally.observed(self.period.get())
    }

    fn tell(&self, control: Control) {
        // If the generators have ended, so has the run.
        let _ = self.controls.send(control);
    }

    fn pause_load(&self, is_paused: bool) {
        self.tell(Control::Pause(is_paused));
        if let Some(rules) = self.rules {
            rules.pause_commands(is_paused);
        }
    }

    /// Gives each part `limit` to work, and ends early at a `stop`. Checks come last, so that they see the work of requests
    /// that followed the heal.
    pub(super) async fn wait(
        &self,
        endpoints: &mut Endpoints<'_>,
        limit: Duration,
        is_start: bool,
        stop: &watch::Receiver<bool>,
    ) -> Result<(), Unsteady> {
        self.supervisor.settle(stop.clone()).await;
        let load = async {
            // Jobs that are stuck occupy the users that the requests need.
            self.until_deadlines_are_decided().await;
            self.until_requests_work(endpoints, limit).await?;
            self.tell(Control::Ask(Vec::new()));
            self.until_deadlines_are_decided().await;
            let Some(rules) = self.rules else { return Ok(()) };
            rules.until_commands_succeed(limit, is_start).await
        };
        let mut stopped = stop.clone();
        tokio::select! {
            biased;
            _ = stopped.wait_for(|stop| *stop) => return Err(State::Interrupted.into()),
            works = load => works?,
        }
        if let Some(rules) = self.rules {
            rules.until_checks_hold(limit + endpoints.think(), || self.pause_load(true), stop).await?;
            self.pause_load(false);
        }
        self.supervisor.settle(stop.clone()).await;
        Ok(())
    }

    /// Pauses the load, and lets the flows and requests in progress end. The last checks are not to see half of one.
    pub(super) async fn drain(
        &self,
        endpoints: &Endpoints<'_>,
        limit: Duration,
        stop: &watch::Receiver<bool>,
    ) {
        self.pause_load(true);
        let began = Instant::now();
        if endpoints.has_flows() {
            self.watch_anew();
            sleep(2 * REPORT_PERIOD).await;
        }
        let is_busy = || self.observed().earlier_flows.all + self.tally.total().in_flight > 0;
        while is_busy() && began.elapsed() < limit && !*stop.borrow() {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits for the flows with a deadline that are in progress. The next fault would restart their time.
    async fn until_deadlines_are_decided(&self) {
        if !self.has_deadlines {
            return;
        }
        self.watch_anew();
        sleep(2 * REPORT_PERIOD).await;
        while self.observed().earlier_flows.with_deadline > 0 {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// A slow system may never work off the queue that a fault has caused. So it spends a third of its time without load.
    async fn until_requests_work(
        &self,
        endpoints: &mut Endpoints<'_>,
        limit: Duration,
    ) -> Result<(), Unsteady> {
        let mut without_load = Ok(());
        for _ in 0..2 {
            if self.watch(endpoints, limit / 3).await.is_ok() {
                return Ok(());
            }
            self.pause_load(true);
            without_load = self.watch(endpoints, limit / 6).await;
            self.pause_load(false);
        }
        without_load?;
        self.watch(endpoints, limit / 3).await.map_err(|found| Unsteady { state: State::Overloaded, ..found })
    }

    async fn watch(&self, endpoints: &mut Endpoints<'_>, limit: Duration) -> Result<(), Unsteady> {
        self.watch_anew();
        let (mut deadline, mut asked) = (Deadline::after(limit.max(endpoints.round())), Instant::now());
        let mut first_worked = None;
        loop {
            let observed = self.observed();
            let wanted = endpoints.wanted(&observed);
            let is_confirmed = wanted.is_empty()
                && first_worked.get_or_insert_with(Instant::now).elapsed() >= endpoints.confirmation();
            if is_confirmed || deadline.has_passed() {
                return endpoints.judge(&observed);
            }
            if asked.elapsed() >= ASK_INTERVAL {
                asked = Instant::now();
                self.tell(Control::Ask(wanted));
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

//! Collects the calls that the driver of a run observes.

mod log;
mod names;

use std::{
    collections::BTreeMap,
    ops::Range,
    sync::Arc,
    time::{Duration, SystemTime},
};

use loadgen_calls::{
    Phase,
    control::{CallId, Command},
};
use loadgen_cluster::{Cluster, DriverError, link::OUTSIDE, process_name};
use loadgen_record::calls::{CallCount, CallRecord, RecordedCalls};
use loadgen_scenario::{
    Scenario,
    fault::{CLIENTS, CallName},
};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};
use veil_types::NodeId;

use self::log::Log;
use crate::search::CallSequence;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The calls between the members of a cluster.
pub(crate) struct Calls {
    cluster: Arc<dyn Cluster>,
    /// Replicas have the same name.
    members: BTreeMap<NodeId, String>,
    log: Mutex<Log>,
    /// When the last command was sent. The lock keeps the events of concurrent commands in order.
    fetched: tokio::sync::Mutex<Option<Instant>>,
}

impl Calls {
    /// `None` unless they are observed. Times count from `started`.
    pub(crate) fn new(cluster: &Arc<dyn Cluster>, scenario: &Scenario, started: SystemTime) -> Option<Self> {
        cluster.calls()?;
        let name = |id| scenario.cluster.service_of(id).map_or_else(|| process_name(id), str::to_owned);
        let nodes = cluster.members().iter().map(|node| (node.id, name(node.id)));
        let members =
            BTreeMap::from_iter(nodes.chain(cluster.services()).chain([(OUTSIDE, CLIENTS.to_owned())]));
        let log = Mutex::new(Log::new(started, members.clone()));
        Some(Self { cluster: cluster.clone(), members, log, fetched: Default::default() })
    }

    /// Refuses a scenario whose calls cannot be seen, or have unknown ends.
    pub(crate) fn check(cluster: &Arc<dyn Cluster>, scenario: &Scenario) -> Result<(), DriverError> {
        const NEEDS: &str = "calls cannot be observed: that takes isolated nodes, or containers whose packets this machine \
                             can filter; see `evaluation try`";
        let calls = Self::new(cluster, scenario, SystemTime::UNIX_EPOCH);
        for (number, fault) in scenario.faults.iter().enumerate() {
            let Some(point) = fault.kind.crash_point().call() else { continue };
            let refusal = |why: &str| DriverError::new(format!("fault[{number}]: {why}"));
            let calls = calls.as_ref().ok_or_else(|| refusal(NEEDS))?;
            if let Some(name) =
                [point.call.caller, point.call.callee].iter().find(|name| calls.named(name).is_empty())
            {
                let mut known = Vec::from_iter(calls.members.values().cloned());
                known.dedup();
                return Err(refusal(&format!(
                    "there is no node or service {name:?}; expected one of {}",
                    known.join(", ")
                )));
            }
        }
        if calls.is_none() && scenario.observes_calls() {
            loadgen_console::aside(format_args!("warning: {NEEDS}"));
        }
        Ok(())
    }

    /// The members that a call means by this name.
    pub(crate) fn named(&self, name: &str) -> Vec<NodeId> {
        self.members
            .iter()
            .filter(|(id, own)| *own == name || process_name(**id) == name)
            .map(|(id, _)| *id)
            .collect()
    }

    /// Fetches the latest events, unless that was done within `age`.
    pub(crate) async fn refresh(&self, age: Duration) -> Result<(), DriverError> {
        let is_fresh = self.fetched.lock().await.is_some_and(|fetched| fetched.elapsed() < age);
        if is_fresh { Ok(()) } else { self.execute(Command::Poll).await }
    }

    pub(crate) async fn execute(&self, command: Command) -> Result<(), DriverError> {
        let Some(control) = self.cluster.calls() else { return Ok(()) };
        let mut fetched = self.fetched.lock().await;
        *fetched = Some(Instant::now());
        let events = control.execute(command).await?;
        let mut log = self.log.lock();
        events.into_iter().for_each(|event| log.add(event));
        Ok(())
    }

    /// Fetches the calls while `work` lasts. Also returns whether that has gone well.
    pub(crate) async fn during<T>(&self, work: impl Future<Output = T>) -> (T, Result<(), DriverError>) {
        let (done, is_done) = tokio::sync::watch::channel(false);
        let fetching = async {
            while !*is_done.borrow() {
                self.execute(Command::Poll).await?;
                sleep(POLL_INTERVAL).await;
            }
            self.execute(Command::Poll).await
        };
        let working = async {
            let output = work.await;
            done.send_replace(true);
            output
        };
        tokio::join!(working, fetching)
    }

    /// The first call that a fault has hit, and how many it has.
    pub(crate) fn hits(&self, fault: usize) -> Option<(CallId, u64)> {
        self.log.lock().hits.get(&fault).copied()
    }

    pub(crate) fn note_injection(&self, fault: usize, at: Duration) {
        self.log.lock().inject(fault, at.as_secs_f64());
    }

    pub(crate) fn note_heal(&self, fault: usize, at: Duration) {
        self.log.lock().heal(fault, at.as_secs_f64());
    }

    /// Whether a call is known by this very name, today's or that of 0.1.5. Its `*` then stands for values only.
    pub(crate) fn has_name(&self, call: &CallName) -> bool {
        let mut log = self.log.lock();
        log.renamed.contains(call)
            || log.counts(&[]).iter().any(|seen| !seen.merged && seen.point(Phase::Request).call == *call)
    }

    /// Each kind of call, but for those that have only come in these times.
    pub(crate) fn counts(&self, left_out: &[Range<f64>]) -> Vec<CallCount> {
        self.log.lock().counts(left_out)
    }

    /// Which calls have followed which.
    pub(crate) fn sequences(&self) -> Vec<CallSequence> {
        self.log.lock().sequences()
    }

    /// All calls that are still known.
    pub(crate) fn records(&self) -> Vec<CallRecord> {
        self.log.lock().records(|_| true)
    }

    /// The calls between members from this time on, in order. Each has its kind, and the time when it began, s.
    pub(crate) async fn since(&self, from_s: f64) -> Result<Vec<(CallCount, f64)>, DriverError> {
        self.execute(Command::Poll).await?;
        Ok(self.log.lock().since(from_s))
    }

    /// What the run directory keeps.
    pub(crate) fn recorded(&self) -> RecordedCalls {
        self.log.lock().recorded()
    }
}

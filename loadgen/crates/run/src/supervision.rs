//! The service manager of a run: starts a member again if the judge has an excuse for its exit, and reports a crash if not.

use std::{collections::BTreeMap, future::pending, sync::Arc, time::Duration};

use futures_util::future::join_all;
use loadgen_cluster::{
    Cluster, Crash, process_name,
    spec::NodeSpec,
    supervision::{Exit, Restart, SUCCESSFUL_START, Supervision},
};
use loadgen_judge::excuses::{Excuse, Hit, Incident, Symptom, explain};
use loadgen_record::{
    Event, EventKind,
    evidence::EvidenceRow,
    excused::Excused,
    interruption::{Cause, Interruption},
};
use loadgen_scenario::{
    Scenario,
    fault::{FaultKind, Topology},
};
use parking_lot::Mutex;
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};
use veil_types::NodeId;

/// The pause between checks of a member.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The pause before a member without a policy gets another attempt to start.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// A member is back once it has run this much longer than twice its last failed start.
const STEADY: Duration = Duration::from_secs(2);

/// Where a member is on its way back. Times are since the start of the load.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum Phase {
    /// There is nothing to do.
    #[default]
    Idle,
    /// It is down, and is to be started at this time.
    Due(Duration),
    Starting,
    /// It is ready, and counts as back if it still runs at this time.
    Probation(Duration),
}

/// An exit with a cause, and the failed starts that follow it.
#[derive(Debug, Clone, Copy)]
struct Recovery {
    /// The index of the cause.
    hit: usize,
    since: Duration,
    /// How long the last failed start took.
    attempt: Duration,
    follows_disk_error: bool,
}

#[derive(Debug, Default)]
struct Member {
    phase: Phase,
    recovery: Option<Recovery>,
}

/// What the run directory gets.
#[derive(Default)]
struct Log {
    failures: Vec<Interruption>,
    /// How often each hit has made each member exit.
    exits: BTreeMap<(usize, NodeId), u32>,
    excused: Vec<Excused>,
    /// When the member of a hit was back from an exit after the heal.
    healed: BTreeMap<usize, Duration>,
}

/// Watches the members of a cluster from the start of the load until they have been read back.
pub(crate) struct Supervisor {
    cluster: Option<Arc<dyn Cluster>>,
    /// Each is locked while it is checked or started, so that no fault begins in between.
    members: BTreeMap<NodeId, tokio::sync::Mutex<Member>>,
    start: Instant,
    /// How long starts may keep failing after the last heal.
    timeout: Duration,
    hits: Mutex<Vec<Hit>>,
    log: Mutex<Log>,
}

impl Supervisor {
    pub(crate) fn new(cluster: Option<Arc<dyn Cluster>>, scenario: &Scenario, start: Instant) -> Self {
        let cluster = cluster.filter(|cluster| cluster.supervision().is_some());
        let ids = cluster.iter().flat_map(|cluster| Topology::of(&**cluster).all());
        let members = ids.map(|id| (id, tokio::sync::Mutex::default())).collect();
        let timeout = scenario.cluster.node().map_or(NodeSpec::TIMEOUT, |node| node.ready_timeout());
        Self { cluster, members, start, timeout, hits: Mutex::default(), log: Mutex::default() }
    }

    /// Watches all members while `work` runs.
    pub(crate) async fn during<T>(&self, work: impl Future<Output = T>) -> T {
        let watching = async {
            join_all(self.members.keys().map(|id| self.watch(*id))).await;
            pending().await
        };
        tokio::select! {
            biased;
            output = work => output,
            never = watching => never,
        }
    }

    /// Waits until each member that has exited is back, or has failed. It only ends within [`Self::during`].
    pub(crate) async fn settle(&self, stop: watch::Receiver<bool>) {
        for &id in self.members.keys() {
            while let Some((driver, mut member)) = self.lock(id).await {
                self.check(driver, id, &mut member).await;
                if member.phase == Phase::Idle
                    || member.recovery.is_none()
                    || self.is_kept_down(id)
                    || *stop.borrow()
                {
                    break;
                }
                drop(member);
                sleep(POLL_INTERVAL).await;
            }
        }
    }

    /// Announces a fault. An earlier exit is judged first, since this fault does not explain it.
    pub(crate) async fn before_fault(&self, fault: usize, kind: &FaultKind, id: NodeId) {
        let Some((driver, mut member)) = self.lock(id).await else { return };
        self.check(driver, id, &mut member).await;
        let hit =
            Hit { fault, kind: kind.clone(), member: id, from: self.start.elapsed(), to: Duration::MAX };
        match member.phase {
            // The heal starts it.
            _ if hit.kind.ends_process() => *member = Member::default(),
            // Nothing else would use the disk.
            Phase::Due(_) if hit.is_on_disk() && !self.is_kept_down(id) => {
                self.respawn(driver, id, &mut member).await;
            }
            _ => {}
        }
        self.hits.lock().push(hit);
    }

    /// Takes on a member that did not get ready when a heal started it. Returns whether it gets another attempt.
    pub(crate) async fn retries(&self, fault: usize, id: NodeId) -> bool {
        let Some((driver, mut member)) = self.lock(id).await else { return false };
        let exit = driver.take_exit(id).await;
        let since = self.start.elapsed();
        let Some(exit) = exit else {
            // It may not get ready while another member has a fault.
            let is_cause = |hit: &Hit| hit.member != id && hit.to >= since.saturating_sub(self.timeout);
            let cause = self.hits.lock().iter().rposition(is_cause).filter(|_| driver.is_supervised(id));
            let Some(hit) = cause else { return false };
            let recovery = Recovery { hit, since, attempt: Duration::ZERO, follows_disk_error: false };
            *member = Member { phase: Phase::Starting, recovery: Some(recovery) };
            return true;
        };
        let own = self.find(fault, id).filter(|_| exit.restart != Restart::NoPolicy);
        let Some(hit) = self.excuse(id, &exit, true).map(|(_, hit)| hit).or(own) else { return false };
        member.recovery = Some(Recovery { hit, since, attempt: exit.age, follows_disk_error: false });
        member.phase = Phase::Starting;
        self.judge(id, &mut member, &exit);
        member.phase != Phase::Idle
    }

    /// Announces the end of a fault. A member that its heal could not bring back is given up.
    pub(crate) async fn after_fault(&self, fault: usize, id: NodeId, is_healed: bool) {
        let Some(((driver, mut member), index)) = self.lock(id).await.zip(self.find(fault, id)) else {
            return;
        };
        let hit = &mut self.hits.lock()[index];
        hit.to = self.start.elapsed();
        if !is_healed && hit.keeps_down() {
            *member = Member::default();
            driver.release(id);
        }
    }

    /// Whether a member has exited, and is not back yet.
    pub(crate) fn is_recovering(&self, id: NodeId) -> bool {
        self.members
            .get(&id)
            .and_then(|member| member.try_lock().ok())
            .is_some_and(|member| member.phase != Phase::Idle)
    }

    /// Whether a member has crashed, or did not start again.
    pub(crate) fn has_failures(&self) -> bool {
        !self.log.lock().failures.is_empty()
    }

    /// The exits that no fault explains.
    pub(crate) fn crashes(&self) -> Vec<Crash> {
        let log = self.log.lock();
        let found = log.failures.iter().filter(|one| one.cause == Cause::Crash);
        found
            .filter_map(|one| {
                Some(Crash::new(one.member, &format!("{}: ", self.name(one.member?)), one.detail.clone()))
            })
            .collect()
    }

    /// The exits for which there was an excuse.
    pub(crate) fn excused(&self) -> Vec<Excused> {
        self.log.lock().excused.clone()
    }

    /// Adds the restarts to the record of the faults, and returns the members that have failed.
    pub(crate) fn report(&self, events: &mut [Event], evidence: &mut Vec<EvidenceRow>) -> Vec<Interruption> {
        let Log { failures, exits, healed, .. } = std::mem::take(&mut *self.log.lock());
        let hits = self.hits.lock();
        evidence.extend(exits.into_iter().map(|((hit, id), count)| EvidenceRow {
            fault: hits[hit].fault,
            kind: hits[hit].kind.name().to_owned(),
            node: hits[hit].member,
            name: self.name(hits[hit].member),
            what: "restarted_processes".to_owned(),
            amount: Some(count.into()),
            subject: Some(self.name(id)),
        }));
        // The heal of a disk includes the restart, however long the member took to exit.
        for (hit, at) in healed {
            let heal = (EventKind::Heal, Some(hits[hit].fault), hits[hit].member);
            if let Some(event) =
                events.iter_mut().find(|event| (event.event, event.fault, event.node) == heal)
            {
                event.completed_s = event.completed_s.max(at.as_secs_f64());
            }
        }
        failures
    }

    async fn watch(&self, id: NodeId) {
        while let Some((driver, mut member)) = self.lock(id).await {
            self.check(driver, id, &mut member).await;
            let now = self.start.elapsed();
            match member.phase {
                _ if self.is_kept_down(id) => {}
                Phase::Due(at) if at <= now => self.respawn(driver, id, &mut member).await,
                Phase::Probation(until) if until <= now => member.phase = Phase::Idle,
                _ => {}
            }
            let is_starting = member.phase == Phase::Starting && !self.is_kept_down(id);
            drop(member);
            if is_starting {
                self.follow_start(driver, id).await;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits for a member that is starting. Faults may hit it meanwhile.
    async fn follow_start(&self, driver: &dyn Supervision, id: NodeId) {
        let began = self.start.elapsed();
        let ready = driver.until_ready(id).await;
        let mut member = self.members[&id].lock().await;
        self.check(driver, id, &mut member).await;
        let now = self.start.elapsed();
        match (ready, member.recovery) {
            _ if member.phase != Phase::Starting => {}
            (Ok(()), Some(Recovery { hit, follows_disk_error: true, .. })) => {
                self.log.lock().healed.insert(hit, now);
                *member = Member::default();
            }
            (Ok(()), Some(Recovery { attempt, .. })) => {
                member.phase = Phase::Probation(now + SUCCESSFUL_START.min(STEADY + 2 * attempt));
            }
            (Ok(()), None) => member.phase = Phase::Idle,
            // A fault may have kept it from getting ready.
            (Err(_), _) if self.last_heal() >= began => {}
            (Err(error), _) => self.give_up(id, &mut member, Cause::NotStarted, error.to_string()),
        }
    }

    async fn check(&self, driver: &dyn Supervision, id: NodeId, member: &mut Member) {
        if !self.is_kept_down(id)
            && let Some(exit) = driver.take_exit(id).await
        {
            self.judge(id, member, &exit);
        }
    }

    fn judge(&self, id: NodeId, member: &mut Member, exit: &Exit) {
        let Exit { evidence, follows_disk_error, age, restart, .. } = exit.clone();
        let now = self.start.elapsed();
        if exit.is_completion && !follows_disk_error {
            *member = Member::default();
            match restart {
                Restart::After(delay) => member.phase = Phase::Due(now + delay),
                _ => self.release(id),
            }
            return;
        }
        let may_retry = restart != Restart::NoPolicy || member.phase != Phase::Idle;
        let is_starting = member.phase == Phase::Starting;
        let has_failed_start =
            (is_starting || age < SUCCESSFUL_START) && !follows_disk_error && !exit.is_fatal;
        let ongoing = member.recovery.filter(|_| may_retry && has_failed_start);
        let excuse = self.excuse(id, exit, is_starting);
        let cause = excuse.map(|(_, hit)| hit).or(ongoing.map(|recovery| recovery.hit));
        let Some(hit) = cause else {
            member.recovery = None;
            return self.give_up(id, member, Cause::Crash, evidence);
        };
        let (since, attempt) = ongoing.map_or((now, Duration::ZERO), |recovery| (recovery.since, age));
        member.recovery = Some(Recovery { hit, since, attempt, follows_disk_error });
        let delay = match restart {
            _ if follows_disk_error => Ok(Duration::ZERO),
            _ if now.saturating_sub(since.max(self.last_heal())) > self.timeout => {
                Err(format!("keeps exiting after {:?} (node.ready.timeout)", self.timeout))
            }
            Restart::Refused => Err("stays down under its restart policy".to_owned()),
            Restart::After(delay) => Ok(delay),
            Restart::NoPolicy => Ok(RETRY_DELAY),
        };
        match delay {
            Ok(delay) => {
                member.phase = Phase::Due(now + delay);
                let fault = Some(self.hits.lock()[hit].fault);
                let mut log = self.log.lock();
                *log.exits.entry((hit, id)).or_default() += 1;
                // A failed start belongs to the exit before it.
                if let Some((excuse, _)) =
                    excuse.filter(|_| ongoing.is_none() || log.excused.iter().all(|one| one.node != Some(id)))
                {
                    let (excuse, subject, at_s) = (excuse.name.to_owned(), self.name(id), now.as_secs_f64());
                    Excused {
                        excuse,
                        source: None,
                        subject,
                        node: Some(id),
                        count: 1,
                        at_s,
                        fault,
                        detail: evidence,
                    }
                    .add_to(&mut log.excused);
                }
            }
            Err(why) => {
                self.give_up(id, member, Cause::NotStarted, format!("{} {why}: {evidence}", self.name(id)));
            }
        }
    }

    /// The judge's excuse for an exit, and the index of the hit behind it.
    fn excuse(&self, id: NodeId, exit: &Exit, is_starting: bool) -> Option<(&'static Excuse, usize)> {
        let incident = Incident {
            member: Some(id),
            at: self.start.elapsed(),
            symptom: Symptom::Exit { exit, is_starting },
        };
        explain(&incident, &self.hits.lock()).and_then(|(excuse, hit)| Some((excuse, hit?)))
    }

    async fn respawn(&self, driver: &dyn Supervision, id: NodeId, member: &mut Member) {
        member.phase = Phase::Starting;
        if let Err(error) = driver.respawn(id).await {
            let error = error.into();
            self.give_up(id, member, crate::failures::classify(&error).0, error.to_string());
        }
    }

    fn give_up(&self, id: NodeId, member: &mut Member, cause: Cause, detail: String) {
        let fault = std::mem::take(member).recovery.map(|recovery| self.hits.lock()[recovery.hit].fault);
        let at_s = Some(self.start.elapsed().as_secs_f64());
        self.log.lock().failures.push(Interruption {
            member: Some(id),
            fault,
            at_s,
            ..Interruption::new(cause, detail)
        });
        self.release(id);
    }

    fn release(&self, id: NodeId) {
        if let Some(driver) = self.driver() {
            driver.release(id);
        }
    }

    fn driver(&self) -> Option<&dyn Supervision> {
        self.cluster.as_ref()?.supervision()
    }

    /// `None` for a member of another cluster, such as a peer.
    async fn lock(&self, id: NodeId) -> Option<(&dyn Supervision, tokio::sync::MutexGuard<'_, Member>)> {
        Some((self.driver()?, self.members.get(&id)?.lock().await))
    }

    fn find(&self, fault: usize, id: NodeId) -> Option<usize> {
        self.hits.lock().iter().rposition(|hit| (hit.fault, hit.member) == (fault, id))
    }

    fn is_kept_down(&self, id: NodeId) -> bool {
        self.hits.lock().iter().any(|hit| hit.member == id && hit.to == Duration::MAX && hit.keeps_down())
    }

    /// [`Duration::MAX`] while a fault is active.
    fn last_heal(&self) -> Duration {
        self.hits.lock().iter().map(|hit| hit.to).max().unwrap_or_default()
    }

    fn name(&self, id: NodeId) -> String {
        let service =
            self.cluster.iter().flat_map(|cluster| cluster.services()).find(|(service, _)| *service == id);
        service.map_or_else(|| process_name(id), |(_, name)| name)
    }
}

//! Injects the faults of a scenario when they are due, and keeps a log of it.

mod call_point;
mod choice;
mod claims;
mod coordinator;
pub(crate) mod crash_point;
pub(crate) mod evidence;
pub(crate) mod generators;
pub(crate) mod healthy;
mod lifecycle;
#[cfg(test)]
mod tests;
mod trigger;

use std::{pin::pin, sync::Arc, time::Duration};

use loadgen_cluster::{Cluster, MemberKind};
use loadgen_record::{
    Event,
    evidence::finding::MISSED,
    interruption::{Cause, Interruption},
};
use loadgen_scenario::{
    After, Fault, Target, When,
    fault::{CrashPoint, FaultKind, Topology},
};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use tokio::{
    sync::{Mutex, Notify, mpsc, watch},
    task::JoinSet,
    time::{Instant, sleep_until, timeout},
};
use veil_election::Epoch;
use veil_wire::client::Leadership;

pub(crate) use self::choice::check_names;
use self::{
    choice::{Choice, Roles},
    claims::{Claim, Claims, Footprint},
    evidence::Recorder,
    generators::Generators,
    lifecycle::Injection,
    trigger::Triggers,
};
use crate::{calls::Calls, search::Search, supervision::Supervisor};

/// A fault that has waited this long for its target has left its place in the schedule. It goes on waiting.
const LONG_WAIT: Duration = Duration::from_secs(3);

/// How long after the end of the load a fault that was due just before it may still be injected.
const GRACE: Duration = Duration::from_secs(1);

/// See [`Injector::with_patience`].
const SHORT_WAIT: Duration = Duration::from_millis(300);

/// The state of the load.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    /// Further operations are due.
    Running,
    /// Its last stage has ended.
    Over,
    /// It was ended early.
    CutShort,
}

/// The injected faults, and the failures.
#[derive(Debug, Default)]
pub(crate) struct Injected {
    /// Faults and heals, in order of time.
    pub(crate) events: Vec<Event>,
    /// Faults that could not be injected or healed.
    pub(crate) failures: Vec<Interruption>,
}

/// The processes into which faults are injected.
#[derive(Clone)]
pub struct Targets {
    /// The nodes of the cluster.
    pub nodes: Arc<dyn Cluster>,
    /// How many nodes, counted from the last one, have no vote and are therefore no targets.
    pub workers: usize,
    /// The processes of the simulated peers, if there are any.
    pub peers: Option<Arc<dyn Cluster>>,
    /// The servers of the database with the log, if the run has started them.
    pub database: Option<Arc<dyn Cluster>>,
}

/// What the faults of a run share.
pub(crate) struct Injector {
    targets: Targets,
    leadership: watch::Receiver<Leadership>,
    /// The epoch of the coordinator. Only updated if a fault of the scenario is injected there.
    coordinator: watch::Sender<Option<Epoch>>,
    claims: Claims,
    triggers: Triggers,
    /// Held by the fault that waits until the cluster is healthy. Other such faults wait for the lock, in order of
    /// arrival.
    health: Mutex<healthy::Watch>,
    start: Instant,
    load: watch::Receiver<Progress>,
    told: mpsc::UnboundedSender<Event>,
    recorder: Recorder,
    supervisor: Option<Arc<Supervisor>>,
    /// The number of its first fault in the scenario.
    first: usize,
    /// Told when a fault has failed.
    on_failure: Arc<Notify>,
    /// The search that has chosen the faults. It would rather try one again than wait long.
    pub(crate) search: Option<Arc<dyn Search>>,
    pub(crate) calls: Option<Arc<Calls>>,
    pub(crate) generators: Option<Generators>,
}

/// The claims of a fault, with the time from which its duration counts; `None` if the load has ended first.
type Claimed = Result<Option<(Instant, Vec<Claim>)>, String>;

impl Injector {
    pub(crate) fn new(
        targets: Targets,
        leadership: watch::Receiver<Leadership>,
        start: Instant,
        load: watch::Receiver<Progress>,
        told: mpsc::UnboundedSender<Event>,
        recorder: Recorder,
        supervisor: Option<Arc<Supervisor>>,
    ) -> Self {
        let coordinator = watch::Sender::new(None);
        Self {
            targets,
            leadership,
            coordinator,
            claims: Claims::default(),
            triggers: Triggers::default(),
            health: Mutex::default(),
            start,
            load,
            told,
            recorder,
            supervisor,
            first: 0,
            on_failure: Arc::default(),
            search: None,
            calls: None,
            generators: None,
        }
    }

    /// An injector for the faults from the number `first` on, which are healed when `trial` ends.
    pub(crate) fn for_trial(
        &self,
        first: usize,
        trial: watch::Receiver<Progress>,
        on_failure: Arc<Notify>,
    ) -> Self {
        let Self { targets, leadership, start, told, recorder, supervisor, .. } = self;
        let fresh = Self::new(
            targets.clone(),
            leadership.clone(),
            *start,
            trial,
            told.clone(),
            recorder.clone(),
            supervisor.clone(),
        );
        Self {
            first,
            on_failure,
            search: self.search.clone(),
            calls: self.calls.clone(),
            generators: self.generators.clone(),
            ..fresh
        }
    }

    /// Injects and heals every fault when it is due. Faults on one node overlap, unless they exclude each
    /// other. Those that wait until the cluster is healthy are injected one after the other.
    ///
    /// When the load is over, active faults are healed at once, so that the cluster can be read back. A fault that was due
    /// just before the end is still injected, unless it waits until the cluster is healthy, or the load was ended early.
    pub(crate) async fn run(self, faults: &[Fault], seed: u64) -> Injected {
        let mut following = JoinSet::new();
        if faults.iter().any(|fault| fault.target == Target::Coordinator) {
            following.spawn(coordinator::follow(self.targets.nodes.clone(), self.coordinator.clone()));
        }
        let injector = Arc::new(self);
        let mut running = JoinSet::new();
        for (number, fault) in (injector.first..).zip(faults) {
            running.spawn(injector.clone().run_one(number, fault.clone(), seed));
        }
        let mut log = Injected::default();
        while let Some(done) = running.join_next().await {
            match done {
                Ok(part) => {
                    log.events.extend(part.events);
                    log.failures.extend(part.failures);
                }
                Err(panic) => log.failures.push(Interruption::new(Cause::FaultFailed, panic)),
            }
        }
        log.events.sort_by(|a, b| a.invoked_s.total_cmp(&b.invoked_s));
        log
    }

    async fn run_one(self: Arc<Self>, number: usize, fault: Fault, seed: u64) -> Injected {
        let target = fault.target.clone();
        let (cluster, spared, offset) = match (&target, &self.targets.peers, &self.targets.database) {
            (Target::Peer, Some(peers), _) => (peers.clone(), 0, 0),
            (_, _, Some(database)) if target.is_database() => {
                (database.clone(), 0, MemberKind::Database.number(0) - 1)
            }
            _ => (self.targets.nodes.clone(), self.targets.workers, 0),
        };
        let rng = ChaCha8Rng::seed_from_u64(seed.wrapping_add(number as u64));
        let missing =
            cluster.missing_parts().iter().filter(|missing| fault.kind.requirement().needs(missing.part));
        let unable = missing.map(|missing| missing.member).collect();
        let mut choice = Choice {
            target,
            topology: Topology::of(&*cluster),
            spared,
            unable,
            offset,
            previous: Vec::new(),
            rng,
        };
        let (asked, claims) = match self.claim_when_due(number, &fault, &mut choice).await {
            Ok(Some(claimed)) => claimed,
            Ok(None) => return Injected::default(),
            Err(reason) => {
                let failure = self.failure(number, Cause::NoTarget, format!("fault {number}: {reason}"));
                return Injected { events: Vec::new(), failures: vec![failure] };
            }
        };
        self.triggers.claimed(number, claims.iter().map(|claim| claim.node).collect());
        let kind = self.with_patience(number, &fault);
        let length = if kind.properties().heals_by_itself { Some(Duration::ZERO) } else { fault.heal };
        Injection {
            injector: &self,
            number,
            kind,
            cluster,
            choice,
            asked,
            length,
            held: None,
            at_call: None,
            log: Default::default(),
        }
        .run(claims)
        .await
    }

    /// A fault hardly waits for its call if the two before it have waited in vain, as their caller is probably stuck.
    fn with_patience(&self, number: usize, Fault { kind, trigger, .. }: &Fault) -> FaultKind {
        let is_stuck = self.search.is_some()
            && number >= self.first + 2
            && trigger.is_some_and(|trigger| trigger.after == After::Heal)
            && (number - 2..number).all(|earlier| self.recorder.has(earlier, MISSED));
        let point = CrashPoint { within: Some(SHORT_WAIT), ..kind.crash_point().clone() };
        kind.at_crash_point(point)
            .filter(|short| is_stuck && short.crash_point().call().is_some())
            .unwrap_or(kind.clone())
    }

    /// What a fault has just run into.
    fn failure(&self, fault: usize, cause: Cause, detail: String) -> Interruption {
        self.on_failure.notify_one();
        Interruption {
            fault: Some(fault),
            at_s: Some(self.start.elapsed().as_secs_f64()),
            ..Interruption::new(cause, detail)
        }
    }

    async fn claim_when_due(&self, number: usize, fault: &Fault, choice: &mut Choice) -> Claimed {
        let mut claiming = pin!(async {
            let footprint = Footprint::of(number, fault);
            let mut due = self.start + fault.at;
            if let Some(trigger) = fault.trigger {
                choice.previous = self
                    .triggers
                    .wait(self.first..number, trigger, &self.claims, self.leadership.clone())
                    .await;
                due = due.max(Instant::now());
            }
            sleep_until(due).await;
            match fault.when {
                When::Due => self.claim(due, footprint, choice).await,
                When::Healthy => {
                    let mut health = self.health.lock().await;
                    self.claims.until_none().await;
                    health.until_healthy(&*self.targets.nodes).await.map_err(|error| error.to_string())?;
                    self.claim(Instant::now(), footprint, choice).await
                }
            }
        });
        tokio::select! {
            // If both are ready, the end of the load takes precedence.
            biased;
            how = self.load_ended() => match (how, fault.when) {
                (Progress::Over, When::Due) if fault.trigger.is_none() => timeout(GRACE, claiming).await.unwrap_or(Ok(None)),
                _ => Ok(None),
            },
            claimed = &mut claiming => claimed,
        }
    }

    /// Claims the targets as soon as they can take the fault. One that had to wait lasts as long as any other.
    async fn claim(&self, due: Instant, mut footprint: Footprint, choice: &mut Choice) -> Claimed {
        let mut active = self.claims.subscribe();
        let mut leadership = self.leadership.clone();
        let mut coordinator = self.coordinator.subscribe();
        let mut asked = due;
        leadership.mark_unchanged();
        loop {
            let roles = Roles {
                leader: leadership.borrow().leader.as_ref().map(|leader| leader.id),
                coordinator: coordinator.borrow().map(|epoch| epoch.node),
            };
            let claims = self.claims.take(&footprint, |active| choice.choose(&footprint, active, roles));
            if !claims.is_empty() {
                return Ok(Some((asked, claims)));
            }
            tokio::select! {
                // At the end of the load, all other faults are healed, which would free their nodes.
                biased;
                _ = self.load_ended() => break,
                Ok(()) = leadership.changed() => {}
                Ok(()) = coordinator.changed() => {}
                Ok(()) = active.changed() => {}
            }
            asked = Instant::now();
            footprint.is_late = asked - due >= LONG_WAIT;
        }
        if due.elapsed() >= LONG_WAIT { Err(choice.why_none()) } else { Ok(None) }
    }

    /// Waits until the load is over, and returns how it ended.
    pub(crate) async fn load_ended(&self) -> Progress {
        let mut load = self.load.clone();
        // The sender is only dropped at the end of the run. Then the load is over as well.
        load.wait_for(|now| *now != Progress::Running).await.map_or(Progress::CutShort, |now| *now)
    }
}

//! The nodes of a scripted system. They share one state, and answer just enough of Veil's protocol for a run.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::pending,
    sync::Arc,
    time::Duration,
};

use loadgen_scenario::OperationKind;
use parking_lot::Mutex;
use rand::{RngExt as _, SeedableRng as _, seq::IndexedRandom as _};
use rand_chacha::ChaCha8Rng;
use tokio::{
    sync::{Notify, watch},
    time::{Instant, sleep_until, timeout, timeout_at},
};
use veil_types::{ImageId, Member, NodeId, RequestId};
use veil_wire::{
    client::{
        Answer, Asked, Change, ElectionCost, Leadership, NodeStatus, Reply, Request, ServiceError,
        WATCH_TIMEOUT_MS,
    },
    server::{Caller, Service},
};

use crate::{Effect, Ledger, Outage, Script, Served};

/// An error that clients do not retry.
const REFUSAL: ServiceError = ServiceError::TooManyAttempts { wait_ms: 0 };

/// What all nodes share. Its times are milliseconds since `born`.
#[derive(Debug)]
pub(crate) struct System {
    pub(crate) script: Script,
    pub(crate) members: Vec<Member>,
    pub(crate) leadership: watch::Sender<Leadership>,
    pub(crate) state: Mutex<State>,
    /// Wakes the requests in progress.
    pub(crate) killed: Notify,
    born: Instant,
}

#[derive(Debug)]
pub(crate) struct State {
    pub(crate) down: BTreeSet<NodeId>,
    pub(crate) kills: Vec<i64>,
    /// When the load began.
    began: Option<i64>,
    /// When the next request can begin.
    free: f64,
    /// Each request with the time at which it is ready, and whether it is to be refused.
    requests: BTreeMap<RequestId, (Served, i64, bool)>,
    workers: BTreeMap<RequestId, Member>,
    rng: ChaCha8Rng,
}

impl System {
    pub(crate) fn new(script: Script, members: Vec<Member>, seed: u64) -> Self {
        let state = State {
            down: BTreeSet::new(),
            kills: Vec::new(),
            began: None,
            free: 0.0,
            requests: BTreeMap::new(),
            workers: BTreeMap::new(),
            // The load draws from the seed itself.
            rng: ChaCha8Rng::seed_from_u64(!seed),
        };
        let leadership = watch::Sender::new(Leadership { term: 1, leader: members.first().cloned() });
        Self {
            script,
            members,
            leadership,
            state: Mutex::new(state),
            killed: Notify::new(),
            born: Instant::now(),
        }
    }

    pub(crate) fn now(&self) -> i64 {
        self.born.elapsed().as_millis() as i64
    }

    pub(crate) async fn until(&self, at: i64) {
        if at > self.now() {
            sleep_until(self.born + Duration::from_millis(at.unsigned_abs())).await;
        }
    }

    pub(crate) fn ledger(&self) -> Ledger {
        let state = self.state.lock();
        let since = |at: i64| at - state.began.unwrap_or_default();
        let requests = state.requests.values().map(|(one, ..)| Served {
            kind: one.kind,
            received: since(one.received),
            succeeded: one.succeeded.map(|(at, node)| (since(at), node)),
        });
        Ledger { requests: requests.collect(), kills: state.kills.iter().copied().map(since).collect() }
    }

    /// The outage that this kind of request is in, with its end.
    fn outage(&self, kind: OperationKind) -> Option<(&Outage, i64)> {
        let (state, now) = (self.state.lock(), self.now());
        let after_kills = state.kills.iter().zip(&self.script.failovers).map(|(at, one)| (*at, &one.outages));
        let all = state.began.map(|at| (at, &self.script.outages)).into_iter().chain(after_kills);
        let mut all = all.flat_map(|(at, outages)| outages.iter().map(move |outage| (at, outage)));
        let found = all.find(|(at, outage)| {
            outage.during.contains(&(now - at)) && outage.only.is_none_or(|only| only == kind)
        });
        found.map(|(at, outage)| (outage, at + outage.during.end))
    }

    /// When a request is ready, and whether it is refused. A repeated one keeps both.
    fn admit(&self, id: RequestId, kind: OperationKind) -> (i64, bool) {
        let (Script { capacity, latency, batch, cold, errors, .. }, now) = (&self.script, self.now());
        let stalled = self.outage(kind).filter(|(outage, _)| outage.effect == Effect::Stalls);
        let State { began, free, requests, rng, .. } = &mut *self.state.lock();
        let (_, ready, is_refused) = *requests.entry(id).or_insert_with(|| {
            let begins = free.max(stalled.map_or(now, |(_, end)| end) as f64);
            *free = begins + capacity.map_or(0.0, |per_s| 1e3 / per_s);
            let slower = if began.is_none_or(|began| now - began < cold.0) { cold.1 } else { 0 };
            let ready = begins.ceil() as i64 + latency.draw(rng) + slower;
            let ready = batch.map_or(ready, |period| (ready / period + 1) * period);
            (
                Served { kind, received: now, succeeded: None },
                ready,
                kind == OperationKind::Grant && rng.random_bool(*errors),
            )
        });
        (ready, is_refused)
    }

    fn worker(&self, task: RequestId) -> Member {
        let State { workers, rng, .. } = &mut *self.state.lock();
        let weight = |member: &Member| self.script.weights.get(member.id as usize - 1).copied().unwrap_or(0);
        workers
            .entry(task)
            .or_insert_with(|| self.members.choose_weighted(rng, weight).unwrap_or(&self.members[0]).clone())
            .clone()
    }
}

/// One node.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) id: NodeId,
    pub(crate) system: Arc<System>,
}

impl Node {
    async fn unless_down(&self) {
        if self.system.state.lock().down.contains(&self.id) {
            pending::<()>().await;
        }
    }

    fn leads(&self) -> Result<(), ServiceError> {
        let now = self.system.leadership.borrow().clone();
        if now.leader.as_ref().is_some_and(|leader| leader.id == self.id) {
            Ok(())
        } else {
            Err(ServiceError::NotLeader(now))
        }
    }

    async fn serve(&self, id: RequestId, kind: OperationKind) -> Result<(), ServiceError> {
        let (ready, is_refused) = self.system.admit(id, kind);
        let is_aborted = || self.system.outage(kind).is_some_and(|(one, _)| one.effect == Effect::Aborts);
        while ready > self.system.now() && !is_aborted() {
            let deadline = self.system.born + Duration::from_millis(ready.unsigned_abs());
            let _ = timeout_at(deadline, self.system.killed.notified()).await;
        }
        while let Some((outage, end)) = self.system.outage(kind) {
            match outage.effect {
                Effect::Holds | Effect::Stalls => self.system.until(end).await,
                Effect::Refuses(share) if !self.system.state.lock().rng.random_bool(share) => break,
                Effect::Refuses(_) | Effect::Aborts => return Err(REFUSAL),
            }
        }
        self.unless_down().await;
        if is_refused {
            return Err(REFUSAL);
        }
        // The last answer counts: a client that asks again has missed the earlier ones.
        let now = self.system.now();
        self.system
            .state
            .lock()
            .requests
            .entry(id)
            .and_modify(|(one, ..)| one.succeeded = Some((now, self.id)));
        Ok(())
    }

    async fn reply(&self, request: Request) -> Answer {
        let system = &self.system;
        match request {
            Request::Execute { request, change } => {
                self.leads()?;
                match change {
                    Change::Register(_) => {
                        self.serve(request, OperationKind::Register).await.map(|()| Reply::Registered)
                    }
                    Change::SetGrant(grant) => {
                        self.serve(request, OperationKind::Grant).await?;
                        Ok(Reply::Granted { views_left: grant.views, revision: 0 })
                    }
                    _ => Ok(Reply::LoggedIn { expires_ms: u64::MAX }),
                }
            }
            Request::AssignTask { task, .. } => Ok(Reply::Worker(system.worker(task))),
            Request::AwaitTask { .. } => pending().await,
            Request::Seal { request, .. } => {
                self.serve(request, OperationKind::Seal).await?;
                Ok(Reply::Sealed { image: ImageId(request.0), png: Default::default() })
            }
            Request::WatchLeadership { seen } => {
                let mut leadership = system.leadership.subscribe();
                drop(
                    timeout(Duration::from_millis(WATCH_TIMEOUT_MS), leadership.wait_for(|now| *now != seen))
                        .await,
                );
                Ok(Reply::Leadership(system.leadership.borrow().clone()))
            }
            Request::Challenge => {
                let any = serde_json::json!({ "issued_ms": 0, "nonce": vec![0; 16], "tag": vec![0; 32] });
                serde_json::from_value(any)
                    .map(Reply::Challenge)
                    .map_err(|error| ServiceError::Internal(error.to_string()))
            }
            Request::Status => Ok(Reply::Status(Box::new(self.status()))),
            // Only the run's samples ask for this, and the first one is taken when the load begins.
            Request::ElectionCost => {
                system.state.lock().began.get_or_insert(system.now());
                Ok(Reply::ElectionCost(ElectionCost::default()))
            }
            Request::EndTasks { .. } | Request::Overdue | Request::Extension(_) => Ok(Reply::Done),
            _ => Err(REFUSAL),
        }
    }

    fn status(&self) -> NodeStatus {
        NodeStatus {
            node: self.id,
            disk: String::new(),
            version: String::new(),
            leadership: self.system.leadership.borrow().clone(),
            members: self.system.members.clone(),
            applied: 0,
            first_log: 0,
            last_log: 0,
            snapshot: 0,
            health: Default::default(),
            users: 0,
            images: 0,
            wrapping_keys: Vec::new(),
            alarms: Vec::new(),
            clock_off_ms: None,
        }
    }
}

impl Service for Node {
    type Request = Asked;
    type Answer = Answer;

    async fn answer(self: Arc<Self>, _: Caller, Asked { request, .. }: Asked) -> Answer {
        self.unless_down().await;
        let answer = self.reply(request).await;
        self.unless_down().await;
        answer
    }
}

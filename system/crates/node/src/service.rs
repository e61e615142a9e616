//! Answers clients. This file dispatches the requests; the files beside it carry them out.

pub(super) mod admission;
mod assembly;
mod change;
mod cluster;
mod extension;
pub(super) mod in_flight;
mod inventory;
mod keys;
pub(super) mod loading;
pub(super) mod newcomer;
mod permission;
mod presence;
mod question;
mod rendezvous;
pub(super) mod size;
#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::time::Instant;

pub(crate) use self::assembly::Parts;
use veil_consensus::{DiskId, ReplicatedLog, Stages};
use veil_directory::{Actor, Permission};
use veil_election::balance::TaskRequest;
use veil_types::NodeId;
use veil_wire::{
    alarm::Alarms,
    client::{Answer, Asked, Consistency, Reply, Request, ServiceError},
    server::{Caller, Service},
};

use self::{
    admission::{Admission, Principal},
    in_flight::InFlight,
    newcomer::Newcomers,
    size::{Beginning, LargeKind, UNAUTHENTICATED_LIMIT, memory_of_answer},
};
use crate::{
    cluster_version::ClusterVersion,
    coordinator::{Coordinator, health::Health, primary::Primary},
    inventories::Inventories,
    keys::SharedKeys,
    mailboxes::Mailboxes,
    metrics::Metrics,
    presence::Presence,
    rewrap::Rewrapper,
    sealing::Sealing,
};

/// Answers clients.
pub(crate) struct ClientService {
    pub(crate) id: NodeId,
    pub(crate) disk: DiskId,
    pub(crate) consensus: Arc<dyn ReplicatedLog>,
    pub(crate) primary: Primary,
    pub(crate) coordinator: Coordinator,
    pub(crate) alarms: Alarms,
    pub(crate) stages: Stages,
    pub(crate) keys: SharedKeys,
    pub(crate) admission: Admission,
    pub(crate) presence: Mutex<Presence>,
    pub(crate) mailboxes: Mutex<Mailboxes>,
    pub(crate) inventories: Mutex<Inventories>,
    pub(crate) pacing: Mutex<crate::limits::pacing::Pacing>,
    /// Held while a part of a restore is committed.
    pub(crate) restoring: tokio::sync::Mutex<()>,
    pub(crate) rewrapper: Rewrapper,
    pub(crate) newcomers: Newcomers,
    pub(crate) began: Instant,
    pub(crate) health: Arc<Health>,
    pub(crate) sealing: Sealing,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) in_flight: Arc<InFlight>,
    pub(crate) version: Arc<ClusterVersion>,
}

impl Service for ClientService {
    type Request = Asked;
    type Answer = Answer;

    async fn answer(self: Arc<Self>, caller: Caller, Asked { session, request }: Asked) -> Answer {
        if !caller.is_known() && session.as_ref().is_some_and(|token| self.lives(token)) {
            caller.vouch();
        }
        let measured = self.metrics.begin(&request);
        // A stopping node does not wait for long polls. They are answered when it has stopped.
        let in_flight = if request.is_long_poll() { Some(None) } else { self.in_flight.begin().map(Some) };
        let principal = Principal::new(&caller, session.as_ref());
        match request {
            // A stranger must not shorten the time that the leader has.
            Request::Overdue => {
                self.consensus.check_leader(caller.is_known() || principal.actor == Actor::Operator);
            }
            // Clients repeat a slow request at a follower.
            Request::Read { consistency: Consistency::Linearizable, .. } | Request::Keys if !self.leads() => {
                self.consensus.check_leader(false);
            }
            _ => {}
        }
        let answer = match in_flight {
            // Boxed, because the future is large, and would be copied again by each one around it.
            Some(_in_flight) => Box::pin(self.dispatch(principal, request)).await,
            None => Err(self.not_leader().await),
        };
        if matches!(answer, Err(ServiceError::NotLeader(_))) {
            self.consensus.check_leader(false);
        }
        measured.end(&answer);
        answer
    }

    async fn admit(
        self: Arc<Self>,
        caller: Caller,
        beginning: Bytes,
        length: usize,
    ) -> Result<usize, Answer> {
        let Beginning { session, kind } = Beginning::of(&beginning);
        let principal = Principal::new(&caller, session.as_ref());
        if length > UNAUTHENTICATED_LIMIT && principal.actor != Actor::Operator {
            let permission = match kind {
                LargeKind::Restore => &Permission::Operator,
                LargeKind::Seal | LargeKind::Other => &Permission::AnyUser,
            };
            self.authorise(principal.actor, permission).await.map_err(Err)?;
        }
        kind.check(length).map_err(Err)?;
        Ok(kind.memory(length))
    }

    fn weigh(&self, Asked { request, .. }: &Asked) -> usize {
        memory_of_answer(request)
    }

    fn crowded(&self, used: usize, limit: usize) -> Option<Answer> {
        let what = "bytes of requests and answers of your address";
        Some(Err(ServiceError::busy(what, used as u64, limit as u64)))
    }

    fn gone(&self, caller: &Caller) {
        self.presence.lock().lose(caller.connection, self.began.elapsed());
    }
}

impl ClientService {
    async fn dispatch(&self, principal: Principal, request: Request) -> Answer {
        let (principal, actor) = (&principal, principal.actor);
        match request {
            Request::Status => Ok(Reply::Status(Box::new(self.status()))),
            Request::Versions => Ok(Reply::Versions(self.version.own())),
            Request::Timing => Ok(Reply::Timing(self.consensus.timing())),
            Request::Overdue => Ok(Reply::Done),
            Request::WriteStages => Ok(Reply::WriteStages(self.stages.times())),
            Request::WatchLeadership { seen } => Ok(Reply::Leadership(self.watch_leadership(seen).await)),
            Request::Execute { request, change } => self.execute(principal, request, change).await,
            Request::Read { query, consistency } => self.read(actor, query, consistency).await,
            Request::AssignWorker { avoid } => {
                self.ask_coordinator(actor, TaskRequest::Assign { task: None, avoid }).await
            }
            Request::Seal { request, image, original, time_left_ms } => {
                self.authorise(actor, &Permission::User(&image.owner)).await?;
                let time_left = Duration::from_millis(time_left_ms);
                Box::pin(self.sealing.seal(request, actor, image, original, time_left)).await
            }
            Request::Members => self.members().await,
            Request::AddMember { member, timeout_ms } => {
                Box::pin(self.add_member(actor, member, true, timeout_ms)).await
            }
            Request::AddLearner { member, timeout_ms } => {
                Box::pin(self.add_member(actor, member, false, timeout_ms)).await
            }
            Request::RemoveMember { id } => self.remove_member(actor, id).await,
            Request::TransferLeadership { term, to } => self.transfer_leadership(actor, term, to).await,
            Request::Keys => self.tell_keys(actor).await,
            Request::Challenge => Ok(Reply::Challenge(self.challenge())),
            Request::CheckKeys { in_use, keys } => self.check_keys(actor, in_use, &keys).await,
            Request::Rewrap => Box::pin(self.rewrap(actor)).await,
            Request::Announce { address, offers } => self.announce(principal, address, offers).await,
            Request::Heartbeat => self.heartbeat(principal).await,
            Request::Leave => self.leave(principal).await,
            Request::Online { after } => self.online(principal, after).await,
            Request::Locate { user } => self.locate(principal, &user).await,
            Request::Holders { image } => self.holders(principal, image).await,
            Request::AwaitNews { after } => self.await_news(actor, after).await,
            Request::AssignTask { task, avoid } => {
                self.ask_coordinator(actor, TaskRequest::Assign { task: Some(task), avoid }).await
            }
            Request::AwaitTask { task, worker } => {
                self.ask_coordinator(actor, TaskRequest::Await { task, worker }).await
            }
            Request::EndTasks { tasks } => self.ask_coordinator(actor, TaskRequest::End { tasks }).await,
            Request::Tasks => self.ask_coordinator(actor, TaskRequest::List).await,
            Request::Coordinator => Ok(Reply::Coordinator(self.coordinator.coordination().epoch)),
            Request::Working => self.tell_work(actor).await,
            Request::ElectionCost => Ok(Reply::ElectionCost(self.metrics.elections.cost())),
            Request::Extension(request) => Box::pin(self.dispatch_extension(principal, request)).await,
        }
    }
}

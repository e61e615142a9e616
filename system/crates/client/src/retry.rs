//! Repeats a request until its outcome is certain, with as few attempts as possible.
//!
//! If the connection to a node is lost, the request is repeated at once: either the connection can be reopened, or the
//! node is gone. If it is gone, the request waits for news of a leader, which every node [pushes](crate::follow),
//! instead of trying one node after the other. A thousand requests in flight at a failing leader therefore cause only a
//! few thousand attempts, however long the election takes.
//!
//! The result that the caller gets is certain. An attempt is *open* from when it is sent until an answer shows that it
//! had no effect. If it is lost or abandoned, it stays open. While any attempt is open, only the answer that the
//! directory remembers for this request is final: success, or a refusal that every attempt would get. Any other answer
//! concerns a single attempt.

mod attempt;
mod hedge;
mod overdue;
mod pause;
mod task;
mod timeouts;
mod tried;

use std::{future::pending, sync::Arc};

use tokio::time::Instant;

use self::{
    attempt::{Attempted, Next},
    tried::Attempts,
};
pub(crate) use self::{
    hedge::HEDGES,
    overdue::Latency,
    task::{Ended, WAITS},
};
use veil_types::{Member, NodeId, RequestId};
use veil_wire::client::{Asked, Reply, Request, Unexpected};

use crate::{ClientError, Inner};

impl Inner {
    /// Asks the leader until the outcome is certain. `open` earlier attempts of the same request may still take effect.
    pub(crate) async fn ask_leader(
        self: &Arc<Self>,
        request: &Asked,
        open: u32,
        deadline: Instant,
    ) -> Result<Reply, ClientError> {
        let mut attempts = Attempts::new(request, open, deadline);
        while !attempts.time_left().is_zero() {
            let (address, term) = (self.target(), self.leadership.borrow().term);
            let sent = Instant::now();
            let attempted = tokio::select! {
                attempted = self.attempt_hedged(&attempts, &address, request) => attempted,
                never = self.report_overdue(&address, request, sent) => match never {},
                // Repeat the request at the new leader at once. The old one may be dead or stopped.
                () = self.leads_elsewhere(&address, None) => {
                    Attempted::again(format!("{address} is no longer the leader"), Next::Now)
                }
            };
            match attempted {
                Attempted::Settled(settled) => {
                    self.note_latency(request, sent);
                    return settled;
                }
                Attempted::Declined(error) => return Err(attempts.declined(error)),
                Attempted::Again { what, next } => {
                    attempts.last = what;
                    self.wait(&mut attempts, next, &address, term).await;
                }
            }
        }
        Err(attempts.give_up())
    }

    /// Asks one node after the other until one answers.
    pub(crate) async fn ask_anybody(
        self: &Arc<Self>,
        request: &Asked,
        deadline: Instant,
    ) -> Result<Reply, ClientError> {
        let mut attempts = Attempts::new(request, 0, deadline);
        // All requests share the turn, so it may come back to a silent node before this one has asked the others.
        let mut asked: Vec<String> = Vec::new();
        while !attempts.time_left().is_zero() {
            let Some(address) = self.next_but(|node| asked.iter().any(|asked| asked == node)) else {
                asked.clear();
                self.back_off(&mut attempts, pending()).await;
                continue;
            };
            match self.attempt(&attempts, &address, request, attempts.time_left()).await {
                Attempted::Settled(settled) => return settled,
                Attempted::Declined(error) => return Err(attempts.declined(error)),
                Attempted::Again { what, .. } => attempts.last = what,
            }
            asked.push(address);
        }
        Err(attempts.give_up())
    }

    /// Asks the worker that the coordinator assigns to a task, and another one if it fails. `seal` makes the request of an
    /// attempt, given the milliseconds that are left. Returns the reply, and the worker that gave it.
    pub(crate) async fn ask_worker(
        self: &Arc<Self>,
        task: RequestId,
        seal: impl Fn(u64) -> Asked,
        open: u32,
        deadline: Instant,
    ) -> Result<(Reply, NodeId), ClientError> {
        let request = seal(0);
        let mut attempts = Attempts::new(&request, open, deadline);
        let mut avoid: Vec<NodeId> = Vec::new();
        while !attempts.time_left().is_zero() {
            let assign = Request::AssignTask { task, avoid: avoid.clone() };
            let assign = Asked { session: request.session.clone(), request: assign };
            let worker: Member = match self.ask_leader(&assign, 0, deadline).await {
                Ok(Reply::Worker(worker)) => worker,
                Ok(other) => return Err(attempts.declined(Unexpected::from(&other).into())),
                Err(ClientError::TimedOut { last, .. }) => {
                    attempts.last = format!("no worker: {last}");
                    continue;
                }
                // This says nothing about requests that were sent to earlier workers.
                Err(error) => return Err(attempts.declined(error)),
            };
            let request = &seal(attempts.time_left().as_millis() as u64);
            let attempted = tokio::select! {
                attempted = self.attempt(&attempts, &worker.client, request, attempts.time_left()) => attempted,
                () = self.is_reassigned(task, worker.id, request, deadline) => {
                    Attempted::again(format!("node {} is lost, and another one has the task", worker.id), Next::Now)
                }
            };
            if !matches!(attempted, Attempted::Again { .. }) {
                self.acknowledge(task, request);
            }
            match attempted {
                Attempted::Settled(settled) => return Ok((settled?, worker.id)),
                Attempted::Declined(error) => return Err(attempts.declined(error)),
                Attempted::Again { what, next } => {
                    attempts.last = what;
                    let again = avoid.contains(&worker.id);
                    if !again {
                        avoid.push(worker.id);
                    }
                    if again || next == Next::Later {
                        self.back_off(&mut attempts, pending()).await;
                    }
                }
            }
        }
        Err(attempts.give_up())
    }
}

#[cfg(test)]
mod certainty;
#[cfg(test)]
mod tests;

//! A single attempt at one node, and the meaning of its answer.

use std::{sync::Arc, time::Duration};

use tokio::time::Instant;
use veil_directory::Refusal;
use veil_wire::{
    client::{Asked, MemberError, Reply, Request, ServiceError, TransferError},
    connection::CallError,
};

use super::{timeouts, tried::Attempts};
use crate::{ClientError, Inner, follow::leads};

/// The result of an attempt.
pub(super) enum Attempted {
    /// Final: every attempt of this request would get the same answer.
    Settled(Result<Reply, ClientError>),
    /// This attempt had no effect, and repeating it is useless.
    Declined(ClientError),
    /// Repeating the request may help.
    Again { what: String, next: Next },
}

/// When to repeat a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    /// At once.
    Now,
    /// At once, but after a pause if the previous attempt has also lost its connection.
    Anew,
    /// At once, because the node has named another one. After several redirects in a row, only after a pause.
    There,
    /// When a leader is known.
    News,
    /// After a pause, because the node is busy.
    Later,
}

impl Attempted {
    pub(super) fn again(what: impl ToString, next: Next) -> Self {
        Self::Again { what: what.to_string(), next }
    }
}

impl Inner {
    /// Sends the request to the node at `address` once.
    pub(super) async fn attempt(
        self: &Arc<Self>,
        attempts: &Attempts,
        address: &str,
        request: &Asked,
        timeout: Duration,
    ) -> Attempted {
        let connection = match self.connect(address, timeout).await {
            Ok(connection) => connection,
            Err(error) => return Attempted::again(error, Next::News),
        };
        self.latency.lock().distance = connection.round_trip();
        attempts.opens();
        let asked = Instant::now();
        let called = tokio::select! {
            biased;
            called = connection.call(request) => called,
            _ = tokio::time::timeout(timeout, timeouts::runs_out(&connection, request, attempts.timeouts())) => {
                attempts.times_out();
                self.forget_leader(address);
                let silent = format!("{address} did not answer within {:.1?}", asked.elapsed());
                return Attempted::again(silent, Next::Now);
            }
        };
        let answer = match called {
            Ok(answer) => answer,
            Err(CallError::TooLarge { bytes, limit }) => {
                attempts.closes();
                return Attempted::Declined(ClientError::TooLarge { bytes, limit });
            }
            Err(CallError::NotEncoded { what }) => {
                attempts.closes();
                return Attempted::Declined(ClientError::NotEncoded { what });
            }
            Err(CallError::Unsupported { source, .. }) => {
                attempts.closes();
                return Attempted::Declined(source.into());
            }
            Err(error) => return Attempted::again(error, Next::Anew),
        };
        self.answers(address);
        let error = match answer {
            Ok(reply) => {
                self.served(address, request);
                return Attempted::Settled(Ok(reply));
            }
            Err(error) => error,
        };
        if let Some(settled) = settles(&error, request) {
            return Attempted::Settled(Err(settled));
        }
        if !may_have_effect(&error) {
            attempts.closes();
        }
        self.go_on_after(error, address, asked)
    }

    /// Decides what to do after the node at `address` has declined a request sent at `asked`.
    fn go_on_after(self: &Arc<Self>, error: ServiceError, address: &str, asked: Instant) -> Attempted {
        let what = format!("{address}: {error}");
        match error {
            ServiceError::Refused(refusal) | ServiceError::Declined(refusal) => {
                Attempted::Declined(refusal.into())
            }
            ServiceError::BadOriginal(error) => Attempted::Declined(error.into()),
            ServiceError::NotLeader(leadership) => {
                // The node may be out of date, so the known leader stays until there is news. Or it was elected before
                // it could report so.
                self.learn(&leadership, address);
                self.denies(address, asked);
                let known = self.leadership.borrow();
                let next = match &known.leader {
                    None => Next::News,
                    Some(_) if leads(&known, address) && *known != leadership => Next::Later,
                    Some(_) => Next::There,
                };
                Attempted::again(format!("{address} is not the leader"), next)
            }
            ServiceError::Busy { .. }
            | ServiceError::Behind
            | ServiceError::Clock(_)
            | ServiceError::Internal(_)
            | ServiceError::OutcomeUnknown(_)
            | ServiceError::Unconfirmed(_)
            | ServiceError::Membership(MemberError::InProgress) => Attempted::again(what, Next::Later),
            ServiceError::Rewrap(error) => Attempted::Declined(error.into()),
            ServiceError::Presence(error) => Attempted::Declined(error.into()),
            ServiceError::Transfer(error) => Attempted::Declined(error.into()),
            ServiceError::NotProven => Attempted::Declined(ClientError::NotProven),
            ServiceError::TooManyAttempts { wait_ms } => {
                Attempted::Declined(ClientError::TooManyAttempts { wait: Duration::from_millis(wait_ms) })
            }
            ServiceError::TooManyRegistrations { wait_ms } => {
                Attempted::Declined(ClientError::TooManyRegistrations {
                    wait: Duration::from_millis(wait_ms),
                })
            }
            ServiceError::Membership(error) => Attempted::Declined(error.into()),
        }
    }
}

/// The final result, if the error would be the same for every attempt of the request.
fn settles(error: &ServiceError, request: &Asked) -> Option<ClientError> {
    match error {
        ServiceError::Refused(refusal) => Some(refusal.clone().into()),
        // The member is already gone, whoever removed it.
        ServiceError::Membership(error @ MemberError::Unknown { .. })
            if matches!(request.request, Request::RemoveMember { .. }) =>
        {
            Some(error.clone().into())
        }
        _ => None,
    }
}

/// Whether an attempt that got this error may have taken effect.
fn may_have_effect(error: &ServiceError) -> bool {
    matches!(
        error,
        ServiceError::OutcomeUnknown(_)
            | ServiceError::Transfer(TransferError::NotTaken { .. })
            | ServiceError::Declined(Refusal::AnsweredBefore { .. })
    )
}

//! An owner answers a request for views.

use std::sync::atomic::Ordering;

use loadgen_record::{Call, Reply};
use rand::{Rng, RngExt};
use tokio::time::Instant;
use veil_client::Client;
use veil_directory::{AnswerRequest, Refusal};

use crate::{
    Done, Operation, Planned, WorkloadState, outcome_among_others,
    request::{Requests, Subject, VIEWS},
};

/// One in this many requests is refused.
const REFUSED_ONE_IN: u32 = 5;

/// Answers the oldest request.
#[derive(Debug)]
pub struct Approve {
    subject: Subject,
    /// The number of views left from now on; `None` refuses.
    views: Option<u32>,
    /// Whether a user is known to have asked.
    was_asked: bool,
}

impl Operation for Approve {
    fn choose(_: Planned, state: &WorkloadState, rng: &mut impl Rng) -> Self {
        let oldest = state.memory::<Requests>().lock().answer_oldest();
        let was_asked = oldest.is_some();
        // Answering a user who has not asked must be refused.
        let subject = oldest.unwrap_or_else(|| Subject::any(state, rng));
        let views = (!rng.random_ratio(1, REFUSED_ONE_IN)).then(|| rng.random_range(VIEWS));
        if let Some(views) = views.filter(|_| was_asked) {
            subject.viewer().left.store(views, Ordering::Relaxed);
        }
        Self { subject, views, was_asked }
    }

    fn call(&self) -> Call {
        let (owner, image, user) = self.subject.names();
        Call::AnswerRequest { owner: owner.to_string(), image, user: user.to_string(), views: self.views }
    }

    async fn perform(self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
        let Self { subject, views, was_asked } = self;
        let (owner, image, user) = subject.names();
        let client = state.client_of(owner, client);
        let answer = AnswerRequest { owner: owner.clone(), image, user: user.clone(), views };
        let answered = client.answer_request(answer).deadline(deadline).await;
        let reply = answered.map(|left| left.map_or(Reply::Done, |views_left| Reply::Granted { views_left }));
        // If the user was granted views in the meantime, the request is no longer open.
        let is_expected = |refusal: &Refusal| matches!(refusal, Refusal::NoRequest { .. });
        let done = Done::now(outcome_among_others(reply, is_expected));
        if was_asked {
            state.memory::<Requests>().lock().answered(&subject, &done.outcome);
        }
        done
    }
}

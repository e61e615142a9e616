//! Questions to the directory, and news of notices in a user's inbox.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use veil_directory::{
    Actor, Directory, PAGE_LIMIT, Permission, Query, Refusal,
    question::{Context, QuestionError},
};
use veil_env::executor;
use veil_types::mutant::{Mutant, is_planted};
use veil_wire::client::{Answer, Consistency, NEWS_TIMEOUT_MS, Reply, ServiceError};

use super::ClientService;

impl ClientService {
    pub(super) async fn read(&self, actor: Actor, query: Query, consistency: Consistency) -> Answer {
        self.consensus.wake();
        // A ticket is valid for an hour, so it must not come from a node that may have missed a revocation.
        let confirmed = consistency == Consistency::Linearizable || matches!(query, Query::Ticket(_));
        if confirmed {
            self.within_timeout(self.consensus.read_barrier()).await?;
        }
        // If the directory is up to date, sessions that it does not know do not exist. A leader may have been deposed unawares.
        let up_to_date = confirmed
            || (self.leads()
                && !self.knows(actor)
                && (is_planted(Mutant::DeposedRefusal) || self.confirm().await.is_ok()));
        // Determined first, because entries that are applied in the meantime only make the answer younger.
        let age = if consistency == Consistency::Stale { self.consensus.age() } else { None };
        let reply = match self.read_here(actor, query, up_to_date)? {
            Answered::Now(reply) => reply,
            // This needs a separate thread.
            Answered::Later(query @ Query::Hash(_), copy) => {
                let hashed = executor::spawn_blocking(move || answer(query, &copy.0, &copy.1)).await;
                hashed.map_err(|panic| ServiceError::Internal(panic.to_string()))??
            }
            Answered::Later(query, copy) => answer(query, &copy.0, &copy.1)?,
        };
        Ok(match consistency {
            Consistency::Linearizable => reply,
            Consistency::Stale => {
                let age_ms = age.map(|age| age.as_nanos().div_ceil(1_000_000) as u64);
                Reply::Stale { age_ms, reply: Box::new(reply) }
            }
        })
    }

    fn knows(&self, actor: Actor) -> bool {
        self.identify(&self.consensus.directory(), actor, false).is_ok()
    }

    /// Only uses the directory of this node, which may be `up_to_date`.
    fn read_here(&self, actor: Actor, query: Query, up_to_date: bool) -> Result<Answered, ServiceError> {
        let directory = self.consensus.directory();
        let identity = self.identify(&directory, actor, up_to_date)?;
        directory.authorise(&identity, &query.permission()).map_err(ServiceError::Declined)?;
        let (applied, now_ms) = (directory.applied(), self.consensus.time().now_ms);
        let context = Context { applied, now_ms, keys: self.keys.get() };
        match query {
            // These questions concern a single object. Answering them is faster than cloning the directory, and causes
            // no copies when further entries are applied.
            Query::Details(_)
            | Query::Sessions(_)
            | Query::MyGroups(_)
            | Query::Limits(_)
            | Query::Usage(_)
            | Query::Ticket(_)
            | Query::Registration(_)
            | Query::Invitations(_)
            | Query::Keepers(_)
            | Query::KeeperGroups(_) => answer(query, &directory, &context).map(Answered::Now),
            query => Ok(Answered::Later(query, Box::new((directory.clone(), context)))),
        }
    }
}

fn answer(query: Query, directory: &Directory, context: &Context) -> Answer {
    query.answer(directory, context).map_err(unanswered)
}

pub(super) fn unanswered(error: QuestionError) -> ServiceError {
    match error {
        QuestionError::Refused(refusal) => ServiceError::Declined(refusal),
        error => ServiceError::Internal(error.to_string()),
    }
}

/// The answer to a question, or what is needed to answer it later.
enum Answered {
    Now(Reply),
    /// The answer takes longer, and Raft must not wait for it. So it is computed from a copy of the directory.
    Later(Query, Box<(Directory, Context)>),
}

impl ClientService {
    /// The notices after number `after`. If there are none yet, waits for new ones.
    pub(super) async fn await_news(&self, actor: Actor, after: Option<u64>) -> Answer {
        let until = Instant::now() + Duration::from_millis(NEWS_TIMEOUT_MS);
        let mut leadership = self.consensus.leadership();
        let user = self.authorise(actor, &Permission::AnyUser).await?;
        let user = user.ok_or(ServiceError::Declined(Refusal::NoSession))?;
        // From here on, every change that this node applies is noticed.
        let inbox = self.consensus.news().of(&user);
        let mut inbox =
            inbox.map_err(|limit| ServiceError::busy("requests for news", limit as u64, limit as u64))?;
        // Another node may have led before, or may lead already.
        self.confirm().await?;
        loop {
            if !self.leads() {
                return Err(self.not_leader().await);
            }
            // The session may have ended in the meantime.
            self.authorise_here(actor, &Permission::User(&user), true)?;
            let page = self.consensus.directory().inbox(&user, after, PAGE_LIMIT);
            if !page.notices.is_empty() || Instant::now() >= until {
                return Ok(Reply::Inbox(page));
            }
            tokio::select! {
                () = inbox.changed() => {}
                // Cannot fail: the log keeps the sender.
                _ = leadership.changed() => {}
                () = sleep_until(until) => {}
            }
        }
    }
}

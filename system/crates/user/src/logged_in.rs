//! The users of this device and their sessions.

use std::{path::PathBuf, pin::pin, time::Duration};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use tokio::time::{Instant, sleep_until, timeout_at};
use veil_client::{Client, ClientError, Credential, NewSession};
use veil_directory::{MAX_DEVICE_LEN, Renew};
use veil_env::system_clock;
use veil_types::{RequestId, UserName};
use veil_wire::alarm::Alarm;

use crate::{
    Home, OnProgress, StoredSession, UserError,
    device::pending::{Intent, Pending},
    journal::Journal,
};

/// How long an unused session is valid.
pub const SESSION_LIFETIME: Duration = Duration::from_secs(7 * 24 * 3600);
/// Time limit for renewing a session. There is enough time left to do it later.
const RENEWAL: Duration = Duration::from_secs(2);
/// How old a new request id may be, milliseconds. Its age shortens the time in which the request can be repeated.
const MAX_BACKDATING_MS: u64 = 60_000;

/// What is needed to use a cluster from this device.
#[derive(Clone)]
pub struct Device {
    /// The users' keys and sessions.
    pub home: Home,
    /// The connection to the cluster.
    pub client: Client,
    /// Time limit for each request.
    pub timeout: Duration,
    /// Receives messages for the user.
    pub on_progress: OnProgress,
}

/// A user who is logged in on this device.
#[derive(Clone)]
pub struct LoggedIn {
    /// The name of the user.
    pub user: UserName,
    /// The users' keys and sessions.
    pub home: Home,
    /// A client that makes its requests in the user's session.
    pub client: Client,
    /// The user's session.
    pub session: StoredSession,
    /// Time limit for each request.
    pub timeout: Duration,
    /// Receives messages for the user.
    pub on_progress: OnProgress,
}

impl Device {
    /// Continues the session of `user`, or of the user who logged in last. Renews it if half of its lifetime
    /// is over.
    ///
    /// # Errors
    /// If nobody is logged in, or a file cannot be read.
    pub async fn logged_in(self, user: Option<UserName>) -> Result<LoggedIn, UserError> {
        let Self { home, client, timeout, on_progress } = self;
        let user = match user {
            Some(user) => user,
            None => home.last_user()?.ok_or(UserError::NobodyLoggedIn)?,
        };
        let session = home.session(&user)?;
        let session = session.ok_or_else(|| UserError::NotLoggedIn { user: user.clone() })?;
        let journal = Journal::of(&home, &user, &session);
        let client = client.in_session(session.token.clone()).on_change(move |change| journal.note(change));
        let mut me = LoggedIn { user, home, client, session, timeout, on_progress };
        Box::pin(me.resume()).await?;
        me.renew().await?;
        Ok(me)
    }

    /// Logs in and stores the session, which replaces an earlier one. Returns the path of its file.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer, or the file cannot be written.
    pub async fn log_in(&self, user: &UserName, credential: &Credential) -> Result<PathBuf, UserError> {
        // First, because recording a rollback ends all sessions.
        if let Err(UserError::Client(error)) = self.check_history(user).await
            && error.is_unanswered()
        {
            return Err(error.into());
        }
        let session = self.start_session(user, credential).await?;
        self.end_abandoned(user, &session).await?;
        self.home.store_session(user, &session)
    }

    /// The same, but the user who logged in last stays the default.
    pub(crate) async fn start_session(
        &self,
        user: &UserName,
        credential: &Credential,
    ) -> Result<StoredSession, UserError> {
        let session = self.open_session(user, credential).await?;
        self.adopt_session(user, &session).await?;
        Ok(session)
    }

    /// Starts a session that is not stored yet.
    pub(crate) async fn open_session(
        &self,
        user: &UserName,
        credential: &Credential,
    ) -> Result<StoredSession, ClientError> {
        let lifetime_ms = SESSION_LIFETIME.as_millis() as u64;
        let new = NewSession { token: self.client.draw_token(), device: name(), lifetime_ms };
        let expires_ms = self.client.log_in(user.clone(), credential, &new).timeout(self.timeout).await?;
        Ok(StoredSession { token: new.token, expires_ms })
    }

    /// Makes it the session of this device.
    pub(crate) async fn adopt_session(
        &self,
        user: &UserName,
        session: &StoredSession,
    ) -> Result<(), UserError> {
        let is_copy = self.home.identity(user)?.is_some_and(|identity| self.home.is_copy(&identity));
        self.home.write_session(user, session)?;
        if is_copy {
            self.home.renew_identity(user)?;
        }
        self.enrol(user, &session.token).await.map(drop)
    }
}

impl LoggedIn {
    /// Renews the session if half of its lifetime is over. A program that runs for days has to call this now and then.
    ///
    /// # Errors
    /// If the session cannot be stored.
    pub async fn renew(&mut self) -> Result<(), UserError> {
        let left_ms = self.session.expires_ms.saturating_sub(system_clock()());
        if u128::from(left_ms) < SESSION_LIFETIME.as_millis() / 2 && left_ms > 0 {
            let lifetime_ms = SESSION_LIFETIME.as_millis() as u64;
            let renew = Renew { user: self.user.clone(), session: self.session.token.id(), lifetime_ms };
            let deadline = self.short_deadline(RENEWAL).await;
            // If the session is no longer valid, the next request will show it.
            if let Ok(sessions) = self.client.sessions(self.user.clone()).deadline(deadline).await
                && let Some((_, before)) = sessions.iter().find(|(id, _)| *id == renew.session)
                && let Ok(expires_ms) = self.client.renew(renew).deadline(deadline).await
            {
                self.note_renewal(before.expires_ms, expires_ms)?;
                let renewed = StoredSession { expires_ms, ..self.session.clone() };
                // If this fails, it is renewed again the next time.
                self.home.update_session(&self.user, &renewed)?;
                self.session = renewed;
            }
        }
        Ok(())
    }

    /// What this device has done for the user, in case the cluster loses it.
    pub fn journal(&self) -> Journal {
        Journal::of(&self.home, &self.user, &self.session)
    }

    /// Writes a request to a file before it is sent.
    pub(crate) async fn note(&self, intent: Intent<'_>) -> Result<Pending, UserError> {
        self.note_at(intent, None).await
    }

    /// The same, with this time in the request's id, or the nearest one that is allowed.
    pub(crate) async fn note_at(&self, intent: Intent<'_>, at_ms: Option<u64>) -> Result<Pending, UserError> {
        self.home.check_version()?;
        let new_id = || {
            let id = self.client.request_id();
            let at_ms = at_ms.map(|at_ms| {
                at_ms.clamp(id.unix_ms().saturating_sub(MAX_BACKDATING_MS), id.unix_ms() + MAX_BACKDATING_MS)
            });
            at_ms.map_or(id, |at_ms| RequestId::new(at_ms, id.0))
        };
        Pending::note(&self.home.pending(), new_id, intent, self.timeout, &self.on_progress).await
    }
}

/// The name of this device in the list of sessions.
fn name() -> String {
    let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
    name.chars().filter(|c| !veil_types::is_unprintable(*c)).take(MAX_DEVICE_LEN / 4).collect()
}

/// How long to wait for the leader of a near cluster.
const BRIEF: Duration = Duration::from_millis(450);

impl LoggedIn {
    /// Whether the cluster does not seem to answer at the moment. Callers that can do without it need not wait longer.
    pub async fn is_cluster_away(&self) -> bool {
        let (began, limit) = (Instant::now(), self.deadline());
        let deadline = self.short_deadline(BRIEF).await;
        if self.client.leader().deadline(deadline).await.is_err() {
            return true;
        }
        // Without a majority, nodes still name their last leader.
        let statuses = FuturesUnordered::new();
        for address in self.client.nodes() {
            statuses.push(async move { self.client.node(address).status(self.timeout).await });
        }
        let mut statuses = pin!(statuses.take_until(timeout_at(limit, async {
            sleep_until(deadline).await;
            // The deadline was for the nearest node. By now, the distance of the others is known.
            let waited = began.elapsed();
            sleep_until(self.short_deadline(BRIEF).await - waited).await;
        })));
        let mut has_alarm = false;
        while let Some(status) = statuses.next().await {
            let Ok(status) = status else { continue };
            has_alarm = status.alarms.iter().any(|active| active.alarm == Alarm::NotServing);
            if !has_alarm {
                break;
            }
        }
        has_alarm
    }

    /// The deadline for a request that the caller can do without: [`Client::deadline_after`], within the user's timeout.
    pub async fn short_deadline(&self, limit: Duration) -> Instant {
        self.deadline().min(self.client.deadline_after(limit.min(self.timeout)).await)
    }
}

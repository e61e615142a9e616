//! Keeps a running peer logged in.

use std::{convert::Infallible, time::Duration};

use tokio::time::{Instant, sleep};
use veil_client::{Client, ClientError};
use veil_env::os_error::with_causes;
use veil_user::{LoggedIn, Relogin, UserError};

use crate::PeerError;

/// How often the home folder is checked for a logout and new addresses, and the first pause between logins.
const POLL: Duration = Duration::from_secs(1);
/// The longest pause between logins.
const LONGEST_PAUSE: Duration = Duration::from_secs(15);
/// How long a refused key is tried again. A locked-out device must not wait for the next restore.
const MAX_REFUSED: Duration = Duration::from_secs(600);
/// How often the session is checked, and whether a paired device has changed the key.
const RENEW: Duration = Duration::from_secs(10);
/// The same after a file could not be written.
const RENEW_AFTER_ERROR: Duration = Duration::from_secs(600);

/// The way to a cluster, which may move.
pub trait Route: Send + Sync {
    /// Whether this device has learned other addresses or another CA since it last connected.
    fn has_moved(&self) -> bool;

    /// A new client, if one can be made.
    fn connect(&self) -> Option<Client>;
}

/// Keeps the session and the key current. Returns when the user has logged out on this device, or the cluster has moved
/// or was rolled back.
pub async fn keep(me: &LoggedIn, route: Option<&dyn Route>) {
    let outdated = async {
        while !matches!(me.home.session(&me.user), Ok(None)) && !route.is_some_and(Route::has_moved) {
            sleep(POLL).await;
        }
    };
    tokio::select! {
        () = outdated => {}
        () = until_rolled_back(me) => {}
        never = keep_renewing(me.clone()) => match never {},
    }
}

/// Takes a checkpoint soon after each change on this device, and from time to time.
async fn until_rolled_back(me: &LoggedIn) {
    loop {
        let (changed, begun) = (me.journal().last_change(), Instant::now());
        match me.check_history().await {
            Ok(true) => return,
            Ok(false) => {}
            Err(error) => tracing::debug!("no checkpoint is taken: {}", with_causes(&error)),
        }
        sleep(POLL).await;
        while me.journal().last_change() == changed && begun.elapsed() < RENEW {
            sleep(POLL).await;
        }
    }
}

async fn keep_renewing(mut me: LoggedIn) -> Infallible {
    let mut pause = RENEW;
    loop {
        sleep(pause).await;
        pause = match me.follow_key().await.and(me.renew().await) {
            Ok(()) => RENEW,
            // The disk may be full. There are days left to try it again.
            Err(error) => {
                tracing::warn!("the new key or the renewed session is not stored: {}", with_causes(&error));
                RENEW_AFTER_ERROR
            }
        };
    }
}

/// The session in which a peer continues.
///
/// A refused key means a lock-out. After an outage, it may also mean a backup that is older than this device, which another
/// device will bring up to date.
///
/// # Errors
/// If the user has ended the session, or [may have](Relogin).
pub async fn next(
    mut me: LoggedIn,
    route: Option<&dyn Route>,
    saw_outage: bool,
    when: Relogin,
) -> Result<LoggedIn, PeerError> {
    let mut pause = POLL;
    let mut refused_at = None;
    loop {
        let is_first = pause == POLL;
        // A restored cluster starts again with low terms, which the old client would ignore.
        if let Some(client) = route.filter(|route| is_first || route.has_moved()).and_then(Route::connect) {
            me.client = client;
        }
        match me.relogin(when).await {
            Ok(me) => return Ok(me),
            Err(UserError::Client(ClientError::NotProven))
                if saw_outage && refused_at.get_or_insert_with(Instant::now).elapsed() < MAX_REFUSED =>
            {
                if is_first {
                    tracing::warn!(
                        "the cluster does not accept this device's key, and is asked again. If it was restored, start Veil on \
                         an older device of yours. If this device is locked out, pair it again"
                    );
                }
            }
            Err(UserError::NotLoggedIn { .. } | UserError::Client(ClientError::NotProven)) => {
                return Err(PeerError::LoggedOut { user: me.user });
            }
            Err(UserError::Client(error)) => tracing::debug!("not logged in yet: {error}"),
            Err(error) => return Err(error.into()),
        }
        sleep(pause).await;
        pause = LONGEST_PAUSE.min(2 * pause);
    }
}

//! The options of commands that act for a user: the home folder and the session.

use std::{
    cell::Cell,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use anyhow::Context;
use clap::Args;
use tokio::time::Instant;
use veil_client::ClientError;
use veil_directory::Refusal;
use veil_env::os_error::with_causes;
use veil_types::UserName;
use veil_user::{Home, LoggedIn, Relogin, UserError};

use crate::cli::{
    ClusterArgs, complain,
    help::CONNECTION,
    terminal::escape::{one_line, shown},
};

/// How long a command tries to send what was queued before it does its own work.
const DELIVERY: Duration = Duration::from_secs(2);
/// How long one that has changed nothing waits for a checkpoint. It may have done without the cluster.
const CHECKPOINT: Duration = Duration::from_millis(100);

/// Options of all commands that act for a user who is logged in.
#[derive(Debug, Args)]
pub(crate) struct UserArgs {
    /// Your name. The default is the user who logged in last on this device.
    #[arg(long, env = "VEIL_USER", value_name = "USER")]
    pub(crate) user: Option<UserName>,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

impl UserArgs {
    /// The user's session on this device. Repeats what a restore has lost, and sends what was queued while the cluster was away.
    pub(crate) async fn logged_in(&self) -> anyhow::Result<LoggedIn> {
        let me = self.session().await?;
        if me.journal().is_check_due() && !me.is_cluster_away().await {
            catch_up(&me).await;
        }
        if me.queue().is_empty().unwrap_or(false) {
            return Ok(me);
        }
        let left = me.short_deadline(DELIVERY).await.saturating_duration_since(Instant::now());
        match me.queue().deliver(left, complain).await {
            Ok(()) | Err(UserError::Client(_) | UserError::Delivering { .. }) => {}
            Err(error) => complain(with_causes(&error)),
        }
        // A queued lock-out replaces the session.
        match me.home.session(&me.user)? {
            Some(stored) if stored.token != me.session.token => self.session().await,
            _ => Ok(me),
        }
    }

    /// The same for a command whose effect depends on earlier revocations or moves, which a rollback would hide.
    pub(crate) async fn caught_up(&self) -> anyhow::Result<LoggedIn> {
        let me = self.session().await?;
        if me.journal().last_change().is_some() && !me.is_cluster_away().await {
            notice_rollback(&me, me.timeout).await;
        }
        self.logged_in().await
    }

    /// The user's session on this device, without sending anything.
    pub(crate) async fn session(&self) -> anyhow::Result<LoggedIn> {
        let me = self.cluster.device()?.logged_in(self.user.clone()).await?;
        let _ = ACTING.try_with(|acting| acting.set(Some((me.clone(), me.journal().last_change()))));
        Ok(me)
    }
}

tokio::task_local! {
    /// The user for whom the command acts, and the last change in their journal before it.
    static ACTING: Cell<Option<(LoggedIn, Option<SystemTime>)>>;
}

/// Runs a command. If that has acted for a user, it then takes a checkpoint, and repeats what a rollback has lost.
pub(crate) async fn with_checkpoint<T>(
    command: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    let (done, acting) =
        ACTING.scope(Cell::default(), async { (command.await, ACTING.with(Cell::take)) }).await;
    let Some((me, before)) = acting else { return done };
    // The user has logged out, or the account is being deleted.
    if matches!(me.home.session(&me.user), Ok(None)) {
        return done;
    }
    let has_changed = me.journal().last_change() != before;
    if has_changed || (before.is_some() && done.is_ok()) {
        let limit = if has_changed { DELIVERY } else { CHECKPOINT };
        let timeout = me.short_deadline(limit).await.saturating_duration_since(Instant::now());
        notice_rollback(&me, timeout).await;
    }
    done
}

/// Takes a checkpoint. After a rollback, it logs in again, and repeats what was lost.
async fn notice_rollback(me: &LoggedIn, timeout: Duration) {
    if matches!(LoggedIn { timeout, ..me.clone() }.check_history().await, Ok(true)) {
        match Box::pin(me.relogin(Relogin::InUse)).await {
            Ok(me) => Box::pin(catch_up(&me)).await,
            Err(_) => {
                complain("the cluster has lost changes of yours: log in again, so that they are repeated");
            }
        }
    }
}

/// Whether something has failed because the cluster did not answer.
pub(crate) fn is_unanswered(error: &anyhow::Error) -> bool {
    error.chain().filter_map(|cause| cause.downcast_ref()).any(ClientError::is_unanswered)
}

/// Repeats what the cluster has lost in a restore, and tells the user. If that fails, the next command tries again.
pub(crate) async fn catch_up(me: &LoggedIn) {
    match me.catch_up().await {
        Ok(lines) => lines.iter().for_each(|line| complain(one_line(line))),
        // The command's own request will say so.
        Err(UserError::Client(ClientError::Refused(Refusal::NoSession))) => {}
        Err(error) => {
            complain(format_args!("cannot check for changes lost in a restore: {}", with_causes(&error)));
        }
    }
}

/// A sentence about a file that contains a secret.
pub(crate) fn kept_in(path: &Path) -> String {
    format!("the session is kept in {}", shown(path))
}

/// The option for the home folder.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct HomeArgs {
    /// The folder for users' keys and sessions (DIR/users) and known nodes (DIR/known_nodes). The default is
    /// the configuration folder of this account, such as ~/.config/veil.
    #[arg(long, env = "VEIL_HOME", value_name = "DIR", help_heading = CONNECTION)]
    home: Option<PathBuf>,
}

impl HomeArgs {
    pub(crate) fn home(&self) -> anyhow::Result<Home> {
        let home = self.home.clone().map(Home::new).or_else(Home::of_account);
        home.context("this account has no home folder: say where keys are kept, with --home DIR")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_says_where_keys_are_kept_finds_them_there() {
        let folder = PathBuf::from("keys");
        assert_eq!(HomeArgs { home: Some(folder.clone()) }.home().unwrap().folder(), folder);
    }
}

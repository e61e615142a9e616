//! The options of commands that act for a user.

use std::{path::Path, time::Duration};

use clap::Args;
use veil_env::os_error::with_causes;
use veil_types::UserName;
use veil_user::{LoggedIn, UserError};

use super::{ClusterArgs, complain, escape::shown};

/// How long a command tries to send what was queued before it does its own work.
const DELIVERY: Duration = Duration::from_secs(2);

/// Options of all commands that act for a user who is logged in.
#[derive(Debug, Args)]
pub(super) struct UserArgs {
    /// Your name. The default is the user who logged in last on this device.
    #[arg(long, env = "VEIL_USER", value_name = "USER")]
    pub(super) user: Option<UserName>,
    #[command(flatten)]
    pub(super) cluster: ClusterArgs,
}

impl UserArgs {
    /// The user's session on this device. Sends what was queued while the cluster was away.
    pub(super) async fn logged_in(&self) -> anyhow::Result<LoggedIn> {
        let me = self.session().await?;
        let delivered = me.queue().deliver(DELIVERY.min(me.timeout), complain).await;
        match delivered {
            Ok(()) | Err(UserError::Client(_) | UserError::Delivering { .. }) => {}
            Err(error) => complain(with_causes(&error)),
        }
        Ok(me)
    }

    /// The user's session on this device, without sending anything.
    pub(super) async fn session(&self) -> anyhow::Result<LoggedIn> {
        Ok(self.cluster.device()?.logged_in(self.user.clone()).await?)
    }
}

/// A sentence about a file that contains a secret.
pub(super) fn kept_in(path: &Path) -> String {
    format!("the session is kept in {}", shown(path))
}

//! `veil cluster registration`: shows and sets who may register.

use std::time::Duration;

use clap::Args;
use serde_json::json;
use veil_directory::{RegistrationMode, RegistrationPolicy, SetRegistration};

use crate::cli::{ClusterArgs, args::duration, block_on};

/// Options of `veil cluster registration`.
#[derive(Debug, Args)]
pub struct RegistrationArgs {
    /// Who may register: everybody (open), whoever has an invitation of a user (invited), or nobody (closed).
    #[arg(value_enum)]
    mode: Option<RegistrationMode>,
    /// The default lifetime of an invitation, such as 7d.
    #[arg(long, value_name = "TIME", value_parser = duration::parse_long)]
    valid: Option<Duration>,
    /// The maximum lifetime of an invitation.
    #[arg(long, value_name = "TIME", value_parser = duration::parse_long)]
    longest: Option<Duration>,
    /// The maximum number of unused invitations per user.
    #[arg(long, value_name = "N")]
    per_user: Option<u32>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(super) fn run(args: &RegistrationArgs) -> anyhow::Result<()> {
    let RegistrationArgs { mode, valid, longest, per_user, cluster } = args;
    let [valid_s, longest_s] = [valid, longest].map(|time| time.map(|time| time.as_secs()));
    let set = SetRegistration { mode: *mode, valid_s, longest_s, per_user: *per_user };
    let policy = block_on(async {
        let client = cluster.client()?;
        if set != SetRegistration::default() {
            client.operator().set_registration(set).deadline(cluster.deadline()).await?;
        }
        Ok(client.operator().registration().deadline(cluster.deadline()).await?)
    })?;
    let RegistrationPolicy { mode, valid_s, longest_s, per_user } = policy;
    let who = match mode {
        RegistrationMode::Open => "open: everybody can register",
        RegistrationMode::Invited => "invited: only users with an invitation can register",
        RegistrationMode::Closed => "closed: only operators can register users",
    };
    let [usual, longest] = [valid_s, longest_s].map(|s| humantime::format_duration(Duration::from_secs(s)));
    cluster.done(
        format_args!(
            "{who}\ninvitations: up to {per_user} open ones per user, valid for {usual} by default, {longest} at most"
        ),
        json!({ "mode": mode.name(), "valid_s": valid_s, "longest_s": longest_s, "per_user": per_user }),
    )
}

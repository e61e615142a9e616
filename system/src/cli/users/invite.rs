//! `veil invite`: invites others to the cluster.

use std::time::Duration;

use clap::Args;
use serde_json::{Value, json};
use veil_crypto::identity::InvitationId;
use veil_directory::RevokeInvitation;
use veil_env::moment;
use veil_user::{LoggedIn, Revocation};

use crate::cli::{
    args::{duration, session::UserArgs},
    complain,
    images::queue::or_queue,
    say, say_json,
    terminal::{print::Unprinted, qr},
};

/// Invite somebody to the cluster.
///
/// Prints one text, and the same as a QR code. Whoever you give it to types `veil join TEXT`. It contains the
/// addresses of the nodes and the fingerprint of the cluster. If the cluster requires an invitation, it also
/// contains the right to register once: send it to nobody else.
#[derive(Debug, Args)]
pub(crate) struct InviteArgs {
    /// How long the invitation is valid, such as 12h or 3d. The operator of the cluster sets the default and the
    /// limit.
    #[arg(long, value_name = "TIME", value_parser = duration::parse_long)]
    valid: Option<Duration>,
    /// List your invitations that were not used yet.
    #[arg(long, conflicts_with = "valid")]
    list: bool,
    /// Take an invitation back: its id as shown in the list, or enough of its first digits to be unique.
    #[arg(long, value_name = "ID", conflicts_with_all = ["valid", "list"])]
    revoke: Option<String>,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn run(args: InviteArgs) -> anyhow::Result<()> {
    let InviteArgs { valid, list: listed, revoke: revoked, who } = args;
    let me = who.logged_in().await?;
    match revoked {
        Some(id) => or_queue(revoke(&me, &id, &who).await, &me, &who.cluster, Revocation::Invitation(id)),
        None if listed => list(&me, &who).await,
        None => invite(&me, valid, &who).await,
    }
}

async fn invite(me: &LoggedIn, valid: Option<Duration>, who: &UserArgs) -> anyhow::Result<()> {
    // Once a node has answered, the authority is known.
    me.client.leader().deadline(who.cluster.deadline()).await?;
    let authority = who.cluster.authority()?;
    let (invitation, expires_ms) = me.invite(authority, valid.map(|valid| valid.as_secs())).await?;
    let text = invitation.to_text()?;
    let id = invitation.token.as_ref().map(|token| token.id().to_string());
    let printed = match who.cluster.json {
        true => say_json(&json!({ "invitation": text, "id": id, "expires_ms": expires_ms })),
        false => show(&text, expires_ms).inspect(|()| {
            complain(format_args!("whoever joins must be able to reach {}", invitation.nodes.join(", ")));
        }),
    };
    Ok(printed.map_err(|unprinted| match id {
        Some(id) => unprinted.after(format!("invitation {id} is open (`veil invite --revoke`)")),
        None => unprinted,
    })?)
}

/// Prints only the invitation on the first line, so that scripts can use it.
fn show(text: &str, expires_ms: Option<u64>) -> Result<(), Unprinted> {
    say(text)?;
    qr::show(text)?;
    match expires_ms {
        Some(at) => complain(format_args!(
            "one person can register with this until {}: `veil join`, and the text",
            moment(at)
        )),
        None => complain("everybody can join with this: `veil join`, and the text"),
    }
    Ok(())
}

async fn list(me: &LoggedIn, who: &UserArgs) -> anyhow::Result<()> {
    let open = me.client.invitations(me.user.clone()).deadline(who.cluster.deadline()).await?;
    if who.cluster.json {
        let rows = open.iter().map(|(id, invitation)| {
            json!({
                "id": id.to_string(),
                "invited_ms": invitation.invited_ms,
                "expires_ms": invitation.expires_ms,
            })
        });
        return Ok(say_json(&Value::from_iter(rows))?);
    }
    if open.is_empty() {
        say("no invitation of yours is open")?;
    }
    for (id, invitation) in &open {
        let [from, to] = [invitation.invited_ms, invitation.expires_ms].map(moment);
        say(format_args!("{}  given {from}, valid until {to}", &id.to_string()[..16]))?;
    }
    Ok(())
}

async fn revoke(me: &LoggedIn, id: &str, who: &UserArgs) -> anyhow::Result<()> {
    let open = me.client.invitations(me.user.clone()).deadline(who.cluster.deadline()).await?;
    let matching: Vec<InvitationId> =
        open.iter().map(|(known, _)| *known).filter(|known| known.to_string().starts_with(id)).collect();
    let [invitation] = matching[..] else {
        anyhow::bail!("{id:?} matches {} of your open invitations, expected 1", matching.len());
    };
    let revoke = RevokeInvitation { user: me.user.clone(), invitation };
    me.client.revoke_invitation(revoke).deadline(who.cluster.deadline()).await?;
    who.cluster.done(
        format_args!("invitation {} is revoked", &invitation.to_string()[..16]),
        json!({ "id": invitation.to_string(), "revoked": true }),
    )
}

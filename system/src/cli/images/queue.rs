//! `veil queue`: what waits for the cluster. Also queues the changes of other commands.

use std::{fmt, process::ExitCode};

use clap::Args;
use serde_json::{Value, json};
use veil_client::ClientError;
use veil_directory::Refusal;
use veil_env::moment;
use veil_peer::Locations;
use veil_types::ImageId;
use veil_user::{Focus, LoggedIn, QueuedChange, Remaining, Submitted, UserError, Waiting};

use super::seal::tell_locations;
use crate::cli::{
    ClusterArgs, args::session::UserArgs, complain, fail, say, say_json, terminal::access::with_access,
};

/// The exit code if a change waits for the cluster: that of sysexits.h for a temporary failure. It is not 0, so that no
/// script assumes that the change was made.
const QUEUED: u8 = 75;

/// A change was queued.
#[derive(Debug, thiserror::Error)]
#[error(
    "queued, because the cluster does not answer: {change}. It is done once, as soon as the cluster answers: by your \
     running peer, or else before your next command. `veil queue` lists what waits"
)]
pub(crate) struct Queued {
    change: QueuedChange,
}

impl Queued {
    /// The error for a change that was queued. With `--json`, prints the change first.
    fn report(change: QueuedChange, cluster: &ClusterArgs) -> anyhow::Error {
        match cluster.json.then(|| say_json(&json!({ "queued": change.to_string() }))) {
            Some(Err(unprinted)) => unprinted.into(),
            _ => Self { change }.into(),
        }
    }

    /// The exit code. Prints first what is queued, also with `--quiet`: a queued revocation has no effect yet.
    pub(crate) fn exit(&self) -> ExitCode {
        fail(self);
        ExitCode::from(QUEUED)
    }
}

/// Makes a change for the user, and prints what was done. If the cluster does not answer, queues the change.
pub(crate) async fn submit(
    me: &LoggedIn,
    cluster: &ClusterArgs,
    change: QueuedChange,
    text: impl fmt::Display,
    json: Value,
) -> anyhow::Result<()> {
    submit_all(me, cluster, &[change], &[], |_| text.to_string(), json).await
}

/// The same for changes that belong together, and concern further `images`. The text may depend on the remaining access.
pub(super) async fn submit_all(
    me: &LoggedIn,
    cluster: &ClusterArgs,
    changes: &[QueuedChange],
    images: &[ImageId],
    text: impl FnOnce(Option<&Remaining>) -> String,
    json: Value,
) -> anyhow::Result<()> {
    tell_locations(&Locations::granted_by(me, changes).await);
    match (me.submit_together(changes, complain).await, changes.last()) {
        (Ok(Submitted::Queued), Some(change)) => Err(Queued::report(change.clone(), cluster)),
        (Ok(_), _) => match me.remaining_after(changes, images).await {
            Some(remaining) => cluster.confirm(text(Some(&remaining)), json, &remaining),
            None => cluster.done(text(None), json),
        },
        (Err(error), _) => match &error {
            // The user may have views through a group.
            UserError::Client(ClientError::Refused(Refusal::NoGrant { image, viewer })) => {
                anyhow::bail!(with_access(
                    &error,
                    &me.remaining(&[*image], Focus::User(viewer.clone())).await
                ))
            }
            _ => Err(error.into()),
        },
    }
}

/// List the changes that were queued while the cluster was unreachable, or cancel one.
///
/// Grants, revocations, requests for views and the answers to them are queued if the cluster does not answer. Each is
/// done once, in the order in which you asked for it, as soon as the cluster answers: by your running peer, or else
/// before your next command.
#[derive(Debug, Args)]
pub(crate) struct QueueArgs {
    /// Cancel the change with this number.
    #[arg(long, value_name = "NUMBER")]
    cancel: Option<u64>,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn run(args: QueueArgs) -> anyhow::Result<()> {
    let QueueArgs { cancel, who } = args;
    let queue = who.session().await?.queue();
    if let Some(number) = cancel {
        let Some(waiting) = queue.cancel(number)? else {
            anyhow::bail!("no change {number} is queued: it is done, or was cancelled");
        };
        let late = if waiting.is_open() { "; it may already have taken effect" } else { "" };
        return who.cluster.done(format_args!("cancelled: {}{late}", waiting.change), row(&waiting));
    }
    let waiting = queue.waiting()?;
    if who.cluster.json {
        return Ok(say_json(&Value::from_iter(waiting.iter().map(row)))?);
    }
    if waiting.is_empty() {
        say("nothing waits for the cluster")?;
    }
    for Waiting { number, since_ms, change, .. } in &waiting {
        say(format_args!("{number:>6}  {}  {change}", moment(*since_ms)))?;
    }
    Ok(())
}

fn row(waiting: &Waiting) -> Value {
    json!({
        "number": waiting.number,
        "since_ms": waiting.since_ms,
        "change": waiting.change.to_string(),
        "may_be_done": waiting.is_open(),
    })
}

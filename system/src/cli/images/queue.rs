//! `veil queue`: what waits for the cluster. Also queues the changes of other commands.

use std::{fmt, process::ExitCode};

use clap::Args;
use serde_json::{Value, json};
use veil_client::ClientError;
use veil_directory::Refusal;
use veil_env::moment;
use veil_peer::Locations;
use veil_types::ImageId;
use veil_user::{
    Focus, LoggedIn, QueuedChange, QueuedRevocation, Remaining, Revocation, Submitted, UserError, Waiting,
};

use super::seal::tell_locations;
use crate::cli::{
    ClusterArgs,
    args::session::{UserArgs, is_unanswered},
    complain, fail, say, say_json,
    terminal::access::with_access,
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
    change: String,
}

impl Queued {
    /// The error for a change that was queued. With `--json`, prints the change first.
    fn report(change: &dyn fmt::Display, cluster: &ClusterArgs) -> anyhow::Error {
        match cluster.json.then(|| say_json(&json!({ "queued": change.to_string() }))) {
            Some(Err(unprinted)) => unprinted.into(),
            _ => Self { change: change.to_string() }.into(),
        }
    }

    /// The exit code. Prints first what is queued, also with `--quiet`: a queued revocation has no effect yet.
    pub(crate) fn exit(&self) -> ExitCode {
        fail(self);
        ExitCode::from(QUEUED)
    }
}

/// Passes on the result of a step that takes access back. If the cluster has not answered, queues the `revocation`.
pub(crate) fn or_queue<T>(
    result: Result<T, impl Into<anyhow::Error>>,
    me: &LoggedIn,
    cluster: &ClusterArgs,
    revocation: impl Into<Option<Revocation>>,
) -> anyhow::Result<T> {
    match (result.map_err(Into::into), revocation.into()) {
        (Err(error), Some(revocation)) if is_unanswered(&error) => {
            me.queue().add_revocation(revocation.clone())?;
            Err(Queued::report(&revocation, cluster))
        }
        (result, _) => result,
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
        (Ok(Submitted::Queued), Some(change)) => Err(Queued::report(change, cluster)),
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
/// Grants, requests for views, the answers to them, and all ways to take access back are queued if the cluster does not
/// answer. Each is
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
        let Some(row) =
            queue.cancel(number)?.map(Row::from).or(queue.cancel_revocation(number)?.map(Row::from))
        else {
            anyhow::bail!("no change {number} is queued: it is done, or was cancelled");
        };
        let late = if row.may_be_done { "; it may already have taken effect" } else { "" };
        return who.cluster.done(format_args!("cancelled: {}{late}", row.change), row.json());
    }
    let mut rows = Vec::from_iter(queue.waiting()?.into_iter().map(Row::from));
    rows.extend(queue.revocations()?.into_iter().map(Row::from));
    rows.sort_by_key(|row| row.number);
    if who.cluster.json {
        return Ok(say_json(&Value::from_iter(rows.iter().map(Row::json)))?);
    }
    if rows.is_empty() {
        say("nothing waits for the cluster")?;
    }
    for Row { number, since_ms, change, .. } in rows {
        say(format_args!("{number:>6}  {}  {change}", moment(since_ms)))?;
    }
    Ok(())
}

/// A queued change of either kind.
struct Row {
    number: u64,
    since_ms: u64,
    change: String,
    may_be_done: bool,
}

impl Row {
    fn json(&self) -> Value {
        let Self { number, since_ms, change, may_be_done } = self;
        json!({ "number": number, "since_ms": since_ms, "change": change, "may_be_done": may_be_done })
    }
}

impl From<Waiting> for Row {
    fn from(waiting: Waiting) -> Self {
        let Waiting { number, since_ms, .. } = waiting;
        Self { number, since_ms, change: waiting.change.to_string(), may_be_done: waiting.is_open() }
    }
}

impl From<QueuedRevocation> for Row {
    fn from(QueuedRevocation { number, since_ms, change }: QueuedRevocation) -> Self {
        Self { number, since_ms, change: change.to_string(), may_be_done: true }
    }
}

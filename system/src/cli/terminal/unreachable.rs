//! Tells the user early, and only once, that a cluster cannot be reached.

use std::{
    sync::{
        Once, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::time::{Instant, timeout_at};
use veil_client::{Client, ClientError};
use veil_env::{executor, os_error::plain};
use veil_types::ClusterName;

use crate::cli::complain;

/// How long to wait for an answer of any node before the user is told.
const TIMEOUT: Duration = Duration::from_secs(1);
/// How much longer to wait for a leader.
const ELECTION: Duration = Duration::from_secs(1);

/// What the user can do. With `--nodes` alone, a command would not find the keys of a cluster that was joined.
fn remedy() -> String {
    let option = JOINED.get().map_or_else(
        || "--nodes, VEIL_NODES".to_owned(),
        |name| format!("`veil cluster use {name} --nodes HOST:PORT`"),
    );
    format!("is the cluster running, and are these its addresses ({option})?")
}

const NEW_AUTHORITY: &str = "if its operator has set the cluster up again, ask for a new invitation, and use \
                             `veil join INVITATION NAME --replace`";

/// The cluster, if it was joined earlier, and is not one that options or an invitation describe.
pub(crate) static JOINED: OnceLock<ClusterName> = OnceLock::new();
/// Whether the remedy was already printed.
static IS_PRINTED: AtomicBool = AtomicBool::new(false);

/// Prints a message if no node answers, or no node leads, while the program continues to try.
pub(crate) fn tell(client: &Client, timeout: Duration, joined: Option<&ClusterName>) {
    static ONCE: Once = Once::new();
    let (mut reached, mut leadership) = (client.reached(), client.leadership());
    let nodes = client.nodes().join(", ");
    let of = joined.map_or(String::new(), |name| format!(" of cluster {name}"));
    let client = client.clone();
    // This task ends with the program.
    executor::spawn(async move {
        let (began, deadline) = (Instant::now(), client.deadline_after(TIMEOUT).await);
        drop(client);
        let left = timeout.saturating_sub(Duration::from_secs((deadline - began).as_secs()));
        let answered = async { reached.wait_for(|reach| reach.is_reached()).await.is_ok() };
        let answers = timeout_at(deadline, answered).await;
        if answers == Ok(false) || (answers.is_err() && began + timeout <= deadline) {
            return;
        }
        if answers.is_err() {
            let why = reached.borrow().failure().map(|why| format!(" ({})", plain(why)));
            let (why, left) = (why.unwrap_or_default(), humantime::format_duration(left));
            ONCE.call_once(|| {
                complain(format_args!(
                    "no node{of} answers at {nodes}{why}: {} Trying for another {left}; Ctrl-C stops",
                    remedy()
                ));
            });
            IS_PRINTED.store(true, Ordering::Relaxed);
            return;
        }
        let led = async { leadership.wait_for(|known| known.leader.is_some()).await.is_ok() };
        if tokio::time::timeout(ELECTION, led).await.is_err() && timeout > TIMEOUT + ELECTION {
            ONCE.call_once(|| {
                complain(format_args!(
                    "nodes answer, but none of them is the leader: a majority of the nodes must be running and \
                     connected (`veil status`). Still trying; Ctrl-C stops"
                ));
            });
        }
    });
}

/// What to add to the final error, unless it was already said.
pub(crate) fn hint(error: &anyhow::Error) -> String {
    if JOINED.get().is_some() && format!("{error:#}").contains("from a CA with the fingerprint") {
        return format!("; {NEW_AUTHORITY}");
    }
    match is_unreachable(error) && !IS_PRINTED.load(Ordering::Relaxed) {
        true => format!("; {}", remedy()),
        false => String::new(),
    }
}

/// Whether no node was ever reached.
pub(crate) fn is_unreachable(error: &anyhow::Error) -> bool {
    error.chain().any(|cause| matches!(cause.downcast_ref(), Some(ClientError::Unreachable { .. })))
}

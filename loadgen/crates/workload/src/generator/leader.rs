//! Waits until a cluster can be loaded.

use std::time::Duration;

use loadgen_console as console;
use loadgen_scenario::Load;
use tokio::time::timeout;
use veil_client::{Client, Reach};
use veil_env::os_error::plain;

/// How long it may take until any node answers.
const REACH_TIMEOUT: Duration = Load::MIN_SETTLE_TIMEOUT;
/// How long nodes may take to answer before the user is told.
const NOTICE_DELAY: Duration = Duration::from_secs(1);

/// Why the load cannot begin.
#[derive(Debug, thiserror::Error)]
pub enum SetUpError {
    /// The cluster has no leader.
    #[error("the cluster has no leader after {waited:?}; raise load.timeout above that to wait longer")]
    NobodyLeads {
        /// How long the generator has waited.
        waited: Duration,
    },
    /// No node answers at any of the addresses.
    #[error(
        "no node answers at {nodes} after {waited:?}{why}: is the cluster running, and are these its addresses?"
    )]
    NobodyAnswers {
        /// The addresses that were tried.
        nodes: String,
        /// How long the generator has waited.
        waited: Duration,
        /// Why the last attempt failed, in parentheses, if that is known.
        why: String,
    },
    /// Users cannot register or the first images cannot be sealed.
    #[error("set-up failed: {kind}: {reason}")]
    NotDone {
        /// The kind of operation that failed.
        kind: &'static str,
        /// The last answer to it.
        reason: String,
    },
}

/// Waits until the cluster has a leader, at most for `limit`. Fails early if no node answers.
///
/// # Errors
/// If no node answers in time, or none of them leads.
pub async fn wait_for_leader(client: &Client, limit: Duration) -> Result<(), SetUpError> {
    let mut leadership = client.leadership();
    let mut reached = client.reached();
    let nodes = client.nodes().join(", ");
    let known = leadership.wait_for(|now| now.leader.is_some());
    let unreachable = async {
        if timeout(NOTICE_DELAY, reached.wait_for(Reach::is_reached)).await.is_err() {
            let why = why(&client.reached().borrow());
            console::remark(format_args!(
                "no node answers at {nodes}{why}: trying for {REACH_TIMEOUT:?} in all"
            ));
            if timeout(REACH_TIMEOUT - NOTICE_DELAY, reached.wait_for(Reach::is_reached)).await.is_err() {
                return;
            }
        }
        std::future::pending::<()>().await;
    };
    let has_leader = tokio::select! {
        known = timeout(limit, known) => matches!(known, Ok(Ok(_))),
        () = unreachable => false,
    };
    let reach = client.reached().borrow().clone();
    match (has_leader, reach.is_reached()) {
        (true, _) => Ok(()),
        (false, true) => Err(SetUpError::NobodyLeads { waited: limit }),
        (false, false) => Err(SetUpError::NobodyAnswers { nodes, waited: REACH_TIMEOUT, why: why(&reach) }),
    }
}

fn why(reach: &Reach) -> String {
    reach.failure().map(|why| format!(" ({})", plain(why))).unwrap_or_default()
}

//! Watches the clocks of this node and the directory. Raises an alarm if one is wrong, and transfers the
//! leadership if it is this node's.

use std::{sync::Arc, time::Duration};

use veil_consensus::{Judgement, ReplicatedLog, Time};
use veil_directory::REQUEST_WINDOW_MS;
use veil_env::Off;
use veil_types::{NodeId, listed};
use veil_wire::alarm::{Alarm, Alarms};

/// Time between two checks.
const PERIOD: Duration = Duration::from_millis(100);

/// Checks the clocks periodically. Never returns.
pub(crate) async fn watch(consensus: Arc<dyn ReplicatedLog>, alarms: Alarms) {
    let mut ticks = tokio::time::interval(PERIOD);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let judgement = consensus.clock();
        alarms.set(Alarm::Clock, complaint(&judgement));
        let Time { now_ms, agreed } = consensus.time();
        let (directory_ms, refused_until) = {
            let directory = consensus.directory();
            (directory.clock_ms(), directory.refused_until(now_ms))
        };
        let ahead_ms = directory_ms.saturating_sub(now_ms);
        // Unless a majority agrees on the time, this node's clock may be the one that is wrong.
        let complaint = match refused_until.filter(|_| agreed) {
            _ if agreed && ahead_ms > REQUEST_WINDOW_MS => Some(format!(
                "the directory's clock is {} the nodes': if theirs are right, set it with `veil cluster set-clock`, \
                 else set theirs first",
                Off(ahead_ms as i64)
            )),
            Some(until_ms) => Some(format!(
                "new requests are refused for {} s: the directory's clock was set back, and requests from that period \
                 could otherwise take effect twice",
                until_ms.saturating_sub(now_ms).div_ceil(1_000)
            )),
            None => None,
        };
        alarms.set(Alarm::DirectoryClock, complaint);
        if matches!(judgement, Judgement::Wrong { .. }) && consensus.leads() {
            // If no node can take over now, try again at the next check.
            if let Err(error) = consensus.transfer(None).await {
                tracing::debug!(%error, "the leadership cannot be transferred");
            }
        }
    }
}

/// The text of the alarm if this node's clock is wrong.
fn complaint(judgement: &Judgement) -> Option<String> {
    match judgement {
        Judgement::Right { .. } => None,
        Judgement::Wrong { off_ms, against } => {
            let (off, nodes) = (Off(*off_ms), listed(against));
            Some(format!("this node's clock is {off} the clocks of nodes {nodes}: correct it"))
        }
        Judgement::Unknown { apart } => {
            let (nodes, offs): (Vec<NodeId>, Vec<_>) =
                apart.iter().map(|(node, ms)| (*node, Off(*ms))).unzip();
            let off = offs.first()?;
            let nodes = listed(&nodes);
            Some(format!(
                "this node's clock is {off} that of node {nodes}, and no majority says which one is wrong: correct them"
            ))
        }
    }
}

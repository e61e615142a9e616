//! Transfers the leadership to a voter that is much nearer to a majority. Every operation waits for that round trip.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::future::join_all;
use tokio::time::{Instant, sleep, timeout};
use veil_consensus::{Progress, ReplicatedLog};
use veil_types::{Member, NodeId};
use veil_wire::{
    client::{Answer, Asked, NodeStatus, NodeTiming, Reply, Request},
    links::Links,
};

/// A voter is better placed if the leader needs twice its round trip to a majority, plus this. A busy machine adds less.
const MARGIN: Duration = Duration::from_millis(20);
/// The time between two checks, and how many in a row must find the same voter.
const INTERVAL: Duration = Duration::from_secs(1);
const CONFIRMATIONS: u32 = 10;
/// If no voter is better placed, they are asked again after this time, so that an idle cluster stays quiet.
const PAUSE: Duration = Duration::from_secs(30);
/// A node that has led is not chosen for this time. It may have given up the leadership for another reason.
const HOLD_DOWN: Duration = Duration::from_secs(60);
/// With more log entries in flight, a longer round trip may be their queue.
const MAX_IN_FLIGHT: u64 = 16;
/// How long a voter may take to tell its round trips.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Checks the placement whenever node `id` leads. Never returns.
pub(crate) async fn watch(id: NodeId, consensus: Arc<dyn ReplicatedLog>, nodes: Arc<Links<Asked, Answer>>) {
    let mut led = BTreeMap::new();
    let mut own = Unloaded::default();
    let mut streak = Streak::default();
    let mut next_survey = Instant::now();
    loop {
        let before = consensus.progress();
        sleep(INTERVAL).await;
        let now = Instant::now();
        led.extend(consensus.leadership().borrow().leader.as_ref().map(|leader| (leader.id, now)));
        led.retain(|_, at| now - *at < HOLD_DOWN);
        let Progress { last_log, applied, .. } = consensus.progress();
        // A large entry is in flight from one check to the next.
        let is_loaded = last_log > applied + MAX_IN_FLIGHT || applied < before.last_log;
        own.note(consensus.timing().round_trips_us, is_loaded);
        if !consensus.leads() || own.0.values().all(|micros| Duration::from_micros(*micros) <= MARGIN) {
            streak = Streak::default();
            next_survey = now;
        } else if now >= next_survey {
            let distances = survey(id, &own.0, before.applied, &*consensus, &nodes).await.unwrap_or_default();
            let better = better_placed(id, &distances, |voter| !led.contains_key(&voter));
            if let Some(to) = streak.confirm(&better) {
                let [from_here, from_there] = [id, to].map(|voter| distances[&voter]);
                tracing::info!(to, ?from_here, ?from_there, "a node that is nearer to a majority takes over");
                if let Err(error) = consensus.transfer(Some(to)).await {
                    tracing::warn!(%error, "the leadership cannot be transferred");
                }
                // If it has failed, another voter gets the next turn.
                led.insert(to, Instant::now());
            } else if better.is_empty() {
                next_survey = now + PAUSE;
            }
        }
    }
}

/// The round trip to each connected member, in microseconds.
type RoundTrips = BTreeMap<NodeId, u64>;

/// This node's round trips without the queues of its own replication, which would follow the leadership to any node.
#[derive(Default)]
struct Unloaded(RoundTrips);

impl Unloaded {
    fn note(&mut self, measured: RoundTrips, is_loaded: bool) {
        // Under load, a missing member keeps its figure: the queue may have broken its connection.
        if !is_loaded {
            self.0.clear();
        }
        for (member, micros) in measured {
            self.0.entry(member).and_modify(|least| *least = micros.min(*least)).or_insert(micros);
        }
    }
}

/// The round trip to a majority, of this node and of each voter that reaches one and has no alarm. `None` while a voter lacks
/// the entries up to `applied`: catching up loads this node's link, and would begin anew.
async fn survey(
    id: NodeId,
    own: &RoundTrips,
    applied: u64,
    consensus: &dyn ReplicatedLog,
    nodes: &Links<Asked, Answer>,
) -> Option<BTreeMap<NodeId, Duration>> {
    let roles = timeout(TIMEOUT, consensus.roles()).await.ok()?.ok()?;
    let voters: Vec<_> = roles.into_iter().filter(|role| role.voter).map(|role| role.member).collect();
    let to_majority = |round_trips: &RoundTrips| {
        let mut micros: Vec<_> = voters.iter().filter_map(|voter| round_trips.get(&voter.id)).collect();
        micros.sort_unstable();
        // The voter itself belongs to the majority.
        Some(Duration::from_micros(**micros.get((voters.len() / 2).checked_sub(1)?)?))
    };
    let mut distances = BTreeMap::from([(id, to_majority(own).filter(|own| *own > MARGIN)?)]);
    let others = voters.iter().filter(|voter| voter.id != id);
    let answers = join_all(others.map(|voter| timeout(TIMEOUT, ask(nodes, voter)))).await;
    for (status, timing) in answers.into_iter().flatten().flatten() {
        if status.applied < applied {
            return None;
        }
        let distance = to_majority(&timing.round_trips_us).filter(|_| status.alarms.is_empty());
        distances.extend(distance.map(|distance| (status.node, distance)));
    }
    Some(distances)
}

async fn ask(nodes: &Links<Asked, Answer>, member: &Member) -> Option<(Box<NodeStatus>, NodeTiming)> {
    let connection = nodes.get(&member.client, TIMEOUT).await.ok()?;
    let [status, timing] = [Request::Status, Request::Timing].map(Asked::unauthenticated);
    match tokio::join!(connection.call(&status), connection.call(&timing)) {
        (Ok(Ok(Reply::Status(status))), Ok(Ok(Reply::Timing(timing)))) => Some((status, timing)),
        _ => None,
    }
}

/// The voters that are much nearer to a majority than `leader`, the nearest first.
fn better_placed(
    leader: NodeId,
    distances: &BTreeMap<NodeId, Duration>,
    is_eligible: impl Fn(NodeId) -> bool,
) -> Vec<NodeId> {
    let Some(own) = distances.get(&leader) else { return Vec::new() };
    let is_better = |voter: &NodeId| 2 * distances[voter] + MARGIN < *own && is_eligible(*voter);
    let mut better: Vec<_> = distances.keys().copied().filter(is_better).collect();
    better.sort_by_key(|voter| distances[voter]);
    better
}

/// For each voter, in how many checks in a row it was better placed.
#[derive(Default)]
struct Streak(BTreeMap<NodeId, u32>);

impl Streak {
    /// Counts a check, and returns the first of the `better` voters that is confirmed.
    fn confirm(&mut self, better: &[NodeId]) -> Option<NodeId> {
        self.0 =
            better.iter().map(|voter| (*voter, self.0.get(voter).map_or(1, |count| count + 1))).collect();
        better.iter().copied().find(|voter| self.0[voter] >= CONFIRMATIONS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_voter_that_is_much_nearer_is_better_placed() {
        let distances = [(1, 100), (2, 39), (3, 40), (4, 5), (5, 1)];
        let distances = distances.map(|(voter, ms)| (voter, Duration::from_millis(ms))).into();
        assert_eq!(better_placed(1, &distances, |voter| voter != 5), [4, 2]);
        assert!(better_placed(4, &distances, |_| true).is_empty());
    }

    #[test]
    fn under_load_a_round_trip_can_only_fall() {
        let mut own = Unloaded::default();
        let mut note = |micros: Option<u64>, is_loaded| {
            own.note(micros.map(|micros| (2, micros)).into_iter().collect(), is_loaded);
            own.0[&2]
        };
        let loaded = [Some(900), Some(500), None, Some(90_000)].map(|micros| note(micros, true));
        assert_eq!(loaded, [900, 500, 500, 500]);
        assert_eq!(note(Some(80_000), false), 80_000);
    }

    #[test]
    fn a_single_check_that_disagrees_starts_the_count_again() {
        let mut streak = Streak::default();
        for _ in 1..CONFIRMATIONS {
            assert_eq!(streak.confirm(&[2, 3]), None);
        }
        assert_eq!(streak.confirm(&[3]), Some(3));
        assert_eq!(streak.confirm(&[2]), None);
    }
}

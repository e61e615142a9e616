//! Judges this node's clock by the clocks of the other nodes.
//!
//! Every node reports its clock in its answers to [`ClusterRequest::Hold`](crate::raft::ClusterRequest::Hold),
//! at least once a second. This node extrapolates the reports with its monotonic clock. So it notices at once
//! when its own clock is changed, and the clock of a node that has died still counts for a while. The delay
//! of an answer, less than half a second, is negligible compared to the tolerance of minutes.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use tokio::time::Instant;
use veil_directory::{REQUEST_WINDOW_MS, Refusal, in_time};
use veil_env::UnixClock;
use veil_types::{NodeId, RequestId};
use veil_wire::client::ClockError;

use crate::{Judgement, Time, raft::Consensus};

/// A report older than this is ignored.
const STALE_AFTER: Duration = Duration::from_secs(60);
/// How long a judgement is cached, unless this node's clock jumps: it is needed for every request.
const JUDGED_FOR: Duration = Duration::from_millis(20);
/// A difference to the monotonic clock that counts as a jump, milliseconds.
const STEP_MS: u64 = 1_000;

/// Why a request must not be logged.
pub(crate) enum Unfit {
    /// This node's clock is or may be wrong.
    Node(ClockError),
    /// The client's clock is wrong.
    Request(Refusal),
}

#[derive(Debug, Clone, Copy)]
struct Sample {
    clock_ms: u64,
    at: Instant,
}

/// This node's clock, and the reports of the others. Clones share state.
#[derive(Clone)]
pub(crate) struct Clocks {
    own: UnixClock,
    others: Arc<Mutex<BTreeMap<NodeId, Sample>>>,
    /// The last judgement, when it was made, and this node's clock at that time.
    judged: Arc<Mutex<Option<(Judgement, Instant, u64)>>>,
}

impl Clocks {
    pub(crate) fn new(own: UnixClock) -> Self {
        Self { own, others: Arc::default(), judged: Arc::default() }
    }

    /// This node's own clock, milliseconds since the Unix epoch.
    pub(crate) fn own_ms(&self) -> u64 {
        (self.own)()
    }

    /// Records another node's clock.
    pub(crate) fn note(&self, node: NodeId, clock_ms: u64) {
        self.others.lock().insert(node, Sample { clock_ms, at: Instant::now() });
    }

    /// The current time by the clock of each other node, extrapolated.
    fn others(&self) -> Vec<(NodeId, u64)> {
        let now = Instant::now();
        let others = self.others.lock();
        let ages =
            others.iter().map(|(node, sample)| (node, sample, now.saturating_duration_since(sample.at)));
        let fresh = ages.filter(|(.., age)| *age <= STALE_AFTER);
        fresh
            .map(|(node, sample, age)| (*node, sample.clock_ms.saturating_add(age.as_millis() as u64)))
            .collect()
    }
}

/// Judges the clock of node `own`, which shows `own_ms`, by those of the others.
fn judge(own: NodeId, own_ms: u64, others: &[(NodeId, u64)], voters: &[NodeId]) -> Judgement {
    let of_voters = others.iter().filter(|(node, _)| *node != own && voters.contains(node));
    // How far each clock is ahead of this node's.
    let mut ahead: Vec<(i64, NodeId)> =
        of_voters.map(|(node, ms)| (ms.wrapping_sub(own_ms) as i64, *node)).collect();
    let apart = ahead
        .iter()
        .filter(|(ms, _)| !alike(*ms, 0))
        .map(|(ms, node)| (*node, ms.saturating_neg()))
        .collect();
    if voters.contains(&own) {
        ahead.push((0, own));
    }
    ahead.sort_unstable();
    // If a majority agrees, it includes the median of all known clocks, or clocks that agree with it.
    let Some((median, _)) = ahead.get(ahead.len() / 2).copied() else { return Judgement::Unknown { apart } };
    let those_like = |ms| ahead.iter().filter(move |(other, _)| alike(*other, ms));
    let majority = voters.len() / 2 + 1;
    let off_ms = median.saturating_neg();
    if those_like(0).count() >= majority {
        return Judgement::Right { off_ms };
    }
    if those_like(median).count() < majority {
        return Judgement::Unknown { apart };
    }
    match alike(median, 0) {
        true => Judgement::Right { off_ms },
        false => {
            let mut against: Vec<_> = those_like(median).map(|(_, node)| *node).collect();
            against.sort_unstable();
            Judgement::Wrong { off_ms, against }
        }
    }
}

/// Whether two clocks agree within the tolerance. Both are given as offsets from a third.
fn alike(left_ms: i64, right_ms: i64) -> bool {
    left_ms.abs_diff(right_ms) <= REQUEST_WINDOW_MS
}

impl Consensus {
    /// Judges this node's clock.
    pub fn clock(&self) -> Judgement {
        self.judge_clock(self.clocks.own_ms())
    }

    /// The best estimate of the current time.
    pub fn time(&self) -> Time {
        let own_ms = self.clocks.own_ms();
        match self.judge_clock(own_ms).off_ms() {
            Some(off_ms) => {
                Time { now_ms: own_ms.saturating_add_signed(off_ms.saturating_neg()), agreed: true }
            }
            None => Time { now_ms: own_ms, agreed: false },
        }
    }

    /// How far a node's clock is ahead of the agreed time, milliseconds, if it is known to be wrong.
    pub(crate) fn clock_of(&self, node: NodeId) -> Option<i64> {
        let Time { now_ms, agreed: true } = self.time() else { return None };
        let (_, clock_ms) = self.clocks.others().into_iter().find(|(other, _)| *other == node)?;
        let off_ms = clock_ms.wrapping_sub(now_ms) as i64;
        (!alike(off_ms, 0)).then_some(off_ms)
    }

    /// The time to log with a request, if this node's clock and the request's id permit it.
    pub(crate) fn time_for(&self, request: RequestId) -> Result<u64, Unfit> {
        if let Judgement::Wrong { off_ms, against } = self.clock() {
            return Err(Unfit::Node(ClockError::Wrong { off_ms, against }));
        }
        let Time { now_ms, agreed } = self.time();
        match in_time(request, now_ms) {
            Ok(()) => Ok(now_ms),
            Err(refusal) if agreed => Err(Unfit::Request(refusal)),
            Err(_) => Err(Unfit::Node(ClockError::Unsure { off_ms: request.unix_ms().abs_diff(now_ms) })),
        }
    }

    fn judge_clock(&self, own_ms: u64) -> Judgement {
        let now = Instant::now();
        let mut judged = self.clocks.judged.lock();
        if let Some((judgement, at, then_ms)) = &*judged {
            let elapsed = now.saturating_duration_since(*at);
            let expected_ms = then_ms.saturating_add(elapsed.as_millis() as u64);
            if elapsed < JUDGED_FOR && own_ms.abs_diff(expected_ms) < STEP_MS {
                return judgement.clone();
            }
        }
        let voters: Vec<_> = {
            let metrics = self.raft.server_metrics();
            let metrics = metrics.borrow_watched();
            metrics.membership_config.voter_ids().collect()
        };
        let judgement = judge(*self.raft.node_id(), own_ms, &self.clocks.others(), &voters);
        *judged = Some((judgement.clone(), now, own_ms));
        judgement
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_700_000_000_000;
    const YEAR: i64 = 365 * 24 * 3_600_000;
    const WINDOW: i64 = REQUEST_WINDOW_MS as i64;

    /// Judges the clock of node 1, given the number of voters, and how far the clocks of other nodes are ahead of it.
    fn judged(voters: u64, ahead: &[(NodeId, i64)]) -> Judgement {
        let voters: Vec<_> = (1..=voters).collect();
        let others: Vec<_> = ahead.iter().map(|(node, ms)| (*node, NOW.saturating_add_signed(*ms))).collect();
        judge(1, NOW, &others, &voters)
    }

    fn unknown(apart: &[(NodeId, i64)]) -> Judgement {
        Judgement::Unknown { apart: apart.iter().copied().collect() }
    }

    #[test]
    fn a_majority_decides() {
        let right = |off_ms| Judgement::Right { off_ms };
        let wrong = |off_ms, against: &[NodeId]| Judgement::Wrong { off_ms, against: against.to_vec() };
        for (voters, ahead, expected) in [
            // A single voter is the majority.
            (1, &[][..], right(0)),
            // No other clock is known, or too few.
            (3, &[], unknown(&[])),
            (5, &[(2, 0)], unknown(&[])),
            (3, &[(2, 10)], right(-10)),
            (3, &[(2, 10), (3, 20)], right(-10)),
            // One of the others is off.
            (3, &[(2, 10), (3, YEAR)], right(-10)),
            (3, &[(2, -YEAR), (3, 10)], right(0)),
            // This node's clock is off: far ahead, far behind, or slightly more than allowed.
            (3, &[(2, -YEAR), (3, 10 - YEAR)], wrong(YEAR - 10, &[2, 3])),
            (3, &[(2, YEAR), (3, YEAR + 10)], wrong(-YEAR, &[2, 3])),
            (3, &[(2, WINDOW), (3, WINDOW)], right(-WINDOW)),
            (3, &[(2, WINDOW + 1), (3, WINDOW + 1)], wrong(-WINDOW - 1, &[2, 3])),
            (5, &[(2, YEAR), (3, YEAR), (4, YEAR), (5, 0)], wrong(-YEAR, &[2, 3, 4])),
            // Two clocks differ, and there is no third one.
            (2, &[(2, YEAR)], unknown(&[(2, -YEAR)])),
            (3, &[(2, YEAR)], unknown(&[(2, -YEAR)])),
            (4, &[(2, 0), (3, YEAR), (4, YEAR)], unknown(&[(3, -YEAR), (4, -YEAR)])),
            // No two clocks agree.
            (3, &[(2, YEAR), (3, 2 * YEAR)], unknown(&[(2, -YEAR), (3, -2 * YEAR)])),
            // It agrees with the median of a majority, but not with all of its clocks.
            (5, &[(2, 299_000), (3, 310_000)], right(-299_000)),
            // Nodes without a vote are ignored.
            (3, &[(2, 10), (4, YEAR), (5, YEAR)], right(-10)),
            // A node without a vote uses the clocks of the voters.
            (0, &[], unknown(&[])),
        ] {
            assert_eq!(judged(voters, ahead), expected, "{voters} voters, {ahead:?}");
        }
        let learner = judge(9, NOW, &[(1, 0), (2, 0)], &[1, 2, 3]);
        assert_eq!(learner, wrong(NOW as i64, &[1, 2]));
    }

    /// No clock shows such a time, but a node could report it.
    #[tokio::test(start_paused = true)]
    async fn whatever_another_node_says_can_be_reckoned_with() {
        let clocks = Clocks::new(Arc::new(|| NOW));
        clocks.note(2, u64::MAX);
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(clocks.others(), [(2, u64::MAX)]);
        let ahead = [(2, 1 << 63), (3, 1 << 63)];
        let wrong = Judgement::Wrong { off_ms: i64::MAX, against: vec![2, 3] };
        assert_eq!(judge(1, 0, &ahead, &[1, 2, 3]), wrong);
        assert_eq!(judge(1, 0, &ahead[..1], &[1, 2, 3]), unknown(&[(2, i64::MAX)]));
    }

    #[tokio::test(start_paused = true)]
    async fn what_a_node_has_said_is_carried_on_for_a_while() {
        let clocks = Clocks::new(Arc::new(|| NOW));
        clocks.note(2, 1_000);
        tokio::time::advance(Duration::from_secs(9)).await;
        clocks.note(3, 5_000);
        assert_eq!(clocks.others(), [(2, 10_000), (3, 5_000)]);
        tokio::time::advance(STALE_AFTER - Duration::from_secs(8)).await;
        assert_eq!(clocks.others(), [(3, 57_000)]);
    }
}

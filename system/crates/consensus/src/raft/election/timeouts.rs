//! The timeouts that follow from the measured round trips and disks.

use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::Instant;
use veil_types::{
    NodeId,
    mutant::{Mutant, is_planted},
};
use veil_wire::{client::NodeTiming, round_trip::RoundTrip};

use crate::raft::{
    Consensus, network::contacts::HOLD, requests::read_index::confirmation_timeout,
    tracking::suspicion::election_timeout,
};

impl Consensus {
    /// How long a write takes on the slowest disk that this node needs for a majority, without the voter that is `absent`.
    pub(crate) fn majority_pace(&self, absent: Option<NodeId>, now: Instant) -> Duration {
        let membership = self.raft.server_metrics().borrow_watched().membership_config.clone();
        let needed = match is_planted(Mutant::WaitForSlowestDisk) {
            true => usize::MAX,
            false => membership.voter_ids().count() / 2,
        };
        let others = membership.voter_ids().filter(|id| id != self.raft.node_id() && Some(*id) != absent);
        let own = self.pace.lock().usual(now);
        own.max(self.contacts.evidence(|evidence| evidence.pace_of_quickest(needed, others)))
    }

    /// How long an election is left undisturbed: for the votes, and then the first message of the winner.
    pub(crate) fn election_timeout(&self, round_trip: RoundTrip, pace: Duration) -> Duration {
        election_timeout(self.lease, pace) + 2 * round_trip.bound()
    }

    /// How long a leader goes on without an answer from a majority. On an idle connection, answers arrive once per
    /// [`HOLD`]. One more is allowed, because a resignation takes effect sooner than the lease, and nodes may merely be busy.
    pub(crate) fn resign_timeout(&self) -> Duration {
        self.lease.max(2 * HOLD) + HOLD + self.round_trip().bound()
    }

    /// What is in force now, for the most distant member.
    pub(crate) fn timing(&self) -> NodeTiming {
        let (mut timing, round_trip) = (NodeTiming::default(), self.round_trip());
        let micros = |time: Duration| time.as_micros() as u64;
        timing.round_trips_us = self.contacts.evidence(|evidence| {
            evidence.round_trips().map(|(node, round_trip)| (node, micros(round_trip.smoothed))).collect()
        });
        let timeouts = [
            ("lease", self.lease),
            ("ping", self.ping_timeout() + round_trip.bound()),
            (
                "election",
                self.election_timeout(round_trip, self.majority_pace(self.other_leader(), Instant::now())),
            ),
            ("resign", self.resign_timeout()),
            ("read", confirmation_timeout(&self.contacts, self.lease)),
        ];
        timing.timeouts_us = timeouts.map(|(name, time)| (name.to_owned(), micros(time))).into();
        timing
    }
}

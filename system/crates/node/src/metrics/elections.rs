//! Counts elections of coordinators, and their messages.

use prometheus_client::{
    metrics::{counter::Counter, family::Family},
    registry::{Registry, Unit},
};
use veil_consensus::raft::{BALLOT_NAMES, Tally};
use veil_election::Message;
use veil_wire::client::ElectionCost;

use super::OfKind;

/// The elections of a coordinator. If the leader of the log coordinates, they are those of Raft. Clones share state.
#[derive(Clone, Default)]
pub(crate) struct ElectionMetrics {
    won: Counter,
    messages: Family<OfKind, Counter>,
    bytes: Family<OfKind, Counter>,
}

impl ElectionMetrics {
    pub(super) fn new(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register(
            "elections",
            "Elections of a coordinator that this node has won",
            metrics.won.clone(),
        );
        registry.register(
            "election_messages",
            "Messages that this node has sent to elect a coordinator",
            metrics.messages.clone(),
        );
        let help = "Size of the messages that this node has sent to elect a coordinator";
        registry.register_with_unit("election_sent", help, Unit::Bytes, metrics.bytes.clone());
        // Kinds that were never sent are shown as 0.
        for kind in kinds() {
            metrics.sent(kind, 0, 0);
        }
        metrics
    }

    /// This node coordinates from now on.
    pub(crate) fn won(&self) {
        self.won.inc();
    }

    /// The total. Heartbeats are left out, because they are also sent without an election.
    pub(crate) fn cost(&self) -> ElectionCost {
        let sum = |counters: &Family<OfKind, Counter>| {
            let kinds = kinds().filter(|kind| *kind != Message::HEARTBEAT);
            kinds.map(|kind| counters.get_or_create(&OfKind { kind }).get()).sum::<u64>()
        };
        ElectionCost { won: self.won.get(), messages: sum(&self.messages), bytes: sum(&self.bytes) }
    }

    /// Counts messages of one kind.
    pub(crate) fn sent(&self, kind: &'static str, messages: u64, bytes: u64) {
        self.messages.get_or_create(&OfKind { kind }).inc_by(messages);
        self.bytes.get_or_create(&OfKind { kind }).inc_by(bytes);
    }
}

impl Tally for ElectionMetrics {
    fn count_message(&self, kind: &'static str, size: u64) {
        self.sent(kind, 1, size);
    }

    fn count_victory(&self) {
        self.won();
    }
}

/// The names of all kinds of messages.
fn kinds() -> impl Iterator<Item = &'static str> {
    Message::NAMES.into_iter().chain(BALLOT_NAMES)
}

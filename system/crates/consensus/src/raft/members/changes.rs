//! Logs what changes in the cluster, as this node sees it: who leads in which term, and who the members are.

use openraft::{ServerState, async_runtime::watch::WatchReceiver};
use veil_types::NodeId;

use crate::raft::types::ServerMetrics;

/// What is logged when it changes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct View {
    term: u64,
    leader: Option<NodeId>,
    /// This node stands for election.
    stands: bool,
    voters: Vec<NodeId>,
    /// Members without a vote.
    learners: Vec<NodeId>,
}

impl View {
    fn of(metrics: &ServerMetrics) -> Self {
        let metrics = metrics.borrow_watched();
        let membership = &metrics.membership_config;
        let mut voters: Vec<NodeId> = membership.voter_ids().collect();
        voters.sort_unstable();
        voters.dedup();
        let learners = membership.nodes().map(|(id, _)| *id).filter(|id| !voters.contains(id)).collect();
        let vote = metrics.vote;
        Self {
            term: vote.leader_id.term,
            // This vote is the last one on disk. The current leader may be that of a later term.
            leader: metrics
                .current_leader
                .filter(|leader| vote.committed && vote.leader_id.voted_for == *leader),
            stands: metrics.state == ServerState::Candidate,
            voters,
            learners,
        }
    }

    /// What is new since `before`, a sentence each.
    fn changes_since(&self, before: &Self, own: NodeId) -> Vec<String> {
        let mut changes = Vec::new();
        let term = self.term;
        if self.stands && (!before.stands || before.term != term) {
            changes.push(format!("this node stands for election in term {term}"));
        }
        if (self.leader, term) != (before.leader, before.term) {
            match self.leader {
                Some(leader) if leader == own => changes.push(format!("this node leads in term {term}")),
                Some(leader) => changes.push(format!("node {leader} leads in term {term}")),
                None if before.leader.is_some() => changes.push(format!("no leader is known in term {term}")),
                None => {}
            }
        }
        if (&self.voters, &self.learners) != (&before.voters, &before.learners) {
            let mut members = format!("members with a vote: {}", list(&self.voters));
            if !self.learners.is_empty() {
                members.push_str(&format!("; without: {}", list(&self.learners)));
            }
            changes.push(members);
        }
        changes
    }
}

fn list(ids: &[NodeId]) -> String {
    if ids.is_empty() {
        return "none".to_owned();
    }
    ids.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ")
}

/// Logs every change until Raft stops. Changes that follow one another at once may be logged as one.
pub(crate) async fn log_changes(own: NodeId, mut metrics: ServerMetrics) {
    let mut before = View::default();
    loop {
        let now = View::of(&metrics);
        for change in now.changes_since(&before, own) {
            tracing::info!("{change}");
        }
        before = now;
        if metrics.changed().await.is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_change_is_told_once() {
        let empty = View::default();
        let founded = View { voters: vec![1, 2, 3], ..View::default() };
        assert_eq!(founded.changes_since(&empty, 1), ["members with a vote: 1, 2, 3"]);
        let stands = View { term: 4, stands: true, ..founded.clone() };
        assert_eq!(stands.changes_since(&founded, 1), ["this node stands for election in term 4"]);
        let leads = View { leader: Some(1), stands: false, ..stands.clone() };
        assert_eq!(leads.changes_since(&stands, 1), ["this node leads in term 4"]);
        assert_eq!(leads.changes_since(&stands, 2), ["node 1 leads in term 4"]);
        assert!(leads.changes_since(&leads, 1).is_empty());
        let lost = View { term: 5, leader: None, learners: vec![4], ..leads.clone() };
        assert_eq!(
            lost.changes_since(&leads, 2),
            ["no leader is known in term 5", "members with a vote: 1, 2, 3; without: 4"]
        );
    }
}

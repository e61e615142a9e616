//! Detects members whose data folder was restored from an older copy, and limits the damage.
//!
//! Members rely permanently on each other's acknowledgements and votes. An empty disk is recognized as [another
//! disk](crate::DiskId), but an older copy has the right number and has forgotten what it promised last. So
//! members constantly tell each other what they have, remember this about all others, and include it in every message
//! to them. A member that has less than others remember was restored from a copy. It continues to follow the leader and
//! receives what it lacks. Until it has everything again, it does not stand for election, and votes only for candidates
//! that have all that it once had. So it cannot help to elect a leader that lacks committed entries.
//!
//! This memory is not stored: members that were restarted since remember nothing.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use veil_types::NodeId;
use veil_wire::alarm::{Alarm, Alarms};

use crate::raft::{
    encoding,
    types::{DiskId, LogId, Vote},
};

/// What a member's disk contains, as reported by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct DiskState {
    /// The last term in which it voted or followed a leader.
    pub term: u64,
    /// The last entry of its log.
    #[serde(with = "encoding")]
    pub last: Option<LogId>,
    /// The last entry that it knows to be committed. Committed entries are never removed.
    #[serde(with = "encoding")]
    pub held: Option<LogId>,
    /// Whether it has noticed since its start that it was restored from a copy. It may have caught up.
    pub put_back: bool,
}

/// What a member has promised, as far as others remember.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Promise {
    /// It must not vote in a lower term, nor again in this one.
    pub term: u64,
    /// A committed entry that it had on its disk.
    #[serde(with = "encoding")]
    pub held: Option<LogId>,
    /// The term of a leader, and the last entry that it acknowledged to this leader.
    #[serde(with = "encoding")]
    pub acknowledged: Option<(u64, LogId)>,
}

impl Promise {
    /// Adds what the member reports about itself.
    fn note(&mut self, state: &DiskState) {
        self.term = self.term.max(state.term);
        self.held = self.held.max(state.held);
    }

    fn acknowledge(&mut self, term: u64, entry: LogId) {
        self.acknowledged = self.acknowledged.max(Some((term, entry)));
    }

    /// Adds what another node remembers.
    fn merge(&mut self, other: &Self) {
        self.term = self.term.max(other.term);
        self.held = self.held.max(other.held);
        self.acknowledged = self.acknowledged.max(other.acknowledged);
    }

    /// The last entry that it promised to keep.
    fn last(&self) -> Option<LogId> {
        self.held.max(self.acknowledged.map(|(_, entry)| entry))
    }

    /// Whether a member with this disk has kept the promise. A later leader may have removed entries that
    /// were acknowledged to an earlier one, but not committed entries.
    fn is_kept_by(&self, state: &DiskState) -> bool {
        let acknowledged = self.acknowledged.filter(|(term, _)| *term >= state.term);
        state.term >= self.term
            && state.last >= self.held
            && acknowledged.is_none_or(|(_, entry)| state.last >= Some(entry))
    }
}

/// All known promises. Clones share state.
#[derive(Clone, Default)]
pub(crate) struct Promises {
    inner: Arc<Mutex<Known>>,
    alarms: Alarms,
}

#[derive(Default)]
struct Known {
    others: BTreeMap<NodeId, (DiskId, Promise)>,
    /// Members that report having been restored from a copy. This was logged.
    logged: BTreeSet<NodeId>,
    /// Members that have less than they promised, with the sentence for the alarm.
    broken: BTreeMap<NodeId, String>,
    /// What this node has promised but does not have.
    debt: Option<Promise>,
    /// The sentence for the alarm of this node.
    own: Option<String>,
}

impl Promises {
    pub(crate) fn new(alarms: Alarms) -> Self {
        Self { inner: Arc::default(), alarms }
    }

    /// What this member has promised with this disk.
    pub(crate) fn of(&self, id: NodeId, disk: DiskId) -> Promise {
        let known = self.inner.lock();
        known.others.get(&id).filter(|(of, _)| *of == disk).map(|(_, promise)| *promise).unwrap_or_default()
    }

    /// A member has acknowledged entries up to `entry` to this node, which leads in `term`.
    pub(crate) fn acknowledge(&self, id: NodeId, disk: DiskId, term: u64, entry: LogId) {
        self.inner.lock().entry(id, disk).acknowledge(term, entry);
    }

    /// A member reports what it has. `before` is what was remembered when it was asked.
    pub(crate) fn note(&self, id: NodeId, disk: DiskId, state: &DiskState, before: &Promise) {
        let mut known = self.inner.lock();
        known.entry(id, disk).note(state);
        if !state.put_back {
            known.logged.remove(&id);
        } else if known.logged.insert(id) {
            // It may already have caught up, so that no alarm would be raised.
            tracing::warn!("node {id} reports that its data folder was restored from an older copy");
        }
        if before.is_kept_by(state) {
            if known.broken.remove(&id).is_some() {
                self.tell(&known);
            }
            return;
        }
        let message = format!(
            "the data folder of node {id} was restored from an older copy: the node once had {}, and now has {}. It is being \
             brought up to date, and votes only for nodes that have what it once had",
            in_words(before.term, before.last()),
            in_words(state.term, state.last),
        );
        known.broken.entry(id).or_insert(message);
        self.tell(&known);
    }

    /// A node is no longer a member with the disk that it had. Its promises no longer matter.
    pub(crate) fn forget(&self, id: NodeId) {
        let mut known = self.inner.lock();
        known.others.remove(&id);
        known.logged.remove(&id);
        if known.broken.remove(&id).is_some() {
            self.tell(&known);
        }
    }

    /// Another node remembers that this one promised `told`, while it has `state`.
    pub(crate) fn remind(&self, told: &Promise, state: &DiskState) {
        let mut known = self.inner.lock();
        if told.is_kept_by(state) {
            return;
        }
        match &mut known.debt {
            Some(debt) => debt.merge(told),
            debt @ None => {
                *debt = Some(*told);
                known.own = Some(format!(
                    "the data folder of this node was restored from an older copy: the node once had {}, and now has {}. Until it \
                     has caught up, it does not stand for election, and votes only for nodes that have what it once had",
                    in_words(told.term, told.last()),
                    in_words(state.term, state.last),
                ));
                self.tell(&known);
            }
        }
    }

    /// Ends the restrictions once this node has everything again that it promised.
    pub(crate) fn catch_up(&self, state: &DiskState) {
        let mut known = self.inner.lock();
        let caught_up = known.debt.is_some_and(|debt| state.held >= debt.last() && state.term >= debt.term);
        if caught_up {
            known.debt = None;
            known.own = Some(
                "the data folder of this node was restored from an older copy, and the node has caught up since. What it had \
                 acknowledged and the others do not have is lost. Never restore a data folder: start the node with an empty \
                 one instead. The alarm ends when the node is restarted"
                    .to_owned(),
            );
            self.tell(&known);
        }
    }

    /// Whether this node knows that it was restored from a copy.
    pub(crate) fn was_put_back(&self) -> bool {
        self.inner.lock().own.is_some()
    }

    /// What this node has promised but does not have.
    pub(crate) fn debt(&self) -> Option<Promise> {
        self.inner.lock().debt
    }

    /// The reason to refuse a vote, if this node was restored from a copy and has not caught up.
    pub(crate) fn forbids(
        &self,
        vote: &Vote,
        candidates_last: Option<LogId>,
        binding: bool,
    ) -> Option<String> {
        let debt = self.debt()?;
        if candidates_last < debt.last() {
            return Some(
                "this node was restored from a copy, and was ahead of the candidate before that".to_owned(),
            );
        }
        // This node may have voted in that term. A Pre-Vote does not bind it.
        let voted = binding && vote.leader_id.term <= debt.term;
        voted.then(|| "this node was restored from a copy, and may have voted in this term".to_owned())
    }

    /// Whether a candidate lacks a committed entry that it once had.
    pub(crate) fn is_known_to_lack(&self, candidate: NodeId, last: Option<LogId>) -> bool {
        self.inner.lock().others.get(&candidate).is_some_and(|(_, promise)| last < promise.held)
    }

    fn tell(&self, known: &Known) {
        let sentences: Vec<_> = known.own.iter().chain(known.broken.values()).map(String::as_str).collect();
        self.alarms.set(Alarm::PutBack, (!sentences.is_empty()).then(|| sentences.join(". ")));
    }
}

impl Known {
    /// The promise of a member. A new disk has promised nothing.
    fn entry(&mut self, id: NodeId, disk: DiskId) -> &mut Promise {
        let entry = self.others.entry(id).or_default();
        if entry.0 != disk {
            *entry = (disk, Promise::default());
        }
        &mut entry.1
    }
}

fn in_words(term: u64, last: Option<LogId>) -> String {
    format!("entry {} in term {term}", last.map_or(0, |entry| entry.index))
}

#[cfg(test)]
mod tests {
    use openraft::vote::leader_id_std::CommittedLeaderId;

    use super::*;

    fn entry(term: u64, index: u64) -> LogId {
        LogId::new(CommittedLeaderId::new(term), index)
    }

    fn state(term: u64, last: LogId, held: LogId) -> DiskState {
        DiskState { term, last: Some(last), held: Some(held), put_back: false }
    }

    fn disk() -> DiskId {
        DiskId::new(1, 1)
    }

    /// The promises of node 2 that are remembered after it has reported this.
    fn remembering(stood: &DiskState) -> (Promises, Alarms) {
        let alarms = Alarms::default();
        let promises = Promises::new(alarms.clone());
        promises.note(2, disk(), stood, &Promise::default());
        (promises, alarms)
    }

    #[test]
    fn a_node_that_holds_less_than_it_was_heard_to_hold_was_put_back_until_it_holds_it_again() {
        let (promises, alarms) = remembering(&state(3, entry(3, 9), entry(3, 8)));
        let note = |state: DiskState| promises.note(2, disk(), &state, &promises.of(2, disk()));
        // A leader has removed entries that were not committed.
        note(state(4, entry(3, 8), entry(3, 8)));
        assert!(!alarms.is_active(Alarm::PutBack));
        for less in [state(4, entry(3, 7), entry(3, 7)), state(3, entry(3, 9), entry(3, 8))] {
            note(less);
            assert!(alarms.is_active(Alarm::PutBack), "{less:?}");
            note(state(4, entry(4, 10), entry(3, 8)));
            assert!(!alarms.is_active(Alarm::PutBack), "{less:?}");
        }
    }

    #[test]
    fn what_was_acknowledged_to_the_leader_of_a_term_is_held_as_long_as_that_term() {
        let (promises, alarms) = remembering(&state(3, entry(3, 5), entry(3, 5)));
        promises.acknowledge(2, disk(), 3, entry(3, 7));
        let note = |state: DiskState| promises.note(2, disk(), &state, &promises.of(2, disk()));
        note(state(4, entry(3, 6), entry(3, 5)));
        assert!(!alarms.is_active(Alarm::PutBack), "a later leader may take it back");
        let (promises, alarms) = remembering(&state(3, entry(3, 5), entry(3, 5)));
        promises.acknowledge(2, disk(), 3, entry(3, 7));
        promises.note(2, disk(), &state(3, entry(3, 6), entry(3, 5)), &promises.of(2, disk()));
        assert!(alarms.is_active(Alarm::PutBack));
    }

    #[test]
    fn who_is_no_member_any_more_is_told_of_no_more() {
        let (promises, alarms) = remembering(&state(3, entry(3, 9), entry(3, 9)));
        let less = state(3, entry(3, 4), entry(3, 4));
        promises.note(2, disk(), &less, &promises.of(2, disk()));
        assert!(alarms.is_active(Alarm::PutBack));
        promises.forget(2);
        assert!(!alarms.is_active(Alarm::PutBack));
        assert_eq!(promises.of(2, disk()), Promise::default());
    }

    #[test]
    fn another_disk_under_the_same_number_has_promised_nothing() {
        let (promises, alarms) = remembering(&state(3, entry(3, 9), entry(3, 9)));
        let other = DiskId::new(2, 2);
        promises.note(2, other, &DiskState::default(), &promises.of(2, other));
        assert!(!alarms.is_active(Alarm::PutBack));
    }

    #[test]
    fn who_was_put_back_votes_only_for_who_has_what_it_held_and_in_no_term_that_it_may_have_voted_in() {
        let alarms = Alarms::default();
        let promises = Promises::new(alarms.clone());
        let told = Promise { term: 5, held: Some(entry(3, 9)), acknowledged: None };
        promises.remind(&told, &state(3, entry(3, 4), entry(3, 4)));
        assert!(alarms.is_active(Alarm::PutBack));
        let vote = |term| Vote::new(term, 1);
        assert!(promises.forbids(&vote(6), Some(entry(3, 8)), true).is_some(), "it lacks what was held");
        assert!(promises.forbids(&vote(6), Some(entry(3, 8)), false).is_some());
        assert!(promises.forbids(&vote(5), Some(entry(3, 9)), true).is_some(), "it may have voted in term 5");
        assert_eq!(
            promises.forbids(&vote(5), Some(entry(3, 9)), false),
            None,
            "or nobody would get past term 5"
        );
        assert_eq!(promises.forbids(&vote(6), Some(entry(3, 9)), true), None);
        promises.catch_up(&state(4, entry(3, 9), entry(3, 9)));
        assert!(promises.debt().is_some(), "term 5 is not over");
        promises.catch_up(&state(6, entry(6, 10), entry(3, 9)));
        assert_eq!(promises.debt(), None);
        assert_eq!(promises.forbids(&vote(6), None, true), None);
        assert!(alarms.is_active(Alarm::PutBack), "it is told until the node is started again");
    }

    #[test]
    fn a_candidate_that_was_heard_to_hold_more_is_known() {
        let (promises, _) = remembering(&state(3, entry(3, 9), entry(3, 8)));
        assert!(promises.is_known_to_lack(2, Some(entry(3, 7))));
        assert!(!promises.is_known_to_lack(2, Some(entry(3, 8))));
        assert!(!promises.is_known_to_lack(1, None));
    }
}

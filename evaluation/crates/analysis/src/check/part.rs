//! Who was certainly a member of a group at some time, and who may have been. This compares bounds and searches for no
//! order.

use loadgen_record::read::Call;

use crate::check::spans::{Span, Spans};

/// A user in a group: the group and the user.
pub(crate) type Part<'a> = (&'a str, &'a str);

/// What can happen to a membership.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MembershipChange {
    Founded,
    Joined,
    Left,
}

/// The membership that a call changes if it is carried out, and how.
pub(crate) fn change(call: Call<'_>) -> Option<(Part<'_>, MembershipChange)> {
    Some(match call {
        Call::CreateGroup { user, group } => ((group, user), MembershipChange::Founded),
        Call::AnswerJoin { group, user, accept: true, .. } => ((group, user), MembershipChange::Joined),
        Call::LeaveGroup { user, group } => ((group, user), MembershipChange::Left),
        Call::RemoveMember { group, member, .. } => ((group, member), MembershipChange::Left),
        _ => return None,
    })
}

/// Collects how a user became a member and stopped being one, while the history is read.
#[derive(Debug, Default)]
pub(crate) struct MembershipBuilder {
    founded: Vec<Span>,
    joined: Vec<Span>,
    left: Vec<Span>,
}

impl MembershipBuilder {
    pub(crate) fn add(&mut self, change: MembershipChange, span: Span) {
        match change {
            MembershipChange::Founded => self.founded.push(span),
            MembershipChange::Joined => self.joined.push(span),
            MembershipChange::Left => self.left.push(span),
        }
    }

    pub(crate) fn finish(self) -> Membership {
        let [founded, joined, left] = [self.founded, self.joined, self.left].map(Spans::of);
        Membership { founded, joined, left }
    }
}

/// How a user became a member, and stopped being one.
#[derive(Debug, Default)]
pub(crate) struct Membership {
    founded: Spans,
    joined: Spans,
    left: Spans,
}

impl Membership {
    /// Whether the user was certainly a member all the time.
    pub(crate) fn is_member(&self, sent_ns: i64, done_ns: i64) -> bool {
        let since_ns = self.joined.last_before(sent_ns).max(self.founded.last_before(sent_ns));
        since_ns.is_some_and(|since_ns| !self.left.may_touch(since_ns, done_ns))
    }

    pub(crate) fn is_founder(&self, sent_ns: i64, done_ns: i64) -> bool {
        self.founded.last_before(sent_ns).is_some_and(|since_ns| !self.left.may_touch(since_ns, done_ns))
    }

    /// Whether the user may have become a member by a time, whether or not they still are.
    pub(crate) fn may_have_come(&self, done_ns: i64) -> bool {
        [&self.founded, &self.joined].into_iter().any(|came| came.may_touch(i64::MIN, done_ns))
    }
}

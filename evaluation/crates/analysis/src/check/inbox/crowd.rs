//! Finds users whose inboxes may have been so full that notices were dropped.
//!
//! A later notice replaces an earlier one about the same subject. So the number of subjects counts, and not that of
//! events.

use loadgen_record::read::{
    Call, Observed, Reply,
    hash::{HashMap, HashSet},
};
use veil_directory::{MAX_NOTICES, MAX_NOTICES_OF_ONE};
use veil_types::ImageId;

use crate::check::{Evidence, spans::Span};

/// The subject of a notice to one user.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Subject<'a> {
    /// The reader's views of an image.
    Views(ImageId),
    /// The reader's views of an image that an operation of unknown outcome may have sealed.
    ViewsOfUnnamed(u64),
    /// A user's request for views of an image.
    Request(ImageId, &'a str),
    /// The reader's role in a group.
    Part(&'a str),
}

/// The subject of a notice to the members of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum GroupSubject<'a> {
    /// A user's request to join it. Only admins are notified, and this does not know who they are.
    JoinRequest(&'a str),
    /// The group's views of an image.
    Views(ImageId),
}

/// The maximum number of notices that can have existed at the same time.
#[derive(Debug, Default)]
pub(super) struct Crowd<'a> {
    /// Notices to each user.
    to: HashMap<&'a str, u64>,
    /// Notices to each user from each sender.
    of_sender: HashMap<(&'a str, &'a str), u64>,
    /// Notices to each user as a member of groups, from any sender.
    of_groups: HashMap<&'a str, u64>,
    /// Requests for images whose owner is unknown: they may concern any user.
    to_anybody: u64,
}

impl<'a> Crowd<'a> {
    /// Counts notices in the inboxes of these users.
    pub(super) fn of(evidence: &Evidence<'a>, users: &HashSet<&'a str>) -> Self {
        let histories = evidence.histories();
        let mut crowd = Self::default();
        let mut subjects = HashSet::default();
        let mut tell = |user: &'a str, sender: Option<&'a str>, subject: Subject<'a>| {
            if users.contains(user) && subjects.insert((user, subject)) {
                *crowd.to.entry(user).or_default() += 1;
                if let Some(sender) = sender {
                    *crowd.of_sender.entry((user, sender)).or_default() += 1;
                }
            }
        };
        let mut to_anybody: HashSet<(ImageId, &str)> = HashSet::default();
        let mut of_groups: HashMap<&str, HashSet<GroupSubject<'_>>> = HashMap::default();
        for exchange in evidence.history.exchanges.iter().filter(|one| Span::of(one).is_some()) {
            match exchange.call {
                Call::Seal { owner, grants, .. } => {
                    let subject = match exchange.shown {
                        Observed::Done(Reply::Sealed { image, .. }) => Subject::Views(image),
                        _ => Subject::ViewsOfUnnamed(exchange.op),
                    };
                    grants.iter().for_each(|(viewer, _)| tell(viewer, Some(owner), subject));
                }
                Call::Grant { owner, image, viewer: user, .. }
                | Call::AnswerRequest { owner, image, user, .. } => {
                    tell(user, Some(owner), Subject::Views(image));
                }
                Call::AskForViews { user, image, .. } => match histories.owner(image) {
                    Some(owner) => tell(owner, Some(user), Subject::Request(image, user)),
                    None => {
                        to_anybody.insert((image, user));
                    }
                },
                Call::AnswerJoin { group, user, .. } | Call::RemoveMember { group, member: user, .. } => {
                    tell(user, None, Subject::Part(group));
                }
                Call::AskToJoin { user, group } => {
                    // The end of a group refuses them.
                    tell(user, None, Subject::Part(group));
                    of_groups.entry(group).or_default().insert(GroupSubject::JoinRequest(user));
                }
                Call::GrantToGroup { image, group, .. } => {
                    of_groups.entry(group).or_default().insert(GroupSubject::Views(image));
                }
                _ => {}
            }
        }
        crowd.to_anybody = to_anybody.len() as u64;
        for (group, user) in histories.possible_members().filter(|(_, user)| users.contains(user)) {
            let subjects = of_groups.get(group).map_or(0, HashSet::len);
            *crowd.of_groups.entry(user).or_default() += subjects as u64;
        }
        crowd
    }

    /// Whether a notice from this sender to a user may have been dropped for others.
    pub(super) fn may_drop(&self, user: &str, sender: &str) -> bool {
        let others = self.to_anybody + self.of_groups.get(user).copied().unwrap_or(0);
        let of_sender = self.of_sender.get(&(user, sender)).copied().unwrap_or(0);
        let all = self.to.get(user).copied().unwrap_or(0);
        of_sender + others > MAX_NOTICES_OF_ONE || all + others > MAX_NOTICES
    }
}

//! The notices that users must get, and the operations that cause them.
//!
//! An owner who sets a number of views that is already set causes no notice. So a later grant counts only if it
//! certainly made a
//! difference, because the number was certainly higher or lower before.

use loadgen_record::read::{Call, Exchange, Observed, Reply, hash::HashMap};
use veil_types::ImageId;

use super::Subject;
use crate::check::{Evidence, spans::Span};

/// Maximum number of events of a grant. If there are more, nothing is said about whether a change causes a notice.
const MAX_EVENTS: usize = 1_000;

/// A notice that a user must get.
#[derive(Debug, Clone, Copy)]
pub(super) struct Due<'a> {
    pub user: &'a str,
    /// Who has it sent.
    pub sender: &'a str,
    pub subject: Subject<'a>,
    pub op: u64,
    pub span: Span,
    /// Its text, which follows *was never told of*.
    pub what: &'static str,
}

/// The events of one grant, certain or possible.
#[derive(Debug, Default)]
struct Changes {
    /// Whether it was part of the sealing. Otherwise there may have been no grant at first.
    sealed: bool,
    /// In order of sending: the time, the operation, and the new number of views; `None` for a view.
    all: Vec<(i64, u64, Option<u32>)>,
}

/// All notices about acknowledged operations of other users, in the order of the requests.
pub(super) fn all<'a>(evidence: &Evidence<'a>) -> impl Iterator<Item = Due<'a>> {
    let changes = changes(evidence);
    evidence.history.exchanges.iter().flat_map(move |exchange| due_to(exchange, evidence, &changes))
}

/// The notices that an exchange causes.
fn due_to<'a>(
    exchange: Exchange<'a>,
    evidence: &Evidence<'a>,
    changes: &HashMap<(ImageId, &'a str), Changes>,
) -> Vec<Due<'a>> {
    let histories = evidence.histories();
    let mut all = Vec::new();
    let Some(span) = Span::of(&exchange).filter(|span| span.is_certain()) else { return all };
    let mut tell = |user: &'a str, sender: &'a str, subject: Subject<'a>, what: &'static str| {
        if user != sender {
            all.push(Due { user, sender, subject, op: exchange.op, span, what });
        }
    };
    match (exchange.call, exchange.shown) {
        (Call::Seal { owner, grants, .. }, Observed::Done(Reply::Sealed { image, .. })) => {
            for (viewer, _) in grants.iter().filter(|(_, views)| *views > 0) {
                tell(viewer, owner, Subject::Views(image), "the views that its sealing gave them");
            }
        }
        (Call::Grant { owner, image, viewer, views }, _) => {
            let is_news = histories.owner(image).is_some()
                && changes.get(&(image, viewer)).is_some_and(|all| all.differ(exchange.op, span, views));
            if is_news {
                tell(viewer, owner, Subject::Views(image), "a change to their views");
            }
        }
        (Call::AnswerRequest { owner, image, user, .. }, _) => {
            tell(user, owner, Subject::Views(image), "the answer to their request for views");
        }
        (Call::AskForViews { user, image, .. }, _) => {
            if let Some(owner) = histories.owner(image).filter(|owner| !histories.is_crowded(owner)) {
                tell(owner, user, Subject::Request(image, user), "a request for views");
            }
        }
        (Call::AnswerJoin { admin, group, user, .. }, _) => {
            tell(user, admin, Subject::Part(group), "the answer to their request to join a group");
        }
        (Call::RemoveMember { admin, group, member }, _) => {
            tell(member, admin, Subject::Part(group), "being taken out of a group");
        }
        _ => {}
    }
    all
}

fn changes<'a>(evidence: &Evidence<'a>) -> HashMap<(ImageId, &'a str), Changes> {
    let mut changes: HashMap<(ImageId, &str), Changes> = HashMap::default();
    for exchange in evidence.history.exchanges.iter().filter(|one| Span::of(one).is_some()) {
        let mut change = |image: ImageId, user: &'a str, set: Option<u32>| {
            let changes = changes.entry((image, user)).or_default();
            changes.sealed |= matches!(exchange.call, Call::Seal { .. });
            // Nothing is said about grants with more events.
            if changes.all.len() <= MAX_EVENTS {
                changes.all.push((exchange.sent_ns, exchange.op, set));
            }
        };
        match (exchange.call, exchange.shown) {
            (Call::Seal { grants, .. }, Observed::Done(Reply::Sealed { image, .. })) => {
                grants.iter().for_each(|(viewer, views)| change(image, viewer, Some(views)));
            }
            (Call::Grant { image, viewer: user, views, .. }, _)
            | (Call::AnswerRequest { image, user, views: Some(views), .. }, _) => {
                change(image, user, Some(views));
            }
            (Call::View { viewer, image } | Call::ViewInGroup { viewer, image, .. }, _) => {
                change(image, viewer, None);
            }
            _ => {}
        }
    }
    changes
}

impl Changes {
    /// Whether the number of views was certainly different before an operation set it to `views`.
    fn differ(&self, op: u64, span: Span, views: u32) -> bool {
        let before = self.all.partition_point(|(sent_ns, ..)| *sent_ns <= span.done_ns);
        if before > MAX_EVENTS {
            return false;
        }
        let others = || self.all[..before].iter().filter(|(_, other, _)| *other != op);
        let set = || others().filter_map(|(.., set)| *set);
        let taken = others().filter(|(.., set)| set.is_none()).count();
        let most = set().max().unwrap_or(0);
        let least =
            set().min().filter(|_| self.sealed).map_or(0, |least| (least as usize).saturating_sub(taken));
        views > most || (views as usize) < least
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_number_of_views_is_news() {
        let span = Span { sent_ns: 100, done_ns: 110 };
        let news_if = |sealed: bool, changes: &[(i64, u64, Option<u32>)]| {
            let mut all = changes.to_vec();
            all.push((100, 9, Some(0)));
            all.sort_unstable();
            let changes = Changes { sealed, all };
            [0, 1, 2, 3, 4, 5, 6].map(|views| changes.differ(9, span, views))
        };
        let news = |changes: &[(i64, u64, Option<u32>)]| news_if(!changes.is_empty(), changes);
        let no = false;
        assert_eq!(news(&[]), [no, true, true, true, true, true, true]);
        assert_eq!(news(&[(0, 1, Some(4))]), [true, true, true, true, no, true, true]);
        // One view was taken, or may have been.
        assert_eq!(news(&[(0, 1, Some(4)), (5, 2, None)]), [true, true, true, no, no, true, true]);
        // What is set at the same time may come first.
        assert_eq!(news(&[(0, 1, Some(4)), (105, 2, Some(2))]), [true, true, no, no, no, true, true]);
        assert_eq!(news(&[(0, 1, Some(4)), (115, 2, Some(2))]), [true, true, true, true, no, true, true]);
        // Where the sealing gave nothing, there may have been nothing.
        assert_eq!(news_if(false, &[(0, 1, Some(4))]), [no, no, no, no, no, true, true]);
    }
}

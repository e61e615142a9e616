//! The events that notices report: which operations may have caused them, and whether notices are in the order of their
//! causes.

use std::collections::BTreeMap;

use loadgen_record::read::{
    Call, Exchange, Reply,
    escape::line,
    hash::{HashMap, HashSet},
};
use veil_directory::Notice;
use veil_types::ImageId;

use super::seen::{SeenInbox, SeenNotice, words};
use crate::check::{Evidence, Violations, spans::Span};

/// An event that notices report. It does not depend on the reader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Cause<'a> {
    /// A user was given views.
    Granted(ImageId, &'a str, u32),
    /// A user asked for views.
    Requested(ImageId, &'a str, u32),
    /// A user was refused views.
    Refused(ImageId, &'a str),
    /// A user asked to join a group.
    JoinRequested(&'a str, &'a str),
    /// A request to join was accepted or refused.
    Answered(&'a str, &'a str, bool),
    /// A user was removed from a group.
    Removed(&'a str, &'a str),
    /// A group was given views.
    GrantedToGroup(ImageId, &'a str, u32),
}

impl<'a> Cause<'a> {
    /// The event that a notice to `reader` reports. `None` if it is the consequence of another event.
    fn of(notice: &'a Notice, reader: &'a str) -> Option<Self> {
        Some(match notice {
            Notice::Requested { image, user, views, .. } => Self::Requested(*image, user.as_str(), *views),
            Notice::Granted { image, views_left, .. } => Self::Granted(*image, reader, *views_left),
            Notice::Refused { image, .. } => Self::Refused(*image, reader),
            Notice::JoinRequested { group, user } => Self::JoinRequested(group.as_str(), user.as_str()),
            Notice::Joined { group } => Self::Answered(group.as_str(), reader, true),
            Notice::JoinRefused { group } => Self::Answered(group.as_str(), reader, false),
            Notice::Removed { group } => Self::Removed(group.as_str(), reader),
            Notice::GrantedToGroup { image, group, views_left, .. } => {
                Self::GrantedToGroup(*image, group.as_str(), *views_left)
            }
            Notice::Withdrawn { .. } | Notice::NowAdmin { .. } => return None,
        })
    }

    /// The events that an exchange may have caused.
    fn by(exchange: Exchange<'a>) -> Vec<Self> {
        match exchange.call {
            Call::Seal { grants, .. } => match exchange.shown {
                loadgen_record::read::Observed::Done(Reply::Sealed { image, .. }) => {
                    grants.iter().map(|(viewer, views)| Self::Granted(image, viewer, views)).collect()
                }
                _ => Vec::new(),
            },
            Call::Grant { image, viewer, views, .. } => vec![Self::Granted(image, viewer, views)],
            Call::AnswerRequest { image, user, views, .. } => {
                vec![views.map_or(Self::Refused(image, user), |views| Self::Granted(image, user, views))]
            }
            Call::AskForViews { user, image, views } => vec![Self::Requested(image, user, views)],
            Call::AskToJoin { user, group } => vec![Self::JoinRequested(group, user)],
            Call::AnswerJoin { group, user, accept, .. } => vec![Self::Answered(group, user, accept)],
            Call::RemoveMember { group, member, .. } => vec![Self::Removed(group, member)],
            Call::GrantToGroup { image, group, views, .. } => {
                vec![Self::GrantedToGroup(image, group, views)]
            }
            _ => Vec::new(),
        }
    }

    /// Whether the end of a group may be the cause: when the last member leaves, all requests to join are refused.
    fn may_be_an_end(&self, evidence: &Evidence<'a>) -> bool {
        matches!(self, Self::Answered(group, _, false) if !evidence.histories().is_steady(group))
    }

    /// The image whose sealing may be the cause, even if it was not acknowledged.
    fn image(&self) -> Option<ImageId> {
        match self {
            Self::Granted(image, ..) => Some(*image),
            _ => None,
        }
    }
}

/// The operations that may have caused an event.
#[derive(Debug, Clone, Copy)]
struct Possible {
    /// From the earliest to the latest time at which one of them may have taken effect.
    span: Span,
    /// The number of these operations. Each one causes one notice.
    count: usize,
}

/// The possible causes of the notices that were shown.
pub(super) struct Causes<'a> {
    possible: HashMap<Cause<'a>, Option<Possible>>,
    /// Images whose sealing was acknowledged.
    sealed: HashSet<ImageId>,
}

impl<'a> Causes<'a> {
    /// Collects the causes of the notices in these inboxes.
    pub(super) fn of(seen_inboxes: &BTreeMap<&'a str, SeenInbox<'a>>, evidence: &Evidence<'a>) -> Self {
        let shown = seen_inboxes.iter().flat_map(|(user, seen_inbox)| {
            seen_inbox.notices.values().filter_map(|shown| Cause::of(shown.notice, user))
        });
        let mut causes =
            Self { possible: shown.map(|cause| (cause, None)).collect(), sealed: Default::default() };
        let any_shown = !causes.possible.is_empty();
        let exchanges = evidence.history.exchanges.iter().filter(|_| any_shown);
        for exchange in exchanges {
            let Some(span) = Span::of(&exchange) else { continue };
            if let loadgen_record::read::Observed::Done(Reply::Sealed { image, .. }) = exchange.shown {
                causes.sealed.insert(image);
            }
            for cause in Cause::by(exchange) {
                if let Some(known) = causes.possible.get_mut(&cause) {
                    let Possible { span: before, count } = known.unwrap_or(Possible { span, count: 0 });
                    let span = Span {
                        sent_ns: before.sent_ns.min(span.sent_ns),
                        done_ns: before.done_ns.max(span.done_ns),
                    };
                    *known = Some(Possible { span, count: count + 1 });
                }
            }
        }
        causes
    }

    /// The latest time at which the event of a notice can have happened. `i64::MAX` if not all possible causes are
    /// known.
    pub(super) fn latest_ns(&self, notice: &'a Notice, reader: &'a str, evidence: &Evidence<'a>) -> i64 {
        let cause = Cause::of(notice, reader).filter(|cause| {
            evidence.own && evidence.whole && self.is_told(cause) && !cause.may_be_an_end(evidence)
        });
        let possible = cause.and_then(|cause| self.possible.get(&cause).copied().flatten());
        possible.map_or(i64::MAX, |possible| possible.span.done_ns)
    }

    /// Whether the history contains all possible causes. It does not if the sealing of the image was not acknowledged.
    fn is_told(&self, cause: &Cause<'a>) -> bool {
        cause.image().is_none_or(|image| self.sealed.contains(&image))
    }

    /// Checks that notices are only shown after their causes, and in the same order.
    pub(super) fn examine(
        &self,
        user: &'a str,
        seen_inbox: &SeenInbox<'a>,
        evidence: &Evidence<'a>,
        violations: &mut Violations,
    ) {
        let mut latest: Option<(u64, SeenNotice<'a>, Span)> = None;
        let mut told: HashMap<Cause<'_>, usize> = HashMap::default();
        for (number, shown) in &seen_inbox.notices {
            if let Some(but) = contradicts(shown.notice, user, evidence) {
                violations.add(|| {
                    let (user, shown_by) = (line(user), shown.source.words());
                    let notice = words(shown.notice);
                    format!("the inbox of {user}: notice {number}, {notice} ({shown_by}), but {but}")
                });
            }
            // An incomplete history may lack the cause of any notice.
            if !evidence.whole {
                continue;
            }
            let Some(cause) = Cause::of(shown.notice, user) else { continue };
            if cause.may_be_an_end(evidence) {
                continue;
            }
            let is_told = self.is_told(&cause);
            let Some(Possible { span, count }) = self.possible.get(&cause).copied().flatten() else {
                if evidence.own && is_told {
                    violations.add(|| {
                        let (user, shown_by) = (line(user), shown.source.words());
                        let notice = words(shown.notice);
                        format!(
                            "the inbox of {user}: nothing has caused notice {number}, {notice} ({shown_by})"
                        )
                    });
                }
                continue;
            };
            if !is_told {
                continue;
            }
            let times = told.entry(cause).or_default();
            *times += 1;
            if *times > count && evidence.own {
                violations.add(|| {
                    let (user, shown_by) = (line(user), shown.source.words());
                    let notice = words(shown.notice);
                    format!(
                        "the inbox of {user}: notice {number}, {notice}, reports once more what can have happened \
                         at most {count} times ({shown_by})"
                    )
                });
            }
            if shown.span.done_ns < span.sent_ns {
                violations.add(|| {
                    let (user, shown_by) = (line(user), shown.source.words());
                    let notice = words(shown.notice);
                    format!("the inbox of {user}: notice {number}, {notice}, was shown before it was true ({shown_by})")
                });
            }
            if let Some((other, before, began)) = &latest
                && span.done_ns < began.sent_ns
            {
                violations.add(|| {
                    format!(
                        "the inbox of {}: notice {other}, {}, comes before notice {number}, {}, which had happened before",
                        line(user),
                        words(before.notice),
                        words(shown.notice)
                    )
                });
            }
            if latest.as_ref().is_none_or(|(_, _, other)| other.sent_ns < span.sent_ns) {
                latest = Some((*number, *shown, span));
            }
        }
    }
}

/// Why a notice is wrong whenever it is shown, in words.
fn contradicts<'a>(notice: &'a Notice, reader: &'a str, evidence: &Evidence<'a>) -> Option<String> {
    let histories = evidence.histories();
    let owner_is_not = |image: ImageId, owner: &str| {
        let known = histories.owner(image).filter(|known| *known != owner)?;
        Some(format!("image {image} belongs to {}", line(known)))
    };
    // Simulated users withdraw nothing, and appoint no admins. The longest-standing member becomes one when the last
    // admin leaves.
    let alone = evidence.own && evidence.whole;
    match notice {
        Notice::Withdrawn { .. } if alone => Some("nobody withdraws any".to_owned()),
        Notice::NowAdmin { group } if alone && histories.is_steady(group.as_str()) => {
            Some("its founder is there".to_owned())
        }
        Notice::Requested { image, .. } => owner_is_not(*image, reader),
        Notice::Granted { image, owner, .. }
        | Notice::Refused { image, owner }
        | Notice::Withdrawn { image, owner }
        | Notice::GrantedToGroup { image, owner, .. } => owner_is_not(*image, owner.as_str()),
        Notice::JoinRequested { .. }
        | Notice::Joined { .. }
        | Notice::JoinRefused { .. }
        | Notice::Removed { .. }
        | Notice::NowAdmin { .. } => None,
    }
}

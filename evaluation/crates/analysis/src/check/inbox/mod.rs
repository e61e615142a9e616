//! Invariant 1, for inboxes: users are notified of acknowledged operations that concern them, once and in order.
//!
//! - The numbers in a reply ascend, each number always means the same notice, and new notices come last.
//! - Notices that a user has acknowledged are not shown again. Others stay until a later notice about the same subject
//!   replaces them, or the matter is settled.
//! - If the cause of one notice was acknowledged before that of another one began, its number is lower. No notice is shown
//!   before its cause, or more often than its cause can have happened.
//! - Users are notified when they are granted views or lose them, are asked for views, get an answer, or are removed from a
//!   group. This notice, or a later one about the same subject, is in the first complete reply afterwards, or was shown
//!   before. The final inboxes of the nodes are the last replies.
//!
//! If an inbox is full, notices are dropped. So nothing counts as missing for users whose inbox may have been full.

mod cause;
mod crowd;
mod due;
mod missing;
mod seen;

use std::collections::BTreeMap;

use loadgen_record::{
    quantity::{counted, thousands},
    read::{Call, Exchange, Observed, Reply},
};
use veil_directory::Notice;
use veil_types::ImageId;

use self::{cause::Causes, missing::Count, seen::SeenInbox};
use crate::check::{Checker, Evidence, Examined, Violations, spans::Span};

pub(crate) const CHECKER: Checker = Checker {
    invariants: &[1],
    symptom: "notices were lost or wrong",
    promise: "users are notified of views that they get or lose, of requests, and of answers to theirs, once and in order",
    examine,
};

/// Why notices that were never shown cannot be checked.
const NOT_READ_BACK: &str = "what was left in the inboxes was not read back";

/// The source of the content of an inbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Source {
    Operation(u64),
    Node(u64),
}

impl Source {
    fn words(self) -> String {
        match self {
            Self::Operation(op) => format!("operation {op}"),
            Self::Node(node) => format!("n{node} in the end"),
        }
    }
}

/// The content of an inbox at some time.
#[derive(Debug, Clone, Copy)]
struct Read<'a> {
    source: Source,
    span: Span,
    notices: &'a [(u64, Notice)],
    /// Whether it contains all notices.
    whole: bool,
}

/// An acknowledgement of all notices up to a number.
#[derive(Debug, Clone, Copy)]
struct Acknowledged {
    op: u64,
    span: Span,
    upto: u64,
    /// The highest number that had certainly been shown before.
    shown: u64,
}

/// The history of one inbox.
#[derive(Debug, Default)]
struct InboxHistory<'a> {
    reads: Vec<Read<'a>>,
    acknowledged: Vec<Acknowledged>,
    /// Whether any reply or node has said that notices were dropped.
    dropped: bool,
}

impl<'a> InboxHistory<'a> {
    fn add(&mut self, exchange: Exchange<'a>) {
        let Some(span) = Span::of(&exchange) else { return };
        match (exchange.call, exchange.shown) {
            (Call::ReadInbox { .. }, Observed::Done(Reply::Inbox { notices, whole, dropped })) => {
                self.dropped |= dropped > 0;
                let source = Source::Operation(exchange.op);
                self.reads.push(Read { source, span, notices, whole });
            }
            (Call::Acknowledge { upto, .. }, _) => {
                self.acknowledged.push(Acknowledged { op: exchange.op, span, upto, shown: 0 });
            }
            _ => {}
        }
    }

    /// Determines what had been shown before each acknowledgement.
    fn look_back(&mut self) {
        let numbers = |read: &Read<'_>| read.notices.iter().map(|(number, _)| *number).max();
        let mut shown: Vec<(i64, u64)> =
            self.reads.iter().filter_map(|read| Some((read.span.done_ns, numbers(read)?))).collect();
        shown.sort_unstable();
        let mut last = 0;
        for (_, number) in &mut shown {
            last = last.max(*number);
            *number = last;
        }
        for one in &mut self.acknowledged {
            let before = shown.partition_point(|(done_ns, _)| *done_ns <= one.span.sent_ns);
            one.shown = before.checked_sub(1).map_or(0, |last| shown[last].1);
        }
    }
}

fn examine(evidence: &Evidence<'_>) -> Examined {
    if !evidence.inboxes {
        return Examined::nothing_to_examine("this system has no inboxes");
    }
    let mut inboxes: BTreeMap<&str, InboxHistory<'_>> = BTreeMap::new();
    let mut last_ns = 0;
    for exchange in evidence.history.exchanges.iter() {
        last_ns = last_ns.max(exchange.sent_ns).max(exchange.done_ns.unwrap_or(0));
        if let Call::ReadInbox { user } | Call::Acknowledge { user, .. } = exchange.call {
            inboxes.entry(user).or_default().add(exchange);
        }
    }
    let (reads, users) = (inboxes.values().map(|history| history.reads.len()).sum::<usize>(), inboxes.len());
    let held = evidence.answered().iter().filter(|node| node.social.is_some());
    if reads == 0 && held.clone().next().is_none() {
        return match evidence.readback {
            None => Examined::nothing_seen("the nodes were not read back".to_owned()),
            Some(_) if evidence.whole && due::all(evidence).next().is_none() => Examined::nothing_to_examine(
                "nobody read an inbox, and there was nothing to notify anybody of",
            ),
            Some(_) => Examined::nothing_seen(NOT_READ_BACK.to_owned()),
        };
    }
    let nodes = read_back(evidence, last_ns.saturating_add(1), &mut inboxes);
    inboxes.values_mut().for_each(InboxHistory::look_back);
    let mut violations = Violations::default();
    let mut seen_inboxes: BTreeMap<&str, SeenInbox<'_>> = BTreeMap::new();
    for (user, history) in &inboxes {
        seen_inboxes.insert(user, SeenInbox::of(user, history, &mut violations));
    }
    let causes = Causes::of(&seen_inboxes, evidence);
    for (user, seen_inbox) in &seen_inboxes {
        causes.examine(user, seen_inbox, evidence, &mut violations);
    }
    let due = match evidence.whole {
        true => missing::look_for(evidence, &inboxes, nodes, &causes, &mut violations),
        false => Count::default(),
    };
    let notices: usize = seen_inboxes.values().map(SeenInbox::len).sum();
    let replies = match reads {
        0 => String::new(),
        _ => format!("{} by {} and ", counted(reads as u64, "inbox read"), counted(users as u64, "user")),
    };
    let mut effort = format!(
        "{} from {replies}the final state of {}; checked the delivery of {}",
        counted(notices as u64, "notice"),
        counted(nodes as u64, "node"),
        counted(due.due, "change"),
    );
    if due.given_way > 0 {
        effort += &format!(", and {} of them may have been displaced", thousands(due.given_way));
    }
    if due.skipped > 0 {
        effort += &format!(
            "; {} more were not looked for, because it is unknown what else their readers were shown",
            thousands(due.skipped)
        );
    }
    if evidence.history.exchanges.named.one_in() > 1 {
        effort +=
            &format!("; one reply in {} was checked", thousands(evidence.history.exchanges.named.one_in()));
    }
    let unread = (nodes == 0).then(|| NOT_READ_BACK.to_owned());
    let unseen = evidence.cut_off().or_else(|| evidence.blind_spot()).or(unread);
    Examined { result: violations.conclude(unseen), operations: notices as u64, effort: Some(effort) }
}

/// Adds the final inboxes of the nodes as complete replies, without duplicates. Returns the number of nodes.
fn read_back<'a>(
    evidence: &Evidence<'a>,
    at_ns: i64,
    inboxes: &mut BTreeMap<&'a str, InboxHistory<'a>>,
) -> usize {
    let applied = evidence.answered().iter().map(|node| node.applied).max();
    let nodes = evidence.answered().iter().filter(|node| Some(node.applied) == applied);
    let nodes: Vec<_> = nodes.filter_map(|node| Some((node.node, node.social.as_ref()?))).collect();
    for (_, social) in &nodes {
        for inbox in &social.inboxes {
            inboxes.entry(&inbox.user).or_default().dropped |= inbox.dropped;
        }
    }
    for (node, social) in &nodes {
        let held: BTreeMap<&str, &[(u64, Notice)]> =
            social.inboxes.iter().map(|inbox| (inbox.user.as_str(), inbox.notices.as_slice())).collect();
        for (user, history) in inboxes.iter_mut() {
            let notices = held.get(user).copied().unwrap_or_default();
            let of_nodes =
                history.reads.iter().rev().take_while(|read| matches!(read.source, Source::Node(_)));
            if !of_nodes.map(|read| read.notices).any(|other| other == notices) {
                let span = Span { sent_ns: at_ns, done_ns: at_ns };
                history.reads.push(Read { source: Source::Node(*node), span, notices, whole: true });
            }
        }
    }
    nodes.len()
}

/// The subject of a notice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Subject<'a> {
    /// The reader's views of an image.
    Views(ImageId),
    /// A user's request for views of an image.
    Request(ImageId, &'a str),
    /// A user's request to join a group.
    Join(&'a str, &'a str),
    /// The reader's role in a group.
    Part(&'a str),
    /// The group's views of an image.
    GroupViews(ImageId, &'a str),
}

impl<'a> Subject<'a> {
    fn of(notice: &'a Notice) -> Self {
        match notice {
            Notice::Requested { image, user, .. } => Self::Request(*image, user.as_str()),
            Notice::Granted { image, .. }
            | Notice::Refused { image, .. }
            | Notice::Withdrawn { image, .. } => Self::Views(*image),
            Notice::JoinRequested { group, user } => Self::Join(group.as_str(), user.as_str()),
            Notice::Joined { group }
            | Notice::JoinRefused { group }
            | Notice::Removed { group }
            | Notice::NowAdmin { group } => Self::Part(group.as_str()),
            Notice::GrantedToGroup { image, group, .. } => Self::GroupViews(*image, group.as_str()),
        }
    }
}

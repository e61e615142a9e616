//! Notices that were never shown, or that disappeared before anybody had read them.

use std::collections::BTreeMap;

use loadgen_record::read::{Call, escape::line, hash::HashMap};
use veil_directory::Notice;

use super::{
    InboxHistory, Read, Source, Subject,
    cause::Causes,
    crowd::Crowd,
    due::{self, Due},
    seen::words,
};
use crate::check::{
    Evidence, Violations,
    spans::{Span, Spans},
};

/// How many notices users should have been shown.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Count {
    pub due: u64,
    /// How many of them were not shown, but may have been dropped because the inbox was full.
    pub given_way: u64,
    /// How many more were not checked, because it is unknown what else their readers were shown, or what was dropped.
    pub skipped: u64,
}

/// A notice that a user should have been shown, but was not.
struct Missed<'a> {
    user: &'a str,
    /// The sender, or an empty string.
    sender: &'a str,
    words: String,
}

/// What a user was shown, and when.
struct Inbox<'a> {
    /// The notices, sorted by subject.
    told: Vec<Delivered<'a>>,
    /// The complete replies in the order of their requests, each with the earliest end of it and of all later ones.
    whole: Vec<(i64, (i64, Source))>,
}

/// A notice that a user was shown.
struct Delivered<'a> {
    subject: Subject<'a>,
    /// The latest time at which the reported event can have happened.
    latest_ns: i64,
    /// When the first reply that contained the notice was requested.
    sent_ns: i64,
}

/// Operations that remove an unread notice from an inbox, because they answer or withdraw the request that it reports.
struct Settled<'a>(HashMap<Subject<'a>, Spans>);

/// Looks for notices that users should have been shown, but were not. `nodes` is the number of nodes whose inboxes were
/// read at the end. `causes` are the possible causes of the notices that were shown.
pub(super) fn look_for<'a>(
    evidence: &Evidence<'a>,
    inboxes: &BTreeMap<&'a str, InboxHistory<'a>>,
    nodes: usize,
    causes: &Causes<'a>,
    violations: &mut Violations,
) -> Count {
    let mut count = Count::default();
    let readable =
        || inboxes.iter().filter(|(_, history)| !history.dropped && has_read_what_was_acknowledged(history));
    let shown = readable().map(|(user, history)| {
        (*user, Inbox::of(history, |notice| causes.latest_ns(notice, user, evidence)))
    });
    let shown: HashMap<&str, Inbox<'_>> = shown.collect();
    let settled = Settled::of(evidence);
    let mut missed = Vec::new();
    for due in due::all(evidence) {
        let reply = match (shown.get(due.user), inboxes.contains_key(due.user)) {
            (Some(inbox), _) => inbox.misses(&due),
            // The user has never looked, and the inbox was empty at the end.
            (None, false) if nodes > 0 => {
                evidence.answered().first().map(|node| (i64::MAX, Source::Node(node.node)))
            }
            _ => {
                count.skipped += 1;
                continue;
            }
        };
        count.due += 1;
        let reply = reply.filter(|(done_ns, _)| !settled.may_touch(due.subject, due.span.sent_ns, *done_ns));
        missed.extend(reply.map(|(_, source)| Missed {
            user: due.user,
            sender: due.sender,
            words: due.words(source),
        }));
    }
    for (user, history) in readable() {
        missed.extend(gone(user, history, evidence, &settled));
    }
    if missed.is_empty() {
        return count;
    }
    let crowd = Crowd::of(evidence, &missed.iter().map(|missed| missed.user).collect());
    for Missed { user, sender, words } in missed {
        match crowd.may_drop(user, sender) {
            true => count.given_way += 1,
            false => violations.add(|| words),
        }
    }
    count
}

impl Due<'_> {
    fn words(&self, source: Source) -> String {
        let about = match self.subject {
            Subject::Views(image) | Subject::GroupViews(image, _) => format!("of image {image}"),
            Subject::Request(image, user) => format!("by {} for image {image}", line(user)),
            Subject::Part(group) | Subject::Join(group, _) => format!("({})", line(group)),
        };
        format!(
            "{} was never told of {} {about} (operation {}): it is not in what {} shows, or earlier",
            line(self.user),
            self.what,
            self.op,
            source.words()
        )
    }
}

impl<'a> Inbox<'a> {
    /// `latest_ns` returns the latest time at which the event of a notice can have happened.
    fn of(history: &InboxHistory<'a>, latest_ns: impl Fn(&'a Notice) -> i64) -> Self {
        let mut shown: Vec<(Subject<'a>, u64, &'a Notice, Span)> = Vec::new();
        for Read { span, notices, .. } in history.reads.iter().copied() {
            shown.extend(notices.iter().map(|(number, notice)| (Subject::of(notice), *number, notice, span)));
        }
        // A reply repeats what was not acknowledged. The sort is stable, so the first time that a notice was shown stays first.
        shown.sort_by_key(|(subject, number, ..)| (*subject, *number));
        let each = shown.chunk_by(|one, other| (one.0, one.1) == (other.0, other.1));
        let told = each.map(|times| {
            let (subject, _, notice, _) = times[0];
            let unseen = Delivered { subject, latest_ns: latest_ns(notice), sent_ns: i64::MAX };
            times.iter().fold(unseen, |told, (.., span)| Delivered {
                subject,
                latest_ns: told.latest_ns.min(span.done_ns),
                sent_ns: told.sent_ns.min(span.sent_ns),
            })
        });
        let whole = history.reads.iter().filter(|read| read.whole);
        let mut whole: Vec<_> =
            whole.map(|read| (read.span.sent_ns, (read.span.done_ns, read.source))).collect();
        whole.sort_by_key(|(sent_ns, _)| *sent_ns);
        for at in (1..whole.len()).rev() {
            if whole[at].1.0 < whole[at - 1].1.0 {
                whole[at - 1].1 = whole[at].1;
            }
        }
        Self { told: told.collect(), whole }
    }

    /// The reply that should have contained a notice, if neither it nor an earlier one did: its end and its source.
    /// Notices about earlier events do not count.
    fn misses(&self, due: &Due<'_>) -> Option<(i64, Source)> {
        let later = self.whole.partition_point(|(sent_ns, _)| *sent_ns <= due.span.done_ns);
        let (_, (done_ns, source)) = *self.whole.get(later)?;
        let first = self.told.partition_point(|told| told.subject < due.subject);
        let told = self.told[first..].iter().take_while(|told| told.subject == due.subject);
        let mut told = told.filter(|told| told.latest_ns >= due.span.sent_ns);
        (!told.any(|told| told.sent_ns <= done_ns)).then_some((done_ns, source))
    }
}

impl<'a> Settled<'a> {
    fn of(evidence: &Evidence<'a>) -> Self {
        let mut settled: HashMap<Subject<'_>, Vec<Span>> = HashMap::default();
        for exchange in evidence.history.exchanges.iter() {
            let Some(span) = Span::of(&exchange) else { continue };
            let subject = match exchange.call {
                Call::AnswerRequest { image, user, .. } | Call::Grant { image, viewer: user, .. } => {
                    Subject::Request(image, user)
                }
                Call::AnswerJoin { group, user, .. } | Call::LeaveGroup { user, group } => {
                    Subject::Join(group, user)
                }
                _ => continue,
            };
            settled.entry(subject).or_default().push(span);
        }
        Self(settled.into_iter().map(|(subject, spans)| (subject, Spans::of(spans))).collect())
    }

    /// Whether a request may have been settled between two times.
    fn may_touch(&self, subject: Subject<'_>, from_ns: i64, to_ns: i64) -> bool {
        self.0.get(&subject).is_some_and(|spans| spans.may_touch(from_ns, to_ns))
    }
}

/// Notices that disappeared from an inbox, although nobody can have read them and no later notice has replaced them.
fn gone<'a>(
    user: &'a str,
    history: &InboxHistory<'a>,
    evidence: &Evidence<'a>,
    settled: &Settled<'a>,
) -> Vec<Missed<'a>> {
    let mut by_end: Vec<&Read<'_>> = history.reads.iter().collect();
    by_end.sort_by_key(|read| read.span.done_ns);
    let mut acknowledged: Vec<(i64, u64)> =
        history.acknowledged.iter().map(|one| (one.span.sent_ns, one.upto)).collect();
    acknowledged.sort_unstable();
    let mut most = 0;
    for (_, upto) in &mut acknowledged {
        most = most.max(*upto);
        *upto = most;
    }
    let mut gone = Vec::new();
    for later in history.reads.iter().filter(|read| read.whole) {
        let before = by_end.partition_point(|read| read.span.done_ns < later.span.sent_ns);
        let Some(earlier) = before.checked_sub(1).map(|last| by_end[last]) else { continue };
        let begun = acknowledged.partition_point(|(sent_ns, _)| *sent_ns <= later.span.done_ns);
        let upto = begun.checked_sub(1).map_or(0, |last| acknowledged[last].1);
        let is_there = |number: u64| later.notices.binary_search_by_key(&number, |(other, _)| *other).is_ok();
        for (number, notice) in
            earlier.notices.iter().filter(|(number, _)| *number > upto && !is_there(*number))
        {
            let subject = Subject::of(notice);
            let is_replaced = later.notices.iter().any(|(_, other)| Subject::of(other) == subject);
            let may_give_way = match subject {
                Subject::Request(..) => evidence.histories().is_crowded(user),
                Subject::Join(group, _) => {
                    !evidence.histories().is_steady(group) || evidence.histories().is_overrun(group)
                }
                Subject::Views(_) | Subject::Part(_) | Subject::GroupViews(..) => false,
            };
            let (from_ns, to_ns) = (earlier.span.sent_ns, later.span.done_ns);
            if is_replaced || may_give_way || settled.may_touch(subject, from_ns, to_ns) {
                continue;
            }
            gone.push(Missed {
                user,
                sender: notice.sender().map_or("", |sender| sender.as_str()),
                words: format!(
                    "the inbox of {}: notice {number}, {}, was there ({}) and is gone ({}), although nobody has acknowledged it",
                    line(user),
                    words(notice),
                    earlier.source.words(),
                    later.source.words()
                ),
            });
        }
    }
    gone
}

/// Whether everything that a user has acknowledged had been shown to them, as far as the history tells.
fn has_read_what_was_acknowledged(history: &InboxHistory<'_>) -> bool {
    history.acknowledged.iter().all(|one| one.upto <= one.shown)
}

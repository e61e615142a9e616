//! All notices that were ever shown from one inbox, by number, and errors that single replies show.

use std::collections::{BTreeMap, BTreeSet};

use loadgen_record::read::escape::line;
use veil_directory::Notice;

use super::{InboxHistory, Read, Source};
use crate::check::{Violations, spans::Span};

/// The notices that were shown of one inbox.
#[derive(Debug, Default)]
pub(super) struct SeenInbox<'a> {
    pub notices: BTreeMap<u64, SeenNotice<'a>>,
}

/// A notice, and the first reply that showed it.
#[derive(Debug, Clone, Copy)]
pub(super) struct SeenNotice<'a> {
    pub notice: &'a Notice,
    pub source: Source,
    pub span: Span,
}

impl<'a> SeenInbox<'a> {
    /// Examines everything that was shown to a user.
    pub(super) fn of(user: &str, history: &InboxHistory<'a>, violations: &mut Violations) -> Self {
        let mut seen_inbox = Self::default();
        for read in &history.reads {
            seen_inbox.put(user, read, violations);
        }
        seen_inbox.look_for_read(user, history, violations);
        seen_inbox.look_for_late(user, history, violations);
        seen_inbox
    }

    pub(super) fn len(&self) -> usize {
        self.notices.len()
    }

    fn put(&mut self, user: &str, read: &Read<'a>, violations: &mut Violations) {
        let Read { source, span, notices, .. } = *read;
        if let Some(two) = notices.windows(2).find(|two| two[0].0 >= two[1].0) {
            violations.add(|| {
                format!(
                    "the inbox of {}: notice {} comes before notice {} ({})",
                    line(user),
                    two[0].0,
                    two[1].0,
                    source.words()
                )
            });
        }
        for (number, notice) in notices {
            let shown = self.notices.entry(*number).or_insert(SeenNotice { notice, source, span });
            if shown.notice != notice {
                violations.add(|| {
                    format!(
                        "the inbox of {}: notice {number} was {} ({}), and is {} ({})",
                        line(user),
                        words(shown.notice),
                        shown.source.words(),
                        words(notice),
                        source.words()
                    )
                });
            }
            if span.done_ns < shown.span.done_ns {
                *shown = SeenNotice { notice, source, span };
            }
        }
    }

    /// Finds notices that are shown although they had been acknowledged: a reader had already acknowledged everything
    /// up to a later
    /// notice. Either the notice is shown again, or it was inserted before others that are older.
    fn look_for_read(&self, user: &str, history: &InboxHistory<'a>, violations: &mut Violations) {
        let mut acknowledged: Vec<_> =
            history.acknowledged.iter().filter(|one| one.span.is_certain()).collect();
        acknowledged.sort_unstable_by_key(|one| one.span.done_ns);
        let mut reads: Vec<_> = history.reads.iter().collect();
        reads.sort_by_key(|read| read.span.sent_ns);
        // Later notices cannot have been acknowledged.
        let upto = |one: &super::Acknowledged| one.upto.min(one.shown);
        let (mut next, mut last) = (0, None::<&super::Acknowledged>);
        for read in reads {
            while let Some(one) = acknowledged.get(next).filter(|one| one.span.done_ns < read.span.sent_ns) {
                if last.is_none_or(|last| upto(last) < upto(one)) {
                    last = Some(one);
                }
                next += 1;
            }
            let (Some(last), Some((number, notice))) = (last, read.notices.first()) else { continue };
            if *number <= upto(last) {
                let first = self.notices.get(number);
                let was_there = first.is_some_and(|first| first.span.done_ns < last.span.sent_ns);
                violations.add(|| {
                    format!(
                        "the inbox of {}: notice {number}, {}, is shown {} ({}) although everything up to {} was acknowledged \
                         before (operation {})",
                        line(user),
                        words(notice),
                        if was_there { "again" } else { "for the first time" },
                        read.source.words(),
                        last.upto,
                        last.op
                    )
                });
            }
        }
    }

    /// Finds notices that were inserted before older ones. New notices come last.
    fn look_for_late(&self, user: &str, history: &InboxHistory<'a>, violations: &mut Violations) {
        let mut by_end: Vec<_> = history.reads.iter().filter(|read| !read.notices.is_empty()).collect();
        by_end.sort_by_key(|read| read.span.done_ns);
        let mut accused = BTreeSet::new();
        for read in &history.reads {
            let before = by_end.partition_point(|other| other.span.done_ns < read.span.sent_ns);
            let Some(earlier) = before.checked_sub(1).map(|last| by_end[last]) else { continue };
            let Some((last, _)) = earlier.notices.last() else { continue };
            let was_there =
                |number: &u64| earlier.notices.binary_search_by_key(number, |(other, _)| *other).is_ok();
            // Notices that are shown again are judged separately.
            let is_new = |number: &u64| {
                self.notices.get(number).is_some_and(|first| first.span.sent_ns > earlier.span.done_ns)
            };
            for (number, notice) in read.notices.iter().take_while(|(number, _)| number < last) {
                if !was_there(number) && is_new(number) && accused.insert(*number) {
                    violations.add(|| {
                        format!(
                            "the inbox of {}: notice {number}, {}, comes ({}) when notice {last} had been shown already ({})",
                            line(user),
                            words(notice),
                            read.source.words(),
                            earlier.source.words()
                        )
                    });
                }
            }
        }
    }
}

/// A notice in words, for a counter-example.
pub(super) fn words(notice: &Notice) -> String {
    line(&match notice {
        Notice::Requested { image, user, views, .. } => format!("{user} asks for {views} views of {image}"),
        Notice::Granted { image, views_left, .. } => format!("{views_left} views of {image}"),
        Notice::Refused { image, .. } => format!("no views of {image}"),
        Notice::Withdrawn { image, .. } => format!("{image} is withdrawn"),
        Notice::JoinRequested { group, user } => format!("{user} asks to join {group}"),
        Notice::Joined { group } => format!("member of {group}"),
        Notice::JoinRefused { group } => format!("not let into {group}"),
        Notice::Removed { group } => format!("removed from {group}"),
        Notice::NowAdmin { group } => format!("admin of {group}"),
        Notice::GrantedToGroup { image, group, views_left, .. } => {
            format!("{views_left} views of {image} for {group}")
        }
    })
}

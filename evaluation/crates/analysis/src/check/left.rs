//! How many views of an image a user has at least, at some time.

use std::rc::Rc;

use crate::check::spans::{Span, Spans};

/// Maximum number of settings that may have been the last one. If there are more, nothing is said.
const MAX_SETTINGS: usize = 1_000;

/// A call that set the number of views left, or may have.
#[derive(Debug, Clone, Copy)]
struct Setting {
    views: u32,
    span: Span,
}

/// Collects settings and views while the history is read.
#[derive(Debug, Default)]
pub(crate) struct LeftBuilder {
    settings: Vec<Setting>,
    taken: Vec<Span>,
}

impl LeftBuilder {
    pub(crate) fn set(&mut self, views: u32, span: Span) {
        self.settings.push(Setting { views, span });
    }

    pub(crate) fn take(&mut self, span: Span) {
        self.taken.push(span);
    }

    pub(crate) fn finish(self) -> Left {
        Left::of(self.settings, Rc::new(Taken::of(&self.taken)))
    }

    /// The same, if other users also take views from it: `taken` are all of them.
    pub(crate) fn finish_with(self, taken: &Rc<Taken>) -> Left {
        Left::of(self.settings, taken.clone())
    }
}

/// When views were used, or may have been.
#[derive(Debug)]
pub(crate) struct Taken {
    /// When they were requested, in order.
    sent_ns: Vec<i64>,
    /// When they had certainly been used, in order.
    done_ns: Vec<i64>,
}

impl Taken {
    pub(crate) fn of(spans: &[Span]) -> Self {
        let sorted = |time: fn(&Span) -> i64| {
            let mut times: Vec<i64> = spans.iter().map(time).collect();
            times.sort_unstable();
            times
        };
        Self { sent_ns: sorted(|span| span.sent_ns), done_ns: sorted(|span| span.done_ns) }
    }
}

/// The sorted data.
///
/// A setting of `n` views leaves `n` minus the views that were used since then. So each setting counts as `n` plus all
/// views that
/// had certainly been used before it was sent. This number minus all views that were ever requested is the minimum that
/// it leaves.
#[derive(Debug)]
pub(crate) struct Left {
    /// Acknowledged settings with the number that each counts as, in order of sending.
    certain: Vec<(Setting, i64)>,
    /// When they were sent and answered.
    spans: Spans,
    /// Settings of unknown outcome: when each was sent, and the lowest number that any of them up to there counts as.
    unknown: Vec<(i64, i64)>,
    taken: Rc<Taken>,
}

impl Left {
    fn of(mut settings: Vec<Setting>, taken: Rc<Taken>) -> Self {
        settings.sort_unstable_by_key(|setting| setting.span.sent_ns);
        let counts_for = |setting: &Setting| {
            let before = taken.done_ns.partition_point(|done_ns| *done_ns < setting.span.sent_ns);
            i64::from(setting.views) + before as i64
        };
        let counted = settings.into_iter().map(|setting| (setting, counts_for(&setting)));
        let (certain, unknown): (Vec<_>, Vec<_>) =
            counted.partition(|(setting, _)| setting.span.is_certain());
        let spans = Spans::of(certain.iter().map(|(setting, _)| setting.span).collect());
        let least = unknown.iter().scan(i64::MAX, |least, (setting, counts_for)| {
            *least = (*least).min(*counts_for);
            Some((setting.span.sent_ns, *least))
        });
        Self { spans, unknown: least.collect(), certain, taken }
    }

    /// Whether there certainly was a grant at some time.
    pub(crate) fn is_granted(&self, time_ns: i64) -> bool {
        self.spans.last_before(time_ns).is_some()
    }

    /// The minimum number of views left at any moment between two times; `None` if there may have been no grant.
    pub(crate) fn at_least(&self, from_ns: i64, to_ns: i64) -> Option<i64> {
        let last_sent_ns = self.spans.last_before(from_ns)?;
        let begun = self.certain.partition_point(|(setting, _)| setting.span.sent_ns <= to_ns);
        let (mut least, mut looked_at) = (None::<i64>, 0);
        for (at, (setting, counts_for)) in self.certain[..begun].iter().enumerate().rev() {
            // Settings that ended before the last one was sent were overwritten.
            if self.spans.latest_ns(at) < last_sent_ns {
                break;
            }
            if setting.span.done_ns >= last_sent_ns {
                least = Some(least.map_or(*counts_for, |least| least.min(*counts_for)));
            }
            looked_at += 1;
            if looked_at == MAX_SETTINGS {
                return None;
            }
        }
        let unknown = self.unknown.partition_point(|(sent_ns, _)| *sent_ns <= to_ns);
        let unknown = unknown.checked_sub(1).map(|last| self.unknown[last].1);
        let taken = self.taken.sent_ns.partition_point(|sent_ns| *sent_ns <= to_ns) as i64;
        least.into_iter().chain(unknown).min().map(|counts_for| counts_for - taken)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(sent_ns: i64, done_ns: i64) -> Span {
        Span { sent_ns, done_ns }
    }

    #[test]
    fn as_much_is_left_as_nobody_can_have_taken() {
        let mut builder = LeftBuilder::default();
        builder.set(5, span(0, 1));
        builder.take(span(2, 3));
        builder.take(span(4, i64::MAX));
        builder.set(9, span(10, 20));
        builder.take(span(30, 31));
        let left = builder.finish();
        // Before there was a grant; after the first view; after the one that may have been taken, too.
        assert_eq!(left.at_least(0, 1), None);
        assert_eq!(left.at_least(3, 3), Some(4));
        assert_eq!(left.at_least(5, 6), Some(3));
        // While it is set anew, and afterwards, when the unknown one may yet come.
        assert_eq!(left.at_least(15, 16), Some(3));
        assert_eq!(left.at_least(21, 22), Some(8));
        assert_eq!(left.at_least(40, 41), Some(7));
    }

    #[test]
    fn a_setting_that_may_have_happened_may_be_the_last() {
        let mut builder = LeftBuilder::default();
        builder.set(5, span(0, 1));
        builder.set(0, span(4, i64::MAX));
        builder.set(7, span(10, 11));
        let left = builder.finish();
        assert_eq!((left.at_least(2, 3), left.at_least(12, 13)), (Some(5), Some(0)));
        assert!(!left.is_granted(1) && left.is_granted(2));
    }
}

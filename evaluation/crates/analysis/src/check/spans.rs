//! The times at which operations may have taken effect, for checks that compare bounds instead of searching for an
//! order.

use loadgen_record::read::Exchange;

/// An event that happened at some time from `sent_ns` to `done_ns`, or never.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Span {
    pub sent_ns: i64,
    /// `i64::MAX` if the outcome is unknown.
    pub done_ns: i64,
}

impl Span {
    /// When an operation took effect; `None` if it certainly did not.
    pub(crate) fn of(exchange: &Exchange<'_>) -> Option<Self> {
        let done_ns = match exchange.is_done() {
            true => exchange.done_ns.unwrap_or(i64::MAX),
            false if exchange.is_unknown() => i64::MAX,
            false => return None,
        };
        Some(Self { sent_ns: exchange.sent_ns, done_ns })
    }

    /// Whether it has certainly happened.
    pub(crate) fn is_certain(self) -> bool {
        self.done_ns < i64::MAX
    }
}

/// A list of spans that can be searched quickly.
#[derive(Debug, Default)]
pub(crate) struct Spans {
    all: Vec<Span>,
    /// For each span, the latest end of this one and all before it.
    latest_ns: Vec<i64>,
    /// The ends in ascending order, each with the latest start of its span and of all before it.
    ended_ns: Vec<(i64, i64)>,
}

impl Spans {
    pub(crate) fn of(mut all: Vec<Span>) -> Self {
        all.sort_by_key(|span| span.sent_ns);
        let ends = all.iter().scan(i64::MIN, |latest, span| {
            *latest = span.done_ns.max(*latest);
            Some(*latest)
        });
        let latest_ns = ends.collect();
        let mut ended_ns: Vec<_> = all.iter().map(|span| (span.done_ns, span.sent_ns)).collect();
        ended_ns.sort_unstable();
        let mut last_ns = i64::MIN;
        for (_, sent_ns) in &mut ended_ns {
            last_ns = last_ns.max(*sent_ns);
            *sent_ns = last_ns;
        }
        Self { all, latest_ns, ended_ns }
    }

    /// Whether any may have happened between two times.
    pub(crate) fn may_touch(&self, from_ns: i64, to_ns: i64) -> bool {
        let begun = self.all.partition_point(|span| span.sent_ns <= to_ns);
        begun.checked_sub(1).is_some_and(|last| self.latest_ns[last] >= from_ns)
    }

    /// The latest end of the spans up to this index, which are sorted by their start.
    pub(crate) fn latest_ns(&self, at: usize) -> i64 {
        self.latest_ns[at]
    }

    /// The latest start of the spans that certainly ended before a time.
    pub(crate) fn last_before(&self, time_ns: i64) -> Option<i64> {
        let ended = self.ended_ns.partition_point(|(done_ns, _)| *done_ns < time_ns);
        ended.checked_sub(1).map(|last| self.ended_ns[last].1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_may_have_happened_in_some_time_is_found() {
        let span = |sent_ns, done_ns| Span { sent_ns, done_ns };
        let spans = Spans::of(vec![span(50, 60), span(10, 40), span(20, 25)]);
        for (from_ns, to_ns, touches) in
            [(0, 9, false), (0, 10, true), (30, 31, true), (41, 49, false), (41, 50, true), (61, 99, false)]
        {
            assert_eq!(spans.may_touch(from_ns, to_ns), touches, "{from_ns} to {to_ns}");
        }
        assert_eq!((spans.last_before(26), spans.last_before(41)), (Some(20), Some(20)));
        assert_eq!((spans.last_before(25), spans.last_before(61)), (None, Some(50)));
    }
}

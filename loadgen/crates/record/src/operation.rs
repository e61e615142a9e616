//! The times and the outcome of an operation, without its request and answer. There are many, so each is small.

use loadgen_scenario::{OperationId, OutcomeKind};

use crate::table::{Ordered, Row, Rows};

/// One operation. Times are nanoseconds since the first stage began.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Operation {
    /// When it was due.
    pub due_ns: i64,
    offsets: Offsets,
    /// Its entry in the run's table of operations.
    pub kind: OperationId,
    /// How it ended; unknown if no end was recorded, because it may have taken effect.
    pub outcome: OutcomeKind,
}

impl Operation {
    /// An operation with the times at which it was sent and ended, if it was.
    pub fn new(
        kind: impl Into<OperationId>,
        outcome: OutcomeKind,
        due_ns: i64,
        sent_ns: Option<i64>,
        done_ns: Option<i64>,
    ) -> Self {
        Self { due_ns, offsets: Offsets::new(due_ns, sent_ns, done_ns), kind: kind.into(), outcome }
    }

    /// When it was sent; `None` if it was shed.
    #[inline]
    pub fn sent_ns(&self) -> Option<i64> {
        Offsets::at_ns(self.due_ns, self.offsets.sent())
    }

    /// When it ended; `None` if it was shed, or if the run ended first.
    #[inline]
    pub fn done_ns(&self) -> Option<i64> {
        Offsets::at_ns(self.due_ns, self.offsets.done())
    }

    /// The same operation, sent and ended at other times.
    pub fn at(self, sent_ns: Option<i64>, done_ns: Option<i64>) -> Self {
        Self::new(self.kind, self.outcome, self.due_ns, sent_ns, done_ns)
    }

    /// Whether it was part of the preparation, before the first stage.
    #[inline]
    pub fn is_setup(&self) -> bool {
        self.due_ns < 0
    }

    /// When it was due, s.
    #[inline]
    pub fn due_s(&self) -> f64 {
        seconds(self.due_ns)
    }

    /// When it ended, s.
    #[inline]
    pub fn done_s(&self) -> Option<f64> {
        self.done_ns().map(seconds)
    }

    /// How long its user waited, counted from when it was due, even if it was sent later. Only answered operations have
    /// a latency; others are only counted.
    #[inline]
    pub fn latency_ns(&self) -> Option<u64> {
        self.wait_ns().filter(|_| self.outcome == OutcomeKind::Ok)
    }

    /// How long its user waited for an answer, a refusal or the timeout; `None` if no end was recorded.
    #[inline]
    pub fn wait_ns(&self) -> Option<u64> {
        self.done_ns().map(|done| u64::try_from(done - self.due_ns).unwrap_or(0))
    }

    /// How late it was sent; `None` if it was shed.
    #[inline]
    pub fn send_error_ns(&self) -> Option<u64> {
        self.sent_ns().map(|sent| u64::try_from(sent - self.due_ns).unwrap_or(0))
    }
}

impl Row for Operation {
    const SIZE: usize = 24;

    #[inline]
    fn encode(&self, bytes: &mut [u8]) {
        bytes[..8].copy_from_slice(&self.due_ns.to_le_bytes());
        bytes[8..21].copy_from_slice(&self.offsets.0);
        bytes[21..23].copy_from_slice(&self.kind.0.to_le_bytes());
        bytes[23] = self.outcome as u8;
    }

    #[inline]
    fn decode(bytes: &[u8]) -> Self {
        Self {
            due_ns: i64::from_le_bytes(bytes.first_chunk().copied().unwrap_or_default()),
            offsets: Offsets(bytes[8..].first_chunk().copied().unwrap_or_default()),
            kind: OperationId(u16::from_le_bytes([bytes[21], bytes[22]])),
            outcome: OutcomeKind::ALL[usize::from(bytes[23])],
        }
    }
}

impl Ordered for Operation {
    #[inline]
    fn key(&self) -> i64 {
        self.due_ns
    }
}

impl Rows<'_, Operation> {
    /// The number of operations that were due before a time. They must be in that order.
    pub fn due_before(self, at_s: f64) -> usize {
        self.partition_point(|operation| operation.due_s() < at_s)
    }

    /// Those that were due in `[from_s, to_s)`.
    pub fn due_between(self, from_s: f64, to_s: f64) -> Self {
        self.slice(self.due_before(from_s)..self.due_before(to_s))
    }
}

#[inline]
fn seconds(ns: i64) -> f64 {
    ns as f64 / 1e9
}

/// When an operation was sent and when it ended, in nanoseconds after it was due. Each has 52 bits, enough for 26 days.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Offsets([u8; 13]);

impl Offsets {
    const BITS: u32 = 52;
    /// Shifting a word right by this restores the sign.
    const UNUSED: u32 = i64::BITS - Self::BITS;
    const NEVER: i64 = i64::MIN >> Self::UNUSED;

    #[inline]
    fn new(due_ns: i64, sent_ns: Option<i64>, done_ns: Option<i64>) -> Self {
        let [bytes @ .., _, _, _] =
            (Self::bits(due_ns, done_ns) << Self::BITS | Self::bits(due_ns, sent_ns)).to_le_bytes();
        Self(bytes)
    }

    #[inline]
    fn bits(due_ns: i64, at_ns: Option<i64>) -> i128 {
        let offset = at_ns.map_or(Self::NEVER, |at_ns| {
            at_ns.saturating_sub(due_ns).clamp(Self::NEVER + 1, -(Self::NEVER + 1))
        });
        i128::from(offset & ((1 << Self::BITS) - 1))
    }

    #[inline]
    fn sent(&self) -> i64 {
        let [word @ .., _, _, _, _, _] = self.0;
        i64::from_le_bytes(word) << Self::UNUSED >> Self::UNUSED
    }

    #[inline]
    fn done(&self) -> i64 {
        let [_, _, _, _, _, word @ ..] = self.0;
        i64::from_le_bytes(word) >> Self::UNUSED
    }

    #[inline]
    fn at_ns(due_ns: i64, offset: i64) -> Option<i64> {
        (offset != Self::NEVER).then(|| due_ns.saturating_add(offset))
    }
}

#[cfg(test)]
mod tests {
    use loadgen_scenario::OperationKind;

    use super::*;
    use crate::MAX_TIME_NS;

    #[test]
    fn times_come_back_as_they_were_and_take_little_room() {
        for due_ns in [0, -5, MAX_TIME_NS, -MAX_TIME_NS] {
            for at_ns in
                [0, 1, -1, 4_300_000_000, MAX_TIME_NS, -MAX_TIME_NS].map(Some).into_iter().chain([None])
            {
                let operation = Operation::new(
                    OperationKind::View,
                    OutcomeKind::Ok,
                    due_ns,
                    at_ns,
                    at_ns.map(|at| at / 2),
                );
                assert_eq!((operation.sent_ns(), operation.done_ns()), (at_ns, at_ns.map(|at| at / 2)));
                for (kind, outcome) in OperationId::all().zip(OutcomeKind::ALL.into_iter().cycle()) {
                    let operation = Operation { kind, outcome, ..operation };
                    let mut bytes = [0; Operation::SIZE];
                    operation.encode(&mut bytes);
                    assert_eq!(Operation::decode(&bytes), operation);
                }
            }
        }
        assert_eq!(size_of::<Operation>(), 24);
    }
}

//! A chain: a setting of a counter, and the takes and reads that follow it before the next setting.
//!
//! The values order the members of a chain, and nothing else can come between them. So chains can be put in order if none
//! contradicts the times of its own members, and no two must each precede the other (Gibbons and Korach, *Testing shared
//! memories*).

use std::cmp::Reverse;

/// The end of an operation of unknown outcome.
pub(super) const NEVER: i64 = i64::MAX / 4;

/// An operation in a chain. Its times are ranks among all times of the history.
#[derive(Debug, Clone, Copy)]
pub(super) struct Link {
    /// The index of the operation.
    pub place: usize,
    pub begin: i64,
    pub end: i64,
    /// The value that it sets or finds.
    pub value: u32,
    pub takes: bool,
}

/// A position in a chain. Two takes of the same value have the same one.
pub(super) type Position = (Reverse<u32>, usize);

impl Link {
    /// The value after it.
    pub(super) fn leaves(&self) -> u32 {
        self.value.saturating_sub(self.takes.into())
    }

    pub(super) fn position(&self) -> Position {
        (Reverse(self.value), if self.takes { usize::MAX } else { self.place })
    }
}

/// What decides where a chain fits among the others.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Zone {
    /// The chain has begun by the first end of a member,
    pub first_end: i64,
    /// and lasts until the last begin of one.
    pub last_begin: i64,
    /// How badly the order of the members contradicts their times.
    pub disorder: i64,
    /// The number of takes that are missing between the members.
    pub gaps: i64,
}

impl Zone {
    /// The zone of a setting with these members, which are sorted by position; `None` if they find more than it sets.
    pub(super) fn of<'a>(setting: &Link, members: impl IntoIterator<Item = &'a Link>) -> Option<Self> {
        let mut zone = Self { first_end: setting.end, last_begin: setting.begin, disorder: 0, gaps: 0 };
        let (mut value, mut late) = (setting.value, 0);
        for member in members {
            zone.gaps += i64::from(value.checked_sub(member.value)?);
            value = member.leaves();
            late = late.max(zone.last_begin - member.end);
            zone.first_end = zone.first_end.min(member.end);
            zone.last_begin = zone.last_begin.max(member.begin);
        }
        Some(Self { disorder: weight(late), ..zone })
    }

    /// Whether it certainly lasts for some time. Otherwise all of its members can take effect at one moment.
    pub(super) fn lasts(&self) -> bool {
        self.first_end < self.last_begin
    }

    /// How badly each of the two must precede the other; 0 if one can come first.
    pub(super) fn conflict(&self, other: &Self) -> i64 {
        weight((self.last_begin - other.first_end).min(other.last_begin - self.first_end))
    }

    /// Chains without conflicts are in a possible order if they are sorted by this.
    pub(super) fn middle(&self) -> i64 {
        self.first_end + self.last_begin
    }
}

/// The cost of missing a time by so much. It grows slowly, so that one large miss is not spread over many chains.
fn weight(miss: i64) -> i64 {
    if miss > 0 { 2 + miss.isqrt() } else { 0 }
}

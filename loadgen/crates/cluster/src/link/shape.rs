//! The properties of a link, and how several faults combine.

use std::time::Duration;

/// The properties of one direction of a link. Simultaneous faults are counted, so that each one can be healed
/// separately.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Shape {
    /// The number of faults that cut the link silently. While there are any, nothing passes.
    pub cuts: u32,
    /// The number of faults that cut the link with resets. While there are any, nothing passes, and open and new
    /// connections are reset.
    pub resets: u32,
    /// Whether the node at its end is down, and so refuses connections. That is no fault of the link.
    pub is_refused: bool,
    /// The effects of faults that do not cut the link. [`Shape::quality`] combines them.
    pub qualities: Vec<Quality>,
    /// The delay without any fault.
    pub distance: Duration,
}

impl Shape {
    /// Whether a caller learns that the node at the link's end is down. No refusal comes through a silent cut.
    pub fn refuses(&self) -> bool {
        self.is_refused && self.cuts == 0
    }

    /// Whether nothing passes.
    pub fn is_cut(&self) -> bool {
        self.cuts > 0 || self.resets > 0
    }

    /// Whether connections are reset, even if another fault cuts the link silently.
    pub fn is_reset(&self) -> bool {
        self.resets > 0
    }

    /// Whether any fault acts on the link.
    pub fn has_fault(&self) -> bool {
        self.is_cut() || !self.qualities.is_empty()
    }

    /// The longest time that the distance adds to opening a connection: three round trips.
    pub fn opening_delay(&self) -> Duration {
        6 * self.distance
    }

    /// Adds the effects of a fault.
    pub fn worsen(&mut self, by: Quality) {
        self.qualities.push(by);
    }

    /// Removes what a fault has added.
    pub fn restore(&mut self, by: Quality) {
        if let Some(index) = self.qualities.iter().position(|quality| *quality == by) {
            self.qualities.swap_remove(index);
        }
    }

    /// The combined quality, as if data passed through all of them one after the other.
    pub fn quality(&self) -> Quality {
        self.qualities
            .iter()
            .fold(Quality { delay: self.distance, ..Quality::HARMLESS }, |all, one| all.and(one))
    }
}

/// The quality of a line. The default has no effect.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Quality {
    /// How long all data is delayed.
    pub delay: Duration,
    /// The maximum additional delay. It is random for each piece, with a uniform distribution.
    pub jitter: Duration,
    /// The share of pieces that are lost and sent again, which costs [`super::RETRANSMISSION`].
    pub loss: f64,
    /// The share of pieces at which the connection breaks, with a reset to both ends.
    pub resets: f64,
    /// Bytes per second for all connections together; `None` if unlimited.
    pub rate: Option<u64>,
}

impl Quality {
    /// A line without delay, loss or limits.
    pub const HARMLESS: Self =
        Self { delay: Duration::ZERO, jitter: Duration::ZERO, loss: 0.0, resets: 0.0, rate: None };

    pub(super) fn and(self, other: &Self) -> Self {
        let either = |a: f64, b: f64| 1.0 - (1.0 - a) * (1.0 - b);
        Self {
            delay: self.delay + other.delay,
            jitter: self.jitter + other.jitter,
            loss: either(self.loss, other.loss),
            resets: either(self.resets, other.resets),
            rate: self.rate.into_iter().chain(other.rate).min(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn qualities_add_up_and_each_is_taken_back_on_its_own() {
        let slow = Quality { delay: Duration::from_millis(30), rate: Some(1_000), ..Quality::default() };
        let bad = Quality { delay: Duration::from_millis(5), loss: 0.5, rate: Some(500), ..slow };
        let mut shape = Shape::default();
        shape.worsen(slow);
        shape.worsen(bad);
        shape.worsen(bad);
        let all = shape.quality();
        assert_eq!((all.delay, all.loss, all.rate), (Duration::from_millis(40), 0.75, Some(500)));
        shape.restore(bad);
        shape.restore(slow);
        assert_eq!(shape.quality(), bad);
        shape.restore(slow);
        assert_eq!(shape.quality(), bad, "what was never done cannot be taken back");
        shape.restore(bad);
        assert_eq!(shape, Shape::default());
    }

    #[test]
    fn a_link_is_open_when_the_last_cut_is_healed() {
        let mut shape = Shape { cuts: 1, resets: 1, ..Shape::default() };
        assert!(shape.is_cut() && shape.is_reset());
        shape.resets -= 1;
        assert!(shape.is_cut() && !shape.is_reset());
        shape.cuts -= 1;
        assert!(!shape.is_cut());
    }
}

//! Selects a sample of the operations if there is no space for all. It is always the same sample.

/// One in a number of operations, which is a power of two.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Sample {
    halvings: u32,
}

impl Sample {
    /// One in this many is kept; 1 means all.
    pub fn one_in(self) -> u64 {
        1 << self.halvings
    }

    /// Whether an operation is in the sample.
    pub fn keeps(self, op: u64) -> bool {
        // Numbers are consecutive, and the operations behind them may have a period.
        let mixed = op.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        (mixed ^ (mixed >> 32)) & (self.one_in() - 1) == 0
    }

    /// Halves the sample.
    pub(crate) fn thin(&mut self) {
        self.halvings = (self.halvings + 1).min(u64::BITS - 1);
    }
}

//! Counts the work of one command.

/// The maximum number of records that one command touches, except [`Restore`](crate::Restore), which is for
/// operators and limited by [`MAX_WEIGHT`](crate::MAX_WEIGHT). Larger changes take effect at once, and their
/// records are deleted by later commands.
pub const MAX_WORK: u64 = 3_072;

/// The number of records that the last command has touched. It is not part of the state, because nothing depends on it.
#[derive(Debug, Clone, Copy, Default)]
pub struct Work(u64);

impl Work {
    pub fn touch(&mut self, records: usize) {
        self.0 += records as u64;
    }

    pub fn done(self) -> u64 {
        self.0
    }
}

impl PartialEq for Work {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

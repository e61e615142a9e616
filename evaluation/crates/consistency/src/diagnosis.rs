//! What the explanation of an anomaly says, as data.

use crate::Operation;

/// What a checker knows about an [`Anomaly`](crate::Anomaly) besides its name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Diagnosis {
    /// A more exact name, such as `Stale read`.
    pub variant: Option<&'static str>,
    /// The acknowledged write that is gone.
    pub lost_write: Option<LostWrite>,
    /// The operations whose answers are wrong. Empty if several contradict each other, and any may be the wrong one.
    pub wrong_answers: Vec<Operation>,
}

/// One of the operations of an anomaly.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostWrite {
    /// Its [`start_index`](Operation::start_index).
    pub start_index: u64,
    /// Its function.
    pub f: String,
}

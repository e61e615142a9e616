//! The released types that the inner crates have outgrown, and the released functions that mention them. They convert like
//! those of the package `loadgen`.

pub(crate) mod analysis;
pub(crate) mod consistency;
pub(crate) mod gate;
pub(crate) mod report;
pub(crate) mod run;
pub(crate) mod simulate;

//! The released types that the inner crates have outgrown, and the released functions that mention them.
//!
//! Each converts at the boundary, and leaves the work to an inner crate. Nothing here changes, except to follow those.

pub(crate) mod cli;
pub(crate) mod cluster;
pub mod convert;
pub(crate) mod definition;
pub(crate) mod fault;
pub(crate) mod limit;
pub(crate) mod live;
pub(crate) mod record;
pub(crate) mod run;
pub(crate) mod scenario;

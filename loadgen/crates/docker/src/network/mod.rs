//! The network between containers, and its faults.

pub(super) mod filter;
pub(super) mod namespace;
pub(super) mod netem;
pub(super) mod routing;
pub(super) mod subnet;

//! Who leads: when a node stands for election, and when a leader resigns.

pub(super) mod campaign;
pub(super) mod leadership;
pub(super) mod pings;
pub(super) mod tenure;
mod timeouts;

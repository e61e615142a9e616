//! The network between containers, and its faults.

pub(super) mod agent;
mod blackhole;
pub(super) mod early;
pub(super) mod firewall;
pub(crate) mod hosts;
pub(super) mod kernel;
pub(crate) mod probe;
pub(super) mod routing;
pub(super) mod subnet;

//! Faults of a node's process.

mod command;
pub(super) mod kill;
pub(super) mod pause;
pub(super) mod replace;
pub(super) mod restart;
pub(super) mod rolling_update;
pub(super) mod stop;
pub(super) mod throttle;
pub(super) mod upgrade;

//! Containers on other hosts.

pub(super) mod files;
pub(super) mod hosts;
pub(super) mod secure;
pub(super) mod tunnel;
pub(super) mod watchdog;

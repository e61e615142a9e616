//! `[client.timeouts]`: how long a run waits for the answers to its own operations.

use std::time::Duration;

use crate::{
    document::Invalid,
    keys::{format::*, table},
};

table! {
    TimeoutKeys "timeouts" "`[client.timeouts]`" {
        /// for each step before the load: starting clients, `setup`, finding a leader, the first read
        setup: Duration = positive_duration().or("2m");
        /// for one `status`
        status: Duration = positive_duration().or("10s");
        /// for one final read
        final_read: Duration = positive_duration().or("2m");
        /// how long the system gets to recover: final reads, checks, and the steady state after a trial
        convergence: Duration = positive_duration().or("1m");
    }
}

/// The time limits of operations that are not part of the load.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timeouts {
    /// For each step between ready nodes and the load.
    pub setup: Duration,
    /// For one `status`.
    pub status: Duration,
    /// For one final read.
    pub final_read: Duration,
    /// For repeating final reads that fail or differ.
    pub convergence: Duration,
}

impl Timeouts {
    pub(super) fn read(keys: &TimeoutKeys) -> Result<Self, Invalid> {
        Ok(Self {
            setup: keys.setup()?,
            status: keys.status()?,
            final_read: keys.final_read()?,
            convergence: keys.convergence()?,
        })
    }
}

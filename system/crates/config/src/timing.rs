//! Timing and limits of Raft.

use std::time::Duration;

/// Timing and limits of Raft.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// The interval of the leader's heartbeats.
    pub heartbeat: Duration,
    /// The leader's lease. A follower that has heard nothing for this long stands for election when it is its
    /// turn. If it has evidence that the leader is dead, it does not wait.
    pub lease: Duration,
    /// A snapshot is made after this many log entries.
    pub snapshot_every: u64,
    /// The log keeps up to this many entries for members that lack them. A member that lacks more gets a
    /// snapshot.
    pub keep_entries: u64,
    /// The same limit in bytes. A snapshot is made when the entries since the last one take a quarter of it.
    pub keep_bytes: u64,
    /// If a write to the disk has not finished for this long, a leader transfers the leadership, and other
    /// nodes do not stand for election.
    pub disk_timeout: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(25),
            lease: Duration::from_millis(150),
            // With planted bugs, a run of half a minute should also start nodes from snapshots.
            snapshot_every: if cfg!(feature = "mutants") { 300 } else { 20_000 },
            keep_entries: 2_000_000,
            keep_bytes: 1 << 30,
            disk_timeout: Duration::from_secs(1),
        }
    }
}

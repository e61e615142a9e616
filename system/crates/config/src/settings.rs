//! The sections of the file that have a default.

use std::time::Duration;

use humantime::format_duration;
use serde::{Deserialize, Serialize};
use veil_election::balance::PolicyName;
use veil_wire::limits::Limits;

use crate::ConfigError;

/// Timing and limits of Raft. Durations have a unit: `"30ms"`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct RaftConfig {
    /// The interval of the leader's heartbeats.
    #[serde(with = "duration")]
    pub heartbeat: Duration,
    /// The leader's lease: a follower that has heard nothing for this long considers the leader failed.
    #[serde(with = "duration")]
    pub lease: Duration,
    /// The number of log entries between snapshots. The interval is longer if the state is large.
    pub snapshot_every: u64,
    /// The log keeps up to this many entries for lagging nodes. A node that is further behind gets a
    /// snapshot.
    pub keep_entries: u64,
    /// The same limit in bytes.
    pub keep_bytes: u64,
    /// A leader transfers the leadership if a disk write stalls for this long.
    #[serde(with = "duration")]
    pub disk_timeout: Duration,
}

impl Default for RaftConfig {
    fn default() -> Self {
        let Timing { heartbeat, lease, snapshot_every, keep_entries, keep_bytes, disk_timeout } =
            Timing::default();
        Self { heartbeat, lease, snapshot_every, keep_entries, keep_bytes, disk_timeout }
    }
}

impl RaftConfig {
    /// The minimum of `keep_bytes`: a few segments of the log.
    pub const MIN_KEEP_BYTES: u64 = 64 << 20;

    /// The settings that Raft needs.
    pub fn timing(&self) -> Timing {
        let Self { heartbeat, lease, snapshot_every, keep_entries, keep_bytes, disk_timeout } = *self;
        Timing { heartbeat, lease, snapshot_every, keep_entries, keep_bytes, disk_timeout }
    }

    pub(crate) fn check(&self) -> Result<(), ConfigError> {
        if self.heartbeat < Duration::from_millis(1) || self.heartbeat * 4 > self.lease {
            let expected = "at least 1ms and at most a quarter of raft.lease";
            return Err(ConfigError::value("raft.heartbeat", format_duration(self.heartbeat), expected));
        }
        if self.snapshot_every < 16 {
            return Err(ConfigError::value("raft.snapshot_every", self.snapshot_every, "16 or more"));
        }
        if self.keep_entries < self.snapshot_every {
            let expected = "raft.snapshot_every or more";
            return Err(ConfigError::value("raft.keep_entries", self.keep_entries, expected));
        }
        if self.keep_bytes < Self::MIN_KEEP_BYTES {
            return Err(ConfigError::value("raft.keep_bytes", self.keep_bytes, "67108864 or more"));
        }
        if self.disk_timeout < Duration::from_millis(100) {
            let value = format_duration(self.disk_timeout);
            return Err(ConfigError::value("raft.disk_timeout", value, "100ms or more"));
        }
        Ok(())
    }
}

/// The sealing threads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SealingConfig {
    /// Number of images that are sealed at the same time. The default is one per CPU.
    pub threads: usize,
    /// Number of images that may wait for a thread. Further ones are answered *busy*.
    pub queue: usize,
    /// Whether users may seal images on their own devices. The leader's setting applies.
    pub on_devices: bool,
    /// How a node is chosen to seal an image. The coordinator's setting applies.
    pub policy: PolicyName,
    /// How much longer each image occupies its thread, without using the CPU. For experiments.
    #[serde(with = "duration")]
    pub simulated_work: Duration,
}

impl Default for SealingConfig {
    fn default() -> Self {
        let threads = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        Self {
            threads,
            queue: 64,
            on_devices: true,
            policy: PolicyName::default(),
            simulated_work: Duration::ZERO,
        }
    }
}

impl SealingConfig {
    /// The maximum of `simulated_work`.
    pub const MAX_SIMULATED_WORK: Duration = veil_types::settings::MAX_ADDED_DELAY;

    pub(crate) fn check(&self) -> Result<(), ConfigError> {
        if !(1..=1024).contains(&self.threads) {
            return Err(ConfigError::value("sealing.threads", self.threads, "1 to 1024"));
        }
        if !(1..=65_536).contains(&self.queue) {
            return Err(ConfigError::value("sealing.queue", self.queue, "1 to 65536"));
        }
        if self.simulated_work > Self::MAX_SIMULATED_WORK {
            let value = format_duration(self.simulated_work);
            return Err(ConfigError::value("sealing.simulated_work", value, "at most 10s"));
        }
        Ok(())
    }
}

/// Limits for clients, in total and per address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LimitsConfig {
    /// Maximum number of open connections.
    pub connections: usize,
    /// The same for one address.
    pub connections_per_address: usize,
    /// Maximum memory for requests and answers in flight, MiB.
    pub memory_mib: usize,
    /// The same for one address.
    pub memory_per_address_mib: usize,
    /// Maximum number of registrations per minute; 0 means no limit. Operators are not limited.
    pub registrations_per_minute: u32,
    /// The same for one address.
    pub registrations_per_minute_per_address: u32,
}

impl Default for LimitsConfig {
    fn default() -> Self {
        let Limits { connections, connections_per_address, memory, memory_per_address, .. } =
            Limits::default();
        Self {
            connections,
            connections_per_address,
            memory_mib: memory >> 20,
            memory_per_address_mib: memory_per_address >> 20,
            registrations_per_minute: 1_200,
            registrations_per_minute_per_address: 60,
        }
    }
}

impl LimitsConfig {
    /// The minimum memory for an address: enough to seal the largest original.
    const MIN_MEMORY_MIB: usize = 96;

    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// The limits of the client port.
    pub fn of_clients(&self) -> Limits {
        Limits {
            connections: self.connections,
            connections_per_address: self.connections_per_address,
            memory: self.memory_mib << 20,
            memory_per_address: self.memory_per_address_mib << 20,
            ..Limits::default()
        }
    }

    pub(crate) fn check(&self) -> Result<(), ConfigError> {
        let between = |field, value: usize, least: usize, most: usize, expected| match (least..=most)
            .contains(&value)
        {
            true => Ok(()),
            false => Err(ConfigError::value(field, value, expected)),
        };
        let (connections, memory) = (self.connections, self.memory_mib);
        between("limits.connections", connections, 16, 1_000_000, "16 to 1000000")?;
        let expected = "16 or more, and no more than limits.connections";
        between("limits.connections_per_address", self.connections_per_address, 16, connections, expected)?;
        between("limits.memory_mib", memory, Self::MIN_MEMORY_MIB, 1 << 20, "96 to 1048576")?;
        let expected = "96 or more, and no more than limits.memory_mib";
        let of_address = self.memory_per_address_mib;
        between("limits.memory_per_address_mib", of_address, Self::MIN_MEMORY_MIB, memory, expected)
    }
}

/// Artificial delays for experiments.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ExperimentConfig {
    /// Delays every fsync by this much.
    #[serde(with = "duration")]
    pub sync_delay: Duration,
}

impl ExperimentConfig {
    /// The maximum of `sync_delay`.
    pub const MAX_SYNC_DELAY: Duration = veil_types::settings::MAX_ADDED_DELAY;

    pub(crate) fn is_nothing(&self) -> bool {
        *self == Self::default()
    }

    pub(crate) fn check(&self) -> Result<(), ConfigError> {
        if self.sync_delay > Self::MAX_SYNC_DELAY {
            let value = format_duration(self.sync_delay);
            return Err(ConfigError::value("experiment.sync_delay", value, "at most 10s"));
        }
        Ok(())
    }
}

/// Reads and writes durations as text with a unit.
pub(crate) mod duration {
    use std::time::Duration;

    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub fn serialize<S: Serializer>(duration: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&humantime::format_duration(*duration))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
        let text = String::deserialize(deserializer)?;
        veil_types::text::quantity::duration(&text)
            .filter(|duration| *duration < Duration::MAX)
            .ok_or_else(|| D::Error::custom(format!("{text:?} is not a duration such as \"30ms\"")))
    }
}

/// Timing and limits of Raft.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// The interval of the leader's heartbeats.
    pub heartbeat: Duration,
    /// The leader's lease. A follower that has heard nothing for this long stands for election when it is its
    /// turn. If it has evidence that the leader is dead, it does not wait.
    pub lease: Duration,
    /// The number of log entries between snapshots. The interval is longer if the state is large.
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

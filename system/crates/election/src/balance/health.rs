//! Measurements of a node's load, and the health score.

use serde::{Deserialize, Serialize};

/// A measurement of a node's load.
#[derive(Debug, Clone, Copy, PartialEq, Default, Serialize, Deserialize)]
pub struct HealthSample {
    /// Processor time of the node's process, in percent of one core.
    pub cpu_percent: f32,
    /// Resident memory of the node's process, bytes.
    pub memory_bytes: u64,
    /// Number of images being sealed.
    pub active: u32,
    /// Number of images in the queue.
    pub queued: u32,
    /// Number of sealing threads.
    pub workers: u32,
    /// How long recent seals took, including the time in the queue: a moving average in milliseconds.
    pub latency_ms: f32,
    /// Processor time of all processes on the machine, or in the container if that has a limit, in percent of what they may use.
    pub machine_cpu_percent: f32,
    /// Memory that is in use on the machine, or in the container if that has a limit, in percent.
    pub machine_memory_percent: f32,
    /// Number of open connections of clients, and of other nodes that ask as clients do.
    pub connections: u32,
}

impl HealthSample {
    /// The health score; lower is healthier. It is roughly the time in milliseconds until a new seal would be
    /// done, plus one for each percent of a core that the process uses.
    pub fn score(&self) -> f32 {
        self.latency() * (1.0 + self.each_thread(self.active + self.queued)) + self.cpu_percent
    }

    /// How many milliseconds a seal takes. A node that has not sealed anything yet is assumed to be fast.
    pub(super) fn latency(&self) -> f32 {
        self.latency_ms.max(1.0)
    }

    /// This many tasks, divided by the number of sealing threads.
    pub(super) fn each_thread(&self, tasks: u32) -> f32 {
        tasks as f32 / self.workers.max(1) as f32
    }
}

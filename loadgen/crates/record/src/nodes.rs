//! `nodes.csv`: measurements of each node, once per second.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::{
    Bounds, RecordError,
    rows::{self, Row},
};

/// A row of the file. A node that does not answer has no row for that second.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct NodeSample {
    /// The time in seconds since the start of the first stage.
    pub at_s: f64,
    /// The id of the node.
    pub node: u64,
    /// The CPU time of the node's process, in percent of one core.
    pub cpu_percent: f32,
    /// The resident memory of the node's process, in bytes.
    pub memory_bytes: u64,
    /// The health score; lower is healthier.
    pub health_score: f32,
    /// The number of sealing tasks in progress.
    pub tasks_active: u32,
    /// The number of queued sealing tasks.
    pub tasks_queued: u32,
    /// The Raft term that the node knows.
    pub term: u64,
    /// The leader that the node knows.
    pub leader: Option<u64>,
    /// The last log index that the node has applied.
    pub applied: u64,
    /// The number of sealing threads. Runs of earlier versions lack it.
    #[serde(default)]
    pub seal_threads: Option<u32>,
    /// The moving average of how long seals took, including the time in the queue, in milliseconds. Runs of earlier versions
    /// lack it.
    #[serde(default)]
    pub seal_latency_ms: Option<f32>,
    /// The number of coordinators' elections that the node has won since it was started. Runs of earlier versions lack this and
    /// the next two columns if the leader coordinated.
    #[serde(default)]
    pub elections_won: Option<u64>,
    /// The number of messages that it has sent for such elections since then, without heartbeats.
    #[serde(default)]
    pub election_messages: Option<u64>,
    /// The size of these messages, in bytes.
    #[serde(default)]
    pub election_bytes: Option<u64>,
    /// The CPU time in use on the node's machine, or in its container if that has a limit, in percent. Runs of earlier
    /// versions lack this and the following columns.
    #[serde(default)]
    pub machine_cpu_percent: Option<f32>,
    /// The memory in use on that machine, or in the node's container if that has a limit, in percent.
    #[serde(default)]
    pub machine_memory_percent: Option<f32>,
    /// The number of open connections of clients.
    #[serde(default)]
    pub connections: Option<u32>,
    /// How long the node took to answer, in milliseconds.
    #[serde(default)]
    pub answer_ms: Option<f32>,
}

impl Row for NodeSample {
    /// Five nodes for two days.
    const MAX_ROWS: usize = 1_000_000;
    const MAX_BYTES: u64 = 256 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.time_s("at_s", self.at_s)?;
        bounds.number("cpu_percent", f64::from(self.cpu_percent), 0.0..=1e6)?;
        bounds.number("health_score", f64::from(self.health_score), -1e12..=1e12)?;
        for (name, value) in [
            ("seal_latency_ms", self.seal_latency_ms),
            ("machine_cpu_percent", self.machine_cpu_percent),
            ("machine_memory_percent", self.machine_memory_percent),
            ("answer_ms", self.answer_ms),
        ] {
            bounds.number(name, f64::from(value.unwrap_or_default()), 0.0..=1e12)?;
        }
        Ok(())
    }
}

/// Writes `nodes.csv`.
///
/// # Errors
/// If the file cannot be written.
pub fn write_node_samples(path: &Path, samples: &[NodeSample]) -> Result<(), RecordError> {
    rows::write(path, samples)
}

/// Reads `nodes.csv`.
///
/// # Errors
/// If the file cannot be read, or a row is malformed or impossible.
pub fn read_node_samples(path: &Path) -> Result<Vec<NodeSample>, RecordError> {
    let samples: Vec<NodeSample> = rows::read(path)?;
    rows::check_nodes(path, "node", samples.iter().map(|sample| sample.node))?;
    rows::check_nodes(path, "leader", samples.iter().filter_map(|sample| sample.leader))?;
    Ok(samples)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_of_earlier_versions_lack_the_last_columns() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("nodes.csv");
        let earlier = "at_s,node,cpu_percent,memory_bytes,health_score,tasks_active,tasks_queued,term,leader,applied\n\
                       1.5,2,4.0,100,41.5,0,0,1,1,545\n";
        std::fs::write(&path, earlier).unwrap();
        let rows = read_node_samples(&path).unwrap();
        assert_eq!((rows.len(), rows[0].applied, rows[0].seal_threads), (1, 545, None));
        write_node_samples(&path, &rows).unwrap();
        assert_eq!(read_node_samples(&path).unwrap(), rows);
    }

    #[test]
    fn more_leaders_than_a_cluster_has_nodes_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("nodes.csv");
        let read = |leaders: u64| {
            let sample = |leader| NodeSample {
                at_s: 1.0,
                node: 1,
                cpu_percent: 0.0,
                memory_bytes: 0,
                health_score: 0.0,
                tasks_active: 0,
                tasks_queued: 0,
                term: 7,
                leader: Some(leader),
                applied: 0,
                seal_threads: Some(2),
                seal_latency_ms: Some(1.5),
                elections_won: None,
                election_messages: None,
                election_bytes: None,
                machine_cpu_percent: None,
                machine_memory_percent: None,
                connections: None,
                answer_ms: None,
            };
            write_node_samples(&path, &(1..=leaders).map(sample).collect::<Vec<_>>()).unwrap();
            read_node_samples(&path).map(|samples| samples.len()).map_err(|error| error.to_string())
        };
        assert_eq!(read(64), Ok(64));
        let refused = read(65).unwrap_err();
        assert!(
            refused.ends_with("number of different values of leader is 65, the limit is 64"),
            "{refused}"
        );
    }
}

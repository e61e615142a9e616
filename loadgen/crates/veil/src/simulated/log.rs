//! The log of a node, with simulated times.

use std::{
    fmt,
    fs::{self, File},
    path::Path,
    sync::Mutex,
};

use loadgen_cluster::{DriverError, error::at_path};
use tracing::Dispatch;
use tracing_subscriber::{
    EnvFilter,
    fmt::{format::Writer, time::FormatTime},
};
use veil_types::NodeId;

use super::simulation::Simulation;
use crate::node_log;

/// Creates the log of a node in the folder of all nodes, and returns its subscriber.
pub(super) fn create(nodes: &Path, node: NodeId, simulation: &Simulation) -> Result<Dispatch, DriverError> {
    let folder = nodes.join(format!("n{node}"));
    fs::create_dir_all(&folder).map_err(at_path(&folder))?;
    let path = folder.join("log.txt");
    let file = File::create(&path).map_err(at_path(&path))?;
    let subscriber = tracing_subscriber::fmt()
        .with_env_filter(EnvFilter::new(node_log::filter()))
        .with_ansi(false)
        .with_timer(SimulatedTime(simulation.clone()))
        .with_writer(Mutex::new(file));
    Ok(subscriber.finish().into())
}

struct SimulatedTime(Simulation);

impl FormatTime for SimulatedTime {
    fn format_time(&self, writer: &mut Writer<'_>) -> fmt::Result {
        write!(writer, "{}", humantime::format_rfc3339_micros(self.0.as_if_real()))
    }
}

//! Keeps containers from the servers of this machine. Even an internal network has an address of the machine, at which
//! every server that listens on all addresses answers.

use std::{fmt, path::Path};

use loadgen_cluster::DriverError;
use parking_lot::Mutex;

use super::agent::Launcher;
use crate::{
    agent::Helper,
    docker::{definition::HOST_NETWORK, engine::Engine, error::failed},
};

/// The [helper](loadgen_sandbox::network::firewall) that holds the rules.
pub(crate) struct Firewall {
    _helper: Mutex<Helper>,
}

impl fmt::Debug for Firewall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Firewall").finish_non_exhaustive()
    }
}

impl Firewall {
    /// Closes these bridge networks of a run.
    pub(crate) async fn close(
        engine: &Engine,
        program: &Path,
        run: &str,
        networks: &[String],
    ) -> Result<Self, DriverError> {
        let mut bridges = Vec::new();
        for name in networks {
            let found = engine.docker.inspect_network(name, None).await;
            let id = found.map_err(failed(format!("inspect the network {name}")))?.id.unwrap_or_default();
            bridges.push(format!("br-{id:.12}"));
        }
        let launcher = Launcher::new(engine, program, run, 0, false).await?;
        let mut helper = launcher.start("firewall", HOST_NETWORK.to_owned()).await?;
        helper.ask::<()>(bridges).await.map_err(|error| {
            DriverError::new(format!(
                "cannot keep the services from the servers of this machine: {error}. That takes a Docker engine on this \
                 machine, and Linux 5.12 or later with nftables. node.egress = true runs the project with open networks"
            ))
        })?;
        Ok(Self { _helper: helper.into() })
    }
}

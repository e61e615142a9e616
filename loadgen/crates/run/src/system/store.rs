//! A built-in external system, which stores Veil's directory: etcd, MariaDB or Galera.

use std::path::Path;

use futures_util::future::LocalBoxFuture;
use loadgen_cluster::DriverError;
use loadgen_record::Readback;

use super::{NodeIds, Nodes, SystemUnderTest, link_needs};
use crate::{RunError, RunOptions, Started, SystemOptions, readback::read_back_store, start_servers};

pub(super) struct StoreSystem {
    nodes: Nodes,
    started: Started,
}

impl SystemUnderTest for StoreSystem {
    async fn start(options: &RunOptions, folder: &Path) -> Result<Self, RunError> {
        let RunOptions { scenario, program, keep_data, .. } = options;
        let started = start_servers(SystemOptions {
            system: scenario.cluster.system,
            nodes: scenario.cluster.nodes,
            links: link_needs(scenario),
            seed: scenario.seed,
            folder: folder.join("nodes"),
            program: program.clone(),
            keep_data: *keep_data,
        });
        let started = started.await?.ok_or_else(|| DriverError::new("the system is not built in"))?;
        Ok(Self { nodes: Nodes::of(started.cluster.clone()), started })
    }

    fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    fn read_back<'a>(&'a self, _: &'a NodeIds) -> LocalBoxFuture<'a, Readback> {
        Box::pin(read_back_store(&*self.started.store, self.started.cluster.members()))
    }
}

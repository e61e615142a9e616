//! A built-in external system, which stores Veil's directory: etcd, MariaDB or Galera.

use std::{path::Path, time::Duration};

use futures_util::future::LocalBoxFuture;
use loadgen_record::Readback;
use loadgen_scenario::BuiltInServer;
use loadgen_workload::systems::Polling;
use tokio::time::Instant;
use veil_client::ClientError;

use super::{NodeIds, Nodes, SystemUnderTest};
use crate::{
    RunError, RunOptions,
    observe::Observer,
    readback::read_back_store,
    start::{Started, driver_options, start_store},
};

pub(super) struct StoreSystem {
    nodes: Nodes,
    started: Started,
    polling: Polling,
    /// For convergence.
    timeout: Duration,
}

impl StoreSystem {
    pub(super) async fn start(
        options: &RunOptions,
        server: BuiltInServer,
        folder: &Path,
    ) -> Result<Self, RunError> {
        let started =
            start_store(server, options.scenario.cluster.nodes, driver_options(options, folder)).await?;
        Ok(Self {
            nodes: Nodes::of(started.cluster.clone()),
            started,
            polling: Polling::of(&options.scenario),
            timeout: options.scenario.load.settle_timeout(),
        })
    }
}

impl SystemUnderTest for StoreSystem {
    fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    fn observe(&self, start: Instant) -> Result<Observer, ClientError> {
        Ok(self.nodes.observe(start, self.polling))
    }

    fn read_back<'a>(&'a self, _: &'a NodeIds) -> LocalBoxFuture<'a, Readback> {
        Box::pin(read_back_store(&*self.started.store, self.started.cluster.members(), self.timeout))
    }
}

//! The implementation of a node's log: Raft or a database. Once the node runs, it does not matter which.

use std::{collections::BTreeMap, sync::Arc};

use tokio::runtime::Handle;
use veil_config::NodeConfig;

use crate::{NodeError, founding::Founding};
#[cfg(feature = "sql")]
use veil_config::ConfigError;
#[cfg(feature = "sql")]
use veil_consensus::sql::{Database, SqlLog};
use veil_consensus::{
    DiskId, ReplicatedLog, Stages,
    raft::{ClusterAnswer, ClusterRequest, Consensus, StartError, Tally},
};
use veil_env::{UnixClock, disk::Disk, network::Network};
use veil_types::{Member, NodeId, shown};
use veil_wire::{
    alarm::Alarms,
    server::{Caller, Service},
};

/// The log of this node. Clones share state.
#[derive(Clone)]
pub(crate) enum Log {
    Raft(Arc<Consensus>),
    #[cfg(feature = "sql")]
    Sql(Arc<SqlLog>),
}

impl Log {
    /// Opens the log that the configuration names. An empty disk gets the number `fresh`. `tally` counts what the elections of
    /// Raft cost.
    pub(crate) async fn open(
        config: &NodeConfig,
        disk: Arc<dyn Disk>,
        network: Arc<dyn Network>,
        fresh: DiskId,
        clock: UnixClock,
        runtime: &Handle,
        tally: Arc<dyn Tally>,
    ) -> Result<Self, NodeError> {
        #[cfg(feature = "sql")]
        if let Some(url) = &config.store {
            let database = Database::at(url).map_err(|error| ConfigError::Store(error.to_string()))?;
            let every = config.raft.snapshot_every;
            return Ok(Self::Sql(SqlLog::new(config.id, database, network, fresh, clock, every)));
        }
        let start = Consensus::start(config.id, config.raft.timing(), disk, network, fresh, clock, tally);
        let started = runtime.spawn(start).await;
        let raft = started.unwrap_or_else(|panic| Err(StartError::Stopped(panic.to_string())))?;
        Ok(Self::Raft(Arc::new(raft)))
    }

    /// Founds a cluster if this node should, and takes part in it until the log has stopped.
    pub(crate) async fn take_part(self, founders: Option<BTreeMap<NodeId, Member>>, founding: Founding) {
        let is_founder = founders.is_some();
        let founders = founders.filter(|_| matches!(founding, Founding::After(_)));
        match self {
            Self::Raft(raft) => {
                if is_founder && raft.is_empty().await {
                    match founding {
                        Founding::After(listening) if listening.is_zero() => {}
                        Founding::After(listening) => tokio::time::sleep(listening).await,
                        Founding::Done(record) => tracing::warn!(
                            "the data folder is empty, and {} says that the cluster was founded before: this node waits \
                             until it is added again. If the whole cluster is lost, restore a backup, or delete that file to \
                             found an empty one",
                            shown(&record)
                        ),
                    }
                }
                raft.take_part(founders).await;
            }
            #[cfg(feature = "sql")]
            Self::Sql(log) => log.take_part(founders.map(|members| members.into_values().collect())).await,
        }
    }

    pub(crate) fn replicated(&self) -> Arc<dyn ReplicatedLog> {
        match self {
            Self::Raft(raft) => raft.clone(),
            #[cfg(feature = "sql")]
            Self::Sql(log) => log.clone(),
        }
    }

    /// The number of the disk; if the log is in a database, that of the process.
    pub(crate) fn disk(&self) -> DiskId {
        match self {
            Self::Raft(raft) => raft.disk(),
            #[cfg(feature = "sql")]
            Self::Sql(log) => log.disk(),
        }
    }

    pub(crate) fn alarms(&self) -> &Alarms {
        match self {
            Self::Raft(raft) => raft.alarms(),
            #[cfg(feature = "sql")]
            Self::Sql(log) => log.alarms(),
        }
    }

    pub(crate) fn stages(&self) -> &Stages {
        match self {
            Self::Raft(raft) => raft.stages(),
            #[cfg(feature = "sql")]
            Self::Sql(log) => log.stages(),
        }
    }
}

/// Answers other nodes.
impl Service for Log {
    type Request = ClusterRequest;
    type Answer = ClusterAnswer;

    async fn answer(self: Arc<Self>, caller: Caller, request: ClusterRequest) -> ClusterAnswer {
        match &*self {
            Self::Raft(raft) => Service::answer(raft.clone(), caller, request).await,
            #[cfg(feature = "sql")]
            Self::Sql(log) => Service::answer(log.clone(), caller, request).await,
        }
    }

    fn gone(&self, caller: &Caller) {
        match self {
            Self::Raft(raft) => Service::gone(&**raft, caller),
            #[cfg(feature = "sql")]
            Self::Sql(log) => Service::gone(&**log, caller),
        }
    }
}

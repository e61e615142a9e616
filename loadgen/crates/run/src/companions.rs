//! Starts the processes of a run that are neither nodes nor load generators: the database with the log, and peers.

use std::{path::Path, sync::Arc};

use loadgen_cluster::{Cluster, access::NodeAccess};
use loadgen_drivers::{PeerOptions, PeerProcesses};
use loadgen_scenario::{Database, Target};

use crate::{RunError, RunOptions, SystemOptions, progress::Step, start_servers};

/// The database in which the nodes keep their log.
#[derive(Default)]
pub(crate) struct LogDatabase {
    /// Its address; `None` if the nodes replicate the log among themselves.
    pub(crate) address: Option<String>,
    /// Its servers, if the run has started them.
    pub(crate) servers: Option<Arc<dyn Cluster>>,
}

/// Starts the servers of the database, if the scenario asks for that.
pub(crate) async fn start_database(options: &RunOptions, folder: &Path) -> Result<LogDatabase, RunError> {
    let RunOptions { scenario, program, keep_data, .. } = options;
    let (system, nodes) = match &scenario.cluster.store {
        Some(database @ Database::Started(system)) => (*system, database.servers()),
        Some(Database::Existing(address)) => {
            return Ok(LogDatabase { address: Some(address.clone()), servers: None });
        }
        None => return Ok(LogDatabase::default()),
    };
    let options = SystemOptions {
        system,
        nodes,
        links: scenario.link_needs(|target| matches!(target, Target::Database(_))),
        seed: scenario.seed,
        folder: folder.join("database"),
        program: program.clone(),
        keep_data: *keep_data,
    };
    let servers = start_servers(options).await?.map(|started| started.cluster);
    let address = servers.as_ref().map(|servers| {
        let all: Vec<_> = servers.members().iter().map(|member| member.client.as_str()).collect();
        format!("mysql://root@{}/veil", all.join(","))
    });
    Ok(LogDatabase { address, servers })
}

/// Starts the processes that serve the peers of simulated users.
pub(crate) async fn start_peers(
    options: &RunOptions,
    folder: &Path,
    nodes: &[String],
    access: &NodeAccess,
) -> Result<PeerProcesses, RunError> {
    let RunOptions { scenario, program, keep_data, .. } = options;
    let _step = Step::begin("starting peers");
    let options = PeerOptions {
        folder: folder.join("peers"),
        program: program.clone(),
        nodes: nodes.to_vec(),
        access,
        links: scenario.link_needs(|target| target == Target::Peer),
        seed: scenario.seed,
        keep_data: *keep_data,
    };
    Ok(PeerProcesses::start(options).await?)
}

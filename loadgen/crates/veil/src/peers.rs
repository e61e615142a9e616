//! The peer processes of a run, which serve its simulated users. Faults can be injected at them as at nodes.

use std::{net::SocketAddr, path::PathBuf, sync::Arc};

use loadgen_cluster::{
    DriverError, MemberKind,
    access::NodeAccess,
    error::at_path,
    spec::{Blueprint, DriverOptions, Incarnation, Layout, NodeSpec, Placement, Ready, Routing},
};
use loadgen_drivers::Processes;
use loadgen_workload::peer::{HostConfig, Libraries};
use rand::RngExt as _;
use veil_env::Entropy;
use veil_types::Member;

use crate::node_log;

/// How many peer processes there are.
const PROCESSES: u64 = 3;
const CONFIG: &str = "peer.json";

/// Starts the peer processes of the nodes with these addresses, and waits until they listen. Also returns where
/// their users keep their images.
///
/// # Errors
/// If a process does not start. All processes that were started are then killed.
pub async fn start_peers(
    options: DriverOptions,
    nodes: Vec<String>,
    access: &NodeAccess,
) -> Result<(Processes, Libraries), DriverError> {
    let peers = Peers { program: options.program.clone(), nodes, access: access.clone() };
    let processes = Processes::start(options, Arc::new(peers)).await?;
    // Load generators may run in another folder.
    let folders = processes.data_folders().map(|data| data.canonicalize().map_err(at_path(data)));
    let libraries = Libraries { folders: folders.collect::<Result<_, _>>()? };
    Ok((processes, libraries))
}

struct Peers {
    program: PathBuf,
    nodes: Vec<String>,
    access: NodeAccess,
}

fn listen_address(placement: &Placement) -> String {
    SocketAddr::new(placement.bind, placement.ports[0].1).to_string()
}

impl Blueprint for Peers {
    fn layout(&self) -> Layout {
        Layout {
            nodes: (0..PROCESSES)
                .map(|index| MemberKind::Peer.number(index))
                .map(|id| (id, vec![("peer".to_owned(), 0)]))
                .collect(),
            routing: Routing::Table,
            is_self_contained: true,
            ..Layout::default()
        }
    }

    fn node(&self, placements: &[Placement], index: usize, _: Incarnation) -> Result<NodeSpec, DriverError> {
        let placement = &placements[index];
        let config = HostConfig {
            listen: listen_address(placement),
            address: self.member(placement).client,
            folder: placement.data.clone().into(),
            nodes: self.nodes.clone(),
            routes: self.access.routes.clone().into_iter().collect(),
            security: self.access.security.clone(),
            secret: Entropy::from_system().draw(|rng| rng.random()),
        };
        let program = self.program.to_string_lossy();
        let command =
            [&*program, "peer", "--config", &format!("{}/{CONFIG}", placement.dir)].map(str::to_owned);
        Ok(NodeSpec {
            env: [(node_log::VARIABLE.to_owned(), node_log::filter())].into(),
            files: vec![(
                CONFIG.to_owned(),
                serde_json::to_string_pretty(&config).map_err(DriverError::new)?,
            )],
            ..NodeSpec::new(vec![command.into()], Ready::Output)
        })
    }

    /// A peer advertises its proxy, if it has one.
    fn member(&self, placement: &Placement) -> Member {
        let proxy = placement.client_routes.first().map(|route| route.via.clone());
        let address = proxy.unwrap_or_else(|| listen_address(placement));
        Member { id: placement.id, client: address.clone(), cluster: address }
    }

    fn access(&self, _: &[Placement]) -> NodeAccess {
        NodeAccess::plain()
    }
}

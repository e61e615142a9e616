//! The `hosts` driver: nodes are containers on several machines, each in the network of its host.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    sync::{Arc, atomic::AtomicBool},
};

use futures_util::future::{join_all, try_join_all};
use loadgen_cluster::{DriverError, Host, StartOptions};
use loadgen_drivers::credentials::Credentials;
use parking_lot::Mutex;
use veil_config::NodeConfig;
use veil_types::{Member, NodeId};

use crate::{
    Boxed, DockerCluster, config,
    container::{CLIENT_PORT, CLUSTER_PORT, Location, Spec},
    engine::Engine,
    error::EngineError,
    files,
    image::{self, NodeImage},
    network::{routing::Routing, subnet::Addresses},
    nodes::{Node, Nodes},
    owner, run_name,
    watchdog::Watchdog,
};

/// The port for a socket that never sends anything.
const ANY_PORT: u16 = 9;

impl DockerCluster {
    /// Distributes nodes evenly over these hosts, starts them and waits until they listen. First, it removes the
    /// remains of this machine's crashed runs.
    ///
    /// # Errors
    /// If an engine does not answer, something cannot be created, or a node does not start. Everything that was created is
    /// then removed.
    pub fn start_on(hosts: &[Host], options: StartOptions) -> Boxed<'_, Self> {
        Box::pin(Self::create_on(hosts, options))
    }

    async fn create_on(hosts: &[Host], options: StartOptions) -> Result<Self, DriverError> {
        let engines = try_join_all(hosts.iter().map(Engine::at)).await?;
        let ([first, others @ ..], [host, ..]) = (&engines[..], hosts) else {
            return Err(EngineError::NoHosts.into());
        };
        let here = address_towards(host.address)?;
        try_join_all(engines.iter().map(owner::sweep)).await?;
        let image = image::ensure(first, &options.program).await?;
        image::send(&image, first, others).await?;
        // Engines may compute different ids for the same image.
        let image = NodeImage { id: image.tag.clone(), ..image };

        let run = run_name(&options.folder);
        let (network, labels) = (format!("veil-{run}"), owner::labels(&run));
        let numbers = 1..=NodeId::from(options.nodes);
        let members: Vec<Member> =
            numbers.zip(hosts.iter().cycle()).map(|(id, host)| member(host, id)).collect();
        let links = Routing::between_hosts(options.links, &members, here, options.seed).await?;
        let ids = members.iter().map(|member| member.id);
        let credentials =
            Arc::new(Credentials::create(&options.folder, ids, options.tls, options.keep_data)?);
        let watching = engines.iter().zip(hosts);
        let watching =
            watching.map(|(engine, host)| Watchdog::start(engine, host, &image, &run, labels.clone()));
        // A watchdog that fails to start is removed. Then the others end, because their connections close.
        let watchdogs = join_all(watching).await.into_iter().collect::<Result<Vec<_>, _>>()?;

        let node = |(member, engine): (&Member, &Engine)| {
            let config = NodeConfig {
                data: files::STORE.into(),
                cluster_key: files::CLUSTER_KEY.into(),
                tls: options.tls.then(files::tls_files),
                ..config(member, &members, &links, &options)
            };
            let spec = Spec {
                name: format!("{network}-n{}", member.id),
                image: image.id.clone(),
                node_image: Arc::new(image.id.clone().into()),
                place: Location::There,
                folder: options.folder.join(format!("n{}", member.id)),
                id: member.id,
                credentials: credentials.clone(),
                limits: options.limits,
                labels: labels.clone(),
            };
            let engine = engine.clone();
            (member.id, Node { engine, spec, config, turn: Arc::default(), network: Default::default() })
        };
        let nodes = members.iter().zip(engines.iter().cycle()).map(node).collect();
        let nodes = Nodes {
            engines,
            image,
            node_images: None,
            network,
            folder: options.folder.clone(),
            addresses: Addresses::Hosts(hosts.iter().map(|host| host.address).collect()),
            labels,
            members,
            nodes,
            generators: Mutex::default(),
            watchdogs,
            links,
            credentials,
            keep_data: options.keep_data,
            ended: AtomicBool::new(false),
        };
        Self::begin(nodes).await
    }
}

/// A node on a host. It has its own ports there.
fn member(host: &Host, id: NodeId) -> Member {
    // Scenarios have 21 nodes at most.
    let number = u16::try_from(id).unwrap_or(1).saturating_sub(1);
    let at = |port: u16| SocketAddr::new(host.address, port.saturating_add(number)).to_string();
    Member { id, client: at(CLIENT_PORT), cluster: at(CLUSTER_PORT) }
}

/// The address of this machine that a host sees, and can answer to.
pub(crate) fn address_towards(host: IpAddr) -> Result<IpAddr, DriverError> {
    let any = match host {
        IpAddr::V4(_) => IpAddr::from(Ipv4Addr::UNSPECIFIED),
        IpAddr::V6(_) => IpAddr::from(Ipv6Addr::UNSPECIFIED),
    };
    let ask = || {
        // Connecting a UDP socket sends nothing.
        let socket = UdpSocket::bind((any, 0))?;
        socket.connect((host, ANY_PORT))?;
        socket.local_addr()
    };
    match ask() {
        Ok(address) => Ok(address.ip()),
        Err(source) => Err(EngineError::NoRoute { host, source }.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_of_one_host_have_ports_of_their_own() {
        let host = |address: &str| Host {
            engine: String::new(),
            certificates: None,
            address: address.parse().unwrap(),
            socket: Host::SOCKET.into(),
        };
        let first = member(&host("10.0.0.2"), 1);
        assert_eq!((&first.client[..], &first.cluster[..]), ("10.0.0.2:7101", "10.0.0.2:7201"));
        let fourth = member(&host("fd00::2"), 4);
        assert_eq!((&fourth.client[..], &fourth.cluster[..]), ("[fd00::2]:7104", "[fd00::2]:7204"));
    }

    #[test]
    fn this_machine_reaches_itself_on_loopback() {
        let loopback = IpAddr::from(Ipv4Addr::LOCALHOST);
        assert_eq!(address_towards(loopback).unwrap(), loopback);
    }
}

//! The links between pods. As between Docker's containers, an agent in each network drops or delays packets.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use futures_util::future::join_all;
use loadgen_cluster::{
    DriverError,
    link::{DirectedLink, Links, OUTSIDE, Traffic},
};
use loadgen_sandbox::network::{
    Counters, Host, Link,
    agent::{Place, Request, Setup},
};
use tokio::sync::Mutex;
use veil_types::NodeId;

use super::error::KubernetesError;
use crate::{
    agent::{self, Agent},
    isolated,
    routes::PROBE_TIMEOUT,
};

pub(super) struct PodLinks {
    pub(super) links: Links,
    hosts: BTreeMap<NodeId, Host>,
    seed: u64,
    /// Locked from reading the links until the agents have their state.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    agents: BTreeMap<NodeId, Agent>,
    addresses: BTreeMap<IpAddr, Host>,
    /// What each agent has last counted. An agent ends with its pod.
    counted: BTreeMap<(NodeId, Link), Counters>,
    /// The same for the agents of earlier pods.
    retired: BTreeMap<Link, Counters>,
}

impl PodLinks {
    pub(super) fn new(members: &[NodeId], seed: u64) -> Result<Self, DriverError> {
        let hosts = agent::hosts(members.iter().copied());
        if !hosts.contains_key(&OUTSIDE) {
            return Err(KubernetesError::Unable("inject network faults among so many pods").into());
        }
        Ok(Self {
            links: Links::between(&Vec::from_iter(hosts.keys().copied())),
            hosts,
            seed,
            state: Mutex::default(),
        })
    }

    /// Takes the agent in a member's new pod.
    pub(super) async fn attach(&self, id: NodeId, address: IpAddr, agent: Agent) -> Result<(), DriverError> {
        let setup = Setup { place: Place::Current, host: self.hosts[&id], seed: self.seed, observed: None };
        agent.call::<Vec<IpAddr>>(setup).await?;
        {
            let State { agents, counted, retired, .. } = &mut *self.state.lock().await;
            for ((_, link), counters) in counted.extract_if(.., |(end, _), _| *end == id) {
                *retired.entry(link).or_default() += counters;
            }
            agents.insert(id, agent);
        }
        self.add_address(id, address).await
    }

    /// Makes an address that of a member, or of the clients.
    pub(super) async fn add_address(&self, id: NodeId, address: IpAddr) -> Result<(), DriverError> {
        self.state.lock().await.addresses.insert(address, self.hosts[&id]);
        self.apply().await
    }

    /// Gives each agent the state of its links.
    pub(super) async fn apply(&self) -> Result<(), DriverError> {
        let State { agents, addresses, .. } = &mut *self.state.lock().await;
        let setting = agents.iter().map(|(id, agent)| {
            let links =
                agent::conditions(*id, &self.hosts, &self.links, |receiver| agents.contains_key(&receiver));
            agent.call::<()>(Request::Set(addresses.clone(), links))
        });
        let results = Vec::from_iter(agents.keys().copied().zip(join_all(setting).await));
        for (id, result) in results {
            // Its pod has gone. The other ends hold a cut, and the probes of a fault show whether that works.
            if agents[&id].has_ended() {
                agents.remove(&id);
            } else {
                result?;
            }
        }
        Ok(())
    }

    /// How long it takes to open a connection along a link; `None` if that fails.
    pub(super) async fn probe(
        &self,
        link: DirectedLink,
        address: SocketAddr,
    ) -> Result<Option<Duration>, DriverError> {
        let Some(agent) = self.state.lock().await.agents.get(&link.0).cloned() else { return Ok(None) };
        let took =
            agent.call(Request::Probe(address, PROBE_TIMEOUT + self.links.shape(link).opening_delay())).await;
        if agent.has_ended() { Ok(None) } else { took }
    }

    pub(super) async fn traffic(&self, (from, to): DirectedLink) -> Option<Traffic> {
        let link = (*self.hosts.get(&from)?, *self.hosts.get(&to)?);
        for end in [from, to] {
            let Some(agent) = self.state.lock().await.agents.get(&end).cloned() else { continue };
            if let Ok([counters]) = agent.call::<[Counters; 1]>(Request::Counters(vec![link])).await {
                self.state.lock().await.counted.insert((end, link), counters);
            }
        }
        let state = self.state.lock().await;
        let mut sum = state.retired.get(&link).copied().unwrap_or_default();
        [from, to]
            .iter()
            .filter_map(|end| state.counted.get(&(*end, link)))
            .for_each(|counters| sum += *counters);
        Some(isolated::traffic(sum))
    }
}

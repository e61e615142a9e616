//! The kernel as the fabric between containers. It passes the packets of disturbed links to an agent in each container's
//! network, which drops or delays them.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
    path::Path,
    sync::{Arc, Weak},
    time::Duration,
};

use crate::{
    agent::{self, Agent, hosts},
    fabric::Fabric,
    isolated,
    routes::PROBE_TIMEOUT,
};
use futures_util::future::{BoxFuture, join_all, try_join_all};
use ipnet::IpNet;
use loadgen_calls::control::{Command, Event};
use loadgen_cluster::{
    CallControl, DriverError, DriverFuture, MemberKind,
    link::{DirectedLink, Links, OUTSIDE, Shape, Traffic},
    spec::{Blueprint, Placement},
};
use loadgen_sandbox::network::{Counters, Host, Link, agent::Request, is_privileged};
use serde::de::IgnoredAny;
use tokio::{
    sync::{Mutex, RwLock},
    task::spawn_blocking,
    time::{Instant, sleep},
};
use veil_types::NodeId;

use super::{
    agent::{Launcher, Target},
    blackhole::Blackhole,
    probe,
};
use crate::docker::container::Container;

/// How long the engine may take to notice that a container has exited.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A container with its addresses in all of its networks. They outlast a restart.
pub(crate) struct Endpoint {
    pub(crate) container: Arc<Container>,
    pub(crate) addresses: Vec<IpAddr>,
}

impl Endpoint {
    /// Its first process, if it runs. While the `known` one exists, the engine is not asked.
    async fn pid(&self, known: Option<i64>) -> Result<Option<i64>, DriverError> {
        if known.is_some_and(|pid| Path::new(&format!("/proc/{pid}")).exists()) {
            return Ok(known);
        }
        self.container.pid().await
    }
}

/// A new agent.
pub(crate) struct Launched {
    pub(super) id: NodeId,
    pub(super) pid: i64,
    pub(super) agent: Agent,
    pub(super) link_local: Vec<IpAddr>,
}

/// The links between containers of this machine.
pub(crate) struct Kernel {
    this: Weak<Self>,
    launcher: Launcher,
    links: Links,
    /// One container for each network namespace. A sidecar shares the faults of the container whose network it uses.
    endpoints: BTreeMap<NodeId, Endpoint>,
    /// What agents call each container, and [`OUTSIDE`].
    hosts: BTreeMap<NodeId, Host>,
    /// Where nodes are known to listen.
    listeners: BTreeMap<NodeId, SocketAddr>,
    subnets: Vec<IpNet>,
    /// Locked from reading the links until the agents have their state.
    state: RwLock<State>,
    /// Held while a container starts during a fault, because at least one end of a link must have an agent.
    starting: Mutex<()>,
}

#[derive(Default)]
struct State {
    /// Whether the cluster has started, and not yet ended.
    is_open: bool,
    /// The agents of the containers that run, with the first process of each container.
    agents: BTreeMap<NodeId, (i64, Agent)>,
    /// These include the link-local addresses that agents have reported, which the engine does not list.
    addresses: BTreeMap<IpAddr, Host>,
    /// What agents had counted when their containers exited.
    retired: BTreeMap<Link, Counters>,
    /// The last calls that they had seen.
    unread: parking_lot::Mutex<Vec<Event>>,
}

impl State {
    fn add(&mut self, Launched { id, pid, agent, link_local }: Launched, hosts: &BTreeMap<NodeId, Host>) {
        self.addresses.extend(link_local.into_iter().map(|address| (address, hosts[&id])));
        self.agents.insert(id, (pid, agent));
    }
}

impl Kernel {
    /// `outside` has the addresses from which clients connect.
    pub(crate) fn new(
        launcher: Launcher,
        launched: Vec<Launched>,
        mut endpoints: Vec<Endpoint>,
        placements: &[Placement],
        subnets: &[String],
        outside: Vec<IpAddr>,
    ) -> Result<Arc<Self>, DriverError> {
        let hosts = hosts(endpoints.iter().map(|endpoint| endpoint.container.id));
        let Some(clients) = hosts.get(&OUTSIDE) else {
            return Err(DriverError::new(format!(
                "network faults work for at most {} containers",
                hosts.len() - 1
            )));
        };
        let mut seen = BTreeSet::new();
        endpoints.retain(|endpoint| endpoint.addresses.first().is_some_and(|first| seen.insert(*first)));
        let mut addresses = BTreeMap::from_iter(outside.into_iter().map(|address| (address, *clients)));
        for endpoint in &endpoints {
            addresses
                .extend(endpoint.addresses.iter().map(|address| (*address, hosts[&endpoint.container.id])));
        }
        let mut state = State { addresses, ..State::default() };
        for early in launched {
            if endpoints.iter().any(|endpoint| endpoint.container.id == early.id) {
                state.add(early, &hosts);
            }
        }
        Ok(Arc::new_cyclic(|this| Self {
            this: this.clone(),
            launcher,
            links: Links::between(&Vec::from_iter(hosts.keys().copied())),
            endpoints: endpoints.into_iter().map(|endpoint| (endpoint.container.id, endpoint)).collect(),
            hosts,
            listeners: placements.iter().map(|placement| (placement.id, probe::address(placement))).collect(),
            subnets: subnets.iter().filter_map(|subnet| subnet.parse().ok()).collect(),
            state: RwLock::new(state),
            starting: Mutex::default(),
        }))
    }

    /// Starts all agents at once, so that no fault has to wait for one.
    pub(crate) async fn open(&self) -> Result<(), DriverError> {
        self.state.write().await.is_open = true;
        self.apply().await
    }

    /// Ends the agents.
    pub(crate) async fn close(&self) {
        *self.state.write().await = State::default();
    }

    /// Starts a container. Its new namespace has no agent at first, so the other ends disturb its links until then.
    pub(crate) async fn start(&self, container: &Container) -> Result<(), DriverError> {
        let Container { id, .. } = container;
        let mut turn = None;
        if self.links_of(*id).any(|link| self.links.shape(link).has_fault()) {
            turn = Some(self.starting.lock().await);
        }
        self.apply().await?;
        let blackholes = self.hide_from_clients(*id).await;
        container.start().await?;
        // The next best thing. It fails if the container has exited already.
        let is_paused = blackholes.is_none() && container.pause().await.is_ok();
        let applied = self.apply().await;
        if is_paused {
            container.resume().await?;
        }
        drop((blackholes, turn));
        applied
    }

    /// Keeps the link from clients cut, if it is: they have no agent. `None` if that is not possible.
    async fn hide_from_clients(&self, id: NodeId) -> Option<Vec<Blackhole>> {
        let Some(endpoint) = self.endpoints.get(&id).filter(|_| self.links.shape((OUTSIDE, id)).is_cut())
        else {
            return Some(Vec::new());
        };
        let addresses = is_privileged().then(|| endpoint.addresses.clone())?;
        spawn_blocking(|| addresses.into_iter().map(|address| Blackhole::open(address).ok()).collect())
            .await
            .ok()?
    }

    /// How long it takes to open a TCP connection from a container along a link of this shape; `None` if it fails.
    pub(crate) async fn connect(
        &self,
        from: NodeId,
        address: SocketAddr,
        shape: &Shape,
    ) -> Result<Option<Duration>, DriverError> {
        self.follow_restarts().await?;
        let Some((_, agent)) = self.state.read().await.agents.get(&from).cloned() else { return Ok(None) };
        agent.call(Request::Probe(address, PROBE_TIMEOUT + shape.opening_delay())).await
    }

    /// Until the load begins, the engine may restart a service by its policy, and the new namespace has no agent.
    async fn follow_restarts(&self) -> Result<(), DriverError> {
        let known =
            BTreeMap::from_iter(self.state.read().await.agents.iter().map(|(id, (pid, _))| (*id, *pid)));
        for (id, endpoint) in &self.endpoints {
            let known = known.get(id).copied();
            if endpoint.pid(known).await? != known {
                return self.apply().await;
            }
        }
        Ok(())
    }

    /// Gives each running container an agent, and each agent the state of its links.
    async fn update(&self) -> Result<(), DriverError> {
        let state = &mut *self.state.write().await;
        if !state.is_open {
            return Ok(());
        }
        let mut launching = Vec::new();
        for (id, endpoint) in &self.endpoints {
            let known = state.agents.get(id).map(|(pid, _)| *pid);
            let pid = endpoint.pid(known).await?;
            if pid != known {
                self.retire(state, *id).await?;
                launching.extend(pid.map(|pid| self.launch(endpoint, pid)));
            }
        }
        for launched in join_all(launching).await {
            if let Some(launched) = launched? {
                state.add(launched, &self.hosts);
            }
        }
        let mut setting = Vec::new();
        for (id, (_, agent)) in &state.agents {
            let links = agent::conditions(*id, &self.hosts, &self.links, |receiver| {
                state.agents.contains_key(&receiver)
            });
            setting.push(agent.call::<()>(Request::Set(state.addresses.clone(), links)));
        }
        try_join_all(setting).await.map(drop)
    }

    /// `None` if the container has exited in the meantime.
    async fn launch(
        &self,
        Endpoint { container, addresses }: &Endpoint,
        pid: i64,
    ) -> Result<Option<Launched>, DriverError> {
        let id = container.id;
        let target = Target { name: &container.name, pid, address: addresses[0] };
        let error = match self.launcher.launch(Some(target), self.hosts[&id], &self.hosts).await {
            Ok((agent, link_local)) => return Ok(Some(Launched { id, pid, agent, link_local })),
            Err(error) => error,
        };
        let deadline = Instant::now() + EXIT_TIMEOUT;
        while container.pid().await? == Some(pid) {
            if Instant::now() > deadline {
                return Err(error);
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(None)
    }

    /// Ends the agent of a container that has exited, and keeps its counters and calls.
    async fn retire(&self, state: &mut State, id: NodeId) -> Result<(), DriverError> {
        let Some((_, agent)) = state.agents.remove(&id) else { return Ok(()) };
        let links = Vec::from_iter(self.links_of(id).map(|link| self.link(link)));
        let counted: Vec<Counters> = agent.call(Request::Counters(links.clone())).await?;
        state.unread.get_mut().append(&mut agent.call(Request::Calls(Command::Poll)).await?);
        // Their callers have not been told that the container has exited.
        let stalled: Vec<_> = agent.call(Request::Stalled).await?;
        if !stalled.is_empty() {
            for (_, caller) in state.agents.values() {
                let reset = Request::DropConnections(self.hosts[&id], isolated::cut(true), stalled.clone());
                caller.call::<IgnoredAny>(reset).await?;
            }
        }
        for (link, counters) in links.into_iter().zip(counted) {
            *state.retired.entry(link).or_default() += counters;
        }
        Ok(())
    }

    fn links_of(&self, id: NodeId) -> impl Iterator<Item = DirectedLink> {
        agent::links_of(id, &self.hosts)
    }

    fn link(&self, (from, to): DirectedLink) -> Link {
        (self.hosts[&from], self.hosts[&to])
    }

    /// Where the receiver listens, if the sender is in that network.
    fn address(&self, (from, to): DirectedLink) -> Option<SocketAddr> {
        let callers = &self.endpoints.get(&from)?.addresses;
        let listener = self.listeners.get(&to).filter(|listener| listener.is_ipv4())?;
        let subnet = self.subnets.iter().find(|subnet| subnet.contains(&listener.ip()))?;
        callers.iter().any(|caller| subnet.contains(caller)).then_some(*listener)
    }
}

impl CallControl for Kernel {
    fn execute(&self, command: Command) -> DriverFuture<'_, Vec<Event>> {
        Box::pin(async move {
            let state = self.state.read().await;
            let mut asking = Vec::new();
            for (_, agent) in state.agents.values() {
                asking.push(agent.call::<Vec<Event>>(Request::Calls(command.clone())));
            }
            let answers = try_join_all(asking).await?;
            let mut events = state.unread.lock().split_off(0);
            events.extend(answers.into_iter().flatten());
            events.sort_by_key(|event| event.0);
            Ok(events)
        })
    }
}

impl Fabric for Kernel {
    fn name(&self) -> &'static str {
        agent::DESCRIPTION
    }

    fn links(&self) -> &Links {
        &self.links
    }

    fn calls(&self) -> Option<&dyn CallControl> {
        self.launcher.observes_calls.then_some(self)
    }

    fn apply(&self) -> DriverFuture<'_> {
        Box::pin(async move {
            let Some(this) = self.this.upgrade() else { return Ok(()) };
            // A caller that is cancelled must not leave an agent half started.
            tokio::spawn(async move { this.update().await }).await.map_err(DriverError::new)?
        })
    }

    fn drop_connections(&self, (from, to): DirectedLink, is_reset: bool) -> DriverFuture<'_> {
        Box::pin(async move {
            self.follow_restarts().await?;
            let state = self.state.read().await;
            // Both ends remember the connections, so that they stay dropped if one restarts.
            let mut flows = Vec::new();
            for (near, far) in [(from, to), (to, from)] {
                if let Some(((_, agent), peer)) = state.agents.get(&near).zip(self.hosts.get(&far)) {
                    flows =
                        agent.call(Request::DropConnections(*peer, isolated::cut(is_reset), flows)).await?;
                }
            }
            Ok(())
        })
    }

    fn probe<'a>(&'a self, link: DirectedLink, _: &'a dyn Blueprint) -> DriverFuture<'a, Option<Duration>> {
        Box::pin(async move {
            let shape = self.links.shape(link);
            if let Some(address) = self.address(link) {
                let took = self.connect(link.0, address, &shape).await;
                if matches!(took, Ok(Some(_))) || !self.endpoints[&link.0].container.is_finished_job().await?
                {
                    return took;
                }
            }
            // Without an address to probe, or a sender, the packet counters are the only evidence.
            let is_cut = shape.is_cut() || self.links.shape((link.1, link.0)).is_cut();
            Ok((!is_cut).then(|| shape.quality().delay))
        })
    }

    fn traffic(&self, (from, to): DirectedLink) -> BoxFuture<'_, Option<Traffic>> {
        Box::pin(async move {
            let link = (*self.hosts.get(&from)?, *self.hosts.get(&to)?);
            let state = self.state.read().await;
            let mut sum = state.retired.get(&link).copied().unwrap_or_default();
            for end in [from, to] {
                let Some((_, agent)) = state.agents.get(&end) else { continue };
                let counted = agent.call::<[Counters; 1]>(Request::Counters(vec![link])).await;
                sum += counted
                    .inspect_err(|error| tracing::warn!(%error, "cannot read the packet counters"))
                    .ok()?[0];
            }
            Some(isolated::traffic(sum))
        })
    }

    fn bypass(&self, (from, to): DirectedLink) -> BoxFuture<'_, Option<String>> {
        Box::pin(async move {
            if let Err(error) = self.follow_restarts().await {
                return Some(error.to_string());
            }
            let node = [from, to].into_iter().find(|id| {
                *id > 0 && MemberKind::of(*id) != MemberKind::Service && !self.endpoints.contains_key(id)
            })?;
            Some(format!(
                "n{node} has no network of its own, so its links cannot be cut: remove its `network_mode`"
            ))
        })
    }
}

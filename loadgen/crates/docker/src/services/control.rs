//! Disturbs the containers of a custom system, the links between them, and their disks.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    sync::atomic::Ordering,
    time::Duration,
};

use bollard::models::ContainerUpdateBody;
use futures_util::future::try_join_all;
use loadgen_cluster::{
    DiskControl, DriverError, DriverFuture, LinkControl, NodeControl,
    error::LocalError,
    link::{DirectedLink, Links, OUTSIDE, Shape},
};
use loadgen_drivers::{
    procfs,
    ready::{self, NotReady},
};
use tokio::time::{Instant, timeout};
use veil_env::network::Network as _;
use veil_types::NodeId;

use super::{Routing, Services};
use crate::{
    container::{PERIOD, quota},
    disk,
    engine::how_it_ended,
    error::failed,
    network::{filter, namespace::Namespace, netem},
    nodes::{KILL, process_end},
};

/// How long a node may take to end when it is asked to.
const STOP_TIMEOUT: Duration = Duration::from_secs(15);

/// The networks of a node that is up, on this machine.
struct Presence {
    pid: i64,
    addresses: Vec<IpAddr>,
    /// The addresses of this machine in the run's network.
    gateway: Option<String>,
}

impl Services {
    /// Ends a node with a signal, and returns when its process is gone. The engine notices that later.
    async fn end_with(&self, id: NodeId, signal: String) -> Result<(), DriverError> {
        let node = self.node(id)?;
        let mut is_wanted = node.is_wanted.clone().lock_owned().await;
        let failed = |reason| DriverError::from(LocalError::Signal { node: id, reason });
        let pid = match node.engine.state(&node.name).await? {
            Some(state) if state.running == Some(true) => state.pid.filter(|_| self.options.hosts.is_empty()),
            Some(state) => return Err(failed(how_it_ended(&state))),
            None => return Err(failed("its container is gone".to_owned())),
        };
        *is_wanted = false;
        let late = format!("it is still running {STOP_TIMEOUT:?} after {signal}");
        let noticed = tokio::spawn(async move {
            let ended = timeout(STOP_TIMEOUT, node.engine.end_with(&node.name, &signal)).await;
            drop(is_wanted);
            ended
        });
        tokio::select! {
            () = process_end(pid) => Ok(()),
            ended = noticed => ended.map_err(DriverError::new)?.unwrap_or_else(|_| Err(failed(late))),
        }
    }

    /// Where the nodes are that are up. Compose may give one another address when it starts again.
    async fn presences(&self) -> Result<BTreeMap<NodeId, Presence>, DriverError> {
        let nodes = self.made.nodes.lock().clone();
        let looking = nodes.iter().filter(|_| self.options.hosts.is_empty()).map(|node| async move {
            let found = node.engine.docker.inspect_container(&node.name, None).await;
            let found = found.map_err(failed(format!("inspect {}", node.name)))?;
            let networks = found.network_settings.and_then(|all| all.networks).unwrap_or_default();
            let addresses =
                networks.values().filter_map(|network| network.ip_address.as_ref()?.parse().ok()).collect();
            let gateway = networks.get(&self.description.network).and_then(|own| own.gateway.clone());
            let pid = found.state.and_then(|state| state.pid).filter(|pid| *pid > 0);
            Ok::<_, DriverError>(pid.map(|pid| (node.id, Presence { pid, addresses, gateway })))
        });
        Ok(try_join_all(looking).await?.into_iter().flatten().collect())
    }

    /// Sets up the network of each node to match the state of the links.
    async fn bring_in_line(&self) -> Result<(), DriverError> {
        let Routing::Kernel { links, emulator } = &self.routing else { return Ok(()) };
        let _changing = self.changing.lock().await;
        let all = &self.presences().await?;
        let setting = all.iter().map(|(id, own)| async move {
            let addresses = |node| match all.get(&node) {
                _ if node == OUTSIDE => own.gateway.iter().cloned().collect(),
                other => other.iter().flat_map(|other| &other.addresses).map(IpAddr::to_string).collect(),
            };
            let namespace = Namespace::of(own.pid);
            let mut done = namespace.set_filter(filter::rules(*id, links.all(), addresses)).await;
            if done.is_ok() && *emulator {
                done = netem::emulate(*id, namespace, links.all(), addresses).await;
            }
            // The node may have ended in the meantime.
            let error = done.err().filter(|_| namespace.is_there());
            error.map_or(Ok(()), |error| {
                Err(LocalError::Signal { node: *id, reason: format!("its network: {error}") })
            })
        });
        try_join_all(setting).await?;
        Ok(())
    }

    fn links(&self) -> Option<&Links> {
        match &self.routing {
            Routing::Direct => None,
            Routing::Kernel { links, .. } => Some(links),
            Routing::Gates(gates) => Some(gates.links()),
        }
    }
}

/// An address of `to` with which `from` has a connection, or has had one lately.
fn connection(all: &BTreeMap<NodeId, Presence>, from: NodeId, to: NodeId) -> Option<SocketAddr> {
    let (from, to) = (all.get(&from)?, all.get(&to).filter(|_| from != to)?);
    procfs::sockets(from.pid).map(|socket| socket.remote).find(|remote| to.addresses.contains(&remote.ip()))
}

impl NodeControl for Services {
    fn kill(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(self.end_with(id, KILL.to_owned()))
    }

    fn stop(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.end_with(id, format!("SIG{}", self.node(id)?.spec.stop_signal)).await })
    }

    fn restart(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let node = self.node(id)?;
            let (engine, name, mut is_wanted) = (&node.engine, &node.name, node.is_wanted.lock().await);
            if !engine.is_up(name).await? {
                engine.docker.start_container(name, None).await.map_err(failed(format!("start {name}")))?;
                // The namespace is new, so existing cuts must be applied again.
                self.bring_in_line().await?;
            }
            *is_wanted = true;
            let is_up = || async { engine.is_up(name).await.unwrap_or(false) };
            let reason = match ready::wait(&node.spec, &self.options.program, is_up).await {
                Ok(()) => return Ok(()),
                Err(NotReady::Ended) => node.last_words().await,
                Err(NotReady::Late(why)) => format!("{why}\n{}", node.last_words().await),
            };
            Err(LocalError::Start { node: id, reason }.into())
        })
    }

    fn pause(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let node = self.node(id)?;
            node.engine
                .docker
                .pause_container(&node.name)
                .await
                .map_err(failed(format!("pause {}", node.name)))
        })
    }

    fn resume(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let node = self.node(id)?;
            node.engine
                .docker
                .unpause_container(&node.name)
                .await
                .map_err(failed(format!("resume {}", node.name)))
        })
    }

    /// Never called: a scenario with a fault that needs this is refused.
    fn wipe(&self, _: NodeId) -> DriverFuture<'_> {
        Box::pin(async { Err(DriverError::new("only nodes of Veil can be replaced")) })
    }

    fn throttle(&self, id: NodeId, share: Option<f64>) -> DriverFuture<'_> {
        Box::pin(async move {
            let node = self.node(id)?;
            let mut change = ContainerUpdateBody::default();
            // The engine refuses to mix the two ways of setting a limit.
            match (node.cpus, share) {
                ([nano, ..], _) if nano > 0 => {
                    change.nano_cpus = Some(share.map_or(nano, |share| (share * 1e9) as i64));
                }
                ([_, period, own], None) if own > 0 => {
                    (change.cpu_period, change.cpu_quota) = (Some(period), Some(own));
                }
                _ => (change.cpu_period, change.cpu_quota) = (Some(PERIOD), Some(quota(share))),
            }
            let changed = node.engine.docker.update_container(&node.name, change).await;
            changed.map_err(failed(format!("throttle {}", node.name)))
        })
    }
}

impl LinkControl for Services {
    fn change_links<'a>(
        &'a self,
        links: &'a [DirectedLink],
        change: &'a (dyn Fn(&mut Shape) + Sync),
    ) -> DriverFuture<'a> {
        Box::pin(async move {
            let Some((from, to)) = links.first().copied() else { return Ok(()) };
            // Before a cut, and before the first probe, which leaves a connection too.
            if matches!(self.routing, Routing::Kernel { .. }) && !self.has_talked.load(Ordering::Relaxed) {
                let all = self.presences().await?;
                let has_talked =
                    all.keys().any(|from| all.keys().any(|to| connection(&all, *from, *to).is_some()));
                self.has_talked.fetch_or(has_talked, Ordering::Relaxed);
            }
            self.links().ok_or(LocalError::NotProxied { from, to })?.change(links, change);
            self.bring_in_line().await
        })
    }

    fn shape(&self, link: DirectedLink) -> Shape {
        self.links().map(|links| links.shape(link)).unwrap_or_default()
    }

    fn comes_through(&self, from: NodeId, to: NodeId) -> DriverFuture<'_, Option<Duration>> {
        Box::pin(async move {
            let all = self.presences().await?;
            if let Routing::Gates(gates) = &self.routing {
                return gates.echo(from, to, connection(&all, from, to)).await;
            }
            if self.shape((from, to)).is_cut() && !self.has_talked.load(Ordering::Relaxed) {
                let reason = "no node had a TCP connection to another one's container, so cutting their links shows nothing: \
                              do they use published ports, or another service?";
                return Err(DriverError::new(reason));
            }
            let (Some(caller), Some(callee)) =
                (all.get(&from), self.members.iter().find(|member| member.id == to))
            else {
                return Ok(None);
            };
            let began = Instant::now();
            Ok(Namespace::of(caller.pid).dial(&callee.cluster).await.ok().map(|_| began.elapsed()))
        })
    }
}

impl DiskControl for Services {
    fn fill(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let node = self.node(id)?;
            disk::fill(&node.engine, &node.name, self.options.limits.disk_bytes).await
        })
    }

    fn free(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let node = self.node(id)?;
            disk::free(&node.engine, &node.name).await?;
            self.restart(id).await
        })
    }
}

//! Disturbs containers, the links between them, and their disks.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use bollard::models::ContainerUpdateBody;
use futures_util::future::try_join_all;
use loadgen_cluster::{
    DiskControl, DriverError, DriverFuture, LinkControl, NodeControl, ProgramControl, ProgramStage,
    error::LocalError,
    link::{DirectedLink, OUTSIDE, Shape},
};
use loadgen_drivers::routes::says_hello;
use veil_config::NodeConfig;
use veil_env::network::Tcp;
use veil_types::NodeId;

use crate::{
    DockerCluster,
    container::{Location, Spec, quota},
    disk,
    error::failed,
    network::routing::Routing,
    nodes::{KILL, Node},
};

/// How long a node may take to end when it is asked to.
const STOP_TIMEOUT: Duration = Duration::from_secs(15);

impl NodeControl for DockerCluster {
    fn kill(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(self.0.end_with(id, KILL))
    }

    fn stop(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let late = format!("it is still running {STOP_TIMEOUT:?} after SIGTERM");
            match tokio::time::timeout(STOP_TIMEOUT, self.0.end_with(id, "SIGTERM")).await {
                Ok(ended) => ended,
                Err(_) => Err(LocalError::Signal { node: id, reason: late }.into()),
            }
        })
    }

    fn restart(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let node = self.0.node(id)?;
            let _turn = node.turn.lock().await;
            match node.engine.is_up(&node.spec.name).await? {
                true => Ok(()),
                false => self.0.start(id, node).await,
            }
        })
    }

    fn pause(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let Node { engine, spec: Spec { name, .. }, .. } = self.0.node(id)?;
            engine.docker.pause_container(name).await.map_err(failed(format!("pause {name}")))
        })
    }

    fn resume(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let Node { engine, spec: Spec { name, .. }, .. } = self.0.node(id)?;
            engine.docker.unpause_container(name).await.map_err(failed(format!("resume {name}")))
        })
    }

    fn wipe(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let node = self.0.node(id)?;
            let _turn = node.turn.lock().await;
            let Node { engine, spec, .. } = node;
            if engine.is_up(&spec.name).await? {
                return Err(LocalError::StillRunning { node: id }.into());
            }
            // The log is deleted with the container, so it is saved to a file first.
            self.0.keep_log(node).await?;
            spec.remove(engine).await?;
            self.0.create(node, &NodeConfig { bootstrap: false, ..node.config.clone() }).await
        })
    }

    fn throttle(&self, id: NodeId, share: Option<f64>) -> DriverFuture<'_> {
        Box::pin(async move {
            let Node { engine, spec: Spec { name, limits, .. }, .. } = self.0.node(id)?;
            let cpu_quota = Some(quota(share.or(limits.cpus)));
            let change = ContainerUpdateBody { cpu_quota, ..ContainerUpdateBody::default() };
            let changed = engine.docker.update_container(name, change).await;
            changed.map_err(failed(format!("throttle {name}")))
        })
    }
}

impl ProgramControl for DockerCluster {
    fn install(&self, id: NodeId, stage: ProgramStage) -> DriverFuture<'_> {
        Box::pin(async move {
            let image = match (&self.0.node_images, stage) {
                (Some([image, _]), ProgramStage::Initial) | (Some([_, image]), ProgramStage::Upgraded) => {
                    image
                }
                (None, _) => return Err(DriverError::new("hosts get a single image")),
            };
            let node = self.0.node(id)?;
            let _turn = node.turn.lock().await;
            // The log is deleted with the container.
            self.0.keep_log(node).await?;
            node.spec.install(&node.engine, &image.id).await
        })
    }
}

impl LinkControl for DockerCluster {
    fn change_links<'a>(
        &'a self,
        links: &'a [DirectedLink],
        change: &'a (dyn Fn(&mut Shape) + Sync),
    ) -> DriverFuture<'a> {
        Box::pin(async move {
            match (&self.0.links, links.first()) {
                (Routing::Proxies { routes, .. }, _) => routes.links().change(links, change),
                (Routing::ByKernel { links: shapes, .. }, _) => {
                    shapes.change(links, change);
                    let ends = links.iter().flat_map(|(from, to)| [*from, *to]);
                    let ends: BTreeSet<_> = ends.filter(|id| *id != OUTSIDE).collect();
                    try_join_all(ends.into_iter().map(|id| self.0.bring_in_line(id))).await?;
                }
                (Routing::Direct, Some((from, to))) => {
                    return Err(LocalError::NotProxied { from: *from, to: *to }.into());
                }
                (Routing::Direct, None) => {}
            }
            Ok(())
        })
    }

    fn shape(&self, link: DirectedLink) -> Shape {
        match &self.0.links {
            Routing::Proxies { routes, .. } => routes.links().shape(link),
            Routing::ByKernel { links, .. } => links.shape(link),
            Routing::Direct => Shape::default(),
        }
    }

    fn comes_through(&self, from: NodeId, to: NodeId) -> DriverFuture<'_, Option<Duration>> {
        Box::pin(async move {
            if let Routing::Proxies { routes, .. } = &self.0.links {
                let network = self.0.credentials.as_a_node(Arc::new(Tcp::default()));
                return Ok(routes.comes_through(&*network, from, to).await);
            }
            let cluster = &self.0.node(to)?.config.listen.cluster;
            let (link, from) = (self.shape((from, to)), self.0.node(from)?);
            if let Location::There = from.spec.place {
                // Links between hosts that faults disturb have proxies. This link has none, so it is enough to ask the
                // node from here.
                let network = self.0.credentials.as_a_node(Arc::new(Tcp::default()));
                return Ok(says_hello(&*network, cluster, &link).await);
            }
            match self.0.namespace(from).await? {
                Some(namespace) => {
                    let network = self.0.credentials.as_a_node(Arc::new(namespace));
                    Ok(says_hello(&*network, cluster, &link).await)
                }
                // There is no node to connect to.
                None => Ok(None),
            }
        })
    }
}

impl DiskControl for DockerCluster {
    fn fill(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let Node { engine, spec, .. } = self.0.node(id)?;
            disk::fill(engine, &spec.name, spec.limits.disk_bytes).await
        })
    }

    fn free(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let Node { engine, spec, .. } = self.0.node(id)?;
            disk::free(engine, &spec.name).await?;
            self.restart(id).await
        })
    }
}

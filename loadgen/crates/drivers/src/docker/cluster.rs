//! A cluster of containers, whichever system they run.

use std::{
    fmt,
    path::PathBuf,
    sync::{Arc, atomic::Ordering},
};

use crate::fabric::Fabric;
use futures_util::future::{BoxFuture, join_all};
use loadgen_cluster::{
    CallControl, ClockControl, Cluster, Containers, Crash, Description, DiskControl, DriverError,
    DriverFuture, MemberKind, NodeLimits, NodeStates, Operator, ProgramControl, Usage,
    access::NodeAccess,
    compose::MissingPart,
    disk::FaultyDisks,
    error::LocalError,
    evidence::Observation,
    exec::Exec,
    pool::Launcher,
    spec::{Blueprint, NodeSpec, Placement},
    supervision::Supervision,
};
use rustix::process::Pid;
use veil_types::{Member, NodeId};

use crate::docker::{
    container::Container,
    factory::Factory,
    generators::Inside,
    network::{kernel::Kernel, routing::Method},
    resources::Resources,
};

/// The nodes of a blueprint as containers, here or on several hosts. Dropping it removes all that was created; logs are
/// kept.
pub struct ContainerCluster {
    pub(crate) resources: Arc<Resources>,
    /// `None` if Compose creates the containers.
    pub(crate) factory: Option<Factory>,
    pub(crate) blueprint: Arc<dyn Blueprint>,
    /// See [`Layout::is_self_contained`](loadgen_cluster::spec::Layout::is_self_contained).
    pub(crate) is_self_contained: bool,
    pub(crate) placements: Vec<Placement>,
    pub(crate) members: Vec<Member>,
    pub(crate) method: Method,
    /// `None` if no fault acts on links.
    pub(crate) fabric: Option<Arc<dyn Fabric>>,
    /// The fabric, if it is the kernel.
    pub(crate) kernel: Option<Arc<Kernel>>,
    pub(crate) description: Containers,
}

impl ContainerCluster {
    pub(crate) fn nodes(&self) -> &[Arc<Container>] {
        &self.resources.containers[..self.placements.len()]
    }

    /// A node, or another service.
    pub(crate) fn container(&self, node: NodeId) -> Result<&Container, DriverError> {
        let found = self.resources.containers.iter().find(|container| container.id == node);
        Ok(found.ok_or(LocalError::UnknownNode { node })?)
    }

    /// The index of a node.
    pub(crate) fn index(&self, node: NodeId) -> Result<usize, DriverError> {
        let found = self.placements.iter().position(|placement| placement.id == node);
        Ok(found.ok_or(LocalError::UnknownNode { node })?)
    }

    /// What runs as a node now.
    pub(crate) fn spec(&self, node: &Container) -> Result<NodeSpec, DriverError> {
        self.blueprint.node(&self.placements, self.index(node.id)?, *node.incarnation.lock())
    }
}

impl fmt::Debug for ContainerCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ContainerCluster").field("members", &self.members).finish_non_exhaustive()
    }
}

impl Drop for ContainerCluster {
    fn drop(&mut self) {
        // A launcher of load generators may still share them.
        self.resources.remove_blocking();
    }
}

impl Cluster for ContainerCluster {
    fn members(&self) -> &[Member] {
        &self.members
    }

    fn has_exited(&self, service: NodeId) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let Ok(Container { engine, name, .. }) = self.container(service) else { return false };
            let state = engine.state(name).await.ok().flatten();
            state.is_some_and(|state| state.running == Some(false))
        })
    }

    fn missing_parts(&self) -> &[MissingPart] {
        self.resources.project.as_ref().map_or(&[], |project| &project.missing_parts)
    }

    fn services(&self) -> Vec<(NodeId, String)> {
        let others = self.resources.project.iter().flat_map(|project| &project.others);
        let all = MemberKind::Service.numbers().zip(others.map(|other| other.service.clone()));
        all.filter(|(id, _)| !self.container(*id).is_ok_and(|one| one.is_exempt.load(Ordering::SeqCst)))
            .collect()
    }

    fn exec(&self) -> Option<&dyn Exec> {
        Some(self)
    }

    fn processes(&self, node: NodeId) -> BoxFuture<'_, Option<usize>> {
        Box::pin(async move {
            let container @ Container { engine, name, .. } = self.container(node).ok()?;
            if !engine.is_up(name).await.ok()? {
                self.resources.note_crash(container).await;
                return Some(0);
            }
            // Listing them runs `ps`, which would delay a fault.
            if self.is_self_contained {
                return Some(1);
            }
            if let count @ 1.. = container.pids().await.len() {
                return Some(count);
            }
            Some(engine.docker.top_processes(name, None).await.ok()?.processes?.len())
        })
    }

    fn take_effects(&self, node: NodeId) -> BoxFuture<'_, Vec<Observation>> {
        Box::pin(async move {
            self.container(node)
                .map(|node| [node.effects.lock().split_off(0), node.clock.take_effects()].concat())
                .unwrap_or_default()
        })
    }

    fn access(&self) -> NodeAccess {
        self.blueprint.access(&self.placements)
    }

    fn disks(&self) -> Option<&dyn DiskControl> {
        self.factory.is_some().then_some(self)
    }

    fn programs(&self) -> Option<&dyn ProgramControl> {
        Some(self)
    }

    fn faulty_disks(&self) -> Option<&dyn FaultyDisks> {
        self.resources.disks()?.control()
    }

    fn calls(&self) -> Option<&dyn CallControl> {
        self.fabric.as_ref()?.calls()
    }

    fn has_signalled(&self, node: NodeId) -> bool {
        self.container(node).is_ok_and(|container| container.is_signalled.load(Ordering::SeqCst))
    }

    fn halt(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.power_off(self.container(node)?).await })
    }

    fn reap(&self, node: NodeId) -> BoxFuture<'_, Option<String>> {
        Box::pin(async move {
            let container = self.container(node).ok()?;
            let (_, evidence) = container.reap().await?;
            // The fault that asks takes this exit for its own effect.
            container.is_interrupted.store(true, Ordering::SeqCst);
            Some(evidence)
        })
    }

    fn supervision(&self) -> Option<&dyn Supervision> {
        Some(self)
    }

    fn pids(&self, node: NodeId) -> BoxFuture<'_, Vec<Pid>> {
        Box::pin(async move {
            let Ok(container) = self.container(node) else { return Vec::new() };
            container.pids().await
        })
    }

    fn inside(&self, folders: Vec<PathBuf>) -> Option<Box<dyn Launcher>> {
        Some(Box::new(Inside { resources: self.factory.as_ref()?.resources.clone(), folders }))
    }

    fn operator(&self) -> Option<Arc<dyn Operator>> {
        self.blueprint.operator()
    }

    fn clocks(&self) -> Option<&dyn ClockControl> {
        Some(self)
    }

    fn states(&self) -> Option<Arc<dyn NodeStates>> {
        self.blueprint.states()
    }

    fn data_folders(&self, node: NodeId) -> BoxFuture<'_, Vec<PathBuf>> {
        Box::pin(async move {
            let Ok(container) = self.container(node) else { return Vec::new() };
            let folders = crate::docker::storage::folders(&container.engine, &container.name).await;
            folders.into_iter().flatten().map(|folder| folder.path).collect()
        })
    }

    fn usage(&self, node: NodeId) -> BoxFuture<'_, Option<Usage>> {
        Box::pin(async move { self.container(node).ok().filter(|_| !self.is_self_contained)?.usage().await })
    }

    fn out_of_memory(&self) -> BoxFuture<'_, Vec<NodeId>> {
        Box::pin(async move {
            let checking = self.nodes().iter().map(|node| async move {
                node.engine.state(&node.name).await.ok()??.oom_killed?.then_some(node.id)
            });
            join_all(checking).await.into_iter().flatten().collect()
        })
    }

    fn crash(&self) -> Option<Crash> {
        self.resources.crash.get().cloned()
    }

    fn describe(&self) -> Description {
        let generators = self.resources.generators.lock().keys().cloned().collect();
        Description {
            containers: Some(Containers { generators, ..self.description.clone() }),
            limits: Some(self.resources.options.limits).filter(|limits| *limits != NodeLimits::default()),
            links: match self.method {
                Method::Proxy(_, description) => description,
                _ => self.fabric.as_ref().map_or(loadgen_cluster::DIRECT, |fabric| fabric.name()),
            },
            cluster_bytes: None,
            container_names: self.nodes().iter().map(|node| (node.id, node.name.clone())).collect(),
            server_version: self.blueprint.version(),
        }
    }

    fn end(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if let Some(kernel) = &self.kernel {
                kernel.close().await;
            }
            self.resources.remove().await;
            self.blueprint.clean_up().await;
        })
    }
}

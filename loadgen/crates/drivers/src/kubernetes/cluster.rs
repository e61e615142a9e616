//! A cluster of pods, whichever system they run.

use std::{
    collections::{BTreeSet, HashMap},
    fmt,
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use futures_util::future::{BoxFuture, join_all};
use loadgen_cluster::{
    Cluster, Containers, Crash, Description, DriverError, MemberKind, NodeStates, Operator, Rollout,
    access::NodeAccess,
    error::LocalError,
    evidence::Observation,
    pool::Launcher,
    spec::{Blueprint, Placement},
};
use parking_lot::Mutex;
use tokio::task::JoinSet;
use veil_types::{Member, NodeId};

use super::{
    Origin, definition::HELPER, helper::Request, launcher::InPods, members::Slot, namespace::Namespace,
    shared::Shared, tunnel::Tunnel,
};
use crate::{agent::Agent, json::text};

/// How long the last lines of a log may take to arrive.
const LOG_DELAY: Duration = Duration::from_millis(200);

/// The nodes of a blueprint as pods. Dropping it deletes their namespace; logs are kept.
pub struct PodCluster {
    pub(super) shared: Arc<Shared>,
    pub(super) origin: Origin,
    pub(super) blueprint: Arc<dyn Blueprint>,
    pub(super) placements: Vec<Placement>,
    pub(super) members: Vec<Member>,
    /// The port at which the nodes' pods are probed.
    pub(super) port: u16,
    /// A helper in a pod that no fault hits.
    pub(super) relay: Agent,
    /// The addresses on loopback that lead to those of the cluster.
    pub(super) forwarded: HashMap<String, String>,
    /// The UIDs of the pods that a rolling update replaces.
    pub(super) outdated: Mutex<BTreeSet<String>>,
    pub(super) server_version: String,
    pub(super) tasks: Mutex<JoinSet<()>>,
    pub(super) _tunnel: Tunnel,
    pub(super) namespace: Namespace,
}

impl PodCluster {
    pub(super) fn nodes(&self) -> &[Slot] {
        &self.shared.slots[..self.placements.len()]
    }

    pub(super) fn slot(&self, node: NodeId) -> Result<&Slot, DriverError> {
        Ok(self.shared.slots.iter().find(|slot| slot.id == node).ok_or(LocalError::UnknownNode { node })?)
    }
}

impl fmt::Debug for PodCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PodCluster").field("members", &self.members).finish_non_exhaustive()
    }
}

impl Cluster for PodCluster {
    fn members(&self) -> &[Member] {
        &self.members
    }

    fn services(&self) -> Vec<(NodeId, String)> {
        let others = self.shared.slots.iter().filter(|slot| MemberKind::of(slot.id) == MemberKind::Service);
        others.map(|slot| (slot.id, slot.workload.clone())).collect()
    }

    fn processes(&self, node: NodeId) -> BoxFuture<'_, Option<usize>> {
        Box::pin(async move {
            let helper = self.slot(node).ok()?.helper().ok()?;
            helper
                .call(Request::Count)
                .await
                .ok()
                .filter(|_| self.shared.workloads.is_none() || self.shared.options.sends_signals)
        })
    }

    fn take_effects(&self, node: NodeId) -> BoxFuture<'_, Vec<Observation>> {
        Box::pin(async move {
            self.slot(node).map(|slot| slot.state.lock().effects.split_off(0)).unwrap_or_default()
        })
    }

    fn rollout(&self) -> Option<&dyn Rollout> {
        Some(self)
    }

    fn access(&self) -> NodeAccess {
        let mut access = self.blueprint.access(&self.placements);
        access.routes.values_mut().for_each(|address| address.clone_from(&self.forwarded[address]));
        access.routes.extend(
            self.members.iter().map(|member| (member.client.clone(), self.forwarded[&member.client].clone())),
        );
        access
    }

    fn routes_inside(&self) -> Option<HashMap<String, String>> {
        Some(self.blueprint.access(&self.placements).routes)
    }

    fn inside(&self, _: Vec<PathBuf>) -> Option<Box<dyn Launcher>> {
        Some(Box::new(InPods(self.shared.clone())))
    }

    fn catch_up(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.shared.pass_on_violations())
    }

    fn states(&self) -> Option<Arc<dyn NodeStates>> {
        self.blueprint.states()
    }

    fn operator(&self) -> Option<Arc<dyn Operator>> {
        self.blueprint.operator()
    }

    fn crash(&self) -> Option<Crash> {
        self.shared.exit.get().map(|(index, how)| self.shared.slots[*index].crash(how))
    }

    fn describe(&self) -> Description {
        let Shared { kubectl, generators, pods, links, .. } = &*self.shared;
        let pods = pods.seen.borrow();
        let placed = |name: &str| {
            let machine = pods.values().find(|pod| pod.name() == name).map(|pod| pod.machine());
            machine.map_or_else(|| name.to_owned(), |machine| format!("{name} on {machine}"))
        };
        let first = self.nodes()[0].pod().ok();
        let image = first.iter().flat_map(|pod| pod.containers()).filter(|one| one["name"] != HELPER).last();
        Description {
            containers: Some(Containers {
                engine: format!("Kubernetes {}", self.server_version),
                image: image
                    .map(|one| text(&one["image"]).trim_start_matches("docker.io/library/").to_owned())
                    .unwrap_or_default(),
                image_bytes: 0,
                network: kubectl.namespace.clone(),
                subnet: Vec::from_iter(BTreeSet::from_iter(pods.values().map(|pod| pod.machine())))
                    .join(", "),
                generators: generators.lock().iter().map(|one| placed(&one.pod)).collect(),
            }),
            links: if links.is_some() { crate::agent::DESCRIPTION } else { loadgen_cluster::DIRECT },
            container_names: self
                .nodes()
                .iter()
                .filter_map(|node| Some((node.id, node.pod().ok()?.name().to_owned())))
                .collect(),
            server_version: self.blueprint.version(),
            ..Description::default()
        }
    }

    fn end(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let generators = self.shared.generators.lock().split_off(0);
            let fetching = join_all(generators.iter().map(|one| one.fetch(&self.shared.kubectl)));
            for error in
                tokio::join!(fetching, tokio::time::sleep(LOG_DELAY)).0.into_iter().filter_map(Result::err)
            {
                tracing::warn!(%error, "the recordings of a load generator are lost");
            }
            // The pods that leave from now on have not crashed.
            let mut tasks = std::mem::take(&mut *self.tasks.lock());
            tasks.shutdown().await;
            self.namespace.delete();
        })
    }
}

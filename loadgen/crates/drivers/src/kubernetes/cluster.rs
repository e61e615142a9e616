//! A cluster of pods, whichever system they run.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    fmt,
    path::PathBuf,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::future::{BoxFuture, join_all};
use loadgen_cluster::{
    Cluster, Containers, Crash, Description, DriverError, MemberKind, NodeStates, Operator, Rollout,
    access::NodeAccess,
    error::LocalError,
    evidence::Observation,
    pool::Launcher,
    spec::{Blueprint, DriverOptions, Placement},
};
use parking_lot::Mutex;
use tokio::task::JoinSet;
use veil_types::{Member, NodeId};

use super::{
    Origin, PodOptions,
    definition::{HELPER, Rights},
    generators::{Generator, InPods},
    helper::Request,
    kubectl::{Kubectl, PROGRAM},
    links::PodLinks,
    manifests::Workload,
    members::Slot,
    namespace::Namespace,
    pods::Pods,
    tunnel::Tunnel,
};
use crate::{agent::Agent, docker::helper::arguments, json::text};

/// How long the last lines of a log may take to arrive.
const LOG_DELAY: Duration = Duration::from_millis(200);

/// What the tasks of a cluster share.
pub(super) struct Shared {
    pub(super) kubectl: Kubectl,
    pub(super) driver: DriverOptions,
    pub(super) options: PodOptions,
    pub(super) pods: Pods,
    /// What logs must not show.
    pub(super) secrets: loadgen_cluster::mask::Mask,
    /// The nodes in their order, and then the other members.
    pub(super) slots: Vec<Slot>,
    /// Those of manifests, with that of the nodes first. Otherwise, the run starts the nodes' containers itself.
    pub(super) workloads: Option<Vec<Workload>>,
    /// Whether each member's pod has a helper.
    pub(super) has_helpers: bool,
    /// Why a pod has none, by its UID.
    pub(super) helper_errors: Mutex<BTreeMap<String, String>>,
    /// `None` if no fault acts on links.
    pub(super) links: Option<PodLinks>,
    pub(super) ready_timeout: Duration,
    pub(super) generators: Mutex<Vec<Arc<Generator>>>,
    /// Set from the end of the start to the first fault.
    pub(super) is_calm: AtomicBool,
    /// The index of the first member that has exited by itself, and how.
    pub(super) exit: OnceLock<(usize, String)>,
}

impl Shared {
    pub(super) fn rights(&self) -> Rights {
        if self.links.is_some() { Rights::Network } else { Rights::Root }
    }

    /// Whether nothing explains an exit. After a fault, it is the job of Kubernetes to restart what has failed.
    pub(super) fn is_undisturbed(&self) -> bool {
        self.is_calm.load(Ordering::SeqCst)
    }

    pub(super) fn note_crash(&self, index: usize, how: String) {
        self.exit.get_or_init(|| (index, how));
    }

    /// Unpacks an archive in one of the run's own pods.
    pub(super) async fn send(&self, pod: &str, archive: Vec<u8>) -> Result<(), DriverError> {
        let role = arguments("unpack");
        let words = ["exec", "--stdin", pod, "--container", HELPER, "--", PROGRAM]
            .into_iter()
            .chain(role.iter().map(String::as_str));
        self.kubectl.run(&format!("send {pod} its files"), &Vec::from_iter(words), &archive).await.map(drop)
    }

    pub(super) async fn pass_on_violations(&self) {
        let (generators, run) = (self.generators.lock().clone(), self.driver.folder.with_file_name(""));
        for result in
            join_all(generators.iter().map(|one| one.pass_on_violations(run.components().as_path()))).await
        {
            // The run reports a generator that has ended.
            _ = result.inspect_err(|error| tracing::info!(%error, "no wrong answers were fetched"));
        }
    }
}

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
            let fetching = join_all(generators.iter().map(|one| one.fetch(&self.shared)));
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

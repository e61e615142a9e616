//! Creates the namespace of a run, and starts the pods of a blueprint in it.

use std::{
    collections::{BTreeSet, HashMap},
    net::{IpAddr, SocketAddr},
    path::Path,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use futures_util::future::{BoxFuture, try_join_all};
use loadgen_cluster::{
    DriverError, LinkNeeds, MemberKind, NodeControl as _,
    error::at_path,
    link::OUTSIDE,
    mask::Mask,
    spec::{Blueprint, DriverOptions, Incarnation, Layout, Placement, Runtime},
};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};

use super::{
    Origin, PodOptions,
    cluster::PodCluster,
    definition::{self, HELPER, Rights},
    error::KubernetesError,
    kubectl::{self, Kubectl, PROGRAM},
    links::PodLinks,
    manifests::{Inputs, Plan},
    members::Slot,
    namespace::{self, Namespace},
    pods::{PodMap, Pods},
    shared::Shared,
    tunnel::Tunnel,
    watch,
};
use crate::{
    agent::{Agent, Helper},
    docker::{
        definition::{DATA, FILES},
        files,
        network::{hosts::choose_ports, probe},
    },
    json::{items, text},
};

/// The pod through which the run reaches the others.
const RELAY: &str = "veil-relay";
/// How often the load generators are asked for the wrong answers that they have seen.
const VIOLATION_PERIOD: Duration = Duration::from_millis(500);
/// How long after a pod is ready its Service may take to lead there.
const ROUTING: Duration = Duration::from_secs(30);

impl PodCluster {
    /// Starts the pods in a new namespace of kubectl's current context, and waits until the nodes are ready.
    ///
    /// # Errors
    /// If the manifests are refused, something cannot be created, or a node does not start. The namespace is then deleted.
    pub fn start(
        driver: DriverOptions,
        options: PodOptions,
        origin: Origin,
        blueprint: Arc<dyn Blueprint>,
    ) -> BoxFuture<'static, Result<Self, DriverError>> {
        Box::pin(async move {
            if driver.retention.keeps() {
                return Err(KubernetesError::Unable("keep the data of nodes; leave out --keep-data").into());
            }
            let layout = blueprint.layout();
            let kubectl =
                Kubectl::of_current_context(format!("veil-{:010x}", rand::random::<u64>() >> 24)).await?;
            let plan = plan(&origin, &options, &layout, &kubectl.namespace).await?;
            let run = driver.folder.parent().and_then(Path::file_name).unwrap_or_default().to_string_lossy();
            let namespace = Namespace::create(&kubectl, &run).await?;
            let slots = slots(&layout, plan.as_ref(), &driver.folder)?;
            let ids = Vec::from_iter(slots.iter().map(|slot| slot.id));
            let links =
                (driver.links != LinkNeeds::None).then(|| PodLinks::new(&ids, driver.seed)).transpose()?;
            let anywhere = place(&layout, &vec![[0; 4].into(); layout.nodes.len()]);
            let mut secrets = Mask::of(&driver.folder);
            plan.iter().flat_map(Plan::secrets).for_each(|secret| secrets.add(&secret));
            let shared = Arc::new(Shared {
                secrets,
                pods: Pods::follow(&kubectl),
                workloads: plan.as_ref().map(|plan| plan.workloads.clone()),
                has_helpers: plan.is_none() || options.sends_signals || links.is_some(),
                ready_timeout: blueprint.node(&anywhere, 0, Incarnation::FIRST)?.ready_timeout,
                helper_errors: Default::default(),
                generators: Default::default(),
                is_calm: Default::default(),
                exit: Default::default(),
                kubectl,
                driver,
                options,
                slots,
                links,
            });
            let mut tasks = JoinSet::new();
            tasks.spawn(watch::follow(shared.clone()));
            let polling = shared.clone();
            tasks.spawn(async move {
                loop {
                    sleep(VIOLATION_PERIOD).await;
                    polling.pass_on_violations().await;
                }
            });
            // The pod of a node has only a helper at first, so it need not wait until the namespace is closed.
            let (relay, mut tunnel, server_version) = start_relay(&shared, &layout).await?;
            if !shared.options.has_egress {
                namespace::close(&shared.kubectl, &relay).await?;
            }
            let addresses = match &plan {
                Some(plan) => create_objects(&shared, plan).await?,
                None => {
                    let pods = shared
                        .slots
                        .iter()
                        .map(|slot| shared.pods.until_running(&slot.workload, shared.ready_timeout));
                    try_join_all(pods).await?.iter().filter_map(|pod| pod.address()).collect()
                }
            };
            let placements = place(&layout, &addresses);
            let mut forwarded = HashMap::new();
            for address in BTreeSet::from_iter(Placement::access(&placements).routes.into_values()) {
                let local = tunnel.forward(address.clone()).await.map_err(DriverError::new)?;
                forwarded.insert(address, local.to_string());
            }
            let cluster = Self {
                members: placements.iter().map(|placement| blueprint.member(placement)).collect(),
                port: plan
                    .as_ref()
                    .map_or_else(|| probe::address(&placements[0]).port(), |plan| plan.target_port),
                outdated: Default::default(),
                tasks: tasks.into(),
                _tunnel: tunnel,
                shared,
                origin,
                blueprint,
                placements,
                relay,
                forwarded,
                server_version,
                namespace,
            };
            cluster.bring_up().await.map(|()| cluster)
        })
    }

    async fn bring_up(&self) -> Result<(), DriverError> {
        let shared = &*self.shared;
        try_join_all(shared.slots.iter().map(|slot| self.until_present(slot))).await?;
        if shared.workloads.is_none() {
            try_join_all(self.nodes().iter().map(|node| self.send_files(node))).await?;
        }
        let mut groups = [Vec::new(), Vec::new()];
        for node in self.nodes() {
            groups[usize::from(self.spec(node.id)?.starts_last)].push(self.restart(node.id));
        }
        for group in groups {
            try_join_all(group).await?;
        }
        if shared.workloads.is_some() {
            until_jobs_are_done(shared).await?;
        }
        let is_settled = |pods: &PodMap| {
            pods.values().all(|pod| pod.is_leaving() || pod.is_ready() || pod.is_job()).then_some(())
        };
        shared.pods.until("all pods", shared.ready_timeout, is_settled).await?;
        let deadline = Instant::now() + ROUTING;
        for placement in &self.placements {
            let address = SocketAddr::new(placement.outside, placement.ports[0].1);
            while !self.relay.call::<bool>(super::helper::Request::Connects(address)).await? {
                if Instant::now() > deadline {
                    return Err(KubernetesError::Unreachable(address).into());
                }
                sleep(Duration::from_millis(50)).await;
            }
        }
        shared.pods.is_starting.store(false, Ordering::SeqCst);
        shared.is_calm.store(true, Ordering::SeqCst);
        Ok(())
    }

    async fn send_files(&self, node: &Slot) -> Result<(), DriverError> {
        let spec = self.spec(node.id)?;
        for (name, text) in &spec.files {
            let path = node.log().with_file_name(name);
            std::fs::write(&path, Mask::of(&path).redact(text)).map_err(at_path(&path))?;
        }
        self.shared.send(&node.workload, files::pack(&spec, Path::new(&FILES[1..]))?).await
    }
}

/// Waits for the Jobs of the manifests, such as a migration.
async fn until_jobs_are_done(shared: &Shared) -> Result<(), DriverError> {
    let began = Instant::now();
    loop {
        let jobs = shared.kubectl.json("list jobs", &["get", "jobs", "--output=json"], &[]).await?;
        let end = |job, kind| items(job).iter().find(|one| one["type"] == kind && one["status"] == "True");
        // Those of a CronJob come and go.
        let mut own = items(&jobs["items"]).iter().filter(|job| job["metadata"]["ownerReferences"].is_null());
        let Some(job) = own.find(|job| end(&job["status"]["conditions"], "Complete").is_none()) else {
            return Ok(());
        };
        let name = text(&job["metadata"]["name"]);
        let late = || {
            format!(
                "it is not complete after {:?}; if it needs longer, raise node.ready.timeout",
                shared.ready_timeout
            )
        };
        let failed = end(&job["status"]["conditions"], "Failed").map(|one| text(&one["message"]).to_owned());
        if let Some(why) = failed.or_else(|| (began.elapsed() > shared.ready_timeout).then(late)) {
            let log = shared
                .kubectl
                .run("", &["logs", "--tail=10", &format!("job/{name}")], &[])
                .await
                .unwrap_or_default();
            let said = shared.secrets.redact(&format!("{why}\n{}", String::from_utf8_lossy(&log).trim_end()));
            return Err(KubernetesError::Job { name: name.to_owned(), said }.into());
        }
        shared.pods.check()?;
        sleep(Duration::from_millis(500)).await;
    }
}

/// Reads and checks the manifests, if there are any.
async fn plan(
    origin: &Origin,
    options: &PodOptions,
    layout: &Layout,
    namespace: &str,
) -> Result<Option<Plan>, DriverError> {
    let Origin::Manifests(manifests) = origin else { return Ok(None) };
    let objects =
        try_join_all(manifests.files.iter().map(|file| kubectl::read_manifests(file))).await?.concat();
    let inputs = Inputs {
        options: manifests,
        namespace,
        nodes: layout.nodes.len(),
        ports: &Vec::from_iter(layout.nodes[0].1.iter().map(|(_, port)| *port)),
        has_egress: options.has_egress,
        sends_signals: options.sends_signals,
    };
    let plan = Plan::new(objects, &inputs)?;
    plan.notes.iter().for_each(|note| loadgen_console::remark(format_args!("note: {note}")));
    Ok(Some(plan))
}

fn slots(layout: &Layout, plan: Option<&Plan>, folder: &Path) -> Result<Vec<Slot>, DriverError> {
    let nodes = layout.nodes.iter().map(|(id, _)| *id);
    let Some(Plan { workloads, .. }) = plan else {
        return nodes
            .map(|id| Slot::new(id, format!("n{id}"), format!("veil-n{id}"), None, folder))
            .collect();
    };
    let replicas =
        workloads.iter().flat_map(|workload| (0..workload.replicas).map(move |index| (workload, index)));
    let slot = |(id, (workload, index)): (u64, (&super::manifests::Workload, u64))| {
        let label = match MemberKind::of(id) {
            MemberKind::Node => format!("n{id}"),
            _ if index == 0 => workload.name.clone(),
            _ => format!("{}-{}", workload.name, index + 1),
        };
        let fixed_name = (workload.kind == "StatefulSet").then(|| format!("{}-{index}", workload.name));
        Slot::new(id, label, workload.name.clone(), fixed_name, folder)
    };
    nodes.chain(MemberKind::Service.numbers()).zip(replicas).map(slot).collect()
}

fn place(layout: &Layout, addresses: &[IpAddr]) -> Vec<Placement> {
    let at = |((id, ports), address): (&(u64, Vec<_>), &IpAddr)| Placement {
        runtime: Runtime::Container,
        dir: FILES.to_owned(),
        data: DATA.to_owned(),
        ..Placement::at(*id, *address, choose_ports(ports, 0))
    };
    layout.nodes.iter().zip(addresses).map(at).collect()
}

/// Creates the run's own pods, and connects to the relay. Also returns the version of Kubernetes.
async fn start_relay(shared: &Shared, layout: &Layout) -> Result<(Agent, Tunnel, String), DriverError> {
    let Shared { kubectl, options: PodOptions { image, .. }, .. } = shared;
    let mut pods = vec![definition::pod(RELAY, "relay", definition::helper(image, Rights::None), &[])];
    let nodes = shared.slots[..layout.nodes.len()].iter().filter(|_| shared.workloads.is_none());
    pods.extend(nodes.map(|node| {
        definition::pod(
            &node.workload,
            "node",
            definition::helper(image, shared.rights()),
            &definition::node_folders(),
        )
    }));
    let (_, server) = tokio::try_join!(
        kubectl.create("pods", &pods),
        kubectl.json("ask for the version", &["get", "--raw=/version"], &[])
    )?;
    let pod = shared.pods.until_running(RELAY, shared.ready_timeout).await?;
    if let Some((links, address)) = shared.links.as_ref().zip(pod.address()) {
        links.add_address(OUTSIDE, address).await?;
    }
    let (relay, Helper { input, output }) =
        (kubectl.helper(RELAY, HELPER, "pod")?, kubectl.helper(RELAY, HELPER, "tunnel")?);
    // The messages between a run and its pods change from version to version.
    let theirs = kubectl.run("run Veil in a pod", &["exec", RELAY, "--", PROGRAM, "--version"], &[]).await?;
    let ours = tokio::process::Command::new(&shared.driver.program).arg("--version").output().await;
    let [theirs, ours] = [theirs, ours.map_err(at_path(&shared.driver.program))?.stdout].map(|printed| {
        String::from_utf8_lossy(&printed)
            .lines()
            .next()
            .and_then(|line| Some(line.split_once(' ')?.1.to_owned()))
            .unwrap_or_default()
    });
    if theirs != ours {
        return Err(KubernetesError::OtherVersion { image: image.clone(), theirs, ours }.into());
    }
    Ok((Agent::new(RELAY, relay), Tunnel::new(output, input), text(&server["gitVersion"]).to_owned()))
}

/// Creates the objects of manifests. Returns the address at which each node is loaded.
async fn create_objects(shared: &Shared, plan: &Plan) -> Result<Vec<IpAddr>, DriverError> {
    shared.kubectl.create("the objects of node.manifests", &plan.objects).await?;
    let services = shared.kubectl.json("list services", &["get", "services", "--output=json"], &[]).await?;
    let address = |name: &String| {
        let service = items(&services["items"]).iter().find(|one| one["metadata"]["name"] == **name)?;
        text(&service["spec"]["clusterIP"]).parse::<IpAddr>().ok()
    };
    // A caller sees the address of the Service, and not that of the pod.
    for (service, workload) in &plan.aliases {
        let slot = shared.slots.iter().find(|slot| slot.workload == *workload);
        if let Some(((links, slot), address)) = shared.links.as_ref().zip(slot).zip(address(service)) {
            links.add_address(slot.id, address).await?;
        }
    }
    plan.services
        .iter()
        .map(|name| address(name).ok_or_else(|| KubernetesError::NoWorkload(name.clone()).into()))
        .collect()
}

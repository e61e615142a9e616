//! Places the nodes of a blueprint, and starts their containers.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    path::Path,
    sync::{Arc, atomic::Ordering},
};

use crate::fabric::Fabric;
use futures_util::future::{join_all, try_join_all};
use loadgen_cluster::{
    Containers, DriverError, MemberKind, NodeControl as _,
    compose::{ComposeOptions, ConfigListener},
    spec::{Blueprint, DriverOptions, Layout, Placement, Runtime},
};

use crate::docker::{
    Boxed,
    cluster::ContainerCluster,
    compose::{Pace, Project},
    container::Container,
    definition::{DATA, FILES},
    factory::Factory,
    guard::Guard,
    network::{
        agent::Launcher,
        early::EarlyAgents,
        hosts::{address_towards, choose_ports},
        kernel::{Endpoint, Kernel},
        routing::Method,
        subnet::Subnet,
    },
    resources::Resources,
    storage::{self, Storage},
};

/// Where the containers come from.
#[derive(Debug, Clone)]
pub enum Origin {
    /// Images that hold nothing but the executable of a node's command.
    Executable,
    /// The image with this name.
    Image(String),
    /// A Compose project.
    Compose(ComposeOptions, Arc<dyn ConfigListener>),
}

impl ContainerCluster {
    /// Creates the containers, starts them, and waits until the nodes are ready. First, it removes the remains of crashed
    /// runs.
    ///
    /// # Errors
    /// If the faults cannot work, something cannot be created, or a node does not start. Everything that was created is
    /// then removed.
    pub fn start(
        options: DriverOptions,
        origin: Origin,
        blueprint: Arc<dyn Blueprint>,
    ) -> Boxed<'static, Self> {
        Box::pin(async move {
            let pace = Pace::default();
            let has_hurried = || pace.has_hurried.load(Ordering::SeqCst);
            match Self::place(options.clone(), origin.clone(), blueprint.clone(), &pace).await {
                Ok(mut cluster) => match cluster.bring_up().await {
                    _ if has_hurried() && cluster.has_failed_service().await => cluster.discard().await,
                    started => return started.map(|()| cluster),
                },
                Err(_) if has_hurried() => {}
                Err(error) => return Err(error),
            }
            // A check may pass before its service is of use, which the interval hides from the project's developers.
            loadgen_console::remark(
                "a service has failed; starting again, with health checks at their own intervals",
            );
            let mut cluster =
                Self::place(options, origin, blueprint, &Pace { is_patient: true, ..pace }).await?;
            cluster.bring_up().await?;
            Ok(cluster)
        })
    }

    async fn bring_up(&mut self) -> Result<(), DriverError> {
        self.prepare_replacements().await?;
        if let Some(factory) = &self.factory {
            self.create_nodes(factory).await?;
            if let Some(kernel) = self.kernel.as_ref().filter(|_| self.resources.options.observes_calls) {
                kernel.open().await?;
            }
        }
        let image = self.nodes()[0].inspect().await?.image.unwrap_or_default();
        let found = self.resources.engines[0].image(&image).await;
        self.description.image_bytes = found.ok().and_then(|image| image.size).unwrap_or(0).unsigned_abs();
        self.description.image = image;
        self.start_nodes().await?;
        self.settle().await?;
        if let Some(kernel) = &self.kernel {
            kernel.open().await?;
        }
        Ok(())
    }

    async fn has_failed_service(&self) -> bool {
        for container in &self.resources.containers {
            let state = container.inspect().await.unwrap_or_default().state.unwrap_or_default();
            if state.running == Some(false) && !container.has_completed(&state) {
                return true;
            }
        }
        false
    }

    /// Removes a start that does not count, with the logs and assertions of its containers.
    async fn discard(self) {
        self.resources.remove().await;
        for container in &self.resources.containers {
            let assertions =
                self.resources.options.assertions.as_ref().map(|root| root.join(container.label()));
            for folder in assertions.iter().chain([&container.folder]) {
                // Files of other users may stay.
                let _ = std::fs::remove_dir_all(folder);
            }
        }
    }

    /// Gives each node its addresses, and prepares the links.
    async fn place(
        options: DriverOptions,
        origin: Origin,
        blueprint: Arc<dyn Blueprint>,
        pace: &Pace,
    ) -> Result<Self, DriverError> {
        let layout = blueprint.layout();
        if layout.nodes.is_empty() {
            return Err(DriverError::new("a cluster needs at least one node"));
        }
        Storage::check(&options)?;
        let is_compose = matches!(origin, Origin::Compose(..));
        let method = Method::choose(&options, &layout, is_compose).await?;
        let run = run_name(&options.folder);
        // Compose takes no capitals.
        let run = if is_compose { run.to_lowercase() } else { run };
        let mut resources = Resources::open(options, run).await?;
        let mut agents = None;
        if matches!(method, Method::Kernel) {
            let DriverOptions { ref program, seed, observes_calls, .. } = resources.options;
            let launcher =
                Launcher::new(&resources.engines[0], program, &resources.run, seed, observes_calls).await?;
            agents = Some(EarlyAgents::new(launcher));
        }
        let Topology { mut placements, endpoints, subnets, outside } = match &origin {
            Origin::Compose(compose, listener) => {
                from_compose(&mut resources, (compose, &**listener), &layout, pace, agents.as_ref()).await?
            }
            _ => from_layout(&mut resources, &layout, method).await?,
        };
        for placement in &mut placements {
            placement.runtime =
                if resources.is_remote() { Runtime::HostContainer } else { Runtime::Container };
            placement.dir = FILES.to_owned();
            placement.data = DATA.to_owned();
        }
        let kernel = agents
            .map(|agents| {
                Kernel::new(
                    agents.launcher,
                    agents.launched.into_inner(),
                    endpoints,
                    &placements,
                    &subnets,
                    outside,
                )
            })
            .transpose()?;
        let fabric = if let Method::Proxy(proxy, _) = method {
            let here = match resources.subnet {
                Some(subnet) => subnet.gateway().into(),
                None => address_towards(placements[0].direct)?,
            };
            Some(proxy.open(&mut placements, here, resources.options.seed).await?)
        } else {
            kernel.clone().map(|kernel| kernel as Arc<dyn Fabric>)
        };
        let engines: BTreeSet<_> =
            resources.engines.iter().map(|engine| engine.description.as_str()).collect();
        let description = Containers {
            engine: Vec::from_iter(engines).join(", "),
            image: String::new(),
            image_bytes: 0,
            network: resources.network(),
            subnet: subnets.join(", "),
            generators: Vec::new(),
        };
        let resources = Arc::new(resources);
        let factory = match origin {
            Origin::Executable => Some(Factory { resources: resources.clone(), image: None }),
            Origin::Image(name) => Some(Factory { resources: resources.clone(), image: Some(name) }),
            Origin::Compose(..) => None,
        };
        let members = placements.iter().map(|placement| blueprint.member(placement)).collect();
        let is_self_contained = layout.is_self_contained;
        Ok(Self {
            resources,
            factory,
            blueprint,
            is_self_contained,
            placements,
            members,
            method,
            fabric,
            kernel,
            description,
        })
    }

    async fn create_nodes(&self, factory: &Factory) -> Result<(), DriverError> {
        let creating = self.nodes().iter().map(|node| async move {
            factory.create_volume(node).await?;
            factory.create_container(node, &self.spec(node)?, false).await
        });
        // A request that is abandoned could create something after the cleanup.
        join_all(creating).await.into_iter().collect::<Result<(), _>>()?;
        if self.resources.options.faulty_disks {
            let mut folders = Vec::new();
            for node in self.nodes() {
                let found = storage::folders(&node.engine, &node.name).await?;
                folders.extend(
                    found
                        .into_iter()
                        .filter(|folder| folder.target != FILES)
                        .map(|folder| (node.id, folder.path)),
                );
            }
            let storage = Storage::mount(&self.resources.options, folders).await?;
            self.resources.storage.get_or_init(|| storage);
        }
        Ok(())
    }

    async fn start_nodes(&self) -> Result<(), DriverError> {
        let mut groups = [Vec::new(), Vec::new()];
        for node in self.nodes() {
            groups[usize::from(self.spec(node)?.starts_last)].push(self.restart(node.id));
        }
        for group in groups {
            try_join_all(group).await?;
        }
        Ok(())
    }
}

/// The addresses of a run.
#[derive(Default)]
struct Topology {
    placements: Vec<Placement>,
    endpoints: Vec<Endpoint>,
    /// The subnets of the networks, or the addresses of the hosts.
    subnets: Vec<String>,
    /// The addresses from which clients connect.
    outside: Vec<IpAddr>,
}

/// Places the nodes in a new network, or on the hosts in turn.
async fn from_layout(
    resources: &mut Resources,
    layout: &Layout,
    method: Method,
) -> Result<Topology, DriverError> {
    let hosts: Vec<_> = resources.options.hosts.iter().map(|host| host.address).collect();
    let mut topology =
        Topology { subnets: hosts.iter().map(IpAddr::to_string).collect(), ..Topology::default() };
    if resources.options.faulty_disks {
        resources.guard =
            Some(Guard::start(&resources.engines[0], &resources.run).map_err(DriverError::new)?);
    }
    if hosts.is_empty() {
        let subnet =
            Subnet::create_network(&resources.engines[0], &resources.network(), resources.labels()).await?;
        resources.subnet = Some(subnet);
        topology.subnets.push(subnet.to_string());
        topology.outside = subnet.outside();
    }
    for (index, (id, ports)) in layout.nodes.iter().enumerate() {
        let host = index % resources.engines.len();
        let address = resources.subnet.map_or_else(|| hosts[host], |subnet| subnet.node(*id).into());
        let shares_address = resources.is_remote() || method.has_gates();
        let ports = choose_ports(ports, if shares_address { index } else { 0 });
        let name = format!("veil-{}-n{id}", resources.run);
        let folder = resources.options.folder.join(format!("n{id}"));
        let mut container = Container::new(*id, &resources.engines[host], name, folder)?;
        container.remote = resources.is_remote().then(|| SocketAddr::new(address, ports[0].1));
        let container = Arc::new(container);
        resources.containers.push(container.clone());
        topology.endpoints.push(Endpoint { container, addresses: vec![address] });
        topology.placements.push(Placement::at(*id, address, ports));
    }
    Ok(topology)
}

/// Has Compose start all services, and takes their addresses.
async fn from_compose(
    resources: &mut Resources,
    compose: (&ComposeOptions, &dyn ConfigListener),
    layout: &Layout,
    pace: &Pace,
    agents: Option<&EarlyAgents>,
) -> Result<Topology, DriverError> {
    let engine = &resources.engines[0];
    let ids: Vec<_> = layout.nodes.iter().map(|(id, _)| *id).collect();
    let (project, storage) =
        Project::up(engine, compose, &resources.options, &resources.run, &ids, pace, agents).await?;
    resources.storage = storage.map(Into::into).unwrap_or_default();
    let project = &*resources.project.insert(project);
    if project.nodes.len() != layout.nodes.len() {
        let count = project.nodes.len();
        return Err(DriverError::new(format!(
            "node.services has {count} containers; set cluster.nodes to {count}"
        )));
    }
    let mut topology = Topology {
        subnets: project.subnets.clone(),
        outside: project.gateways.clone(),
        ..Topology::default()
    };
    let mut all = Vec::new();
    for ((id, ports), node) in layout.nodes.iter().zip(&project.nodes) {
        let address =
            node.address.ok_or_else(|| DriverError::new(format!("{} has no address", node.name)))?;
        topology.placements.push(Placement::at(*id, address, ports.clone()));
        all.push((*id, format!("n{id}"), node));
    }
    for (id, service) in MemberKind::Service.numbers().zip(&project.others) {
        all.push((id, crate::docker::compose::label(service, &ids), service));
    }
    for (id, folder, found) in all {
        let folder = resources.options.folder.join(folder);
        let container = Arc::new(Container::new(id, engine, found.container.clone(), folder)?);
        resources.containers.push(container.clone());
        let mode = container.inspect().await?.host_config.and_then(|config| config.network_mode);
        let is_sidecar = MemberKind::of(id) == MemberKind::Service
            && mode.is_some_and(|mode| mode.starts_with("container:"));
        let addresses = if is_sidecar { Vec::new() } else { found.addresses.clone() };
        topology.endpoints.push(Endpoint { container, addresses });
    }
    Ok(topology)
}

/// A unique name for the objects of a run, based on its process id.
fn run_name(nodes_folder: &Path) -> String {
    let run = nodes_folder.parent().and_then(Path::file_name).map(|name| name.to_string_lossy().into_owned());
    let usable = |c: char| if c.is_ascii_alphanumeric() || c == '-' { c } else { '-' };
    let run: String = run.unwrap_or_default().chars().map(usable).collect();
    format!("{run}-{}", std::process::id())
}

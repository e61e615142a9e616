//! Places the nodes of a custom system, and creates their containers.

use std::{fs, io, net::IpAddr, sync::Arc};

use bollard::{
    body_full,
    models::{ContainerCreateBody, HostConfig, VolumeCreateRequest},
    query_parameters::UploadToContainerOptionsBuilder,
};
use futures_util::future::{join_all, try_join_all};
use loadgen_cluster::{
    Containers, DriverError, LinkNeeds, NodeControl as _,
    error::at_path,
    link::{Links, OUTSIDE},
    spec::{NodeSpec, Placement, Render},
};
use loadgen_drivers::gates::{FOR_CLIENTS, Gates};
use veil_types::NodeId;

use super::{Made, Origin, Routing, Service, ServiceOptions, Services};
use crate::{
    Boxed,
    container::{DATA, HOST_NETWORK, PERIOD, at, create_container, hold, limited_disk, quota},
    engine::Engine,
    error::failed,
    hosts::address_towards,
    image::{self, NodeImage},
    mount::volume,
    network::{namespace, netem, subnet::Subnet},
    owner, run_name,
    watchdog::Watchdog,
};

/// Where a node finds its files.
const FILES: &str = "/etc/node";

impl Services {
    /// Creates the containers, starts them, and waits until the nodes are ready. First, it removes the remains of crashed
    /// runs.
    ///
    /// # Errors
    /// If the faults cannot work, something cannot be created, or a node does not start. Everything that was created is
    /// then removed.
    pub fn start(options: ServiceOptions, render: Render<'_>) -> Boxed<'_, Self> {
        Box::pin(Self::start_all(options, render))
    }

    async fn start_all(options: ServiceOptions, render: Render<'_>) -> Result<Self, DriverError> {
        let by_kernel = by_kernel(&options).await?;
        let engines = match options.hosts[..] {
            [] => vec![Engine::connect().await?],
            _ => try_join_all(options.hosts.iter().map(Engine::at)).await?,
        };
        try_join_all(engines.iter().map(owner::sweep)).await?;
        // Compose takes no capitals.
        let run = run_name(&options.folder).to_lowercase();
        let (network, labels) = (format!("veil-{run}"), owner::labels(&run));
        let needs_own = !options.hosts.is_empty() || options.limits.disk_bytes.is_some();
        let own = if needs_own { Some(image::ensure(&engines[0], &options.program).await?) } else { None };
        let own = own.map(|image| NodeImage { id: image.tag.clone(), ..image });
        let mut watchdogs = Vec::new();
        if let Some(own) = &own {
            image::send(own, &engines[0], &engines[1..]).await?;
            let watching = engines.iter().zip(&options.hosts);
            let watching =
                watching.map(|(engine, host)| Watchdog::start(engine, host, own, &run, labels.clone()));
            watchdogs = join_all(watching).await.into_iter().collect::<Result<_, _>>()?;
        }
        let description = Containers {
            engine: engines[0].description.clone(),
            image: String::new(),
            image_bytes: 0,
            network: if options.hosts.is_empty() { network } else { HOST_NETWORK.to_owned() },
            subnet: String::new(),
            generators: Vec::new(),
        };
        let keep_data = options.keep_data && matches!(options.origin, Origin::Image(_));
        let (nodes, crash, is_removed) = Default::default();
        // From here on, dropping it removes everything.
        let mut started = Self {
            made: Arc::new(Made { run, labels, engines, watchdogs, nodes, keep_data, crash, is_removed }),
            options,
            placements: Vec::new(),
            members: Vec::new(),
            routing: Routing::Direct,
            description,
            states: None,
            has_talked: false.into(),
            changing: Default::default(),
        };
        started.place(by_kernel).await?;
        let specs = (0..started.placements.len()).map(|index| render(&started.placements, index));
        let specs = specs.collect::<Result<Vec<_>, _>>()?;
        match started.options.origin.clone() {
            Origin::Image(name) => started.create_all(&name, own.as_ref(), specs).await?,
            Origin::Compose { file, services, env } => started.compose(&file, &services, &env, specs).await?,
        }
        try_join_all(started.members.iter().map(|member| started.restart(member.id))).await?;
        Ok(started)
    }

    /// Gives each node its addresses.
    async fn place(&mut self, by_kernel: bool) -> Result<(), DriverError> {
        let ServiceOptions { hosts, ports, links, seed, origin, .. } = &self.options;
        let ids = 1..=ports.len() as NodeId;
        let (here, addresses): (IpAddr, Vec<IpAddr>) = match hosts.first() {
            Some(first) => {
                let all: Vec<_> = hosts.iter().map(|host| host.address.to_string()).collect();
                self.description.subnet = all.join(", ");
                (
                    address_towards(first.address)?,
                    hosts.iter().cycle().map(|host| host.address).take(ports.len()).collect(),
                )
            }
            None => {
                let mut labels = self.made.labels.clone();
                labels.extend(
                    matches!(origin, Origin::Compose { .. })
                        .then(|| (owner::COMPOSED.to_owned(), String::new())),
                );
                let subnet =
                    Subnet::create_network(&self.made.engines[0], &self.description.network, labels).await?;
                self.description.subnet = subnet.to_string();
                (subnet.gateway().into(), ids.clone().map(|id| subnet.node(id).into()).collect())
            }
        };
        let has_gates = *links != LinkNeeds::None && !by_kernel;
        if has_gates && addresses.contains(&here) {
            return Err(DriverError::new(
                "network faults need the link proxy on a machine that is none of the hosts",
            ));
        }
        for ((id, direct), ports) in ids.clone().zip(addresses).zip(ports) {
            let (host, outside) = if has_gates { (here, FOR_CLIENTS) } else { (direct, direct) };
            let (ports, dir, data) = (ports.clone(), FILES.to_owned(), DATA.to_owned());
            self.placements.push(Placement { id, bind: direct, direct, host, outside, ports, dir, data });
        }
        self.members = self.placements.iter().map(Placement::member).collect();
        if has_gates {
            self.routing = Routing::Gates(Gates::open(&self.placements, *seed).await?);
        } else if by_kernel {
            let all: Vec<_> = std::iter::once(OUTSIDE).chain(ids).collect();
            self.routing =
                Routing::Kernel { links: Links::between(&all), emulator: *links == LinkNeeds::Shapes };
        }
        Ok(())
    }

    async fn create_all(
        &mut self,
        name: &str,
        own: Option<&NodeImage>,
        specs: Vec<NodeSpec>,
    ) -> Result<(), DriverError> {
        let made = self.made.clone();
        made.engines[0].docker.inspect_image(name).await.map_err(|error| {
            DriverError::new(format!(
                "node.image: {error}; pull or build it first, for instance with node.prepare"
            ))
        })?;
        let image = NodeImage { tag: name.to_owned(), id: String::new(), bytes: 0 };
        image::send(&image, &made.engines[0], &made.engines[1..]).await?;
        for ((index, spec), engine) in specs.into_iter().enumerate().zip(made.engines.iter().cycle()) {
            let container = format!("veil-{}-n{}", made.run, index + 1);
            self.create(engine, &container, (name, own), &self.placements[index], &spec).await?;
            self.adopt(engine, &container, spec).await?;
        }
        Ok(())
    }

    /// Creates a node's volume, and its container with its files. `own` is the image of this executable.
    async fn create(
        &self,
        engine: &Engine,
        name: &str,
        (image, own): (&str, Option<&NodeImage>),
        placement: &Placement,
        spec: &NodeSpec,
    ) -> Result<(), DriverError> {
        let (labels, limits) = (Some(self.made.labels.clone()), self.options.limits);
        let mut disk = limits.disk_bytes.map(limited_disk);
        // The user of the image is not known.
        disk.iter_mut().filter_map(|options| options.get_mut("o")).for_each(|all| *all += ",mode=0777");
        let request = VolumeCreateRequest {
            name: Some(name.to_owned()),
            driver_opts: disk,
            labels: labels.clone(),
            ..Default::default()
        };
        engine.docker.create_volume(request).await.map_err(failed(format!("make the volume {name}")))?;
        let body = ContainerCreateBody { labels, ..ContainerCreateBody::default() };
        if let Some(own) = own.filter(|_| limits.disk_bytes.is_some()) {
            hold(engine, name, ContainerCreateBody { image: Some(own.id.clone()), ..body.clone() }).await?;
        }
        let memory = limits.memory_bytes.map(|bytes| bytes.try_into().unwrap_or(i64::MAX));
        let body = ContainerCreateBody {
            image: Some(image.to_owned()),
            cmd: spec.commands.first().cloned(),
            env: Some(spec.env.iter().map(|(name, value)| format!("{name}={value}")).collect()),
            networking_config: match placement.direct {
                IpAddr::V4(address) if self.options.hosts.is_empty() => {
                    Some(at(&self.description.network, address))
                }
                _ => None,
            },
            host_config: Some(HostConfig {
                mounts: Some(vec![volume(name, DATA)]),
                network_mode: Some(self.description.network.clone()),
                cpu_period: Some(PERIOD),
                cpu_quota: Some(quota(limits.cpus)),
                memory,
                memory_swap: memory,
                ..HostConfig::default()
            }),
            ..body
        };
        create_container(engine, name, body).await?;
        let archive = body_full(pack(&spec.files).map_err(DriverError::new)?.into());
        let into = UploadToContainerOptionsBuilder::default().path("/").build();
        let sent = engine.docker.upload_to_container(name, Some(into), archive).await;
        sent.map_err(failed(format!("send {name} its files")))
    }

    /// Makes a container the next node.
    pub(super) async fn adopt(
        &mut self,
        engine: &Engine,
        container: &str,
        spec: NodeSpec,
    ) -> Result<(), DriverError> {
        let found = engine.docker.inspect_container(container, None).await;
        let found = found.map_err(failed(format!("inspect {container}")))?;
        let id = self.made.nodes.lock().len() as NodeId + 1;
        if id == 1 {
            self.description.image = found.image.unwrap_or_default();
            let size =
                engine.docker.inspect_image(&self.description.image).await.ok().and_then(|image| image.size);
            self.description.image_bytes = size.unwrap_or(0).unsigned_abs();
        }
        let folder = self.options.folder.join(format!("n{id}"));
        fs::create_dir_all(&folder).map_err(at_path(&folder))?;
        let HostConfig { nano_cpus, cpu_period, cpu_quota, .. } = found.host_config.unwrap_or_default();
        self.made.nodes.lock().push(Arc::new(Service {
            id,
            engine: engine.clone(),
            name: found.name.unwrap_or_default().trim_start_matches('/').to_owned(),
            folder,
            spec,
            is_wanted: Arc::default(),
            cpus: [nano_cpus, cpu_period, cpu_quota].map(Option::unwrap_or_default),
        }));
        Ok(())
    }
}

/// Whether the kernel disturbs the links. Otherwise the link proxy does, if any fault needs that.
///
/// # Errors
/// If neither can.
async fn by_kernel(options: &ServiceOptions) -> Result<bool, DriverError> {
    let ServiceOptions { origin, hosts, ports, has_fixed_ports, links, .. } = options;
    let is_compose = matches!(origin, Origin::Compose { .. });
    let shares_hosts = !hosts.is_empty() && hosts.len() < ports.len();
    if shares_hosts && (*has_fixed_ports || *links != LinkNeeds::None) {
        return Err(DriverError::new("numbered ports and network faults need a host for each node"));
    }
    let possible = match links {
        LinkNeeds::None => return Ok(false),
        _ if !hosts.is_empty() => Err(io::Error::other("the nodes are on other hosts")),
        LinkNeeds::Cuts => namespace::can_filter().await,
        LinkNeeds::Shapes if !is_compose => namespace::can_filter().await.and(netem::can_emulate().await),
        LinkNeeds::Shapes | LinkNeeds::Breaks => {
            Err(io::Error::other("it cannot slow or break their connections"))
        }
    };
    match possible {
        Err(why) if is_compose => Err(DriverError::new(format!(
            "the links of Compose services can only be cut, and that takes root and iptables ({why}); use node.image, or \
             other faults"
        ))),
        Err(why) if *has_fixed_ports => Err(DriverError::new(format!(
            "the kernel cannot inject these network faults ({why}), and the link proxy has to choose the ports: list \
             only names in node.ports"
        ))),
        possible => Ok(possible.is_ok()),
    }
}

/// A tar archive with a node's files, and its data folder. The user of the image is not known, so anybody may write there.
fn pack(files: &[(String, String)]) -> io::Result<Vec<u8>> {
    let mut archive = tar::Builder::new(Vec::new());
    let folders = [FILES, DATA].map(|path| (path.to_owned(), "", tar::EntryType::Directory, 0o777));
    let files = files
        .iter()
        .map(|(name, text)| (format!("{FILES}/{name}"), text.as_str(), tar::EntryType::Regular, 0o644));
    for (path, text, kind, mode) in folders.into_iter().chain(files) {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(mode);
        header.set_entry_type(kind);
        archive.append_data(&mut header, &path[1..], text.as_bytes())?;
    }
    archive.into_inner()
}

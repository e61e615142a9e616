//! Starts a private copy of what `docker compose up --build` would run. Compose resolves the user's files, [`plan`]
//! rewrites the result, Compose creates that, and [`launch`] starts it.

mod build;
mod cli;
mod config;
mod data;
mod inline;
mod launch;
mod measure;
mod native;
mod plan;
mod recreate;
mod store;
mod survey;

use std::{
    fs,
    io::ErrorKind,
    net::{IpAddr, Ipv4Addr, TcpListener, UdpSocket},
    path::Path,
};

use bollard::query_parameters::ListNetworksOptions;
use ipnet::IpNet;
use loadgen_cluster::{
    DriverError,
    compose::{ComposeOptions, ConfigListener, MissingPart},
    relocation::at_engine,
    sdk,
    spec::DriverOptions,
};
use serde_json::{Value, json};
use veil_types::NodeId;

use self::{
    cli::Cli,
    launch::Launch,
    plan::{Inputs, Plan},
    store::Store,
};
pub use self::{
    cli::DEFAULT_FILES,
    measure::main as measure_main,
    survey::{ServiceOutline, survey},
};
pub(crate) use self::{launch::Pace, plan::Container};
use crate::docker::{
    engine::Engine,
    error::failed,
    guard::Guard,
    network::{early::EarlyAgents, firewall::Firewall},
    owner,
    storage::Storage,
};

/// How often a start is repeated because another run has taken one of its subnets or ports in the meantime.
const RETRIES: usize = 3;
/// What the engine says then.
const COLLISIONS: [&str; 3] = ["overlap", "port is already allocated", "address already in use"];

/// A running project. Everything in it has the labels of its run, by which the caller removes it.
#[derive(Debug)]
pub(crate) struct Project {
    pub(crate) name: String,
    pub(crate) subnets: Vec<String>,
    /// The addresses of this machine in its networks.
    pub(crate) gateways: Vec<IpAddr>,
    /// The containers that are nodes, in their order.
    pub(crate) nodes: Vec<Container>,
    pub(crate) others: Vec<Container>,
    /// The folders with each node's data, if faults will change them.
    pub(crate) data: data::Data,
    pub(crate) missing_parts: Vec<MissingPart>,
    /// The configuration of the services.
    services: Value,
    /// The [`inline`] files of each node.
    inline: Vec<Option<Vec<u8>>>,
    _guard: Guard,
    _firewall: Option<Firewall>,
}

impl Project {
    /// Builds the images and starts the services. Those that disk faults hit get faulty disks. `ids` are those of the nodes.
    pub(crate) async fn up(
        engine: &Engine,
        (options, listener): (&ComposeOptions, &dyn ConfigListener),
        driver: &DriverOptions,
        run: &str,
        ids: &[NodeId],
        pace: &Pace,
        agents: Option<&EarlyAgents>,
    ) -> Result<(Self, Option<Storage>), DriverError> {
        let name = project_name(run);
        let labels = owner::labels(run);
        let mut guard = Guard::start(engine, run).map_err(DriverError::new)?;
        let scratch = guard.scratch().to_owned();
        let cli = Cli::find(engine, options, &driver.program, &driver.folder, &name, &scratch).await?;
        let (mut config, profiles) = cli.resolve().await?;
        listener.resolved(&config);
        describe_external_networks(engine, &mut config).await;
        let mut retries = 0..RETRIES;
        let (mut plan, store, ((data, storage), _firewall)) = loop {
            let store = Store::create(engine, &name, run).await?;
            let inputs = Inputs {
                project: &name,
                original: &cli.original_name(),
                labels: &labels,
                nodes: &options.services,
                profiles: &profiles,
                external: options.external,
                egress: options.egress,
                unconfined: &options.unconfined,
                store: &store.path,
                is_special: store::is_special,
                has_socket: store::has_socket,
                resolve: store::resolve,
                exists: Path::exists,
                is_free,
                local_ports: &options.local_ports,
                has_programs: options.has_programs,
                taken: &taken_subnets(engine).await?,
                offset: std::process::id().to_le_bytes()[0],
            };
            let mut plan = Plan::new(&config, &inputs).map_err(DriverError::new)?;
            if let Some(root) = &driver.assertions {
                collect_assertions(&mut plan, root, ids)?;
            }
            for warning in &plan.warnings {
                loadgen_console::aside(format_args!("warning: {warning}"));
            }
            guard.is_starting = true;
            store.fill(&plan, &driver.program, options.timeout).await?;
            build::all(&cli, &plan, &scratch).await?;
            if let Some(root) = &driver.assertions {
                native::replace(engine, &cli, &mut plan, &labels, root).await?;
            }
            let starting = async {
                let launch = Launch::create(engine, &cli, &plan, pace, ids, agents).await?;
                let prepared = data::prepare(engine, &plan, &store.path, driver, ids).await?;
                let firewall = match &plan.closed_networks[..] {
                    [] => None,
                    networks => Some(Firewall::close(engine, &driver.program, run, networks).await?),
                };
                launch.start_all(options.timeout).await?;
                Ok::<_, DriverError>((prepared, firewall))
            };
            match starting.await {
                Ok(started) => break (plan, store.path.clone(), started),
                Err(error)
                    if COLLISIONS.iter().any(|text| error.to_string().contains(text))
                        && retries.next().is_some() =>
                {
                    owner::remove_run(engine, run).await?;
                }
                Err(error) => return Err(options.egress.explain(with_logs(error, engine, &plan).await)),
            }
        };
        guard.is_starting = false;
        for container in plan.nodes.iter_mut().chain(&mut plan.others) {
            add_external_addresses(engine, container).await?;
        }
        let missing_parts = data::missing_parts(engine, &plan, &store, ids).await?;
        let saving = plan.nodes.iter().map(|node| inline::save(engine, &plan.config, node));
        let inline = futures_util::future::try_join_all(saving).await?;
        let services = plan.config["services"].take();
        let Plan { subnets, gateways, nodes, others, .. } = plan;
        let subnets = subnets.iter().map(IpNet::to_string).collect();
        Ok((
            Self {
                name,
                subnets,
                gateways,
                nodes,
                others,
                data,
                missing_parts,
                services,
                inline,
                _guard: guard,
                _firewall,
            },
            storage,
        ))
    }

    /// Replaces the container of the node with this index. Its volumes stay.
    pub(crate) async fn recreate(
        &self,
        index: usize,
        node: &crate::docker::container::Container,
        image: Option<&str>,
    ) -> Result<(), DriverError> {
        recreate::recreate(node, &self.services[&self.nodes[index].name], image).await?;
        let Some(archive) = self.inline[index].clone() else { return Ok(()) };
        crate::docker::files::upload(&node.engine, &node.name, "/", archive).await
    }

    /// A service that prevents this.
    pub(crate) fn sidecar(&self, index: usize) -> Option<&String> {
        recreate::sidecar(&self.services, self.service(index))
    }

    /// Whether its file says that it is never restarted, and shows no sign of a server.
    pub(crate) fn looks_like_job(&self, index: usize) -> bool {
        let service = &self.services[self.service(index)];
        (service["restart"] == "no" || service["deploy"]["restart_policy"]["condition"] == "none")
            && ["ports", "expose"].iter().all(|key| crate::json::items(&service[key]).is_empty())
            && service["healthcheck"]["test"].is_null()
    }

    /// The name of the container with this index. The nodes come first.
    fn service(&self, index: usize) -> &str {
        &self.nodes.get(index).unwrap_or_else(|| &self.others[index - self.nodes.len()]).name
    }
}

/// The name of the folders of a service that is not one of these nodes.
pub(crate) fn label(service: &Container, nodes: &[NodeId]) -> String {
    let is_taken = nodes.iter().any(|id| format!("n{id}") == service.name);
    format!("{}{}", service.name, if is_taken { ".service" } else { "" })
}

/// Gives each container its folder in `root`, and points the SDKs to it.
fn collect_assertions(plan: &mut Plan, root: &Path, ids: &[NodeId]) -> Result<(), DriverError> {
    let nodes = ids.iter().map(|id| format!("n{id}")).zip(&plan.nodes);
    for (label, container) in nodes.chain(plan.others.iter().map(|other| (label(other, ids), other))) {
        let mount = json!({ "type": "bind", "source": at_engine(&crate::docker::sdk::create(root, &label)?), "target": sdk::MOUNT });
        let service = &mut plan.config["services"][&container.name];
        service["volumes"] = crate::json::items(&service["volumes"]).iter().cloned().chain([mount]).collect();
        for (name, value) in sdk::env(Path::new(sdk::MOUNT), sdk::LOCAL) {
            match &mut service["environment"] {
                Value::Array(variables) => variables.push(format!("{name}={value}").into()),
                variables => variables[name] = value.into(),
            }
        }
    }
    Ok(())
}

/// Whether nothing uses a port of this machine. The engine may bind ports that this process may not.
fn is_free(port: u16, is_udp: bool) -> bool {
    let address = (Ipv4Addr::UNSPECIFIED, port);
    let error = if is_udp { UdpSocket::bind(address).err() } else { TcpListener::bind(address).err() };
    match error.map(|error| error.kind()) {
        Some(ErrorKind::PermissionDenied) => {
            let local = format!(":{port:04X}");
            let tables = if is_udp { ["udp", "udp6"] } else { ["tcp", "tcp6"] };
            let sockets = tables
                .map(|table| fs::read_to_string(format!("/proc/net/{table}")).unwrap_or_default())
                .concat();
            !sockets
                .lines()
                .filter_map(|line| line.split_whitespace().nth(1))
                .any(|address| address.ends_with(&local))
        }
        error => error.is_none(),
    }
}

/// It is short, because it is part of host names, and these have at most 63 characters.
fn project_name(run: &str) -> String {
    format!("veil-{}", &blake3::hash(run.as_bytes()).to_hex()[..12])
}

/// Adds the settings of external networks. They may be replaced, and services may have fixed addresses in them.
async fn describe_external_networks(engine: &Engine, config: &mut Value) {
    let services = config["services"].clone();
    let Some(networks) = config.get_mut("networks").and_then(Value::as_object_mut) else { return };
    for (key, network) in networks {
        let Some(name) = plan::external_name(key, network) else {
            continue;
        };
        // A private one needs no original.
        let Ok(found) = engine.docker.inspect_network(&name, None).await else { continue };
        network["internal"] = json!(found.internal == Some(true));
        network["enable_ipv6"] = json!(found.enable_ipv6 == Some(true));
        let mut settings = crate::json::entries(&services)
            .flat_map(|(_, service)| crate::json::entries(&service["networks"][key]));
        if settings.any(|(setting, _)| setting.starts_with("ipv")) {
            let pools = found.ipam.and_then(|ipam| ipam.config).into_iter().flatten();
            network["ipam"]["config"] = pools.map(|pool| json!({ "subnet": pool.subnet })).collect();
        }
    }
}

/// The subnets of the engine, and those to which this machine has a route.
async fn taken_subnets(engine: &Engine) -> Result<Vec<IpNet>, DriverError> {
    let networks =
        engine.docker.list_networks(None::<ListNetworksOptions>).await.map_err(failed("list networks"))?;
    let pools = networks.into_iter().filter_map(|network| network.ipam?.config).flatten();
    let routes = fs::read_to_string("/proc/net/route").unwrap_or_default();
    let routes = routes.lines().filter_map(|line| {
        let column = |index| {
            let number = u32::from_str_radix(line.split_whitespace().nth(index)?, 16).ok()?;
            Some(IpAddr::V4(Ipv4Addr::from(number.to_ne_bytes())))
        };
        // Wider ones are default routes, which a VPN splits in two.
        IpNet::with_netmask(column(1)?, column(7)?).ok().filter(|route| route.prefix_len() >= 8)
    });
    Ok(pools.filter_map(|pool| pool.subnet?.parse().ok()).chain(routes).collect())
}

/// In external networks, the engine chooses the addresses.
async fn add_external_addresses(engine: &Engine, container: &mut Container) -> Result<(), DriverError> {
    let found = engine.docker.inspect_container(&container.container, None).await;
    let found = found.map_err(failed(format!("inspect the service {}", container.name)))?;
    let endpoints = found.network_settings.and_then(|settings| settings.networks).unwrap_or_default();
    let addresses =
        endpoints.into_values().flat_map(|endpoint| [endpoint.ip_address, endpoint.global_ipv6_address]);
    for address in addresses.filter_map(|address| address?.parse().ok()) {
        if !container.addresses.contains(&address) {
            container.addresses.push(address);
        }
    }
    Ok(())
}

/// The error says that a dependency has failed, but not why. This adds the last lines of the services that did.
async fn with_logs(error: DriverError, engine: &Engine, plan: &Plan) -> DriverError {
    let mut lines = vec![error.to_string()];
    let containers: Vec<_> = plan.nodes.iter().chain(&plan.others).collect();
    for Container { name, container, .. } in containers {
        let Ok(Some(state)) = engine.state(container).await else { continue };
        let is_unhealthy =
            state.health.and_then(|health| health.failing_streak).is_some_and(|count| count > 0);
        lines.push(match state.exit_code {
            Some(code @ 1..) => format!("the service {name} exited with code {code}"),
            _ if is_unhealthy => format!("the service {name} fails its health check"),
            _ => continue,
        });
        let log = engine.log_tail(container, 10).await.unwrap_or_default();
        let log: Vec<_> =
            String::from_utf8_lossy(&log).lines().map(|line| format!("{name}: {line}")).collect();
        lines.extend_from_slice(&log[log.len().saturating_sub(10)..]);
    }
    DriverError::new(lines.join("\n"))
}

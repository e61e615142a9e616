//! The definitions of a run's containers.

use std::{collections::HashMap, net::Ipv4Addr, path::PathBuf, sync::Arc};

use bollard::{
    models::{
        ContainerCreateBody, EndpointIpamConfig, EndpointSettings, HealthConfig, HostConfig, Mount,
        NetworkingConfig, PortBinding, VolumeCreateRequest,
    },
    query_parameters::CreateContainerOptionsBuilder,
};
use loadgen_cluster::{DriverError, NodeLimits};
use loadgen_drivers::{credentials::Credentials, node_log};
use parking_lot::Mutex;
use veil_config::TlsFiles;
use veil_types::NodeId;

use crate::{
    engine::Engine,
    error::failed,
    mount::{Access, bind, volume},
};

/// The ports of nodes that have their own addresses.
pub(crate) const CLIENT_PORT: u16 = 7101;
pub(crate) const CLUSTER_PORT: u16 = 7201;
pub(crate) const HTTP_PORT: u16 = 7301;
/// Where a node finds its configuration, its keys and its data.
pub(crate) const CONFIG: &str = "/etc/veil";
pub(crate) const CLUSTER_KEY: &str = "/run/veil/cluster.key";
/// Where a node on another host finds its configuration: in its volume, because nothing else is writable.
pub(crate) const SENT_CONFIG: &str = "/data/sent/node.toml";
const CERTIFICATE: &str = "/run/veil/node.pem";
const KEY: &str = "/run/veil/node.key";
const AUTHORITY: &str = "/run/veil/ca.pem";
pub(crate) const DATA: &str = "/data";
/// User and group of a node, as in the recipe.
pub(crate) const USER: u32 = 65_532;
/// The length of the periods for which the kernel limits processor time, µs.
pub(crate) const PERIOD: i64 = 100_000;
/// The memory of a node if the scenario sets no limit, bytes.
const NODE_MEMORY: u64 = 4 << 30;
/// Memory of a load generator, bytes.
pub(crate) const GENERATOR_MEMORY: u64 = 4 << 30;
/// Memory of a container that only keeps a volume, bytes.
pub(crate) const HOLDER_MEMORY: u64 = 64 << 20;
/// Maximum number of processes and threads in a container. A node has at most about 1,600 threads, of which 1,024 seal
/// and 512 are for blocking calls.
const PIDS: i64 = 2_048;
/// Containers get no privileges beyond those of the node.
const UNPRIVILEGED: &str = "no-new-privileges";

/// The network mode of a container that shares the network of its host.
pub(crate) const HOST_NETWORK: &str = "host";

/// Where a node's container is.
#[derive(Debug, Clone)]
pub(crate) enum Location {
    /// In the run's network on this machine, at this address. It can mount this machine's files.
    Here { network: String, address: Ipv4Addr },
    /// In the network of another host. Files are sent there.
    There,
}

/// A node's container, and its volume of the same name.
#[derive(Debug, Clone)]
pub(crate) struct Spec {
    pub(crate) name: String,
    /// The image of the run's own executable.
    pub(crate) image: String,
    /// The image of the node. An upgrade replaces it.
    pub(crate) node_image: Arc<Mutex<String>>,
    pub(crate) place: Location,
    /// The folder on this machine that holds `node.toml`.
    pub(crate) folder: PathBuf,
    /// The number of the node.
    pub(crate) id: NodeId,
    /// The credentials of all nodes. The container only gets its own.
    pub(crate) credentials: Arc<Credentials>,
    pub(crate) limits: NodeLimits,
    pub(crate) labels: HashMap<String, String>,
}

impl Spec {
    /// Creates the volume and the container, but does not start it.
    pub(crate) async fn create(&self, engine: &Engine) -> Result<(), DriverError> {
        let volume = VolumeCreateRequest {
            name: Some(self.name.clone()),
            driver_opts: self.limits.disk_bytes.map(limited_disk),
            labels: Some(self.labels.clone()),
            ..VolumeCreateRequest::default()
        };
        engine
            .docker
            .create_volume(volume)
            .await
            .map_err(failed(format!("make the volume {}", self.name)))?;
        if self.limits.disk_bytes.is_some() {
            hold(engine, &self.name, self.body()).await?;
        }
        create_container(engine, &self.name, self.node()?).await
    }

    /// Replaces the container, which is down, by one of another image. The volume stays.
    pub(crate) async fn install(&self, engine: &Engine, image: &str) -> Result<(), DriverError> {
        engine.remove_container(&self.name).await?;
        image.clone_into(&mut self.node_image.lock());
        create_container(engine, &self.name, self.node()?).await
    }

    /// Removes the container and its data.
    pub(crate) async fn remove(&self, engine: &Engine) -> Result<(), DriverError> {
        engine.remove_container(&self.name).await?;
        if self.limits.disk_bytes.is_some() {
            engine.remove_container(&holder(&self.name)).await?;
        }
        engine.remove_volume(&self.name).await
    }

    fn node(&self) -> Result<ContainerCreateBody, DriverError> {
        let node = ContainerCreateBody {
            image: Some(self.node_image.lock().clone()),
            env: Some(vec![format!("{}={}", node_log::VARIABLE, node_log::filter())]),
            healthcheck: Some(no_health_check()),
            ..self.body()
        };
        let host_config = HostConfig {
            cpu_period: Some(PERIOD),
            cpu_quota: Some(quota(self.limits.cpus)),
            ..confined(self.limits.memory_bytes.unwrap_or(NODE_MEMORY))
        };
        let Location::Here { network, address } = &self.place else {
            return Ok(ContainerCreateBody {
                cmd: Some(["node", "--config", SENT_CONFIG].map(str::to_owned).to_vec()),
                host_config: Some(HostConfig {
                    mounts: Some(vec![volume(&self.name, DATA)]),
                    network_mode: Some(HOST_NETWORK.to_owned()),
                    ..host_config
                }),
                ..node
            });
        };
        let loopback = |_| {
            // Any free port, so that people can connect to the node during a run.
            let binding = PortBinding { host_ip: Some("127.0.0.1".to_owned()), host_port: None };
            Some(vec![binding])
        };
        let ports = [CLIENT_PORT, HTTP_PORT].map(|port| format!("{port}/tcp"));
        Ok(ContainerCreateBody {
            exposed_ports: Some(ports.to_vec()),
            networking_config: Some(at(network, *address)),
            host_config: Some(HostConfig {
                mounts: Some(self.mounts()?),
                network_mode: Some(network.clone()),
                port_bindings: Some(ports.iter().cloned().map(|port| (port, loopback(()))).collect()),
                ..host_config
            }),
            ..node
        })
    }

    fn mounts(&self) -> Result<Vec<Mount>, DriverError> {
        let mut mounts = vec![
            bind(&self.folder, CONFIG, Access::Read)?,
            bind(&self.credentials.cluster_key(), CLUSTER_KEY, Access::Read)?,
            volume(&self.name, DATA),
        ];
        if self.credentials.speaks_tls() {
            for (file, at) in self.credentials.files(self.id).iter().zip([CERTIFICATE, KEY, AUTHORITY]) {
                mounts.push(bind(file, at, Access::Read)?);
            }
        }
        Ok(mounts)
    }

    fn body(&self) -> ContainerCreateBody {
        ContainerCreateBody {
            image: Some(self.image.clone()),
            labels: Some(self.labels.clone()),
            ..ContainerCreateBody::default()
        }
    }
}

/// The name of the container that keeps a volume in memory while its node is down.
pub(crate) fn holder(volume: &str) -> String {
    format!("{volume}-keeper")
}

/// Starts that container. `body` has its labels, and the image of this executable.
pub(crate) async fn hold(engine: &Engine, name: &str, body: ContainerCreateBody) -> Result<(), DriverError> {
    let body = ContainerCreateBody {
        cmd: Some(vec!["hold".to_owned()]),
        healthcheck: Some(no_health_check()),
        host_config: Some(HostConfig {
            mounts: Some(vec![volume(name, DATA)]),
            network_mode: Some("none".to_owned()),
            ..confined(HOLDER_MEMORY)
        }),
        ..body
    };
    let holder = holder(name);
    create_container(engine, &holder, body).await?;
    engine.docker.start_container(&holder, None).await.map_err(failed(format!("start {holder}")))
}

/// The TLS settings in a node's configuration.
pub(crate) fn tls_files() -> TlsFiles {
    TlsFiles { certificate: CERTIFICATE.into(), key: KEY.into(), authority: AUTHORITY.into() }
}

/// Creates a container, but does not start it.
pub(crate) async fn create_container(
    engine: &Engine,
    name: &str,
    container: ContainerCreateBody,
) -> Result<(), DriverError> {
    let named = CreateContainerOptionsBuilder::default().name(name).build();
    let made = engine.docker.create_container(Some(named), container).await;
    made.map(drop).map_err(failed(format!("make the container {name}")))
}

/// A fixed address in a network.
pub(crate) fn at(network: &str, address: Ipv4Addr) -> NetworkingConfig {
    let address = EndpointIpamConfig { ipv4_address: Some(address.to_string()), ..Default::default() };
    let endpoint = EndpointSettings { ipam_config: Some(address), ..EndpointSettings::default() };
    NetworkingConfig { endpoints_config: Some(HashMap::from([(network.to_owned(), endpoint)])) }
}

/// Restrictions of all containers of a run: they cannot gain privileges, and have limited memory, in bytes.
pub(crate) fn confined(memory: u64) -> HostConfig {
    let memory = Some(memory.try_into().unwrap_or(i64::MAX));
    HostConfig {
        memory,
        // The limit for memory and swap together. Equal to the memory limit, so there is no swap.
        memory_swap: memory,
        pids_limit: Some(PIDS),
        readonly_rootfs: Some(true),
        cap_drop: Some(vec!["ALL".to_owned()]),
        security_opt: Some(vec![UNPRIVILEGED.to_owned()]),
        ..HostConfig::default()
    }
}

/// Regular health checks would disturb the measurements.
pub(crate) fn no_health_check() -> HealthConfig {
    HealthConfig { test: Some(vec!["NONE".to_owned()]), ..HealthConfig::default() }
}

/// The processor time per period, µs. -1 means no limit.
pub(crate) fn quota(cpus: Option<f64>) -> i64 {
    cpus.map_or(-1, |cpus| (cpus * PERIOD as f64) as i64)
}

/// A file system of limited size. It lives in memory, as long as a container uses it.
pub(crate) fn limited_disk(bytes: u64) -> HashMap<String, String> {
    let options = format!("size={bytes},uid={USER},gid={USER},mode=0755");
    let options = [("type", "tmpfs"), ("device", "tmpfs"), ("o", &options)];
    options.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

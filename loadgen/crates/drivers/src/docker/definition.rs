//! The definitions of a run's containers.

use std::{collections::HashMap, net::Ipv4Addr};

use bollard::{
    models::{
        ContainerCreateBody, EndpointIpamConfig, EndpointSettings, HealthConfig, HostConfig, NetworkingConfig,
    },
    query_parameters::CreateContainerOptionsBuilder,
};
use loadgen_cluster::DriverError;

use crate::docker::{engine::Engine, error::failed, mount::volume};

/// Where a node finds its files.
pub(crate) const FILES: &str = "/etc/node";
/// Where it keeps its data.
pub(crate) const DATA: &str = "/data";
/// User and group of a node, as in the recipe.
pub(crate) const USER: u32 = 65_532;
/// The length of the periods for which the kernel limits processor time, µs.
pub(crate) const PERIOD: i64 = 100_000;
/// The memory of a node if the scenario sets no limit, bytes.
pub(crate) const NODE_MEMORY: u64 = 4 << 30;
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
    engine.docker.start_container(&holder, None).await.map(drop).map_err(failed(format!("start {holder}")))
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
pub(crate) fn limited_disk(bytes: u64, mode: u32) -> HashMap<String, String> {
    let options = format!("size={bytes},uid={USER},gid={USER},mode={mode:04o}");
    let options = [("type", "tmpfs"), ("device", "tmpfs"), ("o", &options)];
    options.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

//! The addresses of a run: one subnet, in which every node has a permanent address.

use std::{
    collections::HashMap,
    fmt,
    net::{IpAddr, Ipv4Addr},
};

use bollard::{
    errors::Error,
    models::{Ipam, IpamConfig, NetworkCreateRequest},
};
use loadgen_cluster::DriverError;
use veil_types::NodeId;

use crate::docker::{engine::Engine, error::failed};

/// Subnets are `10.213.0.0/24` to `10.213.255.0/24`, in the private range of RFC 1918.
const BLOCK: [u8; 2] = [10, 213];
/// Nodes are numbered from here: n1 has number 11 in its subnet.
const FIRST_NODE: u8 = 10;
/// Load generators are numbered from here: g1 has number 65.
const FIRST_GENERATOR: u8 = 64;
const MAX_GENERATORS: u32 = 16;

/// A subnet of 256 addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Subnet(u8);

impl Subnet {
    fn host(self, number: u8) -> Ipv4Addr {
        Ipv4Addr::new(BLOCK[0], BLOCK[1], self.0, number)
    }

    /// The address of this machine in the subnet.
    pub(crate) fn gateway(self) -> Ipv4Addr {
        self.host(1)
    }

    /// A node's address.
    pub(crate) fn node(self, id: NodeId) -> Ipv4Addr {
        // Scenarios have 21 nodes at most.
        self.host(FIRST_NODE + u8::try_from(id).unwrap_or(u8::MAX - FIRST_NODE))
    }

    /// The address of a load generator, whose index starts at 0.
    pub(crate) fn generator(self, index: u32) -> Ipv4Addr {
        self.host(FIRST_GENERATOR + 1 + (index % MAX_GENERATORS) as u8)
    }

    /// The addresses from which clients connect: this machine and the load generators.
    pub(crate) fn outside(self) -> Vec<IpAddr> {
        (0..MAX_GENERATORS)
            .map(|index| self.generator(index))
            .chain([self.gateway()])
            .map(IpAddr::V4)
            .collect()
    }

    /// Creates a network with the first free subnet. The search starts at a number that depends on the process, so that
    /// simultaneous runs rarely collide.
    pub(crate) async fn create_network(
        engine: &Engine,
        name: &str,
        labels: HashMap<String, String>,
    ) -> Result<Self, DriverError> {
        let first = (std::process::id() % 256) as u8;
        let mut refused = None;
        for step in 0..=u8::MAX {
            let subnet = Self(first.wrapping_add(step));
            let addresses = IpamConfig {
                subnet: Some(subnet.to_string()),
                gateway: Some(subnet.gateway().to_string()),
                ..IpamConfig::default()
            };
            let request = NetworkCreateRequest {
                name: name.to_owned(),
                driver: Some("bridge".to_owned()),
                // Not the default, because an internal network publishes no ports.
                internal: Some(loadgen_cluster::compose::Egress::imposed().is_some()),
                ipam: Some(Ipam { config: Some(vec![addresses]), ..Ipam::default() }),
                labels: Some(labels.clone()),
                ..NetworkCreateRequest::default()
            };
            match engine.docker.create_network(request).await {
                Ok(_) => return Ok(subnet),
                Err(error) if overlaps(&error) => refused = Some(error),
                Err(error) => return Err(failed("make a network")(error)),
            }
        }
        let all = "every subnet of 10.213.0.0/16 is taken".to_owned();
        Err(failed("make a network")(refused.unwrap_or(Error::DockerStreamError { error: all })))
    }
}

impl fmt::Display for Subnet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/24", self.host(0))
    }
}

fn overlaps(error: &Error) -> bool {
    matches!(error, Error::DockerResponseServerError { message, .. } if message.contains("overlaps"))
}

//! The addresses of a run's containers.

use std::{fmt, net::IpAddr};

use crate::subnet::Subnet;

/// The addresses of the containers.
#[derive(Debug)]
pub(crate) enum Addresses {
    /// Each container has an address in this subnet on this machine.
    Subnet(Subnet),
    /// Containers use the network of their hosts, which have these addresses.
    Hosts(Vec<IpAddr>),
}

impl fmt::Display for Addresses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Subnet(subnet) => write!(f, "{subnet}"),
            Self::Hosts(hosts) => {
                let hosts: Vec<String> = hosts.iter().map(IpAddr::to_string).collect();
                f.write_str(&hosts.join(", "))
            }
        }
    }
}

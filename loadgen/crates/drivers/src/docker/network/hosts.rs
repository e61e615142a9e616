//! Ports and addresses of nodes that use the network of their host.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};

use loadgen_cluster::DriverError;

use crate::docker::error::EngineError;

/// The port for a socket that never sends anything.
const ANY_PORT: u16 = 9;

/// Numbers the ports that are 0 as 7101, 7201 and so on. Nodes that share an address need different offsets, below 100.
pub(crate) fn choose_ports(ports: &[(String, u16)], offset: usize) -> Vec<(String, u16)> {
    let usual = (7101..u16::MAX).skip(offset).step_by(100);
    ports
        .iter()
        .zip(usual)
        .map(|((name, port), usual)| (name.clone(), if *port == 0 { usual } else { *port }))
        .collect()
}

/// The address of this machine that a host sees, and can answer to.
pub(crate) fn address_towards(host: IpAddr) -> Result<IpAddr, DriverError> {
    let any = match host {
        IpAddr::V4(_) => IpAddr::from(Ipv4Addr::UNSPECIFIED),
        IpAddr::V6(_) => IpAddr::from(Ipv6Addr::UNSPECIFIED),
    };
    let ask = || {
        // Connecting a UDP socket sends nothing.
        let socket = UdpSocket::bind((any, 0))?;
        socket.connect((host, ANY_PORT))?;
        socket.local_addr()
    };
    match ask() {
        Ok(address) => Ok(address.ip()),
        Err(source) => Err(EngineError::NoRoute { host, source }.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_of_one_host_have_ports_of_their_own() {
        let ports = |numbers: [u16; 3]| numbers.map(|number| (String::new(), number));
        assert_eq!(choose_ports(&ports([0, 0, 80]), 0), ports([7101, 7201, 80]));
        assert_eq!(choose_ports(&ports([0, 0, 80]), 3), ports([7104, 7204, 80]));
    }

    #[test]
    fn this_machine_reaches_itself_on_loopback() {
        let loopback = IpAddr::from(Ipv4Addr::LOCALHOST);
        assert_eq!(address_towards(loopback).unwrap(), loopback);
    }
}

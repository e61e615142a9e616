//! Finds other users' peers on the local network, by multicast DNS, and announces this one.
//!
//! The results are only hints where to connect: a peer proves with its key to whom it belongs.

mod found;
mod name;

use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use mdns_sd::{IfKind, Receiver, ServiceDaemon, ServiceEvent, ServiceInfo};
use parking_lot::Mutex;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};
use veil_crypto::{identity::PublicKey, seal::Ticket};
use veil_env::{Entropy, UnixClock};
use veil_wire::client::Holder;

use self::found::FoundPeers;
use crate::{PeerError, own_key::OwnKey};

/// The type of service, and the domain of the local network.
const SERVICE: &str = "_veil._tcp.local.";
/// How often the peer checks whether it needs another name.
const RENAME: Duration = Duration::from_secs(60);
/// How long a peer that ends tries to tell the others.
const FAREWELL: Duration = Duration::from_secs(1);

/// The local network. Clones share state.
#[derive(Clone)]
pub struct Lan(Arc<Inner>);

struct Inner {
    daemon: ServiceDaemon,
    /// Only users of this cluster recognise the peer.
    cluster: PublicKey,
    /// Where the peer listens.
    listening: SocketAddr,
    /// Distinguishes the peers of one user.
    device: u64,
    clock: UnixClock,
    found: Mutex<FoundPeers>,
}

impl Lan {
    /// Joins the local network with a peer that listens at this address.
    ///
    /// # Errors
    /// If the system does not allow it.
    pub fn join(cluster: PublicKey, listening: &str, clock: UnixClock) -> Result<Self, PeerError> {
        let failed = |reason: String| PeerError::Lan { reason };
        let listening: SocketAddr =
            listening.parse().map_err(|_| failed(format!("{listening} is not an IP address")))?;
        let daemon = daemon_at(listening.ip()).map_err(|error| failed(error.to_string()))?;
        let (device, found) = (Entropy::from_system().bits() as u64, Mutex::default());
        Ok(Self(Arc::new(Inner { daemon, cluster, listening, device, clock, found })))
    }

    /// Announces the peer, and listens to others. Never returns.
    pub async fn run(self, key: OwnKey) {
        let mut names = interval(RENAME);
        names.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut announced = None;
        loop {
            let Ok(events) = self.0.daemon.browse(SERVICE) else {
                tracing::warn!("the local network is not searched at the moment");
                sleep(RENAME).await;
                continue;
            };
            tokio::select! {
                // It ends if there were too many at a time.
                () = self.listen(events) => {}
                () = async {
                    loop {
                        names.tick().await;
                        self.announce(&key, &mut announced);
                    }
                } => {}
            }
        }
    }

    async fn listen(&self, events: Receiver<ServiceEvent>) {
        let name = |full: &str| full.split('.').next().unwrap_or_default().to_owned();
        while let Ok(event) = events.recv_async().await {
            match event {
                // The peer also receives its own announcement.
                ServiceEvent::ServiceResolved(peer) if !self.is_own(&name(&peer.fullname)) => {
                    let ips = peer.addresses.iter().map(|ip| ip.to_ip_addr());
                    let here = self.0.listening.ip().is_loopback();
                    self.0.found.lock().insert(&name(&peer.fullname), peer.port, ips, here);
                }
                ServiceEvent::ServiceRemoved(_, full) => self.0.found.lock().remove(&name(&full)),
                _ => {}
            }
        }
    }

    fn is_own(&self, name: &str) -> bool {
        name::is_of_device(name, self.0.device, (self.0.clock)())
    }

    /// Announces the peer under its present name, and takes back the last one.
    fn announce(&self, key: &OwnKey, announced: &mut Option<String>) {
        let Inner { daemon, cluster, device, clock, .. } = &*self.0;
        // The user may be changing it.
        let Ok(key) = key.read() else { return };
        let name = name::name(cluster, &key.public(), *device, clock());
        if announced.as_ref() == Some(&name) {
            return;
        }
        let registered = self.service(&name).and_then(|service| daemon.register(service));
        if let Err(error) = registered {
            tracing::warn!("the peer is not announced on the local network: {error}");
            return;
        }
        if let Some(old) = announced.replace(name) {
            let _ = daemon.unregister(&format!("{old}.{SERVICE}"));
        }
    }

    fn service(&self, name: &str) -> mdns_sd::Result<ServiceInfo> {
        let listening = self.0.listening;
        // Usually, this is the name of the machine.
        let host = format!("{name}.local.");
        let new = |ip: &str| ServiceInfo::new(SERVICE, name, &host, ip, listening.port(), None);
        if !listening.ip().is_unspecified() {
            return new(&listening.ip().to_string());
        }
        let mut service = new("")?.enable_addr_auto();
        if listening.is_ipv4() {
            service.set_interfaces(vec![IfKind::IPv4]);
        }
        Ok(service)
    }

    /// Whether there are any other peers.
    pub fn is_empty(&self) -> bool {
        self.0.found.lock().is_empty()
    }

    /// Completes the list of those who have an image: first the addresses on the local network of the owner and of those
    /// whom the cluster names, then the addresses that the cluster knows.
    pub fn complete(&self, holders: Vec<Holder>, ticket: &Ticket) -> Vec<Holder> {
        let owner = Holder {
            user: ticket.owner.clone(),
            key: ticket.owner_key,
            address: String::new(),
            offers: false,
        };
        let mut all: Vec<Holder> = Vec::new();
        for holder in std::iter::once(&owner).chain(&holders) {
            let beginnings = name::beginnings(&self.0.cluster, &holder.key, (self.0.clock)());
            let addresses = self.0.found.lock().addresses(&beginnings);
            all.extend(addresses.iter().map(|at| Holder { address: at.to_string(), ..holder.clone() }));
        }
        all.extend(holders);
        let mut seen = std::collections::HashSet::new();
        all.retain(|holder| seen.insert((holder.key, holder.address.clone())));
        all
    }

    /// Tells the others that the peer ends.
    pub async fn leave(&self) {
        if let Ok(ended) = self.0.daemon.shutdown() {
            let _ = timeout(FAREWELL, ended.recv_async()).await;
        }
    }
}

/// Starts a daemon that announces and searches only on the interfaces on which a listener at `ip` accepts connections.
fn daemon_at(ip: IpAddr) -> mdns_sd::Result<ServiceDaemon> {
    let interfaces = match ip.to_canonical() {
        IpAddr::V4(ip) if ip.is_unspecified() => IfKind::IPv4,
        // Such a socket also accepts IPv4.
        IpAddr::V6(ip) if ip.is_unspecified() => IfKind::All,
        // The interface lists only 127.0.0.1, but has all of 127.0.0.0/8.
        IpAddr::V4(ip) if ip.is_loopback() => IfKind::LoopbackV4,
        ip => IfKind::Addr(ip),
    };
    let daemon = ServiceDaemon::new()?;
    daemon.disable_interface(IfKind::All)?;
    daemon.enable_interface(interfaces)?;
    Ok(daemon)
}

#[cfg(test)]
mod tests {
    use mdns_sd::DaemonStatus;
    use veil_crypto::identity::KeyPair;

    use super::*;

    /// The addresses of the interfaces that a peer would use. It does not run, so it announces nothing.
    fn used_by(listening: &str) -> Vec<IpAddr> {
        let lan =
            Lan::join(KeyPair::from_seed([1; 32]).public(), listening, veil_env::system_clock()).unwrap();
        let status = lan.0.daemon.status().unwrap().recv().unwrap();
        lan.0.daemon.shutdown().unwrap();
        let DaemonStatus::Running(state) = status else { panic!("{status:?}") };
        let memberships = state.enabled_intfs().iter().flat_map(|one| [one.ipv4(), one.ipv6()]).flatten();
        memberships.flat_map(|one| one.addrs().to_vec()).collect()
    }

    #[test]
    fn a_peer_uses_only_the_interfaces_on_which_it_listens() {
        let loopback = IpAddr::from([127, 0, 0, 1]);
        for listening in ["127.0.0.1:1", "127.0.0.2:1", "[::ffff:127.0.0.1]:1"] {
            assert_eq!(used_by(listening), [loopback], "{listening}");
        }
        assert!(used_by("[::1]:1").iter().all(IpAddr::is_ipv6));
        let ipv4 = used_by("0.0.0.0:1");
        assert!(ipv4.contains(&loopback) && ipv4.iter().all(IpAddr::is_ipv4), "{ipv4:?}");
        assert!(used_by("[::]:1").contains(&loopback));
    }
}

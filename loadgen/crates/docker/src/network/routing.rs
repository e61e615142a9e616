//! Decides how the links of a cluster of containers are routed.

use std::net::{IpAddr, Ipv4Addr};

use loadgen_cluster::{
    DriverError, LinkNeeds,
    link::{Links, OUTSIDE},
};
use loadgen_drivers::routes::Routes;
use veil_types::{Member, NodeId};

use super::{namespace, netem};

/// How links are routed, and so how they are disturbed.
#[derive(Debug)]
pub(crate) enum Routing {
    /// Direct connections without disturbances.
    Direct,
    /// Direct connections. The kernel's packet filter cuts them, and its network emulator slows them, if it is used.
    ByKernel { links: Links, emulator: bool },
    /// Connections through proxies on this machine, which delay, slow, break and cut them.
    Proxies {
        routes: Routes,
        /// A description of the routing, with the reason for it.
        words: &'static str,
    },
}

impl Routing {
    /// Uses the features of the kernel as far as possible, and the link proxy for the rest.
    pub(crate) async fn choose(
        needs: LinkNeeds,
        members: &[Member],
        at: Ipv4Addr,
        seed: u64,
    ) -> Result<Self, DriverError> {
        let words = match needs {
            LinkNeeds::None => return Ok(Self::Direct),
            LinkNeeds::Breaks => "every link through the link proxy, which alone breaks connections",
            LinkNeeds::Cuts | LinkNeeds::Shapes => {
                let emulator = needs == LinkNeeds::Shapes;
                let filtered = namespace::can_filter().await;
                let emulated = if emulator { netem::can_emulate().await } else { Ok(()) };
                match (filtered, emulated) {
                    (Ok(()), Ok(())) => {
                        let nodes = std::iter::once(OUTSIDE).chain(members.iter().map(|m| m.id));
                        let links = Links::between(&nodes.collect::<Vec<NodeId>>());
                        return Ok(Self::ByKernel { links, emulator });
                    }
                    (Err(error), _) => {
                        veil_env::info!(%error, "no packet filter can be set");
                        "every link through the link proxy: no packet filter can be set from here"
                    }
                    (_, Err(error)) => {
                        veil_env::info!(%error, "no network emulator can be set");
                        "every link through the link proxy: the kernel's network emulator (netem) is not there"
                    }
                }
            }
        };
        Ok(Self::Proxies { routes: Routes::around(members, IpAddr::V4(at), seed).await?, words })
    }

    /// Between hosts, links are direct, or lead through proxies on this machine, at an address that all hosts reach. So
    /// cuts need no special rights on the hosts, and end with the run.
    pub(crate) async fn between_hosts(
        needs: LinkNeeds,
        members: &[Member],
        at: IpAddr,
        seed: u64,
    ) -> Result<Self, DriverError> {
        if needs == LinkNeeds::None {
            return Ok(Self::Direct);
        }
        let words = "every link through the link proxy on the machine of the run";
        Ok(Self::Proxies { routes: Routes::around(members, at, seed).await?, words })
    }

    pub(crate) fn in_words(&self) -> &'static str {
        match self {
            Self::Direct => "direct",
            Self::ByKernel { emulator: false, .. } => "direct, cut by the kernel's packet filter (iptables)",
            Self::ByKernel { emulator: true, .. } => {
                "direct, cut by the kernel's packet filter (iptables) and slowed by its network emulator (netem)"
            }
            Self::Proxies { words, .. } => words,
        }
    }
}

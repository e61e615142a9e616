//! Two copies of a system get the same load at the same time, so that noise hits both alike: Bulej and others, "Duet
//! benchmarking: improving measurement accuracy in the cloud", 2020.
//!
//! Each copy is a run of its own, in any process of this machine. The same seed gives both the same requests, so they only
//! have to agree on a start.

use std::{io, os::unix::net::UnixStream, time::Duration};

use loadgen_cluster::compose::{Egress, External};
pub use loadgen_drivers::footprint::{Footprint, Resource};
use loadgen_scenario::{Arrival, Load, Scenario, node::Source};
use loadgen_workload::generator::clock;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    time::Instant,
};

/// The most by which one copy follows the other, s. Noise changes within a longer time.
const MAX_LAG_S: f64 = 0.25;

/// One copy's part in a duet.
#[derive(Debug)]
pub struct Duet {
    /// One end of a socket pair. The other copy has the other end.
    pub link: UnixStream,
    /// Whether this copy gets each request half a period after the other, so that they do not compete for a CPU.
    pub follows: bool,
}

impl Duet {
    /// Waits until the other copy is ready too. Returns the instant from which this copy counts the start of its load.
    pub(crate) async fn meet(&self, load: &Load) -> io::Result<Instant> {
        self.link.set_nonblocking(true)?;
        let mut link = tokio::net::UnixStream::from_std(self.link.try_clone()?)?;
        let own_ns = clock::machine_ns(Instant::now().into_std());
        link.write_u64(own_ns).await?;
        let (met, _) = clock::instant_of(link.read_u64().await?.max(own_ns)).map_err(io::Error::other)?;
        let measured = load.stages.iter().filter(|stage| !stage.warmup);
        let rate = measured.map(|stage| stage.rate_from.max(stage.rate_to)).fold(0.0, f64::max);
        let lag_s = if self.follows { (0.5 / rate).min(MAX_LAG_S) } else { 0.0 };
        Ok(Instant::from_std(met) + Duration::from_secs_f64(lag_s))
    }
}

/// Why two copies must not run at the same time.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    /// The run starts no copy.
    #[error("the service is already running")]
    Running,
    /// Each copy would take all that it can get.
    #[error("a closed loop saturates the system")]
    ClosedLoop,
    /// A key of the scenario gives containers access to the machine.
    #[error("{0} lets the containers share state")]
    Open(&'static str),
    /// Both copies were seen to hold this.
    #[error("both use {0}")]
    Shared(Resource),
    /// Their [`Footprint`] is partial.
    #[error("the kernel does not show which files and addresses the nodes use")]
    Unobserved,
}

impl Obstacle {
    /// The obstacle that a scenario shows. If there is none and its nodes are processes, their footprints have to tell.
    pub fn of(scenario: &Scenario) -> Option<Self> {
        let is_confined = Egress::imposed().is_some();
        match scenario.cluster.source() {
            _ if scenario.cluster.is_running() => Some(Self::Running),
            _ if scenario.load.arrival == Arrival::Closed => Some(Self::ClosedLoop),
            Some(Source::Image(_)) if !is_confined => Some(Self::Open("the open network of node.image")),
            Some(Source::Manifests(_)) if scenario.cluster.node()?.has_egress => {
                Some(Self::Open("node.egress"))
            }
            Some(Source::Compose(project)) => [
                (project.external == External::Shared, "node.external"),
                (project.egress == Egress::Allowed && !is_confined, "node.egress"),
                (!project.unconfined.is_empty(), "node.unconfined"),
            ]
            .into_iter()
            .find_map(|(is_open, key)| is_open.then_some(Self::Open(key))),
            _ => None,
        }
    }

    /// The obstacle that two copies have shown, each of which ran alone.
    pub fn between([one, other]: &[Footprint; 2]) -> Option<Self> {
        let unobserved = (one.is_partial || other.is_partial).then_some(Self::Unobserved);
        one.shared_with(other).map(Self::Shared).or(unobserved)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scenario(more: &str) -> Scenario {
        let text =
            "version = 1\nclient.http.home.request = 'GET /'\nload.stages = [{ for = '1s', rate = 50 }]";
        Scenario::parse(&format!("{text}\n{more}"), "duet").unwrap()
    }

    #[tokio::test]
    async fn the_follower_starts_half_a_period_after_the_leader_however_late_either_is_ready() {
        let load = scenario("node.command = ['a']").load;
        let (one, other) = UnixStream::pair().unwrap();
        let (leader, follower) = (Duet { link: one, follows: false }, Duet { link: other, follows: true });
        let began = Instant::now();
        let late = async {
            tokio::time::sleep(Duration::from_millis(100)).await;
            leader.meet(&load).await.unwrap()
        };
        let (first, second) = tokio::join!(late, async { follower.meet(&load).await.unwrap() });
        assert!(first - began > Duration::from_millis(99));
        assert!(((second - first).as_secs_f64() - 0.01).abs() < 1e-3, "{:?}", second - first);
        drop(leader);
        assert!(follower.meet(&load).await.is_err(), "nobody waits for a copy that has failed");
    }

    #[test]
    fn a_compose_project_is_private_unless_a_key_opens_it() {
        let compose = "node = { compose = 'c.yaml', services = ['a'], ports = { client = 80 }";
        let of = |more: &str| Obstacle::of(&scenario(&format!("{compose}{more} }}")));
        assert_eq!(of(""), None);
        assert_eq!(of(", external = 'shared'"), Some(Obstacle::Open("node.external")));
        assert_eq!(of(", unconfined = ['a']"), Some(Obstacle::Open("node.unconfined")));
        assert_eq!(Obstacle::of(&scenario("node.address = '127.0.0.1:80'")), Some(Obstacle::Running));
    }
}

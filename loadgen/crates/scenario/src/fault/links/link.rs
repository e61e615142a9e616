//! `link`: the node's links are slow or unreliable in both directions.

use std::time::Duration;

use loadgen_cluster::{
    Cluster, LinkNeeds,
    link::{DirectedLink, Quality},
};

use super::{
    ignore, partition,
    probe::{self, Probe, probe},
};
use crate::{
    document::{Invalid, Item, quoted, size},
    fault::{
        Capability, Definition, Dice, Effect, FaultError, FaultFuture, FaultKey, Healthy, Properties,
        Setting, Site,
    },
    keys::format::*,
};

/// How long a connection without any delay may take on a busy machine.
const BUSY: Duration = Duration::from_millis(10);

/// Which links are worse, and by how much.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Link {
    /// The quality of these links. The default has no effect, and is not allowed in scenarios.
    pub quality: Quality,
    /// Which links are affected.
    pub links: Reach,
}

impl Definition for Link {
    fn properties(&self) -> Properties {
        let expected = "at least one of delay, jitter, loss, resets, rate, and not all zero";
        Properties {
            name: "link",
            about: "its links are slow, lossy, or break connections",
            participle: "given bad links",
            is_tolerable: true,
            limits_bandwidth: self.quality.rate.is_some(),
            takes_ends: true,
            // Faults cannot affect the links between peers and nodes.
            suits_peers: self.links == Reach::All,
            contradiction: (self.quality == Quality::HARMLESS).then_some(("has no effect", expected)),
            capability: Capability::Network,
            link_needs: if self.quality.resets > 0.0 { LinkNeeds::Breaks } else { LinkNeeds::Shapes },
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        let links = match self.links {
            Reach::All if site.with.is_none() => ignore::links(&site.members(), site.node),
            _ => partition::links(&site.members(), site.node),
        };
        Box::new(Worse { links, quality: self.quality })
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        let Quality { delay, jitter, loss, resets, rate } = &mut self.quality;
        vec![
            FaultKey::field("delay", delay, duration().or_omitted("0s"), "fixed delay in each direction"),
            FaultKey::field(
                "jitter",
                jitter,
                duration().or_omitted("0s"),
                "random delay up to this for each chunk of data",
            ),
            FaultKey::field(
                "loss",
                loss,
                portion(),
                "fraction of packets that are dropped; the link proxy delays as many chunks by 200 ms",
            ),
            FaultKey::field("resets", resets, portion(), "fraction of chunks at which the connection breaks"),
            FaultKey::new(
                "rate",
                Rate(rate),
                text().by_default("no limit"),
                "for all its connections together, in each direction",
            ),
            FaultKey::new(
                "links",
                &mut self.links,
                choice(&Reach::ALL, Reach::name),
                "with or without the links to clients",
            ),
        ]
    }

    fn draw(&mut self, dice: &mut Dice) {
        let delay = Duration::from_millis(5 + dice.below(96) as u64);
        self.quality = Quality {
            delay,
            jitter: delay / 5 * dice.below(4) as u32,
            loss: dice.among([0.0, 0.01, 0.05]),
            resets: dice.among([0.0, 0.0, 0.001]),
            rate: dice.among([None, None, Some(1_000_000)]),
        };
        self.links = dice.among(Reach::ALL);
    }
}

/// Which links of a node a fault affects, each in both directions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Reach {
    /// The links to nodes and clients.
    #[default]
    All,
    /// The links to nodes.
    Nodes,
}

impl Reach {
    /// All values, in the order in which messages list them.
    pub const ALL: [Self; 2] = [Self::All, Self::Nodes];

    /// The name used in scenarios.
    pub fn name(self) -> &'static str {
        match self {
            Self::All => "all",
            Self::Nodes => "nodes",
        }
    }
}

impl Setting for Reach {
    fn read(&mut self, item: &Item) -> Result<(), Invalid> {
        *self = item.choice(&Self::ALL.map(|reach| (reach.name(), reach)))?;
        Ok(())
    }

    fn write(&self) -> Option<String> {
        Some(quoted(self.name()))
    }
}

/// A share of all pieces of data.
fn portion() -> Format<f64> {
    const EXPECTED: &str = "a share from 0 to 1";
    let format = number().read(|item| match item.share(EXPECTED)? {
        // A negative zero would be written.
        share if (0.0..=1.0).contains(&share) => Ok(share.abs()),
        share => Err(item.invalid(format_args!("{share} is not possible"), EXPECTED)),
    });
    format.or_omitted(0)
}

/// A rate in bytes per second, which is left out if there is no limit.
struct Rate<'a>(&'a mut Option<u64>);

impl Setting for Rate<'_> {
    fn read(&mut self, item: &Item) -> Result<(), Invalid> {
        *self.0 = Some(item.bytes_a_second()?);
        Ok(())
    }

    fn write(&self) -> Option<String> {
        self.0.map(|rate| quoted(&format!("{}/s", size(rate))))
    }
}

/// The effect of this fault.
struct Worse {
    links: Vec<DirectedLink>,
    /// Delay, jitter, loss, resets and rate, in addition to the effects of other faults.
    quality: Quality,
}

impl Effect for Worse {
    fn links(&self) -> Vec<DirectedLink> {
        self.links.clone()
    }

    fn inject<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(
            async move { Ok(cluster.change_links(&self.links, &|shape| shape.worsen(self.quality)).await?) },
        )
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(
            async move { Ok(cluster.change_links(&self.links, &|shape| shape.restore(self.quality)).await?) },
        )
    }

    /// Checks that opening a connection takes at least as long as the delay. Jitter, loss, resets and rate cannot be
    /// checked, because a probe consists of only two pieces of data.
    fn verify<'a>(&'a self, cluster: &'a dyn Cluster, _: Healthy<'a>) -> FaultFuture<'a> {
        Box::pin(async move {
            let delay = self.quality.delay;
            let probes = probe(cluster, self.links.iter().copied()).await?;
            let quick = |probe: Probe| Some((probe.link, probe.took.filter(|took| *took < delay)?));
            match probes.into_iter().find_map(quick) {
                Some(((from, to), took)) => Err(FaultError::NotSlow { from, to, delay, took }),
                None => Ok(()),
            }
        })
    }

    /// Checks that connections can be opened again, in less time than the delay.
    fn verify_healed<'a>(&'a self, cluster: &'a dyn Cluster, healthy: Healthy<'a>) -> FaultFuture<'a> {
        let delay = self.quality.delay.max(BUSY);
        let good = move |Probe { link: (from, to), took }: Probe| match took {
            Some(took) if took < delay + cluster.shape((from, to)).opening_delay() => Ok(()),
            Some(took) => Err(FaultError::StillSlow { from, to, took }),
            None => Err(FaultError::StillCut { from, to }),
        };
        Box::pin(probe::until(cluster, &self.links, healthy, good))
    }
}

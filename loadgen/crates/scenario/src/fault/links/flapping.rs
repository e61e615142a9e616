//! `flapping`: the node is repeatedly cut off from the other nodes and reconnected.

use std::time::Duration;

use futures_util::future::BoxFuture;
use loadgen_cluster::{Cluster, LinkNeeds, link::DirectedLink};
use tokio::time::{Instant, MissedTickBehavior};

use super::{
    cut::Cutting,
    partition,
    probe::{PAUSE, is_node, probe},
};
use crate::{
    document::{Invalid, Item, time},
    fault::{
        Capability, Cut, Definition, Dice, Effect, FaultError, FaultFuture, FaultKey, Healthy, Properties,
        Setting, Site,
    },
    keys::format::*,
};

/// The number of periods within which the fault must be observed, both cut and not cut, and the maximum time for that
/// if the periods are short.
const PERIODS: u32 = 3;
const TIMEOUT: Duration = Duration::from_secs(5);

/// How often the links are cut, and how.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Flapping {
    /// The time from one cut to the next. Each cut lasts half of it.
    pub period: Period,
    /// Silently or with resets.
    pub cut: Cut,
}

impl Definition for Flapping {
    fn properties(&self) -> Properties {
        Properties {
            name: "flapping",
            about: "its links to nodes are cut and healed repeatedly",
            participle: "cut off repeatedly",
            takes_ends: true,
            capability: Capability::Network,
            link_needs: LinkNeeds::Cuts,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        let cutting = Cutting::new(partition::links(&site.members(), site.node), self.cut);
        Box::new(Alternating { cutting, period: self.period.0 })
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        vec![
            FaultKey::new(
                "period",
                &mut self.period,
                text(),
                "from one cut to the next, at least 100 ms; a cut lasts half of it",
            ),
            self.cut.key(),
        ]
    }
}

/// At least 100 ms, because probes have to recognise each state.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Period(pub Duration);

impl Period {
    const LEAST: Duration = Duration::from_millis(100);
}

impl Default for Period {
    fn default() -> Self {
        Self(Duration::from_secs(1))
    }
}

impl Setting for Period {
    fn read(&mut self, item: &Item) -> Result<(), Invalid> {
        match item.duration()? {
            period if period >= Self::LEAST => *self = Self(period),
            period => {
                return Err(item.invalid(
                    format_args!("{} is too short", humantime::format_duration(period)),
                    format_args!("at least \"{}\"", humantime::format_duration(Self::LEAST)),
                ));
            }
        }
        Ok(())
    }

    fn write(&self) -> Option<String> {
        Some(time(self.0))
    }

    fn draw(&mut self, dice: &mut Dice) {
        *self = Self(Duration::from_millis(100 * (2 + dice.below(19) as u64)));
    }
}

/// Cuts that come and go.
struct Alternating {
    cutting: Cutting,
    period: Duration,
}

impl Effect for Alternating {
    fn links(&self) -> Vec<DirectedLink> {
        self.cutting.links()
    }

    /// Cuts the links for the first time.
    fn inject<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        self.cutting.inject(cluster)
    }

    /// Restores and cuts the links in turn. In the end, they are restored.
    fn stay<'a>(&'a self, cluster: &'a dyn Cluster, mut until: BoxFuture<'a, ()>) -> FaultFuture<'a> {
        Box::pin(async move {
            let mut turns = tokio::time::interval(self.period / 2);
            turns.set_missed_tick_behavior(MissedTickBehavior::Delay);
            turns.tick().await;
            let mut cut = true;
            loop {
                tokio::select! {
                    () = &mut until => break,
                    _ = turns.tick() => {}
                }
                let turned = match cut {
                    true => self.cutting.heal(cluster).await,
                    false => self.cutting.inject(cluster).await,
                };
                if turned.is_err() {
                    // Keep the state for its full duration.
                    until.await;
                    return turned;
                }
                cut = !cut;
            }
            match cut {
                true => self.cutting.heal(cluster).await,
                false => Ok(()),
            }
        })
    }

    /// Does nothing, because the links were restored after the last cut.
    fn heal<'a>(&'a self, _: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async { Ok(()) })
    }

    /// Checks that connections are sometimes held up and sometimes opened. A short cut only delays a connection.
    fn verify<'a>(&'a self, cluster: &'a dyn Cluster, healthy: Healthy<'a>) -> FaultFuture<'a> {
        Box::pin(async move {
            let can_probe =
                |(from, to): &DirectedLink| [*from, *to].into_iter().all(|end| is_node(end) && healthy(end));
            let Some((from, to)) = self.links().into_iter().find(can_probe) else {
                return Ok(());
            };
            let deadline = Instant::now() + TIMEOUT.max(self.period * PERIODS);
            // At a distance, no connection may open between two cuts. Then only the healing shows that the link works.
            let is_too_far = cluster.shape((from, to)).opening_delay() >= self.period / 4;
            let mut held_up = false;
            let mut came_through = is_too_far;
            while !(held_up && came_through) {
                for probe in probe(cluster, [(from, to)]).await? {
                    came_through |= probe.took.is_some();
                    held_up |= probe.took.is_none_or(|took| took >= self.period / 4);
                }
                // Another fault has joined this one.
                if !can_probe(&(from, to)) {
                    break;
                }
                match Instant::now() >= deadline {
                    true if !held_up => return Err(FaultError::NotCut { from, to }),
                    true if !came_through => return Err(FaultError::StillCut { from, to }),
                    true | false => tokio::time::sleep(PAUSE.min(self.period / 8)).await,
                }
            }
            Ok(())
        })
    }

    fn verify_healed<'a>(&'a self, cluster: &'a dyn Cluster, healthy: Healthy<'a>) -> FaultFuture<'a> {
        self.cutting.verify_healed(cluster, healthy)
    }
}

//! `throttle`: limits the node to a share of one CPU; healed by restoring its original limit.

use futures_util::TryFutureExt as _;
use loadgen_cluster::Cluster;
use veil_types::NodeId;

use crate::{
    document::{Invalid, Item},
    fault::{
        Capability, Definition, Dice, Effect, FaultFuture, FaultKey, ProcessState, Properties, Setting, Site,
    },
    keys::format::*,
};

/// How much processor time the node still gets.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Throttle {
    /// The share of one processor.
    pub share: Share,
}

impl Definition for Throttle {
    fn properties(&self) -> Properties {
        Properties {
            name: "throttle",
            about: "it gets a share of one CPU",
            participle: "slowed down",
            is_tolerable: true,
            capability: Capability::Cpu,
            process_state: ProcessState::Slowed,
            suits_peers: true,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        Box::new(Throttling { node: site.node, share: self.share.0 })
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        vec![FaultKey::new("share", &mut self.share, number(), "of one CPU, 0.05 to 1")]
    }
}

/// A share of one processor, from 0.05 to 1.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Share(pub f64);

impl Share {
    const LEAST: f64 = 0.05;
}

impl Default for Share {
    fn default() -> Self {
        Self(0.1)
    }
}

impl Setting for Share {
    fn read(&mut self, item: &Item) -> Result<(), Invalid> {
        let expected = format!("a share of one CPU from {} to 1", Self::LEAST);
        match item.share(&expected)? {
            share if (Self::LEAST..=1.0).contains(&share) => *self = Self(share),
            share => return Err(item.invalid(format_args!("{share} is not possible"), expected)),
        }
        Ok(())
    }

    fn write(&self) -> Option<String> {
        Some(self.0.to_string())
    }

    fn draw(&mut self, dice: &mut Dice) {
        *self = Self(dice.among([0.05, 0.1, 0.2, 0.5]));
    }
}

struct Throttling {
    node: NodeId,
    share: f64,
}

impl Effect for Throttling {
    fn inject<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(cluster.throttle(self.node, Some(self.share)).err_into())
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(cluster.throttle(self.node, None).err_into())
    }
}

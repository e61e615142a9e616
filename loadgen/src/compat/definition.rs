//! The released traits of faults, and their errors.

use std::{fmt::Debug, time::Duration};

use futures_util::{TryFutureExt as _, future::BoxFuture};
use loadgen_cluster::{Cluster, Driver, DriverError, LinkNeeds, NodeLimits};
use loadgen_scenario::fault::{self as inner, Dice, Healthy, Properties, Settings, Topology};
use veil_client::ClientError;
use veil_types::NodeId;

/// The definition of a fault: its name, its settings and its effect.
pub trait Definition: Debug + Send + Sync {
    /// The name used in scenarios, tables and files.
    fn name(&self) -> &'static str;

    /// A short description of the effect on a node.
    fn about(&self) -> &'static str;

    /// How reports describe it, after *the node was*: `killed`.
    fn participle(&self) -> &'static str;

    /// The effect on `node`, which is one of `nodes`.
    fn effect(&self, nodes: &[NodeId], node: NodeId) -> Box<dyn Effect>;

    /// What the other methods return by default.
    #[doc(hidden)]
    fn inner_properties(&self) -> Properties {
        Properties::DEFAULT
    }

    /// Its settings with their keys, in the order in which they are written.
    fn settings(&mut self) -> Settings<'_> {
        Vec::new()
    }

    /// Draws the settings at random.
    fn draw(&mut self, dice: &mut Dice) {
        self.settings().iter_mut().for_each(|(_, setting)| setting.draw(dice));
    }

    /// The problem with the combination of settings, and what was expected; `None` if it makes sense.
    fn contradiction(&self) -> Option<(&'static str, &'static str)> {
        self.inner_properties().contradiction
    }

    /// What the fault does to links. Drivers have to prepare for it.
    fn link_needs(&self) -> LinkNeeds {
        self.inner_properties().link_needs
    }

    /// Why it cannot be injected with that driver; `None` if it can.
    fn unavailable(&self, driver: Driver) -> Option<&'static str> {
        self.inner_properties().unavailable(driver)
    }

    /// Which limit it needs that these nodes do not have, and what is expected instead; `None` if it can be injected.
    fn lacks(&self, limits: &NodeLimits) -> Option<(&'static str, &'static str)> {
        self.inner_properties().capability.missing_limit(limits)
    }

    /// Whether it can be injected into the nodes of any system.
    fn suits_any_system(&self) -> bool {
        self.inner_properties().capability.restriction().is_none()
    }

    /// Whether the fault ends by itself, so that scenarios cannot say when it is healed.
    fn heals_by_itself(&self) -> bool {
        self.inner_properties().heals_by_itself
    }

    /// Whether it must have a single target, because its effect depends on the node's place among the others.
    fn has_one_target(&self) -> bool {
        self.inner_properties().has_one_target
    }

    /// Whether it can be injected into a peer process, which has neither a separate disk nor links to nodes that a
    /// fault could cut.
    fn suits_peers(&self) -> bool {
        self.inner_properties().suits_peers
    }

    /// Whether an affected leader always loses its leadership.
    fn ends_tenure(&self) -> bool {
        self.inner_properties().ends_tenure
    }

    /// Whether affected nodes stop answering clients.
    fn silences(&self) -> bool {
        self.inner_properties().silences
    }

    /// Whether a cluster should go on serving even if this affects all its nodes.
    fn is_tolerable(&self) -> bool {
        self.inner_properties().is_tolerable
    }

    /// Whether chaos may inject it into a majority of the nodes. No data may be lost, but the service may stop.
    fn may_hit_majority(&self) -> bool {
        self.inner_properties().may_hit_majority
    }

    /// How many of `nodes` may be unavailable while it is active on one of them.
    fn affected(&self, nodes: usize) -> usize {
        (self.inner_properties().affected)(nodes)
    }

    /// How long these nodes may still be unavailable after the fault was healed, if a node `usually` takes this long to
    /// catch up.
    fn recovery(&self, usually: Duration) -> Duration {
        self.inner_properties().recovery(usually)
    }
}

/// The effect of a fault on one node. Each method returns when its change is complete.
pub trait Effect: Send + Sync {
    /// Injects the fault.
    fn inject<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a>;

    /// Heals the fault.
    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a>;

    /// Keeps the fault active until `until` completes. Most faults stay active by themselves.
    fn stay<'a>(&'a self, _: &'a dyn Cluster, until: BoxFuture<'a, ()>) -> FaultFuture<'a> {
        Box::pin(async move {
            until.await;
            Ok(())
        })
    }

    /// Checks that the fault has taken effect, by trying what it should prevent. There is nothing to do if the driver
    /// has already waited for the effect. `healthy` lists the nodes that no other fault affects.
    fn verify<'a>(&'a self, _: &'a dyn Cluster, _healthy: Healthy<'a>) -> FaultFuture<'a> {
        Box::pin(async { Ok(()) })
    }

    /// Checks that the fault is healed, by trying what it prevented.
    fn verify_healed<'a>(&'a self, _: &'a dyn Cluster, _healthy: Healthy<'a>) -> FaultFuture<'a> {
        Box::pin(async { Ok(()) })
    }
}

/// The effect of a built-in fault.
pub(super) fn effect(kind: &inner::FaultKind, nodes: &[NodeId], node: NodeId) -> Box<dyn Effect> {
    let topology =
        Topology { nodes: nodes.to_vec(), services: Vec::new(), rejoin: Some(loadgen_veil::rejoin) };
    Box::new(BuiltIn(kind.effect_in(&topology, node)))
}

struct BuiltIn(Box<dyn inner::Effect>);

macro_rules! delegate {
    ($($name:ident($($argument:ident: $type:ty)?);)*) => {$(
        fn $name<'a>(&'a self, cluster: &'a dyn Cluster, $($argument: $type)?) -> FaultFuture<'a> {
            Box::pin(self.0.$name(cluster, $($argument)?).map_err(released_error))
        }
    )*};
}

impl Effect for BuiltIn {
    delegate! {
        inject();
        heal();
        stay(until: BoxFuture<'a, ()>);
        verify(healthy: Healthy<'a>);
        verify_healed(healthy: Healthy<'a>);
    }
}

/// An action of a fault. It completes when the effect has occurred.
pub type FaultFuture<'a> = BoxFuture<'a, Result<(), FaultError>>;

/// Why a fault could not be injected or healed, or why the nodes show no effect of that.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages explain the fields")]
pub enum FaultError {
    /// The driver has failed.
    #[error(transparent)]
    Driver(#[from] DriverError),
    /// The node does not exist.
    #[error("there is no node n{node}")]
    NoNode { node: NodeId },
    /// The driver has no disks to fill.
    #[error("node n{node}: its disk cannot be filled: that takes a volume of limited size")]
    NoDisk { node: NodeId },
    /// The nodes have no separate clocks.
    #[error("node n{node}: its clock cannot be set, because it is the clock of this machine")]
    NoClock { node: NodeId },
    /// The nodes have no simulated machines that could be broken.
    #[error("node n{node}: cannot inject a machine fault, because it runs on this host")]
    NoMachine { node: NodeId },
    /// The client that checks the nodes' health could not be created.
    #[error("cannot check the health of the nodes: {0}")]
    NoAddress(#[source] ClientError),
    /// The other nodes could not remove the node, or add it again.
    #[error("node n{node} cannot be replaced: cannot {what}: {source}")]
    Membership { node: NodeId, what: &'static str, source: ClientError },
    /// A link that should be cut is not.
    #[error("the link from n{from} to n{to} is cut, but a connection still came through")]
    NotCut { from: NodeId, to: NodeId },
    /// A link that should be restored is still cut.
    #[error("the link from n{from} to n{to} is healed, but connections still fail")]
    StillCut { from: NodeId, to: NodeId },
    /// A link that should be slow is not.
    #[error("the link from n{from} to n{to} delays by {delay:?}, but a connection took only {took:?}")]
    NotSlow { from: NodeId, to: NodeId, delay: Duration, took: Duration },
    /// A link that should be fast again is still slow.
    #[error("the link from n{from} to n{to} no longer delays, but a connection still takes {took:?}")]
    StillSlow { from: NodeId, to: NodeId, took: Duration },
}

fn released_error(error: inner::FaultError) -> FaultError {
    use inner::FaultError as Inner;
    match error {
        Inner::Driver(error) => error.into(),
        Inner::Membership { node, what, source } => match source.downcast() {
            Ok(source) => FaultError::Membership { node, what, source: *source },
            Err(other) => DriverError::new(other).into(),
        },
        Inner::NoNode { node } => FaultError::NoNode { node },
        Inner::NoDisk { node } => FaultError::NoDisk { node },
        Inner::NoClock { node } => FaultError::NoClock { node },
        Inner::NoMachine { node } => FaultError::NoMachine { node },
        Inner::NotCut { from, to } => FaultError::NotCut { from, to },
        Inner::StillCut { from, to } => FaultError::StillCut { from, to },
        Inner::NotSlow { from, to, delay, took } => FaultError::NotSlow { from, to, delay, took },
        Inner::StillSlow { from, to, took } => FaultError::StillSlow { from, to, took },
    }
}

//! Any type of fault, whether or not the frozen [`FaultKind`] can express it.

use std::{
    any::Any,
    ops::{Deref, DerefMut},
};

use super::{Definition, FaultKind, extras};
use crate::{Cluster, Driver};

/// A fault that has no variant in [`FaultKind`]. With the name of one that has, it replaces that one, and can so add
/// settings to it.
pub(crate) trait Extra: Definition + Value {
    /// What [`Fault::kind`](crate::Fault::kind) shows in its place.
    fn nearest(&self) -> FaultKind;
}

/// `Clone` and `PartialEq` for trait objects.
pub(crate) trait Value: Any {
    fn boxed(&self) -> Box<dyn Extra>;
    fn equals(&self, other: &dyn Any) -> bool;
}

impl<T: Extra + Clone + PartialEq> Value for T {
    fn boxed(&self) -> Box<dyn Extra> {
        Box::new(self.clone())
    }

    fn equals(&self, other: &dyn Any) -> bool {
        other.downcast_ref() == Some(self)
    }
}

/// A type of fault with its settings.
#[doc(hidden)]
#[derive(Debug)]
pub struct AnyKind(Inner);

#[derive(Debug)]
enum Inner {
    Released(FaultKind),
    Extra(Box<dyn Extra>),
}

impl AnyKind {
    pub(crate) fn extra(fault: impl Extra) -> Self {
        Self(Inner::Extra(Box::new(fault)))
    }

    /// Every fault with its default settings, in the order of tables and legends.
    pub fn each() -> Vec<Self> {
        let mut kinds = Vec::from(FaultKind::each().map(Self::from));
        for extra in extras() {
            match kinds.iter_mut().find(|kind| kind.name() == extra.name()) {
                Some(released) => *released = extra,
                None => kinds.push(extra),
            }
        }
        kinds
    }

    /// The fault of that name, with its default settings.
    pub fn named(name: &str) -> Option<Self> {
        Self::each().into_iter().find(|kind| kind.name() == name)
    }

    /// The names of some faults, for messages.
    pub(crate) fn names(is_listed: impl Fn(&Self) -> bool) -> Vec<&'static str> {
        Self::each().into_iter().filter(is_listed).map(|kind| kind.name()).collect()
    }

    /// The keys of its settings.
    pub fn setting_keys(&self) -> Vec<&'static str> {
        self.clone().settings().into_iter().map(|(key, _)| key).collect()
    }

    /// The keys of the settings of all faults, without duplicates.
    pub(crate) fn all_setting_keys() -> Vec<&'static str> {
        let mut keys = FaultKind::all_setting_keys();
        for key in extras().iter().flat_map(Self::setting_keys) {
            if !keys.contains(&key) {
                keys.push(key);
            }
        }
        keys
    }

    /// Its settings as a scenario has them.
    pub(crate) fn written(&self) -> Vec<(&'static str, String)> {
        self.clone()
            .settings()
            .into_iter()
            .filter_map(|(key, setting)| Some((key, setting.write()?)))
            .collect()
    }

    pub(crate) fn nearest(&self) -> FaultKind {
        match &self.0 {
            Inner::Released(kind) => *kind,
            Inner::Extra(extra) => extra.nearest(),
        }
    }

    /// Whether [`nearest`](Self::nearest) loses nothing.
    pub(crate) fn is_released(&self) -> bool {
        let nearest = Self::from(self.nearest());
        nearest.name() == self.name() && nearest.written() == self.written()
    }

    /// Why no driver can inject it into this cluster: what is wrong, and what is expected.
    pub(crate) fn obstacle(&self, cluster: &Cluster) -> Option<(&'static str, String)> {
        let least = match self.least_nodes() {
            // Only a custom system can have two nodes.
            2 if cluster.custom.is_none() && self.has_one_target() => 3,
            least => least,
        };
        if cluster.nodes < least && !cluster.is_running() {
            return Some(("needs other nodes", format!("cluster.nodes to be at least {least}")));
        }
        if cluster.workers > 0 && (self.has_one_target() || self.own_targets(cluster.nodes).is_some()) {
            return Some(("cannot be combined with workers", "cluster.workers to be 0".to_owned()));
        }
        let missing = |kind: &Self| kind.capability().missing_for(cluster.node_kind());
        if let Some(reason) = missing(self) {
            if cluster.is_running() {
                return Some((reason, "a fault that [node.faults] defines as a command".to_owned()));
            }
            return Some((
                reason,
                format!("one of {}", Self::names(|kind| missing(kind).is_none()).join(", ")),
            ));
        }
        self.capability().missing_key(cluster).map(|(wrong, expected)| (wrong, expected.to_owned()))
    }

    /// Why the cluster's driver cannot inject it. The driver may still change after a scenario is read.
    pub(crate) fn driver_obstacle(&self, cluster: &Cluster) -> Option<&'static str> {
        let capability = self.capability();
        if self.lacks(&cluster.limits).is_some() && !capability.needs_mount(cluster) {
            return Some(
                "it fills a disk of limited size; set disk = \"64MiB\" or another size in [cluster]",
            );
        }
        self.not_simulated(cluster.nodes)
            .filter(|_| cluster.driver == Driver::Simulated)
            .or(capability.missing_with(cluster.driver, cluster.node_kind()))
            .or(self.unavailable(cluster.driver))
    }
}

impl From<FaultKind> for AnyKind {
    fn from(kind: FaultKind) -> Self {
        Self(Inner::Released(kind))
    }
}

impl Clone for AnyKind {
    fn clone(&self) -> Self {
        match &self.0 {
            Inner::Released(kind) => Self::from(*kind),
            Inner::Extra(extra) => Self(Inner::Extra(extra.boxed())),
        }
    }
}

impl PartialEq for AnyKind {
    fn eq(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (Inner::Released(one), Inner::Released(other)) => one == other,
            (Inner::Extra(one), Inner::Extra(other)) => one.equals(&**other),
            _ => false,
        }
    }
}

impl Deref for AnyKind {
    type Target = dyn Definition;

    fn deref(&self) -> &Self::Target {
        match &self.0 {
            Inner::Released(kind) => &**kind,
            Inner::Extra(extra) => &**extra,
        }
    }
}

impl DerefMut for AnyKind {
    fn deref_mut(&mut self) -> &mut Self::Target {
        match &mut self.0 {
            Inner::Released(kind) => &mut **kind,
            Inner::Extra(extra) => &mut **extra,
        }
    }
}

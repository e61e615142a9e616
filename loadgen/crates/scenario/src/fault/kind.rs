//! A type of fault with its settings.

use std::{
    any::Any,
    ops::{Deref, DerefMut},
    sync::LazyLock,
};

use loadgen_calls::control::Action;
use veil_types::NodeId;

use super::{
    BreakCall, Capability, CrashPoint, Definition, Effect, FaultKey, Kill, Pause, PowerCut, Settings, Stop,
    Topology, ends::Ends, on_request, usual,
};
use crate::{Cluster, Driver, SystemProperties, keys::Key};

/// The faults whose keys come first in the reference and in messages. A new fault need not be listed.
const LISTED_FIRST: [&str; 9] =
    ["upgrade", "ignore", "one_way", "flapping", "throttle", "disk_hang", "link", "clock", "groups"];

/// `Clone` and `PartialEq` for trait objects.
trait Value: Definition + Any {
    fn boxed(&self) -> Box<dyn Value>;
    fn equals(&self, other: &dyn Any) -> bool;
}

impl<T: Definition + Any + Clone + PartialEq> Value for T {
    fn boxed(&self) -> Box<dyn Value> {
        Box::new(self.clone())
    }

    fn equals(&self, other: &dyn Any) -> bool {
        other.downcast_ref() == Some(self)
    }
}

/// A type of fault with its settings. See [`Definition`].
#[derive(Debug)]
pub struct FaultKind(Box<dyn Value>, Ends, CrashPoint);

/// The methods of [`Definition`] that the keys `with` and `before` change. Several faults share these, and their released
/// types have no room for them.
impl FaultKind {
    /// See [`Definition::effect_in`].
    pub fn effect_in(&self, topology: &Topology, node: NodeId) -> Box<dyn Effect> {
        let narrowed = self.0.effect_between(node, &self.1.ids(topology)).filter(|_| self.1.is_given());
        narrowed.unwrap_or_else(|| self.0.effect_in(topology, node))
    }

    /// See [`Definition::names`].
    pub fn names_of_members(&self) -> Vec<&str> {
        self.0.names().into_iter().chain(self.1.members()).collect()
    }

    /// See [`Definition::is_local_outage`].
    pub fn is_local_outage(&self) -> bool {
        self.0.is_local_outage() && !self.1.is_given()
    }

    /// See [`Definition::suits_peers`].
    pub fn suits_peers(&self) -> bool {
        self.0.suits_peers() && self.1.members().next().is_none() && self.2.before.is_none()
    }

    /// The capability that its target must offer. A crash point takes the faulty disk, even for a `kill`.
    pub fn requirement(&self) -> Capability {
        match &self.2 {
            point if point.before.is_some() => Capability::Disk,
            point if point.call().is_some() => Capability::Calls,
            _ => self.capability(),
        }
    }

    /// The file operation or the call for which it waits, if any.
    pub fn crash_point(&self) -> &CrashPoint {
        &self.2
    }

    /// The same fault at this crash point; `None` if it takes none.
    pub fn at_crash_point(&self, point: CrashPoint) -> Option<Self> {
        let takes_it = if point.call().is_some() { self.waits_for_calls() } else { self.waits_for_files() };
        takes_it.then(|| Self(self.0.boxed(), self.1.clone(), point))
    }

    fn waits_for_calls(&self) -> bool {
        self.capability() == Capability::Calls
            || [Kill.name(), Stop.name(), Pause.name()].contains(&self.name())
    }

    /// Whether it answers a call in the callee's place.
    pub fn rejects_call(&self) -> bool {
        matches!(self.downcast(), Some(BreakCall { action: Action::Reject(_), .. }))
    }

    fn waits_for_files(&self) -> bool {
        self.downcast::<Kill>().is_some() || self.downcast::<PowerCut>().is_some()
    }

    pub(crate) fn resolve(&mut self, cluster: &Cluster) -> Result<(), (String, String)> {
        if self.rejects_call() && self.2.before_reply.is_some() {
            return Err(("cannot refuse a call that has arrived".to_owned(), "before_call".to_owned()));
        }
        self.0
            .resolve(cluster)
            .and(self.1.resolve(cluster))
            .and(self.2.check(self.capability() == Capability::Calls))
    }

    pub(crate) fn settings(&mut self) -> Settings<'_> {
        self.keys().into_iter().map(|FaultKey { key, setting }| (key.name, setting)).collect()
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        let (takes_ends, files, calls) = (self.takes_ends(), self.waits_for_files(), self.waits_for_calls());
        let mut keys = self.0.keys();
        keys.extend(takes_ends.then(|| self.1.key()));
        keys.extend(self.2.keys(files, calls));
        keys
    }

    fn takes_ends(&self) -> bool {
        self.0.effect_between(1, &[]).is_some()
    }
}

impl FaultKind {
    /// Every fault with its default settings, in the order of tables and legends.
    pub fn each() -> Vec<Self> {
        [usual(), on_request(), BreakCall::each().map(Self::from).into()].concat()
    }

    /// Its settings, if it has this type.
    pub fn downcast<T: Definition + Any>(&self) -> Option<&T> {
        (&*self.0 as &dyn Any).downcast_ref()
    }

    /// How long after the fault its connections may stay dead, if only a timeout reveals them.
    pub fn dead_connection_timeout(&self) -> Option<std::time::Duration> {
        let is_silent = self.downcast::<super::DropConnections>().is_some_and(|drop| !drop.reset);
        is_silent.then_some(std::time::Duration::from_secs(60))
    }

    /// Whether its heal starts a new process.
    pub fn ends_process(&self) -> bool {
        matches!(self.process_state(), super::ProcessState::Killed | super::ProcessState::Stopped)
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
    pub(crate) fn all_keys() -> &'static [Key] {
        static KEYS: LazyLock<Vec<Key>> = LazyLock::new(all_keys);
        &KEYS
    }

    /// Its settings as a scenario has them.
    pub(crate) fn written(&self) -> Vec<(&'static str, String)> {
        self.clone()
            .settings()
            .into_iter()
            .filter_map(|(key, setting)| Some((key, setting.write()?)))
            .collect()
    }

    /// Whether it can be injected into a Compose service that is not a node.
    pub(crate) fn suits_services(&self) -> bool {
        !matches!(self.capability(), Capability::Programs | Capability::Command | Capability::Requests)
            && !self.has_one_target()
    }

    /// Whether it only acts on links between members.
    pub(crate) fn needs_second_member(&self) -> bool {
        self.capability() == Capability::Network
            && (self.least_nodes() > 1 || self.effect(&[1], 1).links().is_empty())
    }

    /// Why no driver can inject it into this cluster: what is wrong, and what is expected.
    pub(crate) fn obstacle(&self, cluster: &Cluster) -> Option<(&'static str, String)> {
        let least = match self.least_nodes() {
            2 if SystemProperties::of(cluster.system).needs_odd_size && self.has_one_target() => 3,
            least => least,
        };
        if cluster.nodes < least && !cluster.is_running() {
            return Some(("needs other nodes", format!("cluster.nodes to be at least {least}")));
        }
        if cluster.workers > 0 && (self.has_one_target() || self.own_targets(cluster.nodes).is_some()) {
            return Some(("cannot be combined with workers", "cluster.workers to be 0".to_owned()));
        }
        let missing = |kind: &Self| kind.requirement().missing_for(cluster.node_kind());
        if let Some(reason) = missing(self) {
            if cluster.is_running() {
                return Some((reason, "a fault that [node.faults] defines as a command".to_owned()));
            }
            if self.2.call().is_some() {
                return Some((reason, "a scenario with [node] for a fault at a call".to_owned()));
            }
            return Some((
                reason,
                format!("one of {}", Self::names(|kind| missing(kind).is_none()).join(", ")),
            ));
        }
        self.requirement().missing_key(cluster).map(|(wrong, expected)| (wrong, expected.to_owned()))
    }

    /// Why the cluster's driver cannot inject it. The driver may still change after a scenario is read.
    pub(crate) fn driver_obstacle(&self, cluster: &Cluster) -> Option<&'static str> {
        let capability = self.requirement();
        if self.2.before.is_some() && cluster.driver == Driver::Simulated {
            return Some("the key before needs real nodes");
        }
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

fn all_keys() -> Vec<Key> {
    let mut declared = Vec::new();
    for mut kind in FaultKind::each() {
        let fault = format!("`{}`", kind.name());
        for FaultKey { mut key, setting } in kind.keys() {
            if key.default.is_empty() {
                key.default = setting.write().filter(|value| value != "[]").unwrap_or_default();
            }
            declared.push((fault.clone(), key));
        }
    }
    let kinds = LISTED_FIRST.into_iter().filter_map(FaultKind::named).chain(FaultKind::each());
    let names = kinds.flat_map(|kind| kind.setting_keys());
    names.filter_map(|name| merged(declared.extract_if(.., |(_, key)| key.name == name).collect())).collect()
}

/// One key for all the faults that declare it. Its description says what it means for each of them.
fn merged(declared: Vec<(String, Key)>) -> Option<Key> {
    let mut key = declared.first()?.1.clone();
    let meanings = declared.chunk_by(|a, b| a.1.about == b.1.about).map(|same| {
        let faults = Vec::from_iter(same.iter().map(|(fault, _)| fault.as_str()));
        format!("{}: {}", faults.join(", "), same[0].1.about)
    });
    key.about = Vec::from_iter(meanings).join(". ");
    Some(key)
}

impl<T: Definition + Any + Clone + PartialEq> From<T> for FaultKind {
    fn from(fault: T) -> Self {
        Self(Box::new(fault), Ends::default(), CrashPoint::default())
    }
}

impl Clone for FaultKind {
    fn clone(&self) -> Self {
        Self(self.0.boxed(), self.1.clone(), self.2.clone())
    }
}

impl PartialEq for FaultKind {
    fn eq(&self, other: &Self) -> bool {
        self.0.equals(&*other.0) && self.1 == other.1 && self.2 == other.2
    }
}

impl Deref for FaultKind {
    type Target = dyn Definition;

    fn deref(&self) -> &Self::Target {
        &*self.0
    }
}

impl DerefMut for FaultKind {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut *self.0
    }
}

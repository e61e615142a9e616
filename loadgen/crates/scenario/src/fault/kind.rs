//! A type of fault with its settings.

use std::{
    any::Any,
    ops::{Deref, DerefMut},
    sync::LazyLock,
};

use loadgen_calls::control::Action;
use veil_types::NodeId;

use super::{
    BreakCall, Capability, CrashPoint, Definition, Effect, FaultKey, ProcessState, Properties, Settings,
    Site, Topology, ends::Ends, on_request, usual,
};
use crate::{Cluster, Driver, keys::Key};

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

/// Adds the keys `with` and `before`, which several faults share.
impl FaultKind {
    /// See [`Definition::properties`].
    pub fn properties(&self) -> Properties {
        let mut all = self.0.properties();
        all.is_local_outage &= !self.1.is_given();
        all.suits_peers &= self.1.members().next().is_none() && self.2.before.is_none();
        all
    }

    /// See [`Properties::name`].
    pub fn name(&self) -> &'static str {
        self.0.properties().name
    }

    /// See [`Properties::capability`].
    pub fn capability(&self) -> Capability {
        self.0.properties().capability
    }

    /// See [`Properties::process_state`].
    pub fn process_state(&self) -> ProcessState {
        self.0.properties().process_state
    }

    /// The effect on one of its targets.
    pub fn effect_in(&self, topology: &Topology, node: NodeId) -> Box<dyn Effect> {
        self.0.effect(&Site { node, topology, with: self.1.is_given().then(|| self.1.ids(topology)) })
    }

    /// The same in a cluster without services.
    pub(crate) fn effect_among(&self, nodes: &[NodeId], node: NodeId) -> Box<dyn Effect> {
        self.effect_in(&Topology { nodes: nodes.to_vec(), ..Topology::default() }, node)
    }

    /// See [`Definition::names`].
    pub fn names_of_members(&self) -> Vec<&str> {
        self.0.names().into_iter().chain(self.1.members()).collect()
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
        let takes_it = if point.call().is_some() {
            self.properties().waits_for_calls
        } else {
            self.properties().waits_for_files
        };
        takes_it.then(|| Self(self.0.boxed(), self.1.clone(), point))
    }

    /// Whether it answers a call in the callee's place.
    pub fn rejects_call(&self) -> bool {
        matches!(self.downcast(), Some(BreakCall { action: Action::Reject(_), .. }))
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
        super::settings(self.keys())
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        let Properties { takes_ends, waits_for_files, waits_for_calls, .. } = self.properties();
        let mut keys = self.0.keys();
        keys.extend(takes_ends.then(|| self.1.key()));
        keys.extend(self.2.keys(waits_for_files, waits_for_calls));
        keys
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

    /// Whether its heal starts a new process.
    pub fn ends_process(&self) -> bool {
        matches!(self.process_state(), ProcessState::Killed | ProcessState::Stopped)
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
        !matches!(
            self.capability(),
            Capability::Programs | Capability::Command | Capability::Requests | Capability::Rollout
        ) && !self.properties().has_one_target
    }

    /// Whether it only acts on links between members.
    pub(crate) fn needs_second_member(&self) -> bool {
        self.capability() == Capability::Network
            && (self.properties().least_nodes > 1 || self.effect_among(&[1], 1).links().is_empty())
    }

    /// Why no driver can inject it into this cluster: what is wrong, and what is expected.
    pub(crate) fn obstacle(&self, cluster: &Cluster) -> Option<(&'static str, String)> {
        let least = match self.properties().least_nodes {
            2 if cluster.system.properties().needs_odd_size && self.properties().has_one_target => 3,
            least => least,
        };
        if cluster.nodes < least && !cluster.is_running() {
            return Some(("needs other nodes", format!("cluster.nodes to be at least {least}")));
        }
        if cluster.workers() > 0
            && (self.properties().has_one_target || self.own_targets(cluster.nodes).is_some())
        {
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
        if cluster.driver == Driver::Kubernetes && self.downcast::<super::DropConnections>().is_some() {
            return Capability::Cpu.missing_with(cluster.driver, cluster.node_kind());
        }
        if cluster.driver != Driver::Kubernetes
            && self.capability().missing_limit(&cluster.limits).is_some()
            && !capability.needs_mount(cluster)
        {
            return Some(
                "it fills a disk of limited size; set disk = \"64MiB\" or another size in [cluster]",
            );
        }
        let properties = self.properties();
        let is_irreplaceable = properties.destroys_data && cluster.nodes < 3;
        properties
            .not_simulated
            .or(is_irreplaceable.then_some("it replaces the node, so cluster.nodes must be at least 3"))
            .filter(|_| cluster.driver == Driver::Simulated)
            .or(capability.missing_with(cluster.driver, cluster.node_kind()))
            .or(properties.unavailable(cluster.driver))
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

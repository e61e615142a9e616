//! Which faults can hit which members. `try`, runs, chaos and hunts all ask here.

use loadgen_calls::control::Action;
use loadgen_cluster::compose::MissingPart;
use rand::{SeedableRng as _, seq::IndexedRandom as _};
use rand_chacha::ChaCha8Rng;
use veil_types::NodeId;

use crate::{
    Cluster, Fault, Member, Target,
    fault::{BreakCall, Capability, FaultKind, NodeKind},
    member::SERVICE_PREFIX,
};

/// A separate stream of random numbers, so that the types and times of chaos do not depend on the services.
const STREAM: u64 = 4;

/// The members of a system, with their capabilities.
#[derive(Debug, Clone)]
pub struct Inventory {
    cluster: Cluster,
    members: Vec<MemberInfo>,
    /// What this machine cannot do, and why.
    denied: Vec<(Capability, String)>,
    /// Whether a single member has a network.
    is_alone: bool,
}

/// A node, or all replicas of another service.
#[derive(Debug, Clone)]
pub struct MemberInfo {
    /// How a fault names it.
    pub member: Member,
    /// Its name for people: `n1`, `app (n1)` or `db`.
    pub label: String,
    service: Option<String>,
    missing: Vec<MissingPart>,
}

impl MemberInfo {
    /// What it shares with the members that run the same program: its service, or `node`.
    pub fn role(&self) -> &str {
        self.service.as_deref().unwrap_or("node")
    }

    /// Whether it has a place to keep data.
    pub fn has_volume(&self) -> bool {
        self.missing.iter().all(|missing| missing.part != loadgen_cluster::compose::Part::Volume)
    }
}

/// Why a fault cannot hit a member.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    /// It could be injected, but would touch nothing.
    #[error("it needs a second node or service; `ignore` cuts a node off from its clients")]
    Alone,
    /// The member is a service.
    #[error("it hits only nodes")]
    NoNode,
    /// The driver, the machine or the member lacks something.
    #[error("{0}")]
    Missing(String),
}

/// `node.targets` names something that the project does not have.
#[derive(Debug, thiserror::Error)]
#[error("node.targets: there is no service {name:?}; expected \"*\" or one of {known}")]
pub struct UnknownService {
    name: String,
    known: String,
}

impl Inventory {
    /// What the scenario alone tells. A Compose project has to be [started](Self::with_services) for the rest.
    pub fn new(cluster: &Cluster) -> Self {
        let services = cluster.node_services();
        let node = |index: u32| {
            let member = Member::Node(u64::from(index) + 1);
            let service = services.get(index as usize).cloned();
            let label =
                service.as_ref().map_or(member.to_string(), |service| format!("{service} ({member})"));
            MemberInfo { member, label, service, missing: Vec::new() }
        };
        Self {
            cluster: cluster.clone(),
            members: (0..cluster.nodes).map(node).collect(),
            denied: Vec::new(),
            is_alone: cluster.size() == 1 && services.is_empty(),
        }
    }

    /// Whether it takes a start to know the members.
    pub fn has_project(&self) -> bool {
        self.cluster.node_kind() == NodeKind::Compose
    }

    /// Adds what the driver has found: the containers that are not nodes, and what each container lacks.
    ///
    /// # Errors
    /// If `node.targets` names another service.
    pub fn with_services(
        mut self,
        services: &[(NodeId, String)],
        missing: &[MissingPart],
    ) -> Result<Self, UnknownService> {
        let of = |id| missing.iter().filter(move |missing| missing.member == id).cloned();
        for (id, node) in (1..).zip(&mut self.members) {
            node.missing.extend(of(id));
        }
        for (id, name) in services {
            match self.members.iter_mut().find(|known| known.service.as_ref() == Some(name)) {
                // The name of a node's service stands for the node, so its other replicas have none.
                Some(MemberInfo { member: Member::Node(_), .. }) => {}
                Some(replicated) => replicated.missing.extend(of(*id)),
                None => {
                    let is_ambiguous = Target::is_keyword(name) || !self.cluster.nodes_named(name).is_empty();
                    let label = format!("{}{name}", if is_ambiguous { SERVICE_PREFIX } else { "" });
                    let member = Member::Service(label.clone());
                    let missing = of(*id).collect();
                    self.members.push(MemberInfo { member, label, service: Some(name.clone()), missing });
                }
            }
        }
        let has_network = |id| !of(id).any(|missing| Capability::Network.needs(missing.part));
        self.is_alone = self.cluster.size() == 1 && !services.iter().any(|(id, _)| has_network(*id));
        let mut known = Vec::from_iter(self.members.iter().filter_map(|info| info.service.as_deref()));
        known.dedup();
        match self
            .named_targets()
            .into_iter()
            .flatten()
            .find(|name| *name != "*" && !known.contains(&name.as_str()))
        {
            Some(name) => Err(UnknownService { name: name.clone(), known: known.join(", ") }),
            None => Ok(self),
        }
    }

    /// Records that this machine lacks a capability.
    pub fn deny(&mut self, capability: Capability, reason: String) {
        self.denied.push((capability, reason));
    }

    /// The cluster that it describes.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// The nodes, and then the other services.
    pub fn members(&self) -> &[MemberInfo] {
        &self.members
    }

    /// The value of `node.targets`.
    pub fn named_targets(&self) -> Option<&[String]> {
        self.cluster.node()?.targets.as_deref()
    }

    /// Whether faults may be drawn at this member.
    pub fn is_target(&self, info: &MemberInfo) -> bool {
        let is_meant = |name: &String| name == "*" || info.service.as_ref() == Some(name);
        self.named_targets().is_none_or(|names| names.iter().any(is_meant))
    }

    /// Why a fault can hit no member, whatever that has.
    pub fn common_obstacle(&self, kind: &FaultKind) -> Option<Obstacle> {
        let (cluster, capability) = (&self.cluster, kind.requirement());
        let denied = self.denied.iter().find(|(denied, _)| *denied == capability);
        (capability.missing_for(cluster.node_kind()).map(|reason| format!("it {reason}")))
            .or_else(|| kind.driver_obstacle(cluster).map(str::to_owned))
            .or_else(|| {
                kind.obstacle(cluster).map(|(wrong, expected)| format!("it {wrong}; expected {expected}"))
            })
            .or_else(|| denied.map(|(_, reason)| reason.clone()))
            .map(Obstacle::Missing)
            .or_else(|| (self.is_alone && kind.needs_second_member()).then_some(Obstacle::Alone))
    }

    /// Whether a run here can record the calls between members.
    pub fn can_observe_calls(&self) -> bool {
        self.common_obstacle(&BreakCall::once(Action::Hold).into()).is_none()
    }

    /// Why a fault cannot hit this member.
    pub fn obstacle(&self, kind: &FaultKind, info: &MemberInfo) -> Option<Obstacle> {
        let missing = info.missing.iter().find(|missing| kind.requirement().needs(missing.part));
        let is_chosen = kind.own_targets(self.cluster.nodes).is_none_or(|own| own.contains(&info.member));
        let needs_node = info.member.service().is_some() && !(kind.suits_services() && is_chosen);
        self.common_obstacle(kind)
            .or(needs_node.then_some(Obstacle::NoNode))
            .or_else(|| missing.map(|missing| Obstacle::Missing(missing.reason.clone())))
    }

    /// The members at which this fault can be drawn.
    pub fn targets(&self, kind: &FaultKind) -> Vec<&MemberInfo> {
        self.members
            .iter()
            .filter(|info| self.is_target(info) && self.obstacle(kind, info).is_none())
            .collect()
    }

    /// Why a fault cannot be injected: a member that it names cannot take it, or else none of the nodes.
    pub fn refusal(&self, fault: &Fault) -> Option<(&MemberInfo, Obstacle)> {
        let refusal = |info| Some((info, self.obstacle(&fault.kind, info)?));
        let is_named = |info: &&MemberInfo| {
            let is_same = |member: &Member| {
                member.service().map_or(*member == info.member, |name| info.member.service() == Some(name))
            };
            fault.target.members().iter().any(is_same)
        };
        match fault.target {
            Target::Members(_) | Target::Peer => self.members.iter().filter(is_named).find_map(refusal),
            _ => self.nodes().iter().map(refusal).reduce(|first, next| next.and(first))?,
        }
    }

    fn nodes(&self) -> &[MemberInfo] {
        &self.members[..self.cluster.nodes as usize]
    }

    /// Fits a schedule of chaos, which is drawn for nodes, to the members. Without `node.targets`, a fault only moves to
    /// another service if no node can take it, so that seeds keep their schedules. One that can hit nothing is dropped.
    pub fn aim(&self, faults: &mut Vec<Fault>, seed: u64) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(STREAM);
        let spares_nodes = !self.nodes().iter().all(|node| self.is_target(node));
        faults.retain_mut(|fault| {
            if self.named_targets().is_none() && self.refusal(fault).is_none() {
                return true;
            }
            let Some(info) = self.targets(&fault.kind).choose(&mut rng).copied() else { return false };
            if fault.target.members().is_empty() && (spares_nodes || info.member.service().is_some()) {
                fault.target = info.member.clone().into();
            }
            true
        });
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use loadgen_cluster::{MemberKind, compose::Part};

    use super::*;
    use crate::Scenario;

    const PROJECT: &str = "node.compose = 'c.yaml'\nnode.services = ['app']\nnode.ports.client = 80";

    fn parse(keys: &str) -> Scenario {
        let text = format!(
            "version = 1\nload.stages = [{{ for = '20m', rate = 1 }}]\nclient.command = ['c']\nworkload.name = 'set'\n\
             chaos = {{ between = ['1s', '19m'], faults = ['kill', 'partition', 'power_cut'] }}\n{keys}"
        );
        Scenario::parse(&text, "a.toml").unwrap().settle().unwrap()
    }

    fn application(scenario: &Scenario) -> Result<Inventory, UnknownService> {
        let services =
            Vec::from_iter(MemberKind::Service.numbers().zip(["db", "migrate", "leader"].map(str::to_owned)));
        let missing = [
            (1, Part::Volume),
            (MemberKind::Service.number(1), Part::Process),
            (MemberKind::Service.number(2), Part::Network),
        ];
        let missing = missing.map(|(member, part)| MissingPart { member, part, reason: format!("{part:?}") });
        Inventory::new(&scenario.cluster).with_services(&services, &missing)
    }

    #[test]
    fn each_member_takes_the_faults_for_which_it_has_the_parts() {
        let inventory = application(&parse(PROJECT)).unwrap();
        let labels = |name| {
            Vec::from_iter(
                inventory.targets(&FaultKind::named(name).unwrap()).into_iter().map(|info| &*info.label),
            )
        };
        assert_eq!(labels("kill"), ["app (n1)", "db", "service:leader"]);
        assert_eq!(labels("partition"), ["app (n1)", "db"]);
        assert_eq!(labels("power_cut"), ["db", "service:leader"]);
    }

    #[test]
    fn a_lone_node_only_has_links_to_its_clients() {
        let process = Inventory::new(&parse("cluster.nodes = 1\nnode.command = ['n']").cluster);
        let service = Inventory::new(&parse(PROJECT).cluster).with_services(&[], &[]).unwrap();
        for inventory in [process, service] {
            let alone = FaultKind::names(|kind| inventory.common_obstacle(kind) == Some(Obstacle::Alone));
            assert_eq!(alone, ["partition", "one_way", "flapping"]);
        }
    }

    #[test]
    fn chaos_only_moves_faults_that_nodes_cannot_take_unless_it_has_targets() {
        let moved = |keys: &str| {
            let drawn = parse(&format!("{PROJECT}\n{keys}"));
            let mut aimed = drawn.clone();
            application(&drawn).unwrap().aim(&mut aimed.faults, drawn.seed);
            assert_eq!(Scenario::parse(&aimed.to_toml(), "b.toml").unwrap().faults, aimed.faults);
            let changed = aimed.faults.iter().filter(|fault| !drawn.faults.contains(fault));
            Vec::from_iter(BTreeSet::from_iter(
                changed.map(|fault| format!("{} {}", fault.kind.name(), fault.target)),
            ))
        };
        assert_eq!(moved(""), ["power_cut db", "power_cut service:leader"]);
        assert_eq!(moved("node.targets = ['app', 'db']"), ["kill db", "partition db", "power_cut db"]);
        let error = application(&parse(&format!("{PROJECT}\nnode.targets = ['bd']"))).unwrap_err();
        assert!(error.to_string().contains("one of app, db, migrate, leader"), "{error}");
    }
}

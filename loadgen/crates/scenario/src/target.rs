//! When faults are injected, and into which members.

use std::{fmt, time::Duration};

use loadgen_cluster::process_name;
use veil_types::{NodeId, text::folded};

use crate::{
    Cluster, System,
    fault::{FaultKind, NodeKind},
    member::{Member, SERVICE_PREFIX},
    node::Source,
};

/// The members into which a fault is injected. They are selected at that moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    /// Exactly these.
    Members(Vec<Member>),
    /// The node that leads at that moment.
    Leader,
    /// The node that assigns sealing tasks at that moment.
    Coordinator,
    /// Any node, drawn from the seed.
    Random,
    /// A node with a vote that does not lead, drawn from the seed.
    Follower,
    /// As many nodes as the cluster can lose, drawn from the seed.
    Minority,
    /// One node more than the cluster can lose.
    Majority,
    /// Every node at once.
    All,
    /// A peer process, drawn from the seed.
    Peer,
    /// The nodes of the previous fault.
    Same,
    /// The nodes with a vote that the previous fault has spared.
    Others,
}

impl From<Member> for Target {
    fn from(member: Member) -> Self {
        Self::Members(vec![member])
    }
}

impl Target {
    /// The node with this ID.
    pub fn node(id: NodeId) -> Self {
        Member::Node(id).into()
    }

    /// Whether this name means something else than a service.
    pub(crate) fn is_keyword(name: &str) -> bool {
        use Target::{All, Coordinator, Follower, Leader, Majority, Minority, Others, Random, Same};
        [Leader, Coordinator, Random, Follower, Minority, Majority, All, Same, Others]
            .iter()
            .any(|keyword| keyword.to_string() == folded(name))
    }

    /// The members that it names.
    pub fn members(&self) -> &[Member] {
        if let Self::Members(members) = self { members } else { &[] }
    }

    /// Whether it only selects nodes.
    pub fn is_nodes(&self) -> bool {
        *self != Self::Peer && self.members().iter().all(|member| matches!(member, Member::Node(_)))
    }

    /// Whether it selects servers of the database with the log.
    pub fn is_database(&self) -> bool {
        matches!(self.members(), [Member::Database(_), ..])
    }

    /// The number of targets in a cluster of `nodes`. A previous fault is assumed to have one.
    pub fn count(&self, nodes: usize) -> usize {
        match self {
            Self::Members(members) => members.len(),
            Self::Leader | Self::Coordinator | Self::Random | Self::Follower | Self::Peer | Self::Same => 1,
            Self::Others => nodes.saturating_sub(1),
            Self::Minority => nodes.saturating_sub(1) / 2,
            Self::Majority => nodes / 2 + 1,
            Self::All => nodes,
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Leader => f.write_str("leader"),
            Self::Coordinator => f.write_str("coordinator"),
            Self::Random => f.write_str("random"),
            Self::Follower => f.write_str("follower"),
            Self::Minority => f.write_str("minority"),
            Self::Majority => f.write_str("majority"),
            Self::All => f.write_str("all"),
            Self::Peer => f.write_str("peer"),
            Self::Same => f.write_str("same"),
            Self::Others => f.write_str("others"),
            Self::Members(members) => {
                f.write_str(&Vec::from_iter(members.iter().map(Member::to_string)).join(", "))
            }
        }
    }
}

/// One entry of the fault schedule.
#[derive(Debug, Clone, PartialEq)]
pub struct Fault {
    /// When the fault is due, from the start of the first stage.
    pub at: Duration,
    /// The maximum random delay, which has not been drawn yet; see [`Scenario::settle`](crate::Scenario::settle).
    pub spread: Duration,
    /// Whether it waits for something when it is due.
    pub when: When,
    /// The event for which it waits.
    pub trigger: Option<Trigger>,
    /// The type of the fault, with its settings.
    pub kind: FaultKind,
    /// The members into which it is injected.
    pub target: Target,
    /// How long after its injection was requested it is healed; `None` at the end of the load.
    pub heal: Option<Duration>,
}

impl Fault {
    /// A fault that lasts from the start of the load to its end.
    pub fn new(kind: impl Into<FaultKind>, target: Target) -> Self {
        Self {
            at: Duration::ZERO,
            spread: Duration::ZERO,
            when: When::Due,
            trigger: None,
            kind: kind.into(),
            target,
            heal: None,
        }
    }

    /// Whether it waits for the steady state.
    pub fn begins_trial(&self) -> bool {
        self.trigger.is_some_and(|trigger| trigger.after == After::Steady)
    }

    /// Splits a schedule into its trials.
    pub fn trials(faults: &[Self]) -> impl DoubleEndedIterator<Item = &[Self]> {
        faults.chunk_by(|_, next| !next.begins_trial())
    }
}

/// An event for which a fault waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum After {
    /// The previous fault was injected.
    Injection,
    /// Another leader was seen since the previous fault was injected, or else that fault was healed.
    Election,
    /// The previous fault was healed.
    Heal,
    /// All earlier faults were healed.
    AllHealed,
    /// All earlier faults were healed, and the system works again. The fault begins a trial.
    Steady,
}

impl After {
    pub(crate) const ALL: [Self; 5] =
        [Self::Injection, Self::Election, Self::Heal, Self::AllHealed, Self::Steady];

    /// The name used in scenarios.
    pub fn name(self) -> &'static str {
        match self {
            Self::Injection => "injection",
            Self::Election => "election",
            Self::Heal => "heal",
            Self::AllHealed => "all_healed",
            Self::Steady => "steady",
        }
    }

    /// Whether it is an event of the previous fault alone.
    pub fn is_of_previous(self) -> bool {
        !matches!(self, Self::AllHealed | Self::Steady)
    }
}

/// Delays a fault that is due until some time after an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Trigger {
    /// The event.
    pub after: After,
    /// The time from the event to the injection.
    pub wait: Duration,
}

/// What a fault waits for when it is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum When {
    /// Nothing: it is injected as soon as it is due.
    #[default]
    Due,
    /// The cluster is healthy: no other fault is active, every node answers and knows the same leader, and none lags
    /// behind.
    Healthy,
}

impl When {
    pub(crate) const ALL: [Self; 2] = [Self::Due, Self::Healthy];

    /// The name used in scenarios.
    pub fn name(self) -> &'static str {
        match self {
            Self::Due => "due",
            Self::Healthy => "healthy",
        }
    }
}

/// The maximum number of faults. More are probably due to a wrong unit in `every`.
pub(crate) const MAX_FAULTS: usize = 1000;

impl Cluster {
    pub(crate) fn node_kind(&self) -> NodeKind {
        match &self.system {
            System::User(system) => match system.node.source {
                _ if system.node.is_running() => NodeKind::Running,
                Source::Commands => NodeKind::Commands,
                Source::Image(_) => NodeKind::Image,
                Source::Compose(_) => NodeKind::Compose,
                Source::Manifests(_) => NodeKind::Manifests,
            },
            System::Veil(_) => NodeKind::Veil,
            System::BuiltIn(_) => NodeKind::BuiltIn,
        }
    }

    /// The node that is called `n2`, or those that are replicas of a Compose service.
    pub(crate) fn nodes_named(&self, name: &str) -> Vec<NodeId> {
        let ids = 1..=u64::from(self.nodes);
        if let Some(node) = ids.clone().find(|node| process_name(*node) == folded(name)) {
            return vec![node];
        }
        let name = name.strip_prefix(SERVICE_PREFIX).unwrap_or(name);
        ids.zip(self.node_services()).filter(|(_, service)| *service == name).map(|(node, _)| node).collect()
    }

    /// The nodes that have this name, or else the service.
    pub fn members_named(&self, name: &str) -> Vec<Member> {
        let nodes = Vec::from_iter(self.nodes_named(name).into_iter().map(Member::Node));
        let prefix = if Target::is_keyword(name) { SERVICE_PREFIX } else { "" };
        if nodes.is_empty() { vec![Member::Service(format!("{prefix}{name}"))] } else { nodes }
    }

    /// The Compose service that is this node.
    pub fn service_of(&self, node: NodeId) -> Option<&str> {
        self.node_services().get(node.checked_sub(1)? as usize).map(String::as_str)
    }

    /// What the user calls each node that is a Compose service: `app`, or `app-2` for one of its replicas.
    pub fn node_labels(&self) -> std::collections::BTreeMap<NodeId, String> {
        let services = self.node_services();
        let label = |(index, name): (usize, &String)| {
            let count = |among: &[String]| among.iter().filter(|other| *other == name).count();
            if count(services) == 1 { name.clone() } else { format!("{name}-{}", count(&services[..=index])) }
        };
        (1..).zip(services.iter().enumerate().map(label)).collect()
    }

    /// The target of a fault, with those names.
    pub fn label(&self, target: &Target) -> String {
        let labels = self.node_labels();
        let label = |member: &Member| match member {
            Member::Node(id) if let Some(label) = labels.get(id) => label.clone(),
            other => other.to_string(),
        };
        match target.members() {
            members @ [_, ..] if !labels.is_empty() => Vec::from_iter(members.iter().map(label)).join(", "),
            _ => target.to_string(),
        }
    }

    pub(crate) fn idempotent_requests(&self) -> Vec<&'static str> {
        self.user_system().map(|system| system.idempotent_requests()).unwrap_or_default()
    }

    /// Whether this may be the name of a service. Only a run reads the Compose files.
    pub(crate) fn may_have_service(&self, name: &str) -> bool {
        let name = name.strip_prefix(SERVICE_PREFIX).unwrap_or(name);
        let is_valid =
            !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
        is_valid && matches!(self.node_kind(), NodeKind::Compose | NodeKind::Manifests)
    }
}

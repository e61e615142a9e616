//! Reads the target of a fault.

use veil_types::text::folded;

use crate::{
    Cluster, Database, Load, Member, Target,
    client::NEEDS_STATUS,
    document::{Invalid, Item, Section},
    fault::{CallPoint, Capability, FaultKind, NodeKind},
};

/// Reads the target of a `[[fault]]` of this type.
pub(super) fn target(
    section: &Section,
    kind: &FaultKind,
    cluster: &Cluster,
    load: &Load,
) -> Result<Target, Invalid> {
    if !cluster.names_leader()
        && section.get("when").is_some_and(|item| item.string("").is_ok_and(|when| folded(when) != "due"))
    {
        return Err(section.invalid("when", "waits for a leader, and none is known", NEEDS_STATUS));
    }
    let target = match (kind.own_targets(cluster.nodes), section.get("target")) {
        (Some(_), Some(item)) => {
            let wrong = format!("cannot be combined with {}, which chooses its own nodes", kind.name());
            return Err(item.invalid(wrong, "no target"));
        }
        (Some(members), None) => Target::Members(members),
        (None, Some(item)) => given(&item, kind, cluster, load, section.get("after").is_some())?,
        (None, None) if let Some(CallPoint { call, .. }) = kind.crash_point().call() => {
            Target::Members(cluster.members_named(&call.callee))
        }
        (None, None) => Target::Leader,
    };
    let wrong = match target {
        _ if cluster.names_leader() => return Ok(target),
        Target::Leader if cluster.nodes == 1 => {
            return Ok(Target::node(1));
        }
        Target::Leader => "is the leader, and none is known",
        Target::Follower => "is a follower, and no leader is known",
        _ => return Ok(target),
    };
    Err(section.invalid("target", wrong, format!("\"random\", a node, or {NEEDS_STATUS}")))
}

/// The keywords that are possible targets of this fault.
fn keywords(kind: &FaultKind, cluster: &Cluster, has_trigger: bool) -> Vec<Target> {
    let several = !kind.properties().has_one_target;
    let keywords = [
        (Target::Leader, true),
        (Target::Follower, cluster.nodes > 1),
        // The nodes of other systems assign no tasks.
        (Target::Coordinator, cluster.system.properties().has_coordinator),
        (Target::Random, true),
        (Target::Minority, several && cluster.nodes > 2),
        (Target::Majority, several),
        (Target::All, several),
        (Target::Same, several && has_trigger),
        (Target::Others, several && has_trigger && cluster.nodes > 1),
    ];
    keywords.into_iter().filter_map(|(target, is_possible)| is_possible.then_some(target)).collect()
}

fn given(
    item: &Item,
    kind: &FaultKind,
    cluster: &Cluster,
    load: &Load,
    has_trigger: bool,
) -> Result<Target, Invalid> {
    let servers = cluster.store().map_or(0, Database::servers);
    let range = |letter, count| match count {
        0 => None,
        1 => Some(format!("{letter}1")),
        _ => Some(format!("{letter}1 to {letter}{count}")),
    };
    let keywords = keywords(kind, cluster, has_trigger);
    let mut listed: Vec<_> = keywords.iter().map(Target::to_string).collect();
    listed.extend(range('n', cluster.size()));
    listed.extend(range('d', servers));
    listed.extend((cluster.node_kind() == NodeKind::Compose).then(|| "the name of a service".to_owned()));
    let expected = format!("one of {}", listed.join(", "));
    let name = item.string(&expected)?;
    let text = &*folded(name);
    if let Some(keyword) = keywords.into_iter().find(|keyword| keyword.to_string() == text) {
        return Ok(keyword);
    }
    let workers = u64::from(cluster.nodes) + 1..=u64::from(cluster.size());
    let named = |name: &str| {
        let worker = workers.clone().find(|worker| Member::Node(*worker).to_string() == folded(name));
        worker.map_or_else(|| cluster.nodes_named(name), |worker| vec![worker])
    };
    let parts: Vec<_> = name.split([',', '+']).map(|part| named(part.trim())).collect();
    if parts.iter().all(|nodes| !nodes.is_empty()) {
        let mut nodes = parts.concat();
        nodes.sort_unstable();
        nodes.dedup();
        return match nodes[..] {
            [node] => Ok(Target::node(node)),
            _ if kind.properties().has_one_target => {
                Err(item.invalid(format!("is several nodes, and {} affects one", kind.name()), expected))
            }
            _ => Ok(Target::Members(nodes.into_iter().map(Member::Node).collect())),
        };
    }
    // Only some faults make sense for what is not a node.
    let require = |what: &str, suits: &dyn Fn(&FaultKind) -> bool| {
        if suits(kind) {
            return Ok(());
        }
        if kind.crash_point().before.is_some() {
            return Err(item.invalid(format!("{what} cannot be combined with the key before"), "a node"));
        }
        let suited = FaultKind::names(|kind| suits(kind) && kind.own_targets(cluster.nodes).is_none());
        let wrong = format!("{what} cannot be combined with {}", kind.name());
        Err(item.invalid(wrong, format!("a node, or one of {}", suited.join(", "))))
    };
    if let Some(server) =
        (1..=u64::from(servers)).map(Member::Database).find(|server| server.to_string() == text)
    {
        // A single server has no links to others.
        require("a server of this database", &|kind| {
            matches!(kind.requirement(), Capability::Process | Capability::Cpu | Capability::Network)
                && (servers > 1 || kind.properties().suits_peers)
        })?;
        return Ok(server.into());
    }
    let wrong = match text {
        "all" | "minority" | "majority" | "same" | "others" if kind.properties().has_one_target => {
            format!("\"{text}\" cannot be combined with {}, which affects one node", kind.name())
        }
        "minority" if cluster.nodes == 2 => "\"minority\" of two nodes is empty".to_owned(),
        "minority" => "\"minority\" of one node is empty".to_owned(),
        "follower" => "a single node has no follower".to_owned(),
        _ if cluster.may_have_service(name) => {
            require("a service", &FaultKind::suits_services)?;
            return Ok(Member::Service(name.to_owned()).into());
        }
        "peer" => {
            require("\"peer\"", &|kind| kind.properties().suits_peers)?;
            if load.has_peers() {
                return Ok(Target::Peer);
            }
            return Err(
                item.invalid("there are no peers", "load.mix to have fetch, story or thumbnail above 0")
            );
        }
        "coordinator" => "\"coordinator\" needs nodes of Veil".to_owned(),
        "same" | "others" if !has_trigger => format!("\"{text}\" needs the key after"),
        "worker" => "\"worker\" is not supported yet".to_owned(),
        _ => format!("\"{text}\" is unknown"),
    };
    Err(item.invalid(wrong, expected))
}

//! Reads the type of a fault with its settings, and its target.

use veil_types::text::folded;

use crate::{
    Cluster, Database, Load, System, Target,
    custom::NEEDS_STATUS,
    document::{Invalid, Item, Section},
    fault::FaultKind,
    target::lacks,
};

/// Every fault by its name.
pub(crate) fn named() -> [(&'static str, FaultKind); FaultKind::COUNT] {
    FaultKind::each().map(|kind| (kind.name(), kind))
}

/// Reads the type of a `[[fault]]`.
pub(crate) fn kind(section: &Section, cluster: &Cluster) -> Result<FaultKind, Invalid> {
    let item = section.need("do", "do = \"kill\" or another fault")?;
    let mut kind = item.choice(&named(), &[])?;
    let own = kind.setting_keys();
    let misplaced = |key: &&str| !own.contains(key) && section.get(key).is_some();
    if let Some(key) = FaultKind::all_setting_keys().into_iter().find(misplaced) {
        let takers = FaultKind::each().into_iter().filter(|kind| kind.setting_keys().contains(&key));
        let takers: Vec<_> = takers.map(|kind| kind.name()).collect();
        let expected = format_args!("it with {} only", takers.join(", ")).to_string();
        return Err(section.invalid(key, format_args!("cannot be combined with {}", kind.name()), expected));
    }
    is_possible(kind, &item, cluster)?;
    for (key, mut setting) in kind.settings() {
        if let Some(item) = section.get(key) {
            setting.read(&item)?;
        }
    }
    match kind.contradiction() {
        Some((wrong, expected)) => {
            Err(section.invalid("do", format_args!("{} {wrong}", kind.name()), expected))
        }
        None => Ok(kind),
    }
}

/// Returns an error about `item` if this fault cannot be injected into the cluster.
pub(crate) fn is_possible(kind: FaultKind, item: &Item, cluster: &Cluster) -> Result<(), Invalid> {
    match lacks(kind, cluster) {
        Some((wrong, expected)) => Err(item.invalid(format_args!("{} {wrong}", kind.name()), expected)),
        None => Ok(()),
    }
}

/// Reads the target of a `[[fault]]` of this type.
pub(crate) fn target(
    section: &Section,
    kind: FaultKind,
    cluster: &Cluster,
    load: &Load,
) -> Result<Target, Invalid> {
    let leader = || match cluster.nodes {
        _ if cluster.names_leader() => Ok(Target::Leader),
        1 => Ok(Target::Node(1)),
        _ => Err(section.invalid(
            "target",
            "is the leader, and none is known",
            format!("\"random\", a node, or {NEEDS_STATUS}"),
        )),
    };
    if !cluster.names_leader()
        && section.get("when").is_some_and(|item| item.string("").is_ok_and(|when| folded(when) != "due"))
    {
        return Err(section.invalid("when", "waits for a leader, and none is known", NEEDS_STATUS));
    }
    let Some(item) = section.get("target") else { return leader() };
    if item.is_string() && folded(item.string("")?) == "peer" {
        return peer(&item, kind, load);
    }
    let (nodes, servers) = (cluster.nodes, cluster.store.as_ref().map_or(0, Database::servers));
    let names = |letter, count| match count {
        0 => None,
        1 => Some(format!("{letter}1")),
        _ => Some(format!("{letter}1 to {letter}{count}")),
    };
    let several: &[Target] = match (kind.has_one_target(), nodes) {
        (true, _) => &[],
        (false, 1 | 2) => &[Target::Majority, Target::All],
        (false, _) => &[Target::Minority, Target::Majority, Target::All],
    };
    let one: &[Target] = match cluster.system {
        System::Veil => &[Target::Leader, Target::Coordinator, Target::Random],
        // The nodes of other systems assign no tasks.
        _ => &[Target::Leader, Target::Random],
    };
    let known: Vec<_> = one.iter().chain(several).copied().collect();
    let listed: Vec<_> =
        known.iter().map(Target::to_string).chain(names('n', nodes)).chain(names('d', servers)).collect();
    let expected = format!("one of {}", listed.join(", "));
    let text = &*folded(item.string(&expected)?);
    let mut databases = (1..=servers).map(|server| Target::Database(server.into()));
    if let Some(server) = databases.find(|server| server.to_string() == text) {
        return suits_database(&item, kind, servers).map(|()| server);
    }
    let node = |node: &u32| text.strip_prefix('n').is_some_and(|number| number == node.to_string());
    // Only the canonical number is accepted: `n02` and `n+2` are not names of nodes.
    let node = (1..=nodes).find(node).map(|node| Target::Node(node.into()));
    if let Some(target) = known.into_iter().find(|target| target.to_string() == text).or(node) {
        return if target == Target::Leader { leader() } else { Ok(target) };
    }
    let wrong = match text {
        "all" | "minority" | "majority" if kind.has_one_target() => {
            format!("\"{text}\" cannot be combined with {}, which affects one node", kind.name())
        }
        "coordinator" => "\"coordinator\" needs nodes of Veil".to_owned(),
        "minority" if nodes == 2 => "\"minority\" of two nodes is empty".to_owned(),
        "minority" => "\"minority\" of one node is empty".to_owned(),
        "worker" => "\"worker\" is not supported yet".to_owned(),
        _ => format!("\"{text}\" is unknown"),
    };
    Err(item.invalid(wrong, expected))
}

/// Checks that the fault makes sense for a server of the database.
fn suits_database(item: &Item, kind: FaultKind, servers: u32) -> Result<(), Invalid> {
    // A single server has no links to others.
    let suits = |kind: &FaultKind| kind.suits_any_system() && (servers > 1 || kind.suits_peers());
    if suits(&kind) {
        return Ok(());
    }
    let suited: Vec<_> = FaultKind::each().into_iter().filter(suits).map(|kind| kind.name()).collect();
    let wrong = format!("a server of this database cannot be combined with {}", kind.name());
    Err(item.invalid(wrong, format_args!("a node, or one of {}", suited.join(", "))))
}

/// A peer process, if there is any and the fault makes sense for it.
fn peer(item: &Item, kind: FaultKind, load: &Load) -> Result<Target, Invalid> {
    if !kind.suits_peers() {
        let suited = FaultKind::each().into_iter().filter(|kind| kind.suits_peers());
        let suited: Vec<_> = suited.map(|kind| kind.name()).collect();
        let wrong = format_args!("\"peer\" cannot be combined with {}", kind.name()).to_string();
        return Err(item.invalid(wrong, format_args!("a node, or one of {}", suited.join(", "))));
    }
    if !load.has_peers() {
        return Err(item.invalid("there are no peers", "load.mix to have fetch, story or thumbnail above 0"));
    }
    Ok(Target::Peer)
}

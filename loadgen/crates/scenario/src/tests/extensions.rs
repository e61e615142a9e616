//! Faults at followers, services, crash points and calls, and between groups of members.

use std::collections::BTreeSet;

use super::*;
use crate::fault::{FaultKind, Topology};

const FIVE: &str = "[cluster]\nnodes = 5\n";
const COMPOSE: &str = "[node]\ncompose = 'c.yaml'\nservices = ['app', 'web']\nports = { client = 80 }\n\
                       [client]\ncommand = ['c']\n[workload]\nname = 'set'\n";

fn text(cluster: &str, keys: &str) -> String {
    format!("{LEAST}{cluster}[[fault]]\nat = '1s'\n{keys}")
}

/// Reads a fault, and checks that it is written back.
fn read(cluster: &str, keys: &str) -> Fault {
    let scenario = parse(&text(cluster, keys));
    assert_eq!(parse(&scenario.to_toml()), scenario);
    scenario.faults[0].clone()
}

/// The pairs that a fault separates.
fn separated(fault: &Fault, nodes: u64) -> Vec<(u64, u64)> {
    let services = vec![(31, "db".to_owned()), (32, "db".to_owned()), (33, "leader".to_owned())];
    let topology = Topology { nodes: (1..=nodes).collect(), services };
    let names = fault.target.to_string();
    let targets = names.split(", ").flat_map(|name| topology.named(name));
    let links: BTreeSet<_> = targets.flat_map(|node| fault.kind.effect_in(&topology, node).links()).collect();
    assert!(links.iter().all(|(from, to)| links.contains(&(*to, *from))));
    links.into_iter().filter(|(from, to)| from < to).collect()
}

#[test]
fn a_follower_is_a_target() {
    let fault = read("", "do = 'kill'\ntarget = 'Follower'");
    assert_eq!((fault.kind, fault.target.clone()), (Kill.into(), Target::Follower));
    assert_eq!(fault.target.to_string(), "follower");
}

#[test]
fn a_crash_point_is_written_back_and_needs_the_faulty_disk() {
    let fault = read("", "do = 'power_cut'\nbefore = 'sync'\nskip = 0\nwithin = '2s'");
    assert_eq!(fault.kind.crash_point().before.as_ref().unwrap().to_string(), "sync *");
    assert_eq!(fault.kind.crash_point().longest_wait().as_secs(), 2);
    let kill = "do = 'kill'\nbefore = 'rename snap/*'\n";
    assert_ne!(read("", kill).kind, Kill.into());
    assert!(parse(&text("", kill)).faulty_disks().0);
    assert_eq!(parse(&text(COMPOSE, &format!("{kill}target = 'db'"))).faulty_disks().1, ["db"]);
    for (cluster, keys, expected) in [
        ("", "do = 'kill'\nbefore = 'read log'", "\"read\" is not a file operation"),
        ("", "do = 'kill'\nbefore = 'write /data/log'", "can match no file"),
        ("", "do = 'kill'\nskip = 1", "without before"),
        ("", "do = 'pause'\nbefore = 'sync'", "with kill, power_cut only"),
        ("", "do = 'kill'\nbefore = 'sync'\ntarget = 'peer'", "with the key before"),
        ("[cluster]\ndriver = 'simulated'\n", kill, "needs real nodes"),
    ] {
        let settled = Scenario::parse_changed(&text(cluster, keys), "a.toml", &[]).and_then(Scenario::settle);
        let error = settled.unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_fault_at_a_call_is_written_back_and_hits_the_callee() {
    let fault =
        read(COMPOSE, "do = 'reject_call'\nbefore_call = 'db→web :  GET a:*'\nstatus = 429\nprevious = ''");
    assert_eq!(fault.kind.crash_point().call().unwrap().to_string(), "`db -> web: GET a:*`");
    assert_eq!(fault.target, Target::node(2));
    let shared = "[node]\ncommand = ['n']\n[client.http]\na.request = 'POST /'\n";
    for (cluster, keys, expected) in [
        (COMPOSE, "do = 'hold_call'", "names no call"),
        (COMPOSE, "do = 'kill'\nbefore_call = 'COMMIT'", "lacks its caller"),
        (COMPOSE, "do = 'kill'\nbefore_call = 'a->b:*'\nbefore = 'sync'", "has several"),
        (COMPOSE, "do = 'reject_call'\nbefore_reply = 'a->b:*'", "a call that has arrived"),
        (COMPOSE, "do = 'reject_call'\nbefore_call = 'a->b:*'\nstatus = 200", "503 or 429"),
        ("", "do = 'kill'\nbefore_call = 'n1->n2:*'", "needs nodes of your own system"),
        (shared, "do = 'stop'\nbefore_call = 'n1->n2:*'", "node.network = \"isolated\""),
        (shared, "do = 'duplicate_request'", "needs an idempotent write"),
    ] {
        let error = Scenario::parse(&text(cluster, keys), "a.toml").unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn an_own_fault_keeps_a_name_that_is_now_built_in() {
    let fault = read(
        &format!("{COMPOSE}[node.faults.hold_call]\ninject = ['a']\n"),
        "do = 'hold_call'\ntarget = 'n1'",
    );
    assert_eq!(fault.kind.capability(), fault::Capability::Command);
}

#[test]
fn groups_separate_those_that_share_none() {
    let groups = |value: &str| read(FIVE, &format!("do = 'groups'\ngroups = {value}"));
    let split = groups("[['n1', 'n4']]");
    assert_eq!(split, groups("'N4+n1/n2+n3+n5'"));
    assert_ne!(split, groups("'n1/n4'"));
    assert_eq!(split.target.to_string(), "n1, n4");
    assert_eq!(separated(&split, 5), [(1, 2), (1, 3), (1, 5), (2, 4), (3, 4), (4, 5)]);
    assert_eq!(separated(&groups("'n1+n2+n3/n3+n4+n5'"), 5), [(1, 4), (1, 5), (2, 4), (2, 5)]);
}

#[test]
fn in_a_ring_each_node_sees_another_majority() {
    assert_eq!(separated(&read(FIVE, "do = 'ring'"), 5), [(1, 3), (1, 4), (2, 4), (2, 5), (3, 5)]);
    let ring = FaultKind::named("ring").unwrap();
    for size in 4..=9 {
        let nodes: Vec<u64> = (1..=size).collect();
        let links: Vec<_> = nodes.iter().flat_map(|node| ring.effect_among(&nodes, *node).links()).collect();
        let seen_by =
            |node: &u64| Vec::from_iter(nodes.iter().filter(|other| !links.contains(&(*node, **other))));
        let views: BTreeSet<_> = nodes.iter().map(seen_by).collect();
        assert_eq!(views.len(), nodes.len());
        assert!(views.iter().all(|view| 2 * view.len() > nodes.len()), "{views:?}");
    }
}

#[test]
fn a_fault_of_links_can_name_both_ends() {
    for kind in ["'partition'", "'flapping'", "'link'\ndelay = '1ms'", "'drop_connections'\nreset = true"] {
        let pairs = |keys| separated(&read(COMPOSE, &format!("do = {kind}\n{keys}")), 2);
        assert_eq!(pairs("target = 'db'\nwith = 'web'"), [(2, 31), (2, 32)]);
        assert_eq!(pairs("target = 'db'\nwith = ['leader', 'leader']"), [(31, 33), (32, 33)]);
        assert_eq!(pairs("target = 'app'\nwith = 'clients+n2'"), [(0, 1), (1, 2)]);
    }
}

#[test]
fn services_are_targets_and_have_links() {
    let cut = |keys| separated(&read(COMPOSE, keys), 2);
    assert_eq!(cut("do = 'partition'\ntarget = 'web'"), [(1, 2), (2, 31), (2, 32), (2, 33)]);
    assert_eq!(cut("do = 'partition'\ntarget = 'service:leader'"), [(1, 33), (2, 33), (31, 33), (32, 33)]);
    assert_eq!(cut("do = 'groups'\ngroups = 'app+web/web+db'"), [(1, 31), (1, 32)]);
    assert_eq!(
        read(COMPOSE, "do = 'kill'\ntarget = 'worker'").target,
        Member::Service("worker".into()).into()
    );
}

#[test]
fn a_service_stands_for_all_its_nodes() {
    let replicas = COMPOSE.replace("'web'", "'web', 'app'");
    let fault = read(&replicas, "do = 'kill'\ntarget = 'app'");
    assert_eq!(fault, read(&replicas, "do = 'kill'\ntarget = 'n3+n1'"));
    assert_eq!(fault.target.count(3), 2);
}

#[test]
fn what_cannot_be_meant_is_refused() {
    for (cluster, keys, expected) in [
        ("", "do = 'ring'", "cluster.nodes to be at least 4"),
        (FIVE, "do = 'ring'\ntarget = 'n1'", "expected no target"),
        ("", "do = 'groups'", "needs the key groups"),
        ("", "do = 'groups'\ngroups = 'n1/n4'", "unknown member \"n4\"; expected n1 to n3"),
        ("", "do = 'groups'\ngroups = 'n1+n2+n3'", "cuts no link"),
        ("", "do = 'groups'\ngroups = [['n1'], []]", "empty or malformed group"),
        ("", "do = 'kill'\ntarget = 'db'", "\"db\" is unknown"),
        ("[cluster]\nnodes = 1\n", "do = 'kill'\ntarget = 'follower'", "has no follower"),
        (COMPOSE, "do = 'kill'\ntarget = 'follower'", "client.status = true"),
    ] {
        let error = Scenario::parse(&text(cluster, keys), "s").unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn chaos_draws_them_when_it_names_them() {
    let drawn = |faults: &str| {
        let chaos =
            "[chaos]\nbetween = ['0s', '9s']\nevery = '10ms'\nheal = ['50ms', '90ms']\nrecovery = '0s'";
        let scenario = parse(&format!("{LEAST}{FIVE}{chaos}\n{faults}"));
        assert_eq!(parse(&scenario.to_toml()), scenario);
        let settled = scenario.settle().unwrap();
        assert_eq!(parse(&settled.to_toml()), settled);
        BTreeSet::from_iter(settled.faults.iter().map(|fault| fault.kind.name()))
    };
    assert_eq!(drawn("faults = ['groups', 'ring', 'flapping']"), ["flapping", "groups", "ring"].into());
    assert!(drawn("").is_disjoint(&["groups", "ring"].into()));
}

#[test]
fn a_cluster_says_why_it_cannot_take_a_fault() {
    let obstacle = |cluster: &str, name| {
        let inventory = Inventory::new(&parse(&format!("{LEAST}{cluster}")).cluster);
        inventory.common_obstacle(&FaultKind::named(name).unwrap()).map(|obstacle| obstacle.to_string())
    };
    assert_eq!(obstacle(COMPOSE, "groups"), None);
    assert_eq!(obstacle(COMPOSE, "replace"), None);
    assert_eq!(obstacle("", "disk_full"), None);
    assert!(obstacle("[cluster]\ndriver = 'simulated'", "disk_full").unwrap().contains("disk = \"64MiB\""));
}

#[test]
fn a_fault_can_only_refer_to_a_previous_one() {
    let chained = "do = 'kill'\nafter = 'heal'\nwait = '20ms'\ntarget = 'same'";
    read("", &format!("do = 'pause'\n[[fault]]\nat = '1s'\n{chained}"));
    for (keys, expected) in [
        (chained, "expected a fault that is due before it"),
        ("do = 'kill'\ntarget = 'others'", "needs the key after"),
        ("do = 'kill'\nwait = '1s'", "given without after"),
    ] {
        let error = Scenario::parse(&text("", keys), "a.toml").unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

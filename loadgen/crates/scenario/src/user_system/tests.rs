use std::net::{IpAddr, Ipv4Addr};

use loadgen_cluster::{
    ProgramStage,
    spec::{Incarnation, Placement},
};

use crate::{HistoryCheck, Scenario, Target};

const SCENARIO: &str = r#"version = 1
[cluster]
nodes = 2
[vars]
sync = true
[node]
ports = ["client", "peer"]
command = ["./db", "{{ data }}", "{% if id > 1 %}--join={{ nodes[0].port.peer }}{% endif %}", ""]
files = { "db.conf" = "{{ bind }} {{ vars.sync }} ${#x}{% for n in others %} {{ n.name }}={{ n.host }}{% endfor %}\n" }
[node.n2]
vars = { sync = false }
[client]
command = ["client"]
[workload]
name = "set"
[load]
stages = [{ for = "9s", rate = 9 }]
"#;

fn placements() -> Vec<Placement> {
    let host = IpAddr::V4(Ipv4Addr::LOCALHOST);
    let placement = |id: u8| {
        let bind = Ipv4Addr::new(127, 0, 0, 1 + id).into();
        let ports = vec![("client".to_owned(), 10 + u16::from(id)), ("peer".to_owned(), 20 + u16::from(id))];
        let data = "/a b; $(c)".to_owned();
        Placement { host, outside: host, data, ..Placement::at(id.into(), bind, ports) }
    };
    vec![placement(1), placement(2)]
}

#[test]
fn placeholders_become_arguments_and_files() {
    let system = Scenario::parse(SCENARIO, "s").unwrap().cluster.user_system().unwrap().clone();
    let [first, second] =
        [0, 1].map(|index| system.render(&placements(), index, Incarnation::FIRST).unwrap());
    assert_eq!(first.commands, [["././db", "/a b; $(c)", ""]]);
    assert_eq!(second.commands, [["././db", "/a b; $(c)", "--join=21", ""]]);
    assert_eq!(first.files[0].1, "127.0.0.2 true ${#x} n2=127.0.0.1\n");
    assert_eq!(second.files[0].1, "127.0.0.3 false ${#x} n1=127.0.0.1\n");
}

#[test]
fn an_unknown_placeholder_is_named_with_those_that_exist() {
    let scenario = Scenario::parse(&SCENARIO.replace("{{ data }}", "{{ port.http }}"), "s").unwrap();
    let error = scenario
        .cluster
        .user_system()
        .unwrap()
        .render(&placements(), 0, Incarnation::FIRST)
        .unwrap_err()
        .to_string();
    assert!(error.starts_with("node.command[1]: undefined value") && error.contains("port.peer"), "{error}");
}

#[test]
fn the_scenario_of_a_users_system_is_read_back_as_it_was_written() {
    let scenario = Scenario::parse(SCENARIO, "s").unwrap();
    assert_eq!(scenario.pass.history, [HistoryCheck::Consistency]);
    assert_eq!(Scenario::parse(&scenario.to_toml(), "s").unwrap(), scenario);
}

#[test]
fn commands_choose_their_port_numbers_only_if_they_are_isolated() {
    let parse = |keys: &str| {
        let text = SCENARIO.replace(r#"ports = ["client", "peer"]"#, keys);
        Scenario::parse(&text, "s").map(|scenario| scenario.cluster.node().unwrap().clone())
    };
    let node = parse("network = 'isolated'\nports = { client = 2379 }").unwrap();
    assert!(node.is_isolated());
    assert_eq!(node.ports, [("client".to_owned(), Some(2379))]);
    assert!(!parse("").unwrap().is_isolated());
    assert!(!parse("network = 'isolated'\nimage = 'db'").unwrap().is_isolated());
    let error = parse("ports = { client = 2379 }").unwrap_err().to_string();
    assert!(error.contains(r#"need node.network = "isolated""#), "{error}");
}

#[test]
fn a_single_node_is_its_own_leader() {
    let text = SCENARIO.replace("nodes = 2", "nodes = 1").replace("node.n2", "node.n1");
    let scenario = Scenario::parse(&(text + "[[fault]]\nat = \"1s\"\ndo = \"kill\""), "s").unwrap();
    assert_eq!(scenario.faults[0].target, Target::node(1));
}

#[test]
fn what_cannot_work_is_refused_before_the_run() {
    let fault = |keys: &str| format!("[[fault]]\nat = \"1s\"\n{keys}\n[load]");
    for (old, new, error) in [
        ("nodes = 2", "nodes = 10".to_owned(), "s:3: cluster.nodes: 10 is out of range"),
        ("nodes = 2", "nodes = 1".to_owned(), "there is no n2"),
        ("nodes = 2", "driver = \"docker\"".to_owned(), "cannot be combined with node.command"),
        ("{{ data }}", "{{ data".to_owned(), "s:8: node.command[1]: syntax error"),
        ("[\"client\"]", "\"python3 client.py\"".to_owned(), "client.command: is a string"),
        ("db.conf", "../db.conf".to_owned(), "is a path"),
        ("command = [\"client\"]", "http.add.request = \"PUT /\"".to_owned(), "has no template for read"),
        ("[workload]", "route = \"leader\"\n[workload]".to_owned(), "client.route: no leader is known"),
        ("[load]", "total = 5\n[load]".to_owned(), "workload.total: cannot be combined with set"),
        ("[load]", "[load]\nmix = { view = 1 }".to_owned(), "expected one of read, add"),
        ("[load]", "[pass]\nlimits = [\"elections <= 0\"]\n[load]".to_owned(), "no leader is known"),
        ("[load]", "[pass]\nhistory = [\"quota\"]\n[load]".to_owned(), "expected consistency"),
        ("[load]", fault("do = 'upgrade'\ntarget = 'n1'"), "[node.upgrade]"),
        ("[load]", "[node.upgrade]\n[load]".to_owned(), "changes nothing"),
        ("[load]", "[node.upgrade]\nimage = 'a'\n[load]".to_owned(), "cannot be combined with node.command"),
        ("[load]", "[node.faults.Power-Cut]\n[load]".to_owned(), "already is a fault power_cut"),
        ("[load]", "[node.faults.'../<b>']\n[load]".to_owned(), "is not a valid name"),
        ("[load]", "[node.faults.drain]\n[load]".to_owned(), "node.faults.drain.inject: missing"),
        ("[load]", fault("do = \"kill\""), "is the leader, and none is known"),
    ] {
        let refused = Scenario::parse(&SCENARIO.replace(old, &new), "s").unwrap_err().to_string();
        assert!(refused.contains(error), "{new}: {refused}");
    }
}

#[test]
fn a_replacement_and_an_upgrade_add_to_the_settings_of_a_node() {
    let text = format!("{SCENARIO}[node.replace]\nvars.sync = 'late'\n[node.upgrade]\ncommand = ['new']");
    let system = Scenario::parse(&text, "s").unwrap().cluster.user_system().unwrap().clone();
    for (stage, program) in [(ProgramStage::Initial, "././db"), (ProgramStage::Upgraded, "new")] {
        for (is_replacement, sync) in [(false, "false"), (true, "late")] {
            let spec = system.render(&placements(), 1, Incarnation { stage, is_replacement }).unwrap();
            assert_eq!(spec.commands[0][0], program);
            assert!(spec.files[0].1.contains(sync), "{spec:?}");
        }
    }
}

#[test]
fn own_faults_are_scheduled_drawn_and_written_back() {
    let own = "[node.faults]\ndrain = { inject = ['a'], heal = ['b'] }\ncompact.inject = ['c']";
    let chaos = "[chaos]\nbetween = ['1s', '1h']";
    for schedule in [
        "[[fault]]\nat = '1s'\ndo = 'drain'\ntarget = 'all'\nheal = '1s'",
        chaos,
        &format!("{chaos}\nfaults = ['drain', 'compact']"),
    ] {
        let text = format!("{}{own}\n{schedule}", SCENARIO.replace("9s", "1h"));
        let scenario = Scenario::parse(&text, "s").unwrap();
        assert_eq!(Scenario::parse(&scenario.to_toml(), "s").unwrap(), scenario);
        let faults = scenario.chaos.map_or(scenario.faults, |chaos| chaos.draw(&scenario.cluster, 1));
        let has = |name, is_healed| {
            faults.iter().any(|fault| fault.kind.name() == name && fault.heal.is_some() == is_healed)
        };
        assert!(has("drain", true) && !has("compact", true) && !has("replace", true), "{schedule}");
    }
}

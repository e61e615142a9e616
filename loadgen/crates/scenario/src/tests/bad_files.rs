//! Checks every error message word for word, because people have to act on it.

use super::*;

/// A valid file, in which the tests below replace lines.
const GOOD: &str = r#"version = 1
seed = 42
[cluster]
nodes = 3
driver = "process"
[load]
clients = 256
arrival = "poisson"
max_in_flight = 4096
timeout = "2s"
stages = [
    { for = "5s", rate = 100, warmup = true },
    { for = "40s", rate = 400 },
]
mix = { view = 60, seal = 10 }
images = "photos"
[[fault]]
at = "15s"
do = "kill"
target = "leader"
heal = "8s"
[pass]
history = ["no_lost_ack"]
limits = ["fault[*].downtime <= 1s"]
"#;

/// The error if line `number` of the valid file is replaced with `text`.
fn complaint(number: usize, text: &str) -> String {
    let mut lines: Vec<_> = GOOD.lines().collect();
    lines[number - 1] = text;
    match Scenario::parse(&lines.join("\n"), "a.toml") {
        Ok(_) => "accepted".to_owned(),
        Err(e) => e.to_string(),
    }
}

/// The faults that a message lists.
fn names(is_listed: impl Fn(&FaultKind) -> bool) -> String {
    let listed = FaultKind::each().into_iter().filter(is_listed);
    listed.map(|kind| kind.name()).collect::<Vec<_>>().join(", ")
}

#[test]
fn each_bad_line_gets_its_message() {
    parse(GOOD);
    let (all, with_cut) = (names(|_| true), names(|kind| kind.setting_keys().contains(&"cut")));
    let (mixed, measured) = (OperationKind::NAMES.join(", "), OperationKind::NAMES.join("|"));
    let (mut cases, mut wrong) = (0, String::new());
    let lines = include_str!("bad_files.txt").lines();
    let mut lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    while let Some(case) = lines.next() {
        let (number, text) = case.split_once(": ").unwrap();
        let expected = lines.next().and_then(|line| line.strip_prefix("  -> ")).unwrap();
        let expected = expected.replace("{faults}", &all).replace("{faults with cut}", &with_cut);
        let expected = expected.replace("{operations}", &mixed).replace("{operation|operation}", &measured);
        let message = complaint(number.parse().unwrap(), &text.replace('⏎', "\n"));
        if message != expected {
            wrong += &format!("\n{case}\n   is: {message}\n  not: {expected}");
        }
        cases += 1;
    }
    assert!(wrong.is_empty(), "{wrong}");
    assert!(cases > 100, "only {cases} cases were found");
}

#[test]
fn a_limit_on_faults_needs_faults() {
    let text = format!("{LEAST}[pass]\nlimits = ['fault[*].elect < 1s']");
    let message = Scenario::parse(&text, "b.toml").unwrap_err().to_string();
    assert_eq!(
        message,
        "b.toml:5: pass.limits[0]: fault[*] needs a fault, and the scenario has none; \
         expected a [[fault]], or a limit on something else"
    );
}

#[test]
fn some_faults_need_several_nodes() {
    let message = |fault: &str| {
        let text = format!("{LEAST}[cluster]\nnodes = 1\n[[fault]]\nat = '1s'\n{fault}");
        Scenario::parse(&text, "b.toml").unwrap_err().to_string()
    };
    let expected = "halves needs other nodes; expected cluster.nodes to be at least 3";
    assert_eq!(message("do = 'halves'"), format!("b.toml:8: fault[0].do: {expected}"));
    assert_eq!(
        message("do = 'kill'\ntarget = 'minority'"),
        "b.toml:9: fault[0].target: \"minority\" of one node is empty; \
         expected one of leader, coordinator, random, majority, all, n1"
    );
}

#[test]
fn nodes_of_other_systems_have_no_coordinator() {
    let cluster = "[cluster]\nsystem = 'etcd'\n[[fault]]\nat = '1s'\ndo = 'kill'\ntarget = 'coordinator'";
    let message = Scenario::parse(&format!("{LEAST}{cluster}"), "b.toml").unwrap_err().to_string();
    assert_eq!(
        message,
        "b.toml:9: fault[0].target: \"coordinator\" needs nodes of Veil; \
         expected one of leader, follower, random, minority, majority, all, n1 to n3"
    );
}

#[test]
fn peers_take_the_faults_that_make_sense_for_them() {
    let message = |mix: &str, fault: &str| {
        let text = format!("{LEAST}{mix}[[fault]]\nat = '1s'\n{fault}\ntarget = 'peer'");
        Scenario::parse(&text, "b.toml").map_or_else(|error| error.to_string(), |_| "accepted".to_owned())
    };
    let fetch = "mix = { fetch = 1 }\n";
    let expected = "a node, or one of kill, stop, restart, pause, throttle, ignore, link, drop_connections";
    for fault in ["partition", "replace", "disk_full", "flapping"] {
        let found = message(fetch, &format!("do = '{fault}'"));
        // Some faults have further requirements.
        let is_refused = found.contains("fault[0].target: \"peer\" cannot be combined with")
            && found.ends_with(&format!("expected {expected}"));
        assert!(is_refused || found.contains("fault[0].do"), "{found}");
    }
    let found = message(fetch, "do = 'partition'");
    assert_eq!(
        found,
        format!("b.toml:8: fault[0].target: \"peer\" cannot be combined with partition; expected {expected}")
    );
    assert_eq!(
        message("", "do = 'kill'"),
        "b.toml:7: fault[0].target: there are no peers; expected load.mix to have fetch, story or thumbnail above 0"
    );
    for fault in ["do = 'kill'", "do = 'pause'", "do = 'ignore'", "do = 'link'\nrate = '1MB/s'"] {
        assert_eq!(message(fetch, fault), "accepted", "{fault}");
    }
}

#[test]
fn what_is_drawn_is_checked_as_what_is_written() {
    let message = |keys: &str| {
        let text = format!("{LEAST}[chaos]\n{keys}");
        Scenario::parse(&text, "b.toml").map_or_else(|error| error.to_string(), |_| "accepted".to_owned())
    };
    let between = "between = ['1s', '9s']\n";
    let faults = names(|_| true);
    let cases = [
        ("", "4: chaos.between: missing; expected two times such as [\"30s\", \"50s\"]".to_owned()),
        ("between = ['1s', '11s']", "5: chaos.between[1]: 11s is after the end; expected at most 10s, when the last stage ends".to_owned()),
        ("between = '1s'", "5: chaos.between: is a string; expected two times such as [\"30s\", \"50s\"]".to_owned()),
        ("every = '0s'", "6: chaos.every: is zero; expected more than \"0s\"".to_owned()),
        ("heal = ['8s', '2s']", "6: chaos.heal: begins with the longer one; expected the shortest and the longest such as [\"2s\", \"8s\"]".to_owned()),
        ("heal = '2s'", "6: chaos.heal: is a string; expected the shortest and the longest such as [\"2s\", \"8s\"]".to_owned()),
        ("heal = ['2s', '61s']", "6: chaos.heal[1]: 1m 1s is too long; expected at most \"1m\"".to_owned()),
        ("faults = []", "6: chaos.faults: is empty; expected a list of faults such as [\"kill\", \"pause\"]".to_owned()),
        ("faults = ['kill', 'kill']", "6: chaos.faults[1]: is listed twice; expected each fault once".to_owned()),
        ("faults = ['fire']", format!("6: chaos.faults[0]: \"fire\" is unknown; expected one of {faults}")),
        ("target = 'all'", "6: chaos.target: unknown key; expected one of between, every, faults, heal, recovery".to_owned()),
        ("[[fault]]\nat = '1s'\ndo = 'kill'", "4: chaos: given with [[fault]]; expected one or the other".to_owned()),
        ("[pass]\nlimits = ['fault[0].elect < 1s']", "7: pass.limits[0]: which fault is fault[0] is not known before it is drawn; expected fault[*]".to_owned()),
    ];
    for (keys, expected) in cases {
        let keys = if keys.contains("between") || keys.is_empty() {
            keys.to_owned()
        } else {
            format!("{between}{keys}")
        };
        assert_eq!(message(&keys), format!("b.toml:{expected}"));
    }
    assert_eq!(message(&format!("{between}[pass]\nlimits = ['fault[*].elect < 1s']")), "accepted");
}

#[test]
fn what_a_driver_cannot_do_is_told_before_anything_is_started() {
    let message = |faults: &str| {
        let text = format!("{LEAST}[cluster]\ndriver = 'simulated'\n{faults}");
        Scenario::parse(&text, "b.toml").unwrap().settle().unwrap_err().to_string()
    };
    let reason = "disk_full is not available with the simulated driver: \
                  it fills a disk of limited size; set disk = \"64MiB\" or another size in [cluster]";
    assert!(message("[[fault]]\nat = '1s'\ndo = 'bit_rot'\nbits = 2").ends_with("need real nodes"));
    let faults = "[[fault]]\nat = '2s'\ndo = 'disk_full'\n[[fault]]\nat = '1s'\ndo = 'kill'";
    assert_eq!(message(faults), format!("fault[1]: {reason}"));
    let chaos = "[chaos]\nbetween = ['1s', '9s']\nfaults = ['kill', 'disk_full']";
    assert_eq!(message(chaos), format!("chaos.faults[1]: {reason}"));
    let mut inside = Scenario::parse(LEAST, "b.toml").unwrap();
    inside.load.from = Origin::Inside;
    assert_eq!(
        inside.clone().settle().unwrap_err().to_string(),
        "load.from: \"inside\" is not available with the process driver: its nodes share this machine's addresses"
    );
    inside.cluster.driver = Driver::Docker;
    assert!(inside.clone().settle().is_ok());
    inside.cluster.system = VeilSettings { tls: false, ..VeilSettings::default() }.into();
    assert_eq!(
        inside.settle().unwrap_err().to_string(),
        "cluster.tls: false is not available with the docker driver: plain TCP is for nodes on loopback alone"
    );
}

/// `evaluation simulate` accepts scenarios for any driver.
#[test]
fn a_log_in_a_database_is_not_simulated_as_another_one() {
    let mut scenario = parse(&format!("{LEAST}[cluster]\nstore = \"mysql://root@127.0.0.1/veil\"\n"));
    assert!(scenario.clone().settle().is_ok());
    scenario.cluster.driver = Driver::Simulated;
    let error = scenario.settle().unwrap_err().to_string();
    assert!(error.starts_with("cluster.store: a database is not available"), "{error}");
}

#[test]
fn hosts_are_needed_to_place_nodes_on_and_each_is_one() {
    let message = |keys: &str| {
        let scenario = Scenario::parse(&format!("{LEAST}[cluster]\ndriver = 'hosts'\n{keys}"), "b.toml");
        scenario.and_then(Scenario::settle).map_err(|error| error.to_string())
    };
    assert!(message("").unwrap_err().starts_with("cluster.hosts: missing; expected the hosts"));
    let host = |engine: &str, address: &str| format!("{{ engine = '{engine}', address = '{address}' }}");
    let (one, two) = (host("tcp://10.0.0.2:2375", "10.0.0.2"), host("unix:///run/b.sock", "10.0.0.3"));
    let settled = message(&format!("hosts = [{one}, {two}]")).unwrap();
    assert_eq!(settled.cluster.hosts[1].address.to_string(), "10.0.0.3");
    for (hosts, wrong) in [
        (String::new(), "cluster.hosts: is empty"),
        (format!("{one}, {one}"), "cluster.hosts[1]: has the same engine as another host"),
        (host("http://b", "10.0.0.2"), "cluster.hosts[0].engine: \"http://b\" is not possible"),
        (host("ssh://b/docker.sock", "10.0.0.2"), "\"ssh://b/docker.sock\" is not possible"),
        (
            "{ engine = 'ssh://b', certificates = 'b', address = '10.0.0.2' }".to_owned(),
            "cluster.hosts[0].certificates: is not for \"ssh://b\"; expected an engine at a tcp:// address",
        ),
        (host("tcp://b:2375", "b"), "cluster.hosts[0].address: \"b\" is not possible"),
    ] {
        let error = message(&format!("hosts = [{hosts}]")).unwrap_err();
        assert!(error.contains(wrong), "{error}");
    }
    let mut inside = settled;
    inside.load.from = Origin::Inside;
    assert!(inside.clone().settle().is_ok());
    inside.load.images = Images::Folder("photos".into());
    let error = inside.settle().unwrap_err().to_string();
    assert!(error.ends_with("the hosts do not have it"), "{error}");
}

#[test]
fn stages_are_needed() {
    let message = |text| Scenario::parse(text, "b.toml").unwrap_err().to_string();
    let expected = "expected a list of stages such as [{ for = \"40s\", rate = 400 }]";
    assert_eq!(
        message("version = 1\nload.stages = []"),
        format!("b.toml:2: load.stages: is empty; {expected}")
    );
    assert_eq!(
        message("version = 1\n\n[load]\nclients = 5"),
        format!("b.toml:3: load.stages: missing; {expected}")
    );
    assert_eq!(message("version = 1"), format!("b.toml:1: load.stages: missing; {expected}"));
}

#[test]
fn the_numbers_of_several_faults_are_told() {
    let expected = Err(LimitError {
        wrong: "there is no fault[3]".to_owned(),
        expected: "* or a number from 0 to 2".to_owned(),
    });
    assert_eq!(Limit::parse("fault[3].elect < 1s", 3, Default::default()), expected);
}

#[test]
fn a_file_of_thousands_of_stages_or_limits_is_refused() {
    let refused = |stages: usize, limits: usize| {
        let stages = "{ for = '1s', rate = 1 }, ".repeat(stages);
        let limits = "'p99 < 1s', ".repeat(limits);
        let text = format!("version = 1\n[load]\nstages = [{stages}]\n[pass]\nlimits = [{limits}]\n");
        Scenario::parse(&text, "a.toml").err().map(|error| error.to_string())
    };
    assert_eq!(refused(1000, 1000), None);
    assert_eq!(refused(1001, 1).unwrap(), "a.toml:3: load.stages: has 1001 stages; expected at most 1000");
    assert_eq!(refused(1, 1001).unwrap(), "a.toml:5: pass.limits: has 1001 limits; expected at most 1000");
}

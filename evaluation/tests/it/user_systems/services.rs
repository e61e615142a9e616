//! Faults on Compose services that are not nodes.

use std::{collections::BTreeSet, fs};

use super::{Project, containers::can_cut_containers, has};

const SCENARIO: &str = r#"
version = 1
[node]
prepare = ["cc", "-static", "-o", "image/beacon", "beacon.c"]
compose = "compose.yaml"
services = ["app"]
ports = { client = 8080 }
[client.http]
read = { request = "GET /{{ key }}" }
[workload]
name = "load"
[load]
mix = { read = 1 }
stages = [{ for = "24s", rate = 10 }]
[pass]
implied = []
"#;

const COMPOSE: &str = r#"
services:
  app:
    build: image
    command: ["/beacon", "::ffff:10.215.1.3", "::ffff:10.215.2.3", "fd65:215::3"]
    networks:
      front: { ipv4_address: 10.215.1.2 }
      back: { ipv4_address: 10.215.2.2, ipv6_address: "fd65:215::2" }
  db:
    build: image
    command: ["/beacon", "::ffff:10.215.1.2", "::ffff:10.215.2.2", "fd65:215::2"]
    networks:
      front: { ipv4_address: 10.215.1.3 }
      back: { ipv4_address: 10.215.2.3, ipv6_address: "fd65:215::3" }
networks:
  front: { internal: true, ipam: { config: [{ subnet: 10.215.1.0/24 }] } }
  back: { internal: true, enable_ipv6: true, ipam: { config: [{ subnet: 10.215.2.0/24 }, { subnet: "fd65:215::/64" }] } }
"#;

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn no_datagram_crosses_a_cut_in_any_network_while_both_ends_restart() {
    if !has(&["cc", "docker-compose"]) || !can_cut_containers() {
        return;
    }
    let _shared = crate::ENGINE.blocking_read();
    let project = Project::empty();
    fs::create_dir(project.path().join("image")).unwrap();
    for (name, text) in [
        ("scenario.toml", SCENARIO),
        ("compose.yaml", COMPOSE),
        ("beacon.c", include_str!("beacon.c")),
        ("image/Dockerfile", "FROM scratch\nCOPY beacon /"),
    ] {
        fs::write(project.path().join(name), text).unwrap();
    }
    let run = project.run(&["--fault=partition:db@3s+15s", "--fault=kill:n1@6s+1s", "--fault=kill:db@6s+1s"]);
    run.exits(0).has_evidence("dropped_packets");
    for folder in ["n1", "db"] {
        let log = fs::read_to_string(run.folder.join("nodes").join(folder).join("log.txt")).unwrap();
        let lines = log.lines().map(|line| line.split_once(' ').unwrap());
        let lines: Vec<(&str, u64)> = lines.map(|(what, ms)| (what, ms.parse().unwrap())).collect();
        let restart = lines.iter().rposition(|(what, _)| *what == "start").unwrap();
        let before = &lines[1..restart];
        let after = &lines[restart + 1..];
        for arrived in [before, after] {
            assert_eq!(BTreeSet::from_iter(arrived.iter().map(|(sender, _)| sender)).len(), 3, "{folder}");
        }
        let silence_ms = after[0].1 - before.last().unwrap().1;
        assert!(silence_ms > 13_000, "{folder} heard {} after {silence_ms} ms", after[0].0);
    }
}

//! Tests valid and invalid configuration files.

use std::time::Duration;

use veil_election::{Strategy, balance::PolicyName};

use super::*;

const GOOD: &str = r#"
    id = 1
    data = "data"
    cluster_key = "cluster.key"
    bootstrap = true
    plain = true
    listen = { client = "127.0.0.1:0", cluster = "127.0.0.1:0" }
    [[member]]
    id = 1
    client = "127.0.0.1:7101"
    cluster = "127.0.0.1:7201"
    [raft]
    heartbeat = "50ms"
    lease = "200ms"
"#;

fn load(text: &str) -> Result<NodeConfig, String> {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("node.toml");
    std::fs::write(&path, text).unwrap();
    NodeConfig::load(&path).map_err(|error| error.to_string())
}

#[test]
fn a_configuration_survives_its_text_form() {
    let config = load(GOOD).unwrap();
    assert_eq!(config.raft.heartbeat, Duration::from_millis(50));
    // Paths become absolute when the file is read.
    assert_eq!(load(&toml::to_string(&config).unwrap()).unwrap(), config);
    assert!(!toml::to_string(&config).unwrap().contains("experiment"));

    let slow = load(&GOOD.replace("[raft]", "[experiment]\nsync_delay = \"20ms\"\n[raft]")).unwrap();
    assert_eq!(slow.experiment.sync_delay, Duration::from_millis(20));
    assert_eq!(load(&toml::to_string(&slow).unwrap()).unwrap(), slow);
}

#[test]
fn a_database_is_refused_without_its_password_being_repeated() {
    let with = |url: &str| load(&GOOD.replace("plain = true", &format!("plain = true\nstore = \"{url}\"")));
    let good = with("mysql://veil:secret@127.0.0.1/veil");
    assert_eq!(good.is_ok(), cfg!(feature = "sql"), "{good:?}");
    for url in ["mysql://veil:secret@10.0.0.1/veil", "mysql://veil:secret@127.0.0.1", "veil:secret"] {
        let refused = with(url).unwrap_err();
        assert!(refused.contains("store: ") && !refused.contains("secret"), "{refused}");
    }
    assert!(!toml::to_string(&load(GOOD).unwrap()).unwrap().contains("store"));
}

#[test]
fn the_policy_for_seals_is_named_as_in_the_documentation() {
    let with =
        |policy: &str| load(&GOOD.replace("[raft]", &format!("[sealing]\npolicy = \"{policy}\"\n[raft]")));
    for policy in PolicyName::ALL {
        assert_eq!(with(policy.name()).unwrap().sealing.policy, policy);
        let row = format!("| `{}` |", policy.name());
        assert!(include_str!("../../../../docs/internals/workers.md").contains(&row), "{row} is missing");
    }
    assert_eq!(load(GOOD).unwrap().sealing.policy, PolicyName::Health);
    let unknown = with("fastest").unwrap_err();
    assert!(unknown.contains("unknown variant `fastest`") && unknown.contains("`two_choices`"), "{unknown}");
}

#[test]
fn the_leader_coordinates_unless_the_file_says_otherwise() {
    let with = |keys: &str| load(&GOOD.replace("[raft]", &format!("[coordinator]\n{keys}\n[raft]")));
    let default = load(GOOD).unwrap();
    assert_eq!(default.coordinator.strategy, Strategy::Raft);
    assert!(!toml::to_string(&default).unwrap().contains("coordinator"));
    for strategy in Strategy::ALL {
        let config = with(&format!("strategy = \"{}\"\nanswer_timeout = \"70ms\"", strategy.name())).unwrap();
        let expected = CoordinatorConfig {
            answer_timeout: Duration::from_millis(70),
            ..CoordinatorConfig::of(strategy)
        };
        assert_eq!(config.coordinator, expected);
        assert_eq!(load(&toml::to_string(&config).unwrap()).unwrap(), config);
    }
    for (keys, message) in [
        (
            "strategy = \"oldest\"",
            "unknown variant `oldest`, expected one of `raft`, `load_bully`, `next_in_line`",
        ),
        ("heartbeat = \"0s\"", "coordinator.heartbeat is 0s: expected at least 1ms"),
        ("heartbeat = \"2s\"", "coordinator.heartbeat is 2s: expected at least 1ms and at most half of"),
        ("failure_timeout = \"2h\"", "coordinator.failure_timeout is 2h: expected at most 1h"),
        ("answer_timeout = \"0s\"", "coordinator.answer_timeout is 0s: expected 1ms to 1h"),
    ] {
        let error = with(keys).unwrap_err();
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn quotas_are_read_and_what_they_cannot_be_is_named() {
    let with = |quotas: &str| load(&GOOD.replace("[raft]", &format!("[quotas]\n{quotas}\n[raft]")));
    let config = with("users = 50\nimages_per_user = 1_000").unwrap();
    let expected = Quotas { users: 50, images_per_user: 1_000, ..Quotas::default() };
    assert_eq!(config.quotas, Some(expected));
    assert_eq!(load(&toml::to_string(&config).unwrap()).unwrap(), config);
    assert_eq!(load(GOOD).unwrap().quotas, None);
    let refused = with("answer_bytes = 5").unwrap_err();
    assert!(refused.contains("quota answer-bytes is 5, the minimum is 1048576"), "{refused}");
    assert!(with("people = 5").unwrap_err().contains("people"));
}

#[test]
fn only_an_address_that_was_left_open_is_replaced() {
    let mut config = load(GOOD).unwrap();
    let real = Member { id: 1, client: "0.0.0.0:4711".to_owned(), cluster: "0.0.0.0:4712".to_owned() };
    assert_eq!(config.founding_members(&real).unwrap()[&1], real);
    // If a node listens on 0.0.0.0, others use its address in the list of members.
    config.listen.client = "0.0.0.0:4711".to_owned();
    let founding = config.founding_members(&real).unwrap();
    assert_eq!(founding[&1], Member { client: "127.0.0.1:7101".to_owned(), ..real });
}

#[test]
fn the_cluster_key_lies_where_the_file_says_seen_from_the_file() {
    let folder = tempfile::tempdir().unwrap();
    let key = folder.path().join("cluster.key");
    let load = |text: &str| {
        let path = folder.path().join("node.toml");
        std::fs::write(&path, text).unwrap();
        NodeConfig::load(&path).unwrap()
    };
    let config = load(GOOD);
    assert_eq!((&config.cluster_key, &config.data), (&key, &folder.path().join("data")));
    let keys = ClusterKeys::from_secret([7; 32]);
    std::fs::write(&key, keys.to_text() + "\n").unwrap();
    assert_eq!(config.cluster_keys().unwrap().public(), keys.public());

    let elsewhere = tempfile::NamedTempFile::new().unwrap();
    let absolute = load(&GOOD.replace("cluster.key", elsewhere.path().to_str().unwrap()));
    assert_eq!(absolute.cluster_key, elsewhere.path());
}

#[test]
fn a_cluster_key_that_is_missing_or_malformed_is_named_with_what_makes_one() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("cluster.key");
    let config = NodeConfig { cluster_key: path.clone(), ..toml::from_str(GOOD).unwrap() };
    let refused = || config.cluster_keys().unwrap_err().to_string();
    let names_it = |error: &str| {
        error.starts_with(path.to_str().unwrap()) && error.contains("`veil cluster init` makes")
    };
    let missing = refused();
    assert!(names_it(&missing) && missing.contains("No such file"), "{missing}");
    let keys = ClusterKeys::from_secret([0xab; 32]).to_text();
    for (text, message) in [
        ("", "found 0 digits"),
        (&keys[1..], "found 63 digits"),
        (&"0".repeat(5_000), "found 5000 digits"),
        (&keys.replacen('a', "x", 1), "another character at position 1"),
    ] {
        std::fs::write(&path, text).unwrap();
        let malformed = refused();
        assert!(names_it(&malformed) && malformed.contains(message), "{malformed}");
        assert!(!malformed.contains("abab"), "{malformed}");
    }
    std::fs::write(&path, [0xff; 32]).unwrap();
    let binary = refused();
    assert!(names_it(&binary), "{binary}");
}

#[test]
fn either_tls_or_plain_tcp_on_loopback() {
    const TLS: &str = "tls = { certificate = \"node.pem\", key = \"/k/node.key\", authority = \"ca.pem\" }";
    let tls = GOOD.replace("plain = true", TLS).replace("127.0.0.1", "10.0.0.1");
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("node.toml");
    std::fs::write(&path, &tls).unwrap();
    let config = NodeConfig::load(&path).unwrap();
    let files = TlsFiles {
        certificate: folder.path().join("node.pem"),
        key: "/k/node.key".into(),
        authority: folder.path().join("ca.pem"),
    };
    assert_eq!(config.tls, Some(files));
    assert_eq!(load(&toml::to_string(&config).unwrap()).unwrap(), config);

    for (text, message) in [
        (GOOD.replace("plain = true", ""), "tls is missing: expected either [tls] with"),
        (GOOD.replace("plain = true", "plain = false"), "tls is missing: expected either [tls] with"),
        (GOOD.replace("plain = true", &format!("plain = true\n{TLS}")), "plain is true beside [tls]"),
        (GOOD.replace("127.0.0.1:7101", "10.0.0.1:7101"), "member.client is 10.0.0.1:7101"),
        (GOOD.replace("127.0.0.1:7201", "n1:7201"), "member.cluster is n1:7201: expected an address on"),
        (GOOD.replace("127.0.0.1:0\", c", "0.0.0.0:0\", c"), "listen.client is 0.0.0.0:0"),
        (GOOD.replace("127.0.0.1:0\" }", "[::]:0\" }"), "listen.cluster is [::]:0"),
    ] {
        let error = load(&text).unwrap_err();
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn addresses_that_cannot_be_ones_or_are_there_twice_are_named() {
    const LISTEN: &str = r#"listen = { client = "127.0.0.1:0", cluster = "127.0.0.1:0" }"#;
    for (from, to, message) in [
        (
            "127.0.0.1:7101",
            "127.0.0.1",
            "member.client: \"127.0.0.1\" is not an address: the port is missing",
        ),
        ("127.0.0.1:7101", "::1", "member.client: \"::1\" is not an address: an IPv6 address needs brackets"),
        (
            "127.0.0.1:7201",
            "0.0.0.0:7201",
            "member.cluster: \"0.0.0.0:7201\" is not an address: 0.0.0.0 and [::] are",
        ),
        ("127.0.0.1:7201", "127.0.0.1:7101", "member.cluster and member.client are both 127.0.0.1:7101"),
        (
            LISTEN,
            r#"listen = { client = "127.0.0.1", cluster = "127.0.0.1:0" }"#,
            "listen.client: \"127.0.0.1\"",
        ),
        (
            LISTEN,
            r#"listen = { client = "127.0.0.1:7", cluster = "127.0.0.1:7" }"#,
            "listen.cluster and listen.client are both 127.0.0.1:7",
        ),
        (
            LISTEN,
            r#"listen = { client = "127.0.0.1:7", cluster = "127.0.0.1:8", http = "127.0.0.1:8" }"#,
            "listen.http and listen.cluster are both 127.0.0.1:8",
        ),
        (
            "[raft]",
            "[[route]]\nto = \"127.0.0.1:7102\"\nvia = \"7102\"\n[raft]",
            "route.via: \"7102\" is not an address",
        ),
    ] {
        let error = load(&GOOD.replace(from, to)).unwrap_err();
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn bad_values_are_named() {
    for (from, to, message) in [
        ("heartbeat = \"50ms\"", "heartbeat = \"90ms\"", "raft.heartbeat is 90ms"),
        ("heartbeat = \"50ms\"", "heartbeat = \"50\"", "not a duration"),
        ("heartbeat = \"50ms\"", "hartbeat = \"50ms\"", "unknown field `hartbeat`"),
        ("heartbeat = \"50ms\"", "keep_entries = 19999", "raft.keep_entries is 19999"),
        ("heartbeat = \"50ms\"", "keep_bytes = 67108863", "raft.keep_bytes is 67108863"),
        ("heartbeat = \"50ms\"", "disk_timeout = \"99ms\"", "raft.disk_timeout is 99ms"),
        ("    id = 1\n    client", "    id = 2\n    client", "0 entries of id 1"),
        ("[raft]", "[sealing]\nthreads = 0\n[raft]", "sealing.threads is 0"),
        (
            "[raft]",
            "[sealing]\nsimulated_work = \"11s\"\n[raft]",
            "sealing.simulated_work is 11s: expected at most 10s",
        ),
        ("    cluster_key = \"cluster.key\"\n", "", "missing field `cluster_key`"),
        (
            "[raft]",
            "[experiment]\nsync_delay = \"11s\"\n[raft]",
            "experiment.sync_delay is 11s: expected at most 10s",
        ),
        ("[raft]", "[experiment]\nsync = \"1s\"\n[raft]", "unknown field `sync`"),
    ] {
        let error = load(&GOOD.replace(from, to)).unwrap_err();
        assert!(error.contains(message), "{error}");
    }
}

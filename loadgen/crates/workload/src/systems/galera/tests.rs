//! Tests the settings of nodes, the choice of the node for writes, and the scripts, with shells in place of servers.

use std::{
    fs,
    io::{BufRead as _, BufReader},
    process::{Child, ChildStdout, Command, Stdio},
    time::Duration,
};

use super::*;

#[test]
fn all_times_are_in_proportion() {
    let options_of = |settings| options(settings, "127.0.0.1:1", "127.0.0.1:2");
    // These are Galera's defaults.
    let expected = "gmcast.listen_addr=tcp://127.0.0.1:1;ist.recv_addr=127.0.0.1:2;evs.suspect_timeout=PT5S;\
                    evs.inactive_timeout=PT15S;evs.keepalive_period=PT1S;evs.inactive_check_period=PT0.5S";
    assert_eq!(options_of(GaleraSettings::DEFAULT), expected);
    let least = GaleraSettings { suspect_timeout: Duration::from_millis(500), ..GaleraSettings::DEFAULT };
    let expected =
        "PT0.5S;evs.inactive_timeout=PT1.5S;evs.keepalive_period=PT0.1S;evs.inactive_check_period=PT0.05S";
    assert!(options_of(least).ends_with(expected), "{}", options_of(least));
}

#[test]
fn the_next_node_is_written_to_only_when_the_last_one_has_left() {
    let first = Writer::default().among(&[1]);
    assert_eq!(first, Writer { term: 1, node: Some(1) });
    let second = first.among(&[3, 2]);
    assert_eq!(second, Writer { term: 2, node: Some(2) });
    assert_eq!(second.among(&[1, 2, 3]), second);
    assert_eq!(second.among(&[]), second);
}

#[tokio::test(start_paused = true)]
async fn one_node_gets_writes_at_a_time_and_all_get_reads() {
    // Nothing listens at these addresses, so each poll fails, and so does each request that is sent.
    let cluster = Galera::new(&ports::addresses(3).unwrap());
    let receivers = async |call| {
        let mut nodes = Vec::new();
        for node in 1..=3 {
            let answer = cluster.attempt(node, 0, call).await;
            if !matches!(answer, Err(AttemptError::NotDone(why)) if why.starts_with("not tried")) {
                nodes.push(node);
            }
        }
        nodes
    };
    let (write, read) = (Call::Register { user: "anna".into() }, Call::Discover { user: "anna".into() });
    *cluster.writer.lock() = Writer::default().among(&[2, 3]);
    assert_eq!(receivers(&read).await, [1, 2, 3]);

    // When all are unavailable, it may be the client that has stalled, so writes return to the writer.
    for (target, next) in [(2, 1), (1, 3), (3, 2)] {
        for _ in 0..2 {
            assert!(cluster.state(target).await.is_none());
            assert_eq!(receivers(&write).await, [target]);
            tokio::time::advance(READY_TIMEOUT / 2).await;
        }
        assert_eq!(receivers(&write).await, [next]);
    }
}

#[test]
fn members_are_known_by_their_addresses() {
    let cluster = Galera::new(&["127.0.0.1:10", "127.0.0.1:11", "127.0.0.1:1"].map(str::to_owned));
    assert_eq!(cluster.nodes("127.0.0.1:1,127.0.0.1:10"), [1, 3]);
    assert!(cluster.nodes("").is_empty());
}

/// The arguments with which a node is started, if the library has left this state in its folder.
fn started(state: Option<&str>, found: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    if let Some(state) = state {
        fs::write(folder.path().join("grastate.dat"), state).unwrap();
    }
    let server =
        r#"case "$*" in *--wsrep-recover) echo 'WSREP: Recovered position: a:7' ;; *) echo "$*" ;; esac"#;
    let output = Command::new("sh")
        .args(["-c", START, "start", TRANSFER])
        .arg(folder.path())
        .args([found, "sh", "-c", server, "server"])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().trim_end().to_owned()
}

#[test]
fn a_cluster_is_founded_once_and_then_nodes_go_on_where_their_storage_ends() {
    let new = "--wsrep-new-cluster";
    assert_eq!([started(None, new), started(None, "")], [new, ""]);
    let killed = Some("seqno:   -1\nsafe_to_bootstrap: 1\n");
    assert_eq!([started(killed, new), started(killed, "")], ["--wsrep-start-position=a:7"; 2]);
    let last = Some("seqno:   12\nsafe_to_bootstrap: 1\n");
    assert_eq!(started(last, ""), new);
}

/// Runs one side of a transfer, as the server with this data folder would.
fn transfer(data: &Path, arguments: &[&str]) -> (Child, BufReader<ChildStdout>) {
    let mut side = Command::new("sh")
        .args(["-c", TRANSFER, "transfer", "--parent", &std::process::id().to_string(), "--datadir"])
        .arg(data.join(""))
        .args(arguments)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let printed = BufReader::new(side.stdout.take().unwrap());
    (side, printed)
}

#[test]
fn a_node_gets_the_data_of_another_one_but_keeps_its_own_state() {
    let run = tempfile::tempdir().unwrap();
    let [from, to] = ["n1", "n2"].map(|node| run.path().join(node).join("data"));
    for (folder, database, text) in [(&from, "veil", "new"), (&to, "gone", "old")] {
        fs::create_dir_all(folder.join(database)).unwrap();
        for file in [format!("{database}/users.ibd").as_str(), "ibdata1", "grastate.dat"] {
            fs::write(folder.join(file), text).unwrap();
        }
    }
    let whole: &[&str] = &[];
    for (bypass, position) in [(whole, "a:7 0"), (&["--bypass"][..], "a:5")] {
        let (mut joiner, joined) = transfer(&to, &["--role", "joiner", "--address", "127.0.0.1"]);
        let mut joined = joined.lines().map(Result::unwrap);
        assert_eq!(joined.next().unwrap(), "ready n2");
        let asked = [&["--role", "donor", "--address", "n2", "--gtid", "a:5"][..], bypass].concat();
        let (mut donor, printed) = transfer(&from, &asked);
        let mut printed = printed.lines().map(Result::unwrap);
        if bypass.is_empty() {
            assert_eq!(printed.next().unwrap(), "flush tables");
            fs::write(from.join("tables_flushed"), "a:7 0\n\n").unwrap();
        }
        assert_eq!(printed.collect::<Vec<_>>(), ["continue".to_owned(), format!("done {position}")]);
        assert_eq!(joined.collect::<Vec<_>>(), [position]);
        assert!(donor.wait().unwrap().success() && joiner.wait().unwrap().success());
    }
    let held = |file: &str| fs::read_to_string(to.join(file)).ok();
    assert_eq!(held("veil/users.ibd").as_deref(), Some("new"));
    assert_eq!(held("ibdata1").as_deref(), Some("new"));
    assert_eq!(held("gone/users.ibd"), None);
    assert_eq!(held("grastate.dat").as_deref(), Some("old"));
}

/// Otherwise, it would wait for as long as the machine runs.
#[test]
fn a_node_that_is_killed_leaves_no_transfer_behind() {
    let data = tempfile::tempdir().unwrap();
    let mut server = Command::new("sh")
        .args(["-c", r#""$@" & read -r _"#, "server", "sh", "-c", r#""$@"; exit"#, "shell"])
        .args(["sh", "-c", TRANSFER, "transfer"])
        .args(["--role", "donor", "--address", "n2", "--gtid", "a:5", "--datadir"])
        .arg(data.path())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut printed = BufReader::new(server.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert_eq!(printed.next().as_deref(), Some("flush tables"));
    server.kill().unwrap();
    server.wait().unwrap();
    assert_eq!(printed.next(), None);
}

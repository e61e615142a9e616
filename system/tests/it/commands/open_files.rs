//! A node under a low limit of open files.

use std::{
    net::TcpStream,
    process::{Command, Stdio},
};

use super::scene::{Ended, VEIL};

#[test]
fn idle_connections_leave_a_node_the_files_that_it_needs() {
    let folder = tempfile::tempdir().unwrap();
    let address = format!("127.0.0.1:{}", test_support::ports::reserve());
    let bash = |script: &str| {
        let mut bash = Command::new("bash");
        bash.args(["-ec", script, VEIL, &address]).current_dir(&folder).stdin(Stdio::null());
        bash
    };
    let init = r#""$0" cluster init . --size 1; sed -i "s/127.0.0.1:7101/$1/; s/:7201/:0/" n1/node.toml"#;
    assert!(bash(init).output().unwrap().status.success());
    let serve = r#"ulimit -n 200; exec "$0" node --config n1/node.toml >log 2>&1"#;
    let mut node = bash(serve).spawn().unwrap();
    let register = |name: &str| {
        let script =
            format!(r#""$0" register {name} --no-password --nodes "$1" --ca ca.pem --home . --timeout 60s"#);
        Ended::of(bash(&script).output().unwrap())
    };
    let before = register("anna");
    let idle: Vec<_> = (0..250).filter_map(|_| TcpStream::connect(&address).ok()).collect();
    let after = register("ben");
    node.kill().unwrap();
    node.wait().unwrap();

    let log = std::fs::read_to_string(folder.path().join("log")).unwrap();
    assert_eq!((before.code, idle.len(), after.code), (Some(0), 250, Some(0)), "{before:?} {after:?} {log}");
    assert!(log.contains("allows 90 connections of clients, not 4096"), "{log}");
    assert!(!log.to_lowercase().contains("too many open files"), "{log}");
}

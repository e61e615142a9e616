//! `.cargo/runner` keeps tests on this machine. These tests only read the network's configuration, and send nothing.

use std::{
    env, fs,
    os::unix::{fs::symlink, process::ExitStatusExt as _},
    process::{Command, Output},
};

use serde_json::Value;

fn is_confined() -> bool {
    let is_confined = env::var_os("VEIL_TESTS_UNCONFINED").is_none();
    if !is_confined {
        test_support::skip("the runner could not create a network namespace");
    }
    is_confined
}

/// The distinct values of a field in the output of `ip`.
fn ip(arguments: &str, field: &str) -> Vec<String> {
    let script = format!("PATH=$PATH:/usr/sbin:/sbin ip -json {arguments}");
    let output = Command::new("sh").args(["-c", &script]).output().unwrap();
    let rows: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap();
    let mut values: Vec<_> = rows.iter().filter_map(|row| Some(row[field].as_str()?.to_owned())).collect();
    values.dedup();
    values
}

#[test]
fn a_test_sees_only_loopback() {
    if is_confined() {
        // Some kernels put unused tunnel devices into every namespace.
        assert_eq!(ip("link show up", "ifname"), ["lo"]);
        assert_eq!(ip("route show table all", "dev"), ["lo"]);
    }
}

/// Runs a script in which `$RUNNER` starts `tests/harness.sh` under this name.
fn run(name: &str, script: &str) -> Output {
    let folder = tempfile::tempdir().unwrap();
    symlink(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/harness.sh"), folder.path().join(name)).unwrap();
    symlink(concat!(env!("CARGO_MANIFEST_DIR"), "/../.cargo/runner"), folder.path().join("runner")).unwrap();
    let mut shell = Command::new("sh");
    shell.args(["-c", script]).current_dir(&folder).env("RUNNER", format!("./runner ./{name}"));
    shell.env("OUTSIDE", fs::read_link("/proc/self/ns/net").unwrap()).env_remove("CI").output().unwrap()
}

const TESTS: &str = "it-0123456789abcdef";

#[test]
fn tests_are_confined_unless_they_need_docker_and_programs_are_not() {
    if !is_confined() {
        return;
    }
    for (name, arguments, expected) in [
        ("veil", "a", "outside a\n"),
        ("link-0123456789abcdef", "--bench", "outside --bench\n"),
        ("rust_out", "a", "inside a\n"),
        (TESTS, "a::b", "inside a::b\n"),
        (TESTS, "docker::c", "outside docker::c\n"),
        (
            TESTS,
            "--color never a::b docker::c",
            "inside --skip docker::c --color never a::b docker::c\noutside --color never --exact docker::c\n",
        ),
    ] {
        let output = run(name, &format!("$RUNNER {arguments}"));
        assert!(output.status.success() && output.stdout == expected.as_bytes(), "{name}: {output:?}");
    }
}

#[test]
fn failures_and_signals_reach_cargo() {
    if !is_confined() {
        return;
    }
    for place in ["inside", "outside"] {
        let script = format!("THEN='[ $place != {place} ] || exit 101' $RUNNER a::b docker::c");
        assert_eq!(run(TESTS, &script).status.code(), Some(101), "{place}");
    }
    assert_eq!(run(TESTS, "export THEN='kill -KILL $$'; exec $RUNNER a::b").status.signal(), Some(9));
}

#[test]
fn without_namespaces_tests_run_with_a_warning_except_under_ci() {
    let forbidden = "echo 'exit 1' > unshare; chmod +x unshare; PATH=$PWD:$PATH";
    let output = run(TESTS, &format!("{forbidden} $RUNNER a::b"));
    assert!(output.status.success() && output.stdout == b"outside a::b\n", "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("UNCONFINED"), "{output:?}");
    let output = run(TESTS, &format!("{forbidden} CI=true $RUNNER a::b"));
    assert!(!output.status.success() && output.stdout.is_empty(), "{output:?}");
}

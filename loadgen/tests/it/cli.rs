//! `loadgen` as people type it: what it prints where, and with which exit code it ends.

use std::{
    fs,
    io::Write,
    os::{fd::OwnedFd, unix::net::UnixStream},
    path::Path,
    process::{Command, Output, Stdio},
};

use loadgen_record::file;
use loadgen_scenario::Scenario;
use serde_json::Value;
use test_support::processes::wait_until;
use veil_crypto::identity::ClusterKeys;
use veil_env::Entropy;

/// Runs `loadgen` in a folder. Gives the exit code, standard output and standard error.
fn typed(folder: &Path, arguments: &[&str]) -> (Option<i32>, String, String) {
    let program = env!("CARGO_BIN_EXE_loadgen");
    let Output { status, stdout, stderr } =
        Command::new(program).args(arguments).current_dir(folder).output().unwrap();
    (status.code(), String::from_utf8(stdout).unwrap(), String::from_utf8(stderr).unwrap())
}

#[test]
fn a_line_without_a_file_is_run_told_in_short_and_can_be_run_again() {
    let folder = tempfile::tempdir().unwrap();
    let load = ["--rate", "40", "--duration", "2", "--warmup", "0", "--clients", "8", "--limit", "max<1h"];
    let (code, out, printed) = typed(folder.path(), &[&["run", "--set=load.timeout=1m"][..], &load].concat());
    assert_eq!(code, Some(0), "{printed}");
    for told in
        ["offered for 2.0 s", "succeeded", "generator lag", " mean ", " p95 ", "limit \"max<1h\" is met: "]
    {
        assert!(printed.contains(told), "{told:?} is missing: {printed}");
    }
    // Nothing but the folder, for scripts.
    let run = Path::new(out.trim_end_matches('\n'));
    let scenario = run.join(file::SCENARIO);
    let (code, out, printed) = typed(folder.path(), &["run", scenario.to_str().unwrap(), "--quiet"]);
    assert_eq!(code, Some(0), "{printed}");
    let again = Path::new(out.trim_end_matches('\n'));
    assert!(again.file_name().unwrap().to_str().unwrap().starts_with("run-"), "{out}");
    let [first, second] = [run, again].map(|run| Scenario::load(&run.join(file::SCENARIO)).unwrap());
    assert_eq!((first.load.clients, first.load.stages.len(), first.pass.limits.len()), (8, 1, 1));
    assert_eq!(first, second);
}

/// A limit that every run breaks, however busy the machine is.
const IMPOSSIBLE: [&str; 4] = ["--limit", "ok <= 3", "--set", "pass.implied=[]"];

#[test]
fn a_limit_that_does_not_hold_fails_the_run_and_is_named_even_to_those_who_want_quiet() {
    let folder = tempfile::tempdir().unwrap();
    let load = ["--rate", "40", "--duration", "1", "--warmup", "0", "--clients", "8", "--quiet"];
    let (code, out, printed) = typed(folder.path(), &[&["run"][..], &load, &IMPOSSIBLE].concat());
    assert_eq!(code, Some(1), "{printed}");
    assert!(
        printed.starts_with("limit \"ok <= 3\" is not met: ") && printed.lines().count() == 1,
        "{printed}"
    );
    assert!(Path::new(out.trim_end_matches('\n')).join(file::MANIFEST).is_file(), "{out}");
}

#[test]
fn a_run_that_a_limit_ends_fails_and_names_it() {
    let folder = tempfile::tempdir().unwrap();
    let load = ["--rate", "40", "--duration", "60", "--warmup", "0", "--clients", "8"];
    let watched = ["--abort-on-fail", "--json"];
    let (code, out, printed) = typed(folder.path(), &[&["run"][..], &load, &IMPOSSIBLE, &watched].concat());
    assert_eq!(code, Some(1), "{out}{printed}");
    let told: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(told["complete"], false, "{told:#}");
    assert!(told["interrupted"].as_str().unwrap().contains("ok <= 3"), "{told:#}");
    assert_eq!(
        (&told["limits"][0]["holds"], &told["limits"][0]["undecided"]),
        (&false.into(), &false.into())
    );
    assert!(
        told["summary"]["all"]["offered"].as_u64().unwrap() < 1_200,
        "half of the load at most: {told:#}"
    );
}

#[test]
fn what_cannot_be_run_exits_with_2_and_leaves_nothing() {
    let folder = tempfile::tempdir().unwrap();
    for (arguments, told) in [
        (&["run", "--rate", "fast"][..], "error: --rate fast: "),
        (&["run", "--nodes", "127.0.0.1"], "error: invalid value '127.0.0.1' for '--nodes"),
        (
            &["run", "--nodes", "127.0.0.1:1", "--plain", "--driver", "docker"],
            "error: the argument '--nodes <HOST:PORT>' cannot be used with '--driver <DRIVER>'",
        ),
        (
            &["run", "--nodes", "127.0.0.1:1", "--plain", "--keep-data"],
            "error: --keep-data is for nodes that",
        ),
        (&["run", "none.toml"], "error: none.toml: cannot be read: "),
        (&["run", "--no-such-option"], "error: "),
    ] {
        let (code, out, printed) = typed(folder.path(), arguments);
        assert_eq!((code, out.as_str()), (Some(2), ""), "{arguments:?}: {printed}");
        assert!(printed.starts_with(told), "{arguments:?}: {printed}");
    }
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
}

#[test]
fn a_new_scenario_can_be_run_and_replaces_no_file() {
    let folder = tempfile::tempdir().unwrap();
    let (code, _, printed) = typed(folder.path(), &["init", "mine.toml"]);
    assert_eq!(code, Some(0), "{printed}");
    let written = fs::read_to_string(folder.path().join("mine.toml")).unwrap();
    Scenario::parse(&written, "mine.toml").unwrap();
    assert_eq!(typed(folder.path(), &["init"]).1, written);
    let (code, _, printed) = typed(folder.path(), &["init", "mine.toml"]);
    assert_eq!(code, Some(2));
    assert!(printed.starts_with("error: mine.toml: cannot be created: "), "{printed}");
}

#[test]
fn shells_get_completions_and_a_release_gets_man_pages() {
    let folder = tempfile::tempdir().unwrap();
    for shell in ["bash", "zsh", "fish"] {
        let (code, out, printed) = typed(folder.path(), &["completions", shell]);
        assert!(code == Some(0) && out.contains("abort-on-fail"), "{shell}: {printed}");
    }
    let (code, _, printed) = typed(folder.path(), &["manual", "."]);
    assert_eq!(code, Some(0), "{printed}");
    let page = fs::read_to_string(folder.path().join("loadgen-run.1")).unwrap();
    assert!(page.contains("fault"), "{page}");
}

#[test]
fn a_node_of_a_run_does_not_wait_for_its_standard_error() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    let config = "id = 1\ndata = 'data'\ncluster_key = 'key'\nplain = true\n\
                  listen = { client = '127.0.0.1:0', cluster = '127.0.0.1:0' }";
    fs::write(at("node.toml"), config).unwrap();
    fs::write(at("key"), Entropy::from_system().draw(ClusterKeys::generate).to_text()).unwrap();
    let (mut full, _reader) = UnixStream::pair().unwrap();
    full.set_nonblocking(true).unwrap();
    while full.write(&[0; 1024]).is_ok() {}
    full.set_nonblocking(false).unwrap();

    let mut node = Command::new(env!("CARGO_BIN_EXE_loadgen"));
    node.args(["child", "--config"]).arg(at("node.toml")).env("RUST_LOG", "info");
    node.stdin(Stdio::piped()).stdout(fs::File::create(at("out")).unwrap()).stderr(OwnedFd::from(full));
    let mut node = node.spawn().unwrap();
    // It logs that it has started before it prints them.
    wait_until("the node prints its addresses", || fs::read_to_string(at("out")).unwrap().contains("client"));
    node.kill().unwrap();
    node.wait().unwrap();
}

//! Getting in: with an invitation, from an empty home, without any option or variable.

use std::{path::PathBuf, process::Command};

use serde_json::Value;
use test_support::delays::without_delays;
use veil_crypto::identity::Fingerprint;
use veil_user::Invitation;

use crate::commands::scene::{Ended, Scene, VEIL, until};

/// The account of somebody who has nothing yet.
struct Newcomer(tempfile::TempDir);

impl Newcomer {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn home(&self) -> PathBuf {
        self.0.path().join(".config/veil")
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(VEIL);
        command.args(arguments).env_clear().env("HOME", self.0.path()).current_dir(self.0.path());
        command.stdin(std::process::Stdio::null());
        command
    }

    fn done(&self, arguments: &[&str]) -> String {
        let ended = Ended::of(self.command(arguments).output().unwrap());
        assert_eq!(ended.code, Some(0), "{arguments:?}: {ended:?}");
        ended.out
    }

    fn refused(&self, arguments: &[&str], words: &str) -> String {
        let ended = Ended::of(self.command(arguments).output().unwrap());
        assert_eq!(ended.code, Some(1), "{arguments:?}: {ended:?}");
        assert!(ended.err.contains(words), "{words:?} is not in {ended:?}");
        ended.err
    }

    /// Whether nothing is left of a cluster that was not joined.
    fn has_nothing(&self) -> bool {
        let users = self.home().join("clusters/127.0.0.1/users");
        let keys = std::fs::read_dir(users).map_or(0, Iterator::count);
        keys == 0 && !self.home().join("clusters.toml").exists()
    }
}

impl Scene {
    fn operator_does(&self, arguments: &[&str]) -> String {
        let operator = self.operator();
        let option = ["--operator", operator.to_str().unwrap()];
        self.done(arguments.iter().chain(&option))
    }

    fn invitation(&self, options: &[&str]) -> String {
        let printed = self.done(["invite", "--user", "anna", "--json"].iter().chain(options));
        let json: Value = serde_json::from_str(&printed).unwrap();
        json["invitation"].as_str().unwrap().to_owned()
    }
}

#[test]
fn who_was_invited_gets_in_once_and_needs_nothing_else() {
    let scene = Scene::with_three_nodes();
    let printed = scene.operator_does(&["cluster", "registration", "invited"]);
    assert!(printed.starts_with("invited: only users with an invitation can register\n"), "{printed}");
    scene.refused(["register", "cy", "--no-password"], "only users with an invitation can register");

    let invitation = scene.invitation(&[]);
    let cy = Newcomer::new();
    let printed = cy.done(&["join", &invitation, "cy", "--no-password"]);
    assert!(
        printed.starts_with("cy is registered and logged in; this cluster is called 127.0.0.1 here"),
        "{printed}"
    );
    assert_eq!(cy.done(&["list", "--json"]), "[]\n");
    assert_eq!(without_delays(&cy.done(&["status"])).lines().count(), 4);
    // Nobody else gets in with it. Cy does, after an answer was lost for instance.
    let dora = Newcomer::new();
    dora.refused(&["join", &invitation, "dora", "--no-password"], "this invitation is no longer valid");
    assert!(dora.has_nothing());
    cy.done(&["join", &invitation, "cy", "--no-password"]);

    let mistyped = format!("{}b{}", &invitation[..16], &invitation[17..]);
    dora.refused(&["join", &mistyped, "dora"], "of the invitation, 'b', is mistyped");
    let revoked = scene.invitation(&[]);
    let open: Value =
        serde_json::from_str(&scene.done(["invite", "--list", "--user", "anna", "--json"])).unwrap();
    let id = open[0]["id"].as_str().unwrap();
    scene.done(["invite", "--revoke", &id[..12], "--user", "anna"]);
    dora.refused(&["join", &revoked, "dora", "--no-password"], "it was used or revoked, or has expired");
    let expired = scene.invitation(&["--valid", "1s"]);
    until("the invitation has expired", || {
        scene.done(["invite", "--list", "--user", "anna"]) == "no invitation of yours is open\n"
    });
    dora.refused(&["join", &expired, "dora", "--no-password"], "this invitation is no longer valid");
    scene.refused(["invite", "--valid", "31d", "--user", "anna"], "the limit is 2592000");

    scene.operator_does(&["cluster", "registration", "closed"]);
    scene.refused(["invite", "--user", "anna"], "only operators can register users");
    scene.refused(["register", "emil", "--no-password"], "only operators can register users");
    scene.operator_does(&["register", "emil", "--no-password"]);
}

#[test]
fn clusters_stand_side_by_side_and_none_passes_for_another() {
    let (family, work) = (Scene::new(), Scene::new());
    let [first, second] = [&family, &work].map(|scene| scene.invitation(&[]));
    let cy = Newcomer::new();

    // Somebody in between has the right address, and another authority.
    let (ours, theirs): (Invitation, Invitation) = (first.parse().unwrap(), second.parse().unwrap());
    let forged = Invitation { nodes: theirs.nodes, ..ours.clone() }.to_text().unwrap();
    let join = ["join", &forged, "cy", "--no-password", "--timeout", "2s"];
    let printed = cy.refused(&join, &format!("expected {}", ours.authority));
    assert!(printed.contains(&theirs.authority.to_string()), "{printed}");
    assert!(!cy.home().join("clusters.toml").exists());

    cy.done(&["join", &first, "cy", "--no-password", "--as", "family"]);
    cy.done(&["join", &second, "cy", "--no-password", "--as", "work"]);
    let listed = |cluster: &str| {
        let clusters: Value = serde_json::from_str(&cy.done(&["cluster", "list", "--json"])).unwrap();
        let clusters = clusters.as_array().unwrap().clone();
        let found = clusters.into_iter().find(|entry| entry["cluster"] == cluster).unwrap();
        (
            found["current"].as_bool().unwrap(),
            found["fingerprint"].as_str().unwrap().parse::<Fingerprint>().unwrap(),
        )
    };
    assert_eq!((listed("family"), listed("work")), ((false, ours.authority), (true, theirs.authority)));

    family.done(["group", "create", "cousins", "--user", "anna"]);
    work.done(["group", "create", "board", "--user", "anna"]);
    let groups = |options: &[&str]| cy.done(&[&["group", "list"], options].concat());
    assert!(groups(&[]).contains("board"));
    assert!(groups(&["--in", "family"]).contains("cousins"));
    assert_eq!(cy.done(&["cluster", "use", "family"]), "commands use cluster family from now on\n");
    assert!(groups(&[]).contains("cousins"));
    cy.refused(&["list", "--in", "club"], "this device has not joined a cluster club");

    // Options and variables win, and what was joined stays out of it: its session, too.
    let nodes = work.invitation(&[]).parse::<Invitation>().unwrap().nodes.join(",");
    let mut command = cy.command(&["list", "--fingerprint", &theirs.authority.to_string()]);
    let ended = Ended::of(command.env("VEIL_NODES", nodes).output().unwrap());
    assert!(ended.err.contains("nobody is logged in on this device"), "{ended:?}");
}

#[test]
fn a_pairing_code_with_old_addresses_works_with_the_option_that_its_error_names() {
    let (scene, laptop) = (Scene::new(), Newcomer::new());
    let printed = scene.done(["pair", "--user", "anna"]);
    let code = printed.split_whitespace().find_map(|word| word.strip_prefix("anna@")).unwrap();
    let mut invitation: Invitation = code.parse().unwrap();
    let old = format!("127.0.0.1:{}", test_support::ports::reserve());
    let nodes = std::mem::replace(&mut invitation.nodes, vec![old]).join(",");
    let code = format!("anna@{}", invitation.to_text().unwrap());
    laptop.refused(&["join", &code, "--timeout", "300ms"], "--nodes");
    laptop.done(&["join", &code, "--nodes", &nodes]);
    laptop.done(&["list"]);
}

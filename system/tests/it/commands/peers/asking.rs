//! The owner's peer answers requests for views by rules, and sends what waited for the cluster.

use rustix::process::Signal;

use super::{Peer, seal};
use crate::commands::scene::{Scene, signal};

#[test]
fn a_rule_answers_the_first_request_of_a_user_and_no_other() {
    let scene = Scene::new();
    scene.done(["register", "carl", "--no-password"]);
    scene.done(["group", "create", "family", "--user", "anna"]);
    scene.done(["group", "ask", "family", "--user", "ben"]);
    scene.done(["group", "accept", "family", "ben", "--user", "anna"]);
    let printed = scene.done(["rules", "--for-group", "family=3", "--for-contacts", "1", "--user", "anna"]);
    assert_eq!(printed, "members of group family get 3 views\ncontacts get 1 view\n");
    let (anna, _) = Peer::start(&scene, "anna", &[]);
    let image = seal(&scene, &[], "s.png");

    scene.done(["request", "anna", &image, "--views", "9", "--user", "ben"]);
    let answered = anna.wait_for("answered");
    assert_eq!((&answered["user"], &answered["views_left"]), (&"ben".into(), &3.into()), "{answered}");
    assert_eq!(scene.left(), 3);
    // No rule is for strangers.
    scene.done(["request", "anna", &image, "--views", "1", "--user", "carl"]);
    // What was taken back does not come back.
    scene.done(["grant", &image, "ben", "0", "--user", "anna"]);
    scene.done(["request", "anna", &image, "--views", "2", "--user", "ben"]);
    // The peer has looked at both when it answers a later one.
    let other = seal(&scene, &[], "t.png");
    scene.done(["request", "anna", &other, "--views", "1", "--user", "ben"]);
    assert_eq!(anna.wait_for("answered")["image"], *other);
    let waiting = scene.done(["requests", "--user", "anna"]);
    assert!(
        waiting.contains("ben asks for 2 views") && waiting.contains("carl asks for 1 view"),
        "{waiting}"
    );
    assert_eq!(waiting.lines().count(), 2, "{waiting}");
}

#[test]
fn no_rule_answers_whom_the_owner_has_refused_or_may_have_granted_views() {
    let scene = Scene::new();
    scene.done(["register", "carl", "--no-password"]);
    scene.done(["group", "create", "family", "--user", "carl"]);
    for member in ["anna", "ben"] {
        scene.done(["group", "ask", "family", "--user", member]);
        scene.done(["group", "accept", "family", member, "--user", "carl"]);
    }
    let images = ["refused.png", "all-refused.png", "for-family.png"].map(|name| seal(&scene, &[], name));
    let [refused, all_refused, for_family] = &images;
    scene.done(["request", "anna", refused, "--views", "1", "--user", "ben"]);
    scene.done(["refuse", refused, "ben", "--user", "anna"]);
    scene.done(["request", "anna", all_refused, "--views", "1", "--user", "ben"]);
    scene.done(["requests", "--refuse-all", "--user", "anna"]);
    scene.done(["grant", for_family, "family", "3", "--group", "--user", "anna"]);
    // From now on, anna is not told who has a share in these views.
    scene.done(["group", "leave", "family", "--user", "anna"]);

    scene.done(["rules", "--for", "ben=1", "--user", "anna"]);
    let (anna, _) = Peer::start(&scene, "anna", &[]);
    let other = seal(&scene, &[], "other.png");
    for image in images.iter().chain([&other]) {
        scene.done(["request", "anna", image, "--views", "1", "--user", "ben"]);
    }
    assert_eq!(anna.wait_for("answered")["image"], *other);
    assert_eq!(scene.done(["requests", "--user", "anna"]).matches("ben asks for 1 view").count(), 3);
}

#[test]
fn a_running_peer_sends_what_waited_for_the_cluster() {
    let scene = Scene::new();
    let image = seal(&scene, &["ben=1"], "s.png");
    let (anna, _) = Peer::start(&scene, "anna", &[]);
    let nodes = scene.stop_nodes();
    let revoke = scene.run(["grant", &image, "ben", "0", "--user", "anna", "--timeout", "1s"]);
    assert_eq!(revoke.code, Some(75), "{revoke:?}");
    signal(&nodes, Signal::CONT);
    let settled = anna.wait_for("settled");
    assert_eq!(settled["end"], "done", "{settled}");
    assert_eq!(scene.left(), 0);
}

#[test]
fn no_rule_gives_a_location_away() {
    let scene = Scene::new();
    let anna = |line: &str| scene.done(line.split(' ').chain(["--user", "anna"]));
    std::fs::write(scene.at("home.jpg"), crate::commands::photos::located_photo()).unwrap();
    anna("rules --for ben=1");
    // Requests are answered in the order of their images.
    for line in ["-o located.png --title located --keep-location", "-o clean.png --title clean"] {
        anna(&format!("seal home.jpg {line}"));
    }
    for file in ["located.png", "clean.png"] {
        scene.done(["request", "anna", file, "--views", "1", "--user", "ben"]);
    }
    assert_eq!(Peer::spawn(&scene, "anna", &[]).wait_for("answered")["title"], "clean");
    assert!(anna("requests").contains("ben asks"));
}

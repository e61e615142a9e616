//! Nothing is stuck or lost without a word: not after missed notices, a missing drive, a damaged copy or an outage.

use std::fs;

use rustix::process::{Pid, Signal};
use serde_json::Value;

use super::{Peer, seal};
use crate::commands::scene::{Scene, signal, until};

#[test]
fn images_arrive_whose_notices_were_acknowledged_while_the_peer_slept() {
    let scene = Scene::new();
    let ((_anna, _), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    let process = [Pid::from_child(&ben.child)];
    signal(&process, Signal::STOP);
    for output in ["1.png", "2.png", "3.png"] {
        seal(&scene, &["ben=1"], output);
    }
    scene.done(["inbox", "--ack", "--user", "ben"]);
    signal(&process, Signal::CONT);
    for _ in 0..3 {
        ben.wait_for("arrived");
    }
}

#[test]
fn nothing_is_written_to_the_mount_point_of_a_library() {
    let scene = Scene::new();
    let (mut anna, _) = Peer::start(&scene, "anna", &["--folder", "drive/library"]);
    seal(&scene, &["ben=1"], "s.png");
    fs::rename(scene.at("drive"), scene.at("unplugged")).unwrap();
    fs::create_dir(scene.at("drive")).unwrap();
    assert_eq!(anna.child.wait().unwrap().code(), Some(1));
    for command in [
        "seal photo.png",
        "seal .",
        "send photo.png --to ben=1",
        "peer",
        "peer --folder drive/library",
        "library",
        "restore",
    ] {
        scene.refused(command.split(' ').chain(["--user", "anna"]), "your library is not there");
    }
    assert_eq!((scene.names(&scene.at("drive")).len(), scene.left()), (0, 1));
    // Taking an image back needs no library.
    scene.done(["revoke", "s.png", "ben", "--user", "anna"]);
    // The drive is lost.
    fs::create_dir(scene.at("drive/library")).unwrap();
    scene.refused(["restore", "--user", "anna"], "could not be fetched");
    assert_eq!(Peer::spawn(&scene, "anna", &[]).wait_for("not_here")["images"], 1);
}

#[test]
fn a_damaged_copy_in_the_library_is_replaced() {
    let scene = Scene::new();
    let ((_anna, _), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    let image = seal(&scene, &["ben=2"], "s.png");
    let copy = ben.wait_for("arrived")["file"].as_str().unwrap().to_owned();
    ben.kill();
    let damage = |path: &str| {
        let mut bytes = fs::read(path).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        fs::write(path, bytes).unwrap();
    };
    damage(&copy);
    let library: Value = serde_json::from_str(&scene.done(["library", "--user", "anna", "--json"])).unwrap();
    damage(library["images"][0]["file"].as_str().unwrap());
    scene.refused(["send", &image, "--user", "anna"], "is not in your library");
    scene.refused(["fetch", &image, "--user", "ben"], "is damaged");
    let (_ben, _) = Peer::start(&scene, "ben", &["--accept", "nobody"]);
    let mut sending = scene.veil(["send", "s.png", "--user", "anna"]).spawn().unwrap();
    until("ben gets an intact copy", || scene.run(["fetch", &image, "--user", "ben"]).code == Some(0));
    assert!(sending.wait().unwrap().success());
    scene.done(["view", &image, "--user", "ben"]);
}

#[test]
fn a_queued_grant_is_not_attempted_while_no_node_answers() {
    let scene = Scene::new();
    seal(&scene, &[], "s.png");
    let nodes = scene.stop_nodes();
    for user in ["ben", "carl"] {
        assert_eq!(
            scene.run(["grant", "s.png", user, "3", "--user", "anna", "--timeout", "300ms"]).code,
            Some(75)
        );
    }
    // The queue is delivered before each change. A record of an attempt would outlast a program that is ended meanwhile.
    let changes = scene.home().join("queue/anna/changes");
    let written = || fs::metadata(&changes).unwrap().modified().unwrap();
    let before = written();
    scene.run(["list", "--user", "anna", "--timeout", "300ms"]);
    assert_eq!(written(), before);
    signal(&nodes, Signal::CONT);
    until("the grant is made", || {
        scene.run(["list", "--user", "anna"]);
        scene.images("ben") == [Some(3)]
    });
}

#[test]
fn approving_a_request_takes_no_views_away() {
    let scene = Scene::new();
    seal(&scene, &["ben=3"], "s.png");
    for (asked, left) in [("2", 3), ("5", 5)] {
        scene.done(["request", "anna", "s.png", "--views", asked, "--user", "ben"]);
        scene.done(["approve", "s.png", "ben", "--user", "anna"]);
        assert_eq!(scene.left(), left);
    }
}

#[test]
fn every_way_to_take_access_back_waits_for_the_cluster_in_order() {
    let scene = Scene::new();
    let anna = |line: &str| scene.done(line.split(' ').chain(["--user", "anna"]));
    anna("group create family");
    scene.done(["group", "ask", "family", "--user", "ben"]);
    for line in [
        "group accept family ben",
        "keepers add ben",
        "seal photo.png -o 1.png --title lake --for ben=3",
        "seal photo.png -o 2.png --title sea --album Trip --for ben=3",
        "seal photo.png -o 3.png --title hill --album Trip --for ben=3",
    ] {
        anna(line);
    }
    let nodes = scene.stop_nodes();
    let lines = [
        "delete lake",
        "grant sea ben 7",
        "album revoke Trip",
        "grant hill ben 5",
        "album revoke Mistyped",
        "group remove family ben",
        "keepers remove ben",
        "block ben",
        "sessions revoke-others",
        "devices lock-out --others",
    ];
    for line in lines {
        let mut words = Vec::from_iter(line.split(' '));
        // The options of `sessions` precede its subcommand.
        let at = if words[0] == "sessions" { 1 } else { words.len() };
        words.splice(at..at, ["--user", "anna", "--timeout", "200ms"]);
        let ended = scene.run(words);
        assert_eq!(ended.code, Some(75), "{line}: {ended:?}");
    }
    assert_eq!(anna("queue").lines().count(), lines.len());
    signal(&nodes, Signal::CONT);
    let mut told = String::new();
    until("all are done", || {
        told += &scene.run(["list", "--user", "anna"]).err;
        anna("queue").starts_with("nothing")
    });
    assert_eq!([told.matches("done now").count(), told.matches("refused, queued").count()], [9, 1], "{told}");
    assert_eq!((scene.images("anna").len(), scene.images("ben")), (2, vec![]));
    assert_eq!(
        ["group members family", "keepers list", "blocked"].map(|line| anna(line).contains("ben")),
        [false, false, true]
    );
    anna("unblock ben");
    assert_eq!(scene.images("ben"), [Some(0), Some(5)]);
}

#[test]
fn photos_that_were_sealed_into_a_new_folder_before_the_first_peer_are_delivered() {
    let scene = Scene::new();
    scene.done(["seal", ".", "-o", "new/sealed", "--for", "ben=1", "--user", "anna"]);
    assert_eq!(scene.names(&scene.at("new/sealed")), ["photo.sealed.png"]);
    let (_anna, online) = Peer::start(&scene, "anna", &[]);
    assert_eq!(online["images"], 1);
    Peer::spawn(&scene, "ben", &[]).wait_for("arrived");
}

#[test]
fn a_revoked_session_does_not_return() {
    let scene = Scene::new();
    let session = scene.home().join("users/anna.session");
    for command in ["peer", "open --print"] {
        scene.done(["login", "anna"]);
        // As if another device had ended it.
        fs::copy(&session, scene.at("session")).unwrap();
        scene.done(["logout", "--user", "anna"]);
        fs::copy(scene.at("session"), &session).unwrap();
        scene.refused(command.split(' ').chain(["--user", "anna"]), "ended from another device");
        assert!(!session.exists());
    }
    assert_eq!(scene.run(["peer", "--stay-logged-out"]).code, Some(2));
}

#[test]
fn revoking_an_album_covers_a_first_grant_that_is_still_queued() {
    let scene = Scene::new();
    let code = |line: &str| scene.run(line.split(' ').chain(["--user", "anna"])).code;
    assert_eq!(code("seal photo.png --album Trip"), Some(0));
    let nodes = scene.stop_nodes();
    assert_eq!(code("grant photo.sealed.png ben 3 --timeout 200ms"), Some(75));
    signal(&nodes, Signal::CONT);
    // As if another program was busy with the queue.
    let delivering = fs::File::create(scene.home().join("queue/anna/delivering")).unwrap();
    delivering.lock().unwrap();
    assert_eq!(code("album revoke Trip --timeout 3s"), Some(75));
    delivering.unlock().unwrap();
    until("the queue is empty", || {
        code("list");
        scene.done(["queue", "--user", "anna"]).starts_with("nothing")
    });
    assert_eq!(scene.images("ben"), [Some(0)]);
}

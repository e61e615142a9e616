//! `veil send`: what it hands over, when it ends, and what it says then.

use std::{
    fs::{self, File},
    io::{BufRead as _, BufReader},
    os::unix::process::ExitStatusExt as _,
    process::{Child, Stdio},
};

use rustix::process::{Pid, Signal};

use super::{Peer, seal};
use crate::commands::scene::{Ended, Scene, signal, until};

const DORA_IS_OFFLINE: &str = "dora is offline, and gets it as soon as both of you are online";

/// Adds dora, who is offline.
fn with_dora(scene: Scene) -> Scene {
    scene.done(["register", "dora", "--no-password"]);
    scene
}

/// Starts to send something of anna's.
fn send(scene: &Scene, arguments: &[&str]) -> Child {
    let mut send = scene.veil([&["send", "--user", "anna", "--timeout", "30s"], arguments].concat());
    send.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

/// Waits until it says that dora is offline.
fn wait_for_dora(sending: &mut Child) {
    let mut lines = BufReader::new(sending.stdout.take().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap() == DORA_IS_OFFLINE));
}

/// Ends it as Ctrl-C does, and returns its messages.
fn interrupt(sending: Child) -> String {
    signal(&[Pid::from_child(&sending)], Signal::INT);
    let ended = sending.wait_with_output().unwrap();
    assert_eq!(ended.status.signal(), Some(Signal::INT.as_raw()), "{ended:?}");
    String::from_utf8(ended.stderr).unwrap()
}

#[test]
fn sending_ends_when_the_viewers_have_it_and_says_who_has_not() {
    let scene = with_dora(Scene::new());
    let (ben, _) = Peer::start(&scene, "ben", &[]);
    let printed = scene.done(["send", "photo.png", "--to", "ben=1", "--user", "anna"]);
    assert!(printed.ends_with("ben has it\n"), "{printed}");
    ben.wait_for("arrived");
    scene.refused(["send", "photo.sealed.png", "--to", "nobody=1", "--user", "anna"], "nobody");
    // Dora is offline, and anna does not wait for her.
    let mut sending = send(&scene, &["photo.sealed.png", "--to", "ben=2", "--to", "dora=1"]);
    wait_for_dora(&mut sending);
    let printed = interrupt(sending);
    assert!(printed.contains(DORA_IS_OFFLINE) && !printed.contains("ben"), "{printed}");
    assert!(printed.contains("they get it whenever your peer runs"), "{printed}");
}

#[test]
fn whoever_interrupts_it_early_is_told_that_nothing_was_handed_over() {
    let scene = with_dora(Scene::with_three_nodes());
    scene.done(["seal", "photo.png", "--user", "anna", "-o", "s.png"]);
    let (before, library) = (scene.names(&scene.work()), scene.home().join("library/anna"));
    let followers = scene.stop_followers();
    let sending = send(&scene, &["s.png", "--to", "dora=1"]);
    until("it has begun", || library.join(".veil/lock").exists());
    let printed = interrupt(sending);
    assert!(printed.contains("nothing was handed over"), "{printed}");
    let sending = send(&scene, &["photo.png", "--to", "dora=1"]);
    until("it seals the photo", || scene.names(&scene.work()).len() > before.len());
    let printed = interrupt(sending);
    assert!(printed.contains("nothing was handed over"), "{printed}");
    assert_eq!((scene.names(&scene.work()), scene.names(&library)), (before, vec![".veil".to_owned()]));
    signal(&followers, Signal::CONT);
    // A photo that is sealed waits for its viewers like any other image.
    let mut sending = send(&scene, &["photo.png", "--to", "dora=1"]);
    wait_for_dora(&mut sending);
    let printed = interrupt(sending);
    assert!(printed.contains(DORA_IS_OFFLINE), "{printed}");
    assert_eq!(scene.images("dora"), [Some(1)]);
}

#[test]
fn sending_ends_when_the_session_does() {
    let scene = with_dora(Scene::new());
    // This peer serves the library, so that the command only waits.
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    let mut sending = send(&scene, &["photo.png", "--to", "dora=1"]);
    wait_for_dora(&mut sending);
    scene.done(["logout", "--user", "anna"]);
    until("it has ended", || sending.try_wait().unwrap().is_some());
    let ended = Ended::of(sending.wait_with_output().unwrap());
    assert!(ended.code == Some(1) && ended.err.contains("the session has ended"), "{ended:?}");
}

#[test]
fn sending_goes_on_when_the_peer_ends_and_says_what_became_of_queued_changes() {
    let scene = with_dora(Scene::new());
    let (anna, online) = Peer::start(&scene, "anna", &[]);
    let image = seal(&scene, &["dora=1"], "s.png");
    let mut sending = send(&scene, &["s.png"]);
    let mut errors = BufReader::new(sending.stderr.take().unwrap()).lines().map(Result::unwrap);
    let mut output = BufReader::new(sending.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert!(output.any(|line| line == DORA_IS_OFFLINE));
    anna.kill();
    let ended = online["address"].as_str().unwrap();
    until("the command serves the library", || {
        let printed = scene.done(["online", "anna", "--user", "ben", "--json"]);
        printed.contains("127.0.0.1:") && !printed.contains(ended)
    });
    let nodes = scene.stop_nodes();
    let grant = ["grant", &image, "ben", "2", "--user", "anna", "--timeout", "1s"];
    assert_eq!(scene.run(grant).code, Some(75));
    signal(&nodes, Signal::CONT);
    assert!(errors.any(|line| line.contains("done now, queued at")));
    // The image may arrive before the peer is online.
    let dora = Peer::spawn(&scene, "dora", &[]);
    dora.wait_for("arrived");
    assert!(output.any(|line| line == "dora has it"));
    assert!(sending.wait().unwrap().success());
}

#[test]
fn nobody_is_waited_for_who_gets_no_views() {
    let scene = Scene::new();
    let ended = scene.run(["send", "photo.png", "--to", "ben=0", "--user", "anna"]);
    assert_eq!(ended.code, Some(2), "{ended:?}");
    assert!(ended.err.contains("0 views, the minimum is 1"), "{ended:?}");
}

#[test]
fn a_sealed_file_that_cannot_be_read_is_not_taken_for_a_photo() {
    let scene = Scene::new();
    let (_ben, _) = Peer::start(&scene, "ben", &[]);
    scene.done(["seal", "photo.png", "--user", "anna", "-o", "s.png"]);
    let mut damaged = fs::read(scene.at("s.png")).unwrap();
    // As a messenger does.
    let mut picture = image::load_from_memory(&damaged).unwrap().into_rgb8();
    picture.iter_mut().for_each(|channel| *channel &= 0xfe);
    picture.save(scene.at("compressed.png")).unwrap();
    let middle = damaged.len() / 2;
    damaged[middle] ^= 1;
    fs::write(scene.at("damaged.png"), damaged).unwrap();
    let send = |file| ["send", file, "--to", "ben=1", "--user", "anna", "--timeout", "2s"];
    scene.refused(send("compressed.png"), "compressed.png: this file was re-compressed or edited");
    scene.refused(send("damaged.png"), "damaged.png: the ");
    let locked = File::open(scene.at("s.png")).unwrap();
    locked.lock().unwrap();
    scene.refused(send("s.png"), "s.png: another program has kept the file locked");
    drop(locked);
    assert_eq!((scene.images("anna").len(), scene.images("ben").len()), (1, 0));
    let printed = scene.done(["send", "s.png", "--to", "ben=1", "--user", "anna"]);
    assert!(printed.ends_with("ben has it\n"), "{printed}");
}

#[test]
fn what_waits_for_the_cluster_comes_before_new_grants_and_answers() {
    let scene = Scene::new();
    let (_ben, _) = Peer::start(&scene, "ben", &[]);
    scene.done(["seal", "photo.png", "--user", "anna", "--for", "ben=1"]);
    let nodes = scene.stop_nodes();
    let grant = ["grant", "photo.sealed.png", "ben", "9", "--user", "anna", "--timeout", "1s"];
    assert_eq!(scene.run(grant).code, Some(75));
    signal(&nodes, Signal::CONT);
    until("the cluster answers again", || scene.run(["list", "--user", "ben"]).code == Some(0));
    // As if another program was sending it.
    let delivering = File::create(scene.home().join("queue/anna/delivering")).unwrap();
    delivering.lock().unwrap();
    let send = ["send", "photo.sealed.png", "--to", "ben=2", "--user", "anna", "--timeout", "2s"];
    let refuse = ["requests", "--refuse-all", "--user", "anna", "--timeout", "2s"];
    for command in [&send[..], &refuse] {
        scene.refused(command, "another program has been sending the queued changes");
    }
    drop(delivering);
    // Without the short time limit.
    scene.done(&send[..6]);
    assert_eq!(scene.left(), 2);
    scene.done(["list", "--user", "anna"]);
    assert_eq!(scene.left(), 2);
}

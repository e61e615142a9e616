//! Peers go on with another leader, and after an outage. A leader that was just elected does not know yet who is online.

use std::{
    io::{BufRead as _, BufReader},
    process::Stdio,
};

use rustix::process::{Pid, Signal};

use super::{Peer, seal};
use crate::commands::scene::{Scene, signal};

#[test]
fn a_fetch_waits_until_a_new_leader_knows_who_is_online() {
    let scene = Scene::with_three_nodes();
    let (anna, _) = Peer::start(&scene, "anna", &[]);
    let image = seal(&scene, &["ben=1"], "s.png");
    // She is online, and the new leader does not hear of it yet.
    let annas = [Pid::from_child(&anna.child)];
    signal(&annas, Signal::STOP);
    scene.done(["leader", "transfer", "--operator", scene.operator().to_str().unwrap()]);
    let mut fetch = scene.veil(["fetch", &image, "--user", "ben", "-o", "ben.png", "--timeout", "60s"]);
    let fetch = fetch.env("RUST_LOG", "veil_peer=debug").stdout(Stdio::null()).stderr(Stdio::piped());
    let mut fetching = fetch.spawn().unwrap();
    let mut lines = BufReader::new(fetching.stderr.take().unwrap()).lines().map(Result::unwrap);
    let asks_again = lines.any(|line| line.contains("a new leader does not know yet who has image"));
    signal(&annas, Signal::CONT);
    let rest: Vec<_> = lines.collect();
    let ended = fetching.wait().unwrap();
    assert!(asks_again && ended.success(), "{ended}: {rest:?}");
}

#[test]
fn images_arrive_while_the_leader_is_paused_and_after_nobody_has_answered() {
    let scene = Scene::with_three_nodes();
    let ((_anna, _), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    let leader = scene.stop_leader();
    let image = seal(&scene, &["ben=1"], "a.png");
    assert_eq!(ben.wait_for("arrived")["image"], *image);
    signal(&leader, Signal::CONT);
    let nodes = scene.stop_nodes();
    ben.wait_for("cluster_away");
    signal(&nodes, Signal::CONT);
    ben.wait_for("cluster_back");
    let image = seal(&scene, &["ben=1"], "b.png");
    assert_eq!(ben.wait_for("arrived")["image"], *image);
}

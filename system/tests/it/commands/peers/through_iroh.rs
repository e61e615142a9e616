//! Peers that reach one another through iroh, here on the loopback interface and without a relay.

use super::{Peer, seal};
use crate::commands::scene::Scene;

#[test]
fn whoever_is_not_reached_directly_is_reached_through_iroh() {
    let scene = Scene::new();
    // Nobody listens there.
    let unreachable = ["--address", "127.0.0.1:1", "--iroh", "--iroh-relay", "none"];
    let (_anna, online) = Peer::start(&scene, "anna", &unreachable);
    let address = online["address"].as_str().unwrap();
    let (_, through_iroh) = address.split_once(",iroh:").unwrap();
    let image = seal(&scene, &["ben=2"], "s.png");
    let printed = scene.done(["fetch", &image, "--user", "ben", "-o", "ben.png"]);
    assert!(printed.ends_with(&format!(" from anna at iroh:{through_iroh}\n")), "{printed}");
    // The image may arrive before the peer is online.
    let ben = Peer::spawn(&scene, "ben", &[]);
    assert_eq!(ben.wait_for("arrived")["image"], *image);
}

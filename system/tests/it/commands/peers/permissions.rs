//! Grants that change while a viewer's copy cannot be updated.

use super::{Peer, SlowLink, noise, seal};
use crate::commands::scene::{Scene, until};

/// The revision of the permissions in a file.
fn revision(scene: &Scene, file: &str) -> u64 {
    let printed = scene.done(["inspect", file, "--json"]);
    serde_json::from_str::<serde_json::Value>(&printed).unwrap()["revision"].as_u64().unwrap()
}

#[test]
fn what_changes_while_the_viewer_is_offline_is_in_the_copy_when_the_peer_is_back() {
    let scene = Scene::new();
    let ((_anna, _), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    let image = seal(&scene, &["ben=1"], "s.png");
    let arrived = ben.wait_for("arrived");
    let copy = arrived["file"].as_str().unwrap();
    ben.kill();
    let before = revision(&scene, copy);
    for views in ["5", "0"] {
        scene.done(["grant", &image, "ben", views, "--user", "anna"]);
    }
    assert_eq!(revision(&scene, copy), before);
    let (_ben, _) = Peer::start(&scene, "ben", &[]);
    until("the copy is up to date", || revision(&scene, copy) == before + 2);
}

#[test]
fn what_changes_during_a_transfer_is_in_the_copy_afterwards() {
    let scene = Scene::new();
    scene.done(["register", "carl", "--no-password"]);
    noise(&scene, 320, 240);
    let link = SlowLink::new();
    let (_anna, online) = Peer::start(&scene, "anna", &["--address", &link.address()]);
    link.forward_to(online["listening"].as_str().unwrap());
    let (ben, _) = Peer::unreachable(&scene, "ben", &["--accept-from", "anna"]);
    link.let_through(64 << 10);
    let image = seal(&scene, &["ben=1"], "s.png");
    // The present permissions come before the file.
    until("the transfer has begun", || link.passed() > 32 << 10);
    scene.done(["grant", &image, "ben", "5", "--user", "anna"]);
    // Ben's peer hears of this one after it has heard of the grant.
    scene.done(["seal", "photo.png", "--user", "carl", "--for", "ben=1", "-o", "carls.png"]);
    ben.wait_for("not_accepted");
    link.let_through(u64::MAX);
    let arrived = ben.wait_for("arrived");
    let (copy, sealed) = (arrived["file"].as_str().unwrap(), revision(&scene, "s.png"));
    until("the copy is up to date", || revision(&scene, copy) == sealed + 1);
}

/// Anna's peer and ben's, which has got a part of an image. The rest does not come through this link.
fn interrupted(scene: &Scene) -> (Peer, Peer, SlowLink, String) {
    noise(scene, 320, 240);
    let link = SlowLink::new();
    let (anna, online) = Peer::start(scene, "anna", &["--address", &link.address()]);
    link.forward_to(online["listening"].as_str().unwrap());
    let (ben, _) = Peer::unreachable(scene, "ben", &[]);
    link.let_through(64 << 10);
    let image = seal(scene, &["ben=1"], "s.png");
    until("the transfer has begun", || link.passed() > 48 << 10);
    (anna, ben, link, image)
}

#[test]
fn nothing_stays_of_an_incomplete_file_whose_views_are_taken_back() {
    let scene = Scene::new();
    let library = scene.home().join("library/ben");
    let (anna, ben, _link, image) = interrupted(&scene);
    scene.done(["grant", &image, "ben", "0", "--user", "anna"]);
    // This transfer may end. Another one is refused.
    anna.kill();
    ben.wait_for("abandoned");
    assert_eq!(scene.names(&library), [".veil"]);
}

#[test]
fn nothing_stays_of_an_incomplete_file_that_was_withdrawn_while_the_viewer_was_offline() {
    let scene = Scene::new();
    let library = scene.home().join("library/ben");
    let (_anna, ben, _link, image) = interrupted(&scene);
    ben.kill();
    assert!(scene.names(&library).len() > 1);
    scene.done(["withdraw", &image, "--user", "anna"]);
    let _ben = Peer::start(&scene, "ben", &[]);
    until("nothing is left", || scene.names(&library) == [".veil"]);
}

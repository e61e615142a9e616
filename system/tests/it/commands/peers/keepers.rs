//! Owners go offline as soon as a keeper has their images.

use std::fs;

use super::{Peer, page::client::Page, seal};
use crate::commands::scene::{Scene, until};

#[test]
fn the_owner_goes_offline_once_a_keeper_has_the_image() {
    let scene = Scene::new();
    scene.done(["register", "carl", "--no-password"]);
    assert_eq!(scene.done(["keepers", "add", "carl", "--user", "anna"]), "carl\n");
    let (carl, _) = Peer::start(&scene, "carl", &["--keep-for", "anna"]);
    // Anna's peer does not run, and ben's neither.
    let printed = scene.done(["send", "photo.png", "--to", "ben=1", "--user", "anna"]);
    assert!(printed.contains("ben gets it from carl, who keeps it: you can go offline"), "{printed}");
    let image = carl.wait_for("arrived")["image"].as_str().unwrap().to_owned();
    until("the leader misses anna", || {
        scene.done(["online", "anna", "--user", "ben"]).contains("nobody is online")
    });
    // The image may arrive before the peer is online.
    let ben = Peer::spawn(&scene, "ben", &[]);
    assert_eq!(ben.wait_for("arrived")["from"], serde_json::json!(["carl"]));
    scene.done(["view", &image, "--user", "ben", "-o", "opened.png"]);
    assert_eq!(fs::read(scene.at("opened.png")).unwrap(), fs::read(scene.at("photo.png")).unwrap());
    // A keeper holds the file, and nothing else.
    scene.refused(["view", &image, "--user", "carl"], &format!("carl has no grant for image {image}"));
    assert_eq!(scene.done(["keepers", "remove", "carl", "--user", "anna"]), "nobody keeps your images\n");
    scene.refused(["fetch", &image, "--user", "carl", "-o", "c.png"], "carl has no grant for image");
}

#[test]
fn whoever_is_in_a_group_keeps_for_its_members() {
    let scene = Scene::new();
    scene.done(["register", "carl", "--no-password"]);
    scene.done(["group", "create", "family", "--user", "anna"]);
    scene.refused(["keepers", "add", "@family", "--user", "carl"], "carl is not a member of group family");
    assert_eq!(scene.done(["keepers", "add", "@family", "--user", "anna"]), "@family\n");
    // He is not in the group yet, and keeps for nobody.
    let (carl, _) = Peer::start(&scene, "carl", &["--keep-for", "@family"]);
    scene.done(["group", "ask", "family", "--user", "carl"]);
    scene.done(["group", "accept", "family", "carl", "--user", "anna"]);
    let printed = scene.done(["send", "photo.png", "--to", "ben=1", "--user", "anna"]);
    assert!(printed.contains("ben gets it from carl, who keeps it: you can go offline"), "{printed}");
    let image = carl.wait_for("arrived")["image"].as_str().unwrap().to_owned();
    until("the leader misses anna", || {
        scene.done(["online", "anna", "--user", "ben"]).contains("nobody is online")
    });
    // The image may arrive before the peer is online.
    let ben = Peer::spawn(&scene, "ben", &[]);
    assert_eq!(ben.wait_for("arrived")["from"], serde_json::json!(["carl"]));
    scene.done(["group", "leave", "family", "--user", "carl"]);
    scene.refused(["fetch", &image, "--user", "carl", "-o", "c.png"], "carl has no grant for image");
    assert_eq!(scene.done(["keepers", "remove", "@family", "--user", "anna"]), "nobody keeps your images\n");
}

#[test]
fn a_photo_that_was_deleted_while_the_keeper_was_away_makes_room() {
    let scene = Scene::new();
    scene.done(["keepers", "add", "ben", "--user", "anna"]);
    let _anna = Peer::start(&scene, "anna", &[]);
    let first = seal(&scene, &[], "s.png");
    let quota = format!("{}kB", fs::metadata(scene.at("s.png")).unwrap().len() * 3 / 2_000);
    let options = ["--keep-for", "anna", "--quota", &quota];
    let kept = Peer::spawn(&scene, "ben", &options).wait_for("arrived");
    scene.done(["delete", &first, "--user", "anna"]);
    let second = seal(&scene, &[], "t.png");
    assert_eq!(Peer::spawn(&scene, "ben", &options).wait_for("arrived")["image"], *second);
    assert!(!fs::exists(kept["file"].as_str().unwrap()).unwrap());
}

#[test]
fn the_page_shows_lost_photos_returning_even_in_a_later_session() {
    let scene = Scene::new();
    scene.done(["keepers", "add", "ben", "--user", "anna"]);
    let (anna, online) = Peer::start(&scene, "anna", &[]);
    let page = Page::open(&scene, "anna");
    scene.done(["devices", "lock-out", "--others", "--user", "anna"]);
    anna.wait_for("online");
    let image = seal(&scene, &[], "s.png");
    Peer::spawn(&scene, "ben", &["--keep-for", "anna"]).wait_for("arrived");
    let library = scene.at(online["library"].as_str().unwrap());
    let file = library.join(scene.names(&library).iter().find(|name| name.contains(&image)).unwrap());
    fs::remove_file(&file).unwrap();
    until("the page shows progress", || page.get("mine").text().contains("coming to this device: 0 of 1"));
    let _ben = Peer::spawn(&scene, "ben", &["--keep-for", "anna"]);
    until("the photo is back", || {
        file.exists() && !page.get("mine").text().contains("coming to this device")
    });
}

//! What receivers refuse of an owner who can only connect outwards, and what she is told.

use std::fs;

use serde_json::{Value, json};

use super::{Peer, page::client::Page, seal};
use crate::commands::scene::{Scene, until};

/// Waits until `veil undelivered` lists these users, reasons and numbers of images.
fn until_listed(scene: &Scene, expected: &Value) {
    until(&format!("anna is told {expected}"), || {
        let printed: Value =
            serde_json::from_str(&scene.done(["undelivered", "--user", "anna", "--json"])).unwrap();
        let row = |row: &Value| json!([row["user"], row["reason"], row["images"].as_array().unwrap().len()]);
        Value::from_iter(printed["undelivered"].as_array().unwrap().iter().map(row)) == *expected
    });
}

#[test]
fn an_upload_respects_the_viewers_choice_and_the_owner_is_told() {
    let scene = Scene::new();
    let (anna, _) = Peer::unreachable(&scene, "anna", &[]);
    let image = seal(&scene, &["ben=1"], "s.png");
    until_listed(&scene, &json!([["ben", "offline", 1]]));
    let (ben, _) = Peer::start(&scene, "ben", &["--accept", "contacts"]);
    assert_eq!(anna.wait_for_undelivered("not_accepted")["images"], json!([image]));
    let page = Page::open(&scene, "anna");
    let note = "Not delivered to ben (1 photo).</b> They do not fetch your photos";
    for place in ["mine", &format!("image/{image}")] {
        until("the page says why", || page.get(place).text().contains(note));
    }
    let fetch = ["fetch", &image, "--user", "ben"];
    for (user, blocked, reason) in
        [("ben", "anna", "it does not call back"), ("anna", "ben", "ben has no grant")]
    {
        scene.done(["block", blocked, "--user", user]);
        scene.refused(fetch, reason);
        scene.done(["unblock", blocked, "--user", user]);
    }
    assert_eq!(scene.names(&scene.home().join("library/ben")), [".veil"]);
    scene.done(fetch);
    until("the note is gone", || !page.get("mine").text().contains(note));
    until_listed(&scene, &json!([]));
    // It stays delivered.
    ben.kill();
    until("ben is offline", || scene.done(["online", "ben", "--user", "anna"]).contains("nobody is online"));
    until_listed(&scene, &json!([]));
}

#[test]
fn a_keeper_takes_no_more_than_its_quota() {
    let scene = Scene::new();
    let _anna = Peer::unreachable(&scene, "anna", &[]);
    scene.done(["keepers", "add", "ben", "--user", "anna"]);
    for name in ["a.png", "b.png", "c.png", "d.png"] {
        seal(&scene, &[], name);
    }
    let quota = format!("{}B", fs::metadata(scene.at("a.png")).unwrap().len() * 5 / 2);
    let library = scene.home().join("library/ben");
    // All four are fetched at once. After a restart, the stored files count.
    for _ in 0..2 {
        let ben = Peer::spawn(&scene, "ben", &["--keep-for", "anna", "--quota", &quota]);
        for _ in 0..2 {
            assert!(ben.wait_for("abandoned")["reason"].as_str().unwrap().contains("quota"));
        }
        until_listed(&scene, &json!([["ben", "quota", 2]]));
        until("only two files are stored", || scene.names(&library).len() == 1 + 2);
    }
    let _ben = Peer::spawn(&scene, "ben", &["--keep-for", "anna"]);
    until_listed(&scene, &json!([]));
}

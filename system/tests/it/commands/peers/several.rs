//! Several images in one command.

use std::fs;

use serde_json::Value;

use super::{Peer, seal};
use crate::commands::scene::Scene;

#[test]
fn an_image_that_cannot_be_fetched_does_not_hold_up_the_others() {
    let scene = Scene::new();
    let _anna = Peer::start(&scene, "anna", &[]);
    let [first, second] = ["a.png", "b.png"].map(|name| seal(&scene, &["ben=1"], name));
    let ended = scene.run(["fetch", &first, "no such title", &second, "--user", "ben", "--json"]);
    assert_eq!(ended.code, Some(1), "{ended:?}");
    let printed = "error: no such title: you have no image of this title\nerror: 1 of 3 failed\n";
    assert_eq!(ended.err, printed);
    let lines: Vec<Value> = ended.out.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    // All lines before are about its progress.
    assert!(lines.iter().all(|line| line["image"].is_string()), "{lines:?}");
    let fetched: Vec<_> = lines.iter().filter(|line| line["file"].is_string()).collect();
    let images: Vec<_> = fetched.iter().map(|line| line["image"].as_str().unwrap()).collect();
    assert_eq!(images, [first.as_str(), second.as_str()]);
    for line in fetched {
        let file = fs::metadata(scene.at(line["file"].as_str().unwrap())).unwrap();
        assert_eq!(line["bytes"], file.len());
    }
    let named = ["fetch", &first, &second, "-o", "s.png", "--user", "ben"];
    scene.refused(named, "--output is for a single image, and there are 2");
}

#[test]
fn what_is_here_is_neither_fetched_again_nor_overwritten() {
    let scene = Scene::new();
    let ((anna, _), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    let image = seal(&scene, &["ben=1"], "s.png");
    let arrived = ben.wait_for("arrived");
    let file = arrived["file"].as_str().unwrap();
    fs::write(scene.at("taken.png"), "mine").unwrap();
    let fetch = ["fetch", &image, "--user", "ben"];
    let printed = "taken.png: there is a file of that name already";
    scene.refused([&fetch[..], &["-o", "taken.png"]].concat(), printed);
    assert_eq!(fs::read(scene.at("taken.png")).unwrap(), b"mine");
    // Nobody else has to be online.
    anna.kill();
    assert_eq!(scene.done(fetch), format!("{file} is here already\n"));
}

#[test]
fn an_image_that_cannot_be_sent_does_not_hold_up_the_others() {
    let scene = Scene::new();
    let (_ben, _) = Peer::start(&scene, "ben", &[]);
    fs::copy(scene.at("photo.png"), scene.at("lake.png")).unwrap();
    let ended =
        scene.run(["send", "photo.png", "missing.png", "lake.png", "--to", "ben=1", "--user", "anna"]);
    assert_eq!(ended.code, Some(1), "{ended:?}");
    assert!(ended.err.starts_with("error: missing.png: there is no such sealed file"), "{ended:?}");
    assert!(ended.err.ends_with("error: 1 of 3 failed\n"), "{ended:?}");
    for photo in ["photo.png", "lake.png"] {
        assert!(ended.out.contains(&format!("{photo}: ben has it\n")), "{ended:?}");
    }
    assert_eq!(scene.images("ben"), [Some(1), Some(1)]);
}

#[test]
fn only_owners_send_their_images() {
    let scene = Scene::new();
    let image = seal(&scene, &["ben=1"], "s.png");
    let printed = format!("image {image} belongs to anna, and only anna can send it");
    for named in ["s.png", &image] {
        scene.refused(["send", named, "--user", "ben"], &printed);
    }
    // Nothing was put into his library.
    assert_eq!(scene.names(&scene.home().join("library/ben")), [".veil"]);
}

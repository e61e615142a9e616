//! Photos from a watched folder: each one becomes one image, whatever is killed.

use std::{fs, process::Stdio, thread, time::Duration};

use serde_json::Value;
use veil_crypto::seal::has_location;

use super::Peer;
use crate::commands::scene::{Scene, until};

const WATCH: [&str; 4] = ["--watch", "photos", "--watch-for", "ben=3"];

/// A photo that differs from those with another number.
fn photo(number: u8) -> Vec<u8> {
    let mut file = std::io::Cursor::new(Vec::new());
    let picture = image::RgbImage::from_pixel(40, 30, image::Rgb([number, 90, 90]));
    picture.write_to(&mut file, image::ImageFormat::Png).unwrap();
    file.into_inner()
}

/// A scene with a folder that has a photo already.
fn scene() -> Scene {
    let scene = Scene::new();
    fs::create_dir(scene.at("photos")).unwrap();
    fs::write(scene.at("photos/old.png"), photo(0)).unwrap();
    scene
}

/// Waits until such an event is about this file.
fn wait_for(peer: &Peer, kind: &str, name: &str) -> Value {
    loop {
        let event = peer.wait_for(kind);
        if event["file"].as_str().unwrap().ends_with(&format!("/photos/{name}")) {
            return event;
        }
    }
}

#[test]
fn new_photos_go_to_the_viewers_once_and_others_are_left() {
    let scene = scene();
    let (ben, _) = Peer::start(&scene, "ben", &[]);
    let anna = Peer::spawn(&scene, "anna", &WATCH);
    assert_eq!(anna.wait_for("watching")["before"], 1);
    // The rest of the file comes later.
    let lake = photo(1);
    fs::write(scene.at("photos/lake.png"), &lake[..lake.len() / 2]).unwrap();
    let reason = &wait_for(&anna, "left_out", "lake.png")["reason"];
    assert!(reason.as_str().unwrap().starts_with("it is cut off"), "{reason}");
    fs::write(scene.at("photos/lake.png"), &lake).unwrap();
    let sealed = wait_for(&anna, "sealed", "lake.png");
    assert_eq!(ben.wait_for("arrived")["image"], sealed["image"]);
    scene.done(["view", "lake.png", "--user", "ben", "-o", "opened.png"]);
    assert_eq!(fs::read(scene.at("opened.png")).unwrap(), lake);
    // These are no new photos: a copy, another name, a file that has changed.
    fs::write(scene.at("photos/copy.png"), &lake).unwrap();
    fs::rename(scene.at("photos/old.png"), scene.at("photos/older.png")).unwrap();
    fs::write(scene.at("photos/lake.png"), photo(2)).unwrap();
    fs::write(scene.at("photos/notes.txt"), "no photo").unwrap();
    wait_for(&anna, "left_out", "lake.png");
    wait_for(&anna, "left_out", "notes.txt");
    anna.kill();
    // This one comes while no peer runs.
    fs::write(scene.at("photos/zoo.png"), photo(3)).unwrap();
    let anna = Peer::spawn(&scene, "anna", &[&WATCH[..], &["--watch-thumbnail"]].concat());
    wait_for(&anna, "sealed", "zoo.png");
    let thumbnails = |user: &str| -> Vec<bool> {
        let images = scene.done(["gallery", "anna", "--user", user, "--json"]);
        let images: Vec<Value> = serde_json::from_str(&images).unwrap();
        images.iter().map(|image| image["thumbnail"].is_string()).collect()
    };
    // Their owner sees all.
    assert_eq!(thumbnails("anna"), [true, true]);
    until("viewers see those that the rule shows them", || thumbnails("ben") == [false, true]);
    assert_eq!(scene.images("ben"), [Some(2), Some(3)]);
    let names = ["copy.png", "lake.png", "notes.txt", "older.png", "zoo.png"];
    assert_eq!(scene.names(&scene.at("photos")), names);
    assert_eq!(fs::read(scene.at("photos/zoo.png")).unwrap(), photo(3));
}

#[test]
fn a_photo_that_was_recorded_before_a_kill_and_not_saved_is_no_second_image() {
    let scene = scene();
    let anna = Peer::spawn(&scene, "anna", &WATCH);
    anna.wait_for("watching");
    // The sealed file cannot be written.
    let library = scene.home().join("library/anna");
    let away = library.with_extension("away");
    fs::rename(&library, &away).unwrap();
    fs::write(scene.at("photos/lake.png"), photo(1)).unwrap();
    anna.wait_for("sealing_fails");
    let recorded = scene.images("ben");
    anna.kill();
    fs::rename(&away, &library).unwrap();
    let anna = Peer::spawn(&scene, "anna", &WATCH);
    let sealed = wait_for(&anna, "sealed", "lake.png");
    assert_eq!((recorded, scene.images("ben")), (vec![Some(3)], vec![Some(3)]));
    let fetch = ["fetch", sealed["image"].as_str().unwrap(), "--user", "ben", "-o", "s.png"];
    until("the peer is online", || scene.run(fetch).code == Some(0));
    scene.done(["view", "s.png", "--user", "ben", "-o", "opened.png"]);
    assert_eq!(fs::read(scene.at("opened.png")).unwrap(), photo(1));
}

#[test]
fn a_peer_that_is_killed_at_any_moment_seals_each_photo_once() {
    let scene = scene();
    let anna = Peer::spawn(&scene, "anna", &WATCH);
    anna.wait_for("watching");
    anna.kill();
    let rounds = 8;
    for round in 1..=rounds {
        fs::write(scene.at(format!("photos/{round}.png")), photo(round)).unwrap();
        let mut peer = scene.veil(["peer", "--user", "anna"].iter().chain(&WATCH));
        let mut peer = peer.stdout(Stdio::null()).spawn().unwrap();
        // A file is sealed when it has not changed for a second.
        thread::sleep(Duration::from_millis(1_000 + 60 * u64::from(round)));
        peer.kill().unwrap();
        peer.wait().unwrap();
    }
    let anna = Peer::spawn(&scene, "anna", &WATCH);
    fs::write(scene.at("photos/last.png"), photo(100)).unwrap();
    wait_for(&anna, "sealed", "last.png");
    // All others are sealed by now, as they came before.
    assert_eq!(scene.images("ben"), vec![Some(3); usize::from(rounds) + 1]);
    until("all files are in the library", || {
        let library = scene.done(["library", "--user", "anna", "--json"]);
        let library: Value = serde_json::from_str(&library).unwrap();
        library["images"].as_array().unwrap().len() == usize::from(rounds) + 1
    });
}

#[test]
fn a_new_photo_under_an_old_name_is_sealed_or_named() {
    let scene = scene();
    let anna = Peer::spawn(&scene, "anna", &WATCH);
    anna.wait_for("watching");
    // It may have been edited.
    fs::write(scene.at("photos/old.png"), photo(1)).unwrap();
    wait_for(&anna, "left_out", "old.png");
    // It was taken in 2099.
    let exif =
        b"MM\0*\0\0\0\x08\0\x01\x87\x69\0\x04\0\0\0\x01\0\0\0\x16\0\x01\x90\x03\0\x02\0\0\0\x14\0\0\0\x24";
    fs::write(scene.at("photos/old.png"), [&photo(2)[..], exif, b"2099:01:01 00:00:00\0"].concat()).unwrap();
    wait_for(&anna, "sealed", "old.png");
    // The folder is emptied. By the time that two later photos are sealed, the name has been free for a second.
    fs::remove_file(scene.at("photos/old.png")).unwrap();
    for (number, name) in [(3, "a.png"), (4, "b.png"), (5, "old.png")] {
        fs::write(scene.at("photos").join(name), photo(number)).unwrap();
        wait_for(&anna, "sealed", name);
    }
}

#[test]
fn the_old_photos_of_a_drive_that_is_mounted_later_are_left() {
    let scene = scene();
    fs::rename(scene.at("photos"), scene.at("drive")).unwrap();
    fs::create_dir(scene.at("photos")).unwrap();
    let anna = Peer::spawn(&scene, "anna", &WATCH);
    assert_eq!(anna.wait_for("watching")["before"], 0);
    fs::write(scene.at("drive/new.png"), photo(1)).unwrap();
    anna.kill();
    fs::rename(scene.at("drive"), scene.at("photos")).unwrap();
    let anna = Peer::spawn(&scene, "anna", &WATCH);
    wait_for(&anna, "sealed", "new.png");
    fs::write(scene.at("photos/zoo.png"), photo(2)).unwrap();
    wait_for(&anna, "sealed", "zoo.png");
    assert_eq!(scene.images("ben").len(), 2);
}

#[test]
fn watched_and_sent_photos_lose_their_location_unless_it_is_to_be_kept() {
    let scene = scene();
    let (ben, _) = Peer::start(&scene, "ben", &[]);
    let arrives_with_location = || {
        let image = ben.wait_for("arrived")["image"].take();
        scene.done(["view", image.as_str().unwrap(), "--user", "ben", "-o", "opened", "--force"]);
        has_location(&fs::read(scene.at("opened")).unwrap())
    };
    let write = |name: &str, number| {
        fs::write(scene.at(name), [&photo(number)[..], b"exif:GPSLatitude='52,30.9N'"].concat()).unwrap();
    };
    for (number, watch, send) in
        [(1, None, None), (3, Some("--watch-keep-location"), Some("--keep-location"))]
    {
        let anna = Peer::spawn(&scene, "anna", &Vec::from_iter(WATCH.into_iter().chain(watch)));
        anna.wait_for("watching");
        write(&format!("photos/{number}.png"), number);
        assert_eq!(arrives_with_location(), watch.is_some());
        let sent = format!("{number}.png");
        write(&sent, number + 1);
        scene.done(["send", &sent, "--to", "ben=1", "--user", "anna"].into_iter().chain(send));
        assert_eq!(arrives_with_location(), send.is_some());
    }
}

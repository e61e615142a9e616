//! Both sides of a transfer are killed at random moments.

use std::fs;

use super::{Peer, SlowLink, noise, seal};
use crate::commands::scene::{Scene, until};

/// Selects the moments.
const SEED: u64 = 18;
/// How often each side is killed.
const KILLS: u64 = 5;
/// The link carries at most so many bytes at a time.
const STEP: u64 = 16 << 10;

/// The next number of a sequence that follows from the seed, less than `limit`.
fn random(count: &mut u64, limit: u64) -> u64 {
    *count += 1;
    let hash = blake3::hash(&[SEED.to_be_bytes(), count.to_be_bytes()].concat());
    u64::from_be_bytes(*hash.as_bytes().first_chunk().unwrap()) % limit
}

#[test]
fn a_file_arrives_complete_whoever_is_killed_whenever() {
    let scene = Scene::new();
    noise(&scene, 640, 480);
    let link = SlowLink::new();
    let start_anna = || {
        let (anna, online) = Peer::start(&scene, "anna", &["--address", &link.address()]);
        link.forward_to(online["listening"].as_str().unwrap());
        anna
    };
    let (mut anna, (mut ben, online)) = (start_anna(), Peer::unreachable(&scene, "ben", &[]));
    let image = seal(&scene, &["ben=1"], "s.png");
    let sealed = fs::metadata(scene.at("s.png")).unwrap().len();
    // It cannot arrive before the last kill.
    assert!(2 * KILLS * (2 * STEP + sealed / (3 * KILLS)) < sealed, "{sealed} bytes are too few");
    let mut count = 0;
    for kill in 0..2 * KILLS {
        let portion = 2 * STEP + random(&mut count, sealed / (3 * KILLS));
        let moment = link.passed() + random(&mut count, portion - STEP);
        link.let_through(portion);
        until("some more has passed", || link.passed() > moment);
        if kill % 2 == 0 {
            anna.kill();
            anna = start_anna();
        } else {
            ben.kill();
            ben = Peer::unreachable(&scene, "ben", &[]).0;
        }
    }
    link.let_through(u64::MAX);
    assert_eq!(ben.wait_for("arrived")["image"], *image);
    let library = std::path::Path::new(online["library"].as_str().unwrap());
    let names = scene.names(library);
    assert!(
        matches!(&names[..], [hidden, file] if hidden == ".veil" && file.ends_with(&format!("{image}.png"))),
        "{names:?}"
    );
    scene.done(["view", &image, "--user", "ben", "-o", "opened.png"]);
    assert_eq!(fs::read(scene.at("opened.png")).unwrap(), fs::read(scene.at("photo.png")).unwrap());
}

#[test]
fn what_was_begun_is_completed_although_the_image_has_another_title() {
    let scene = Scene::new();
    noise(&scene, 320, 240);
    let link = SlowLink::new();
    let (_anna, online) = Peer::start(&scene, "anna", &["--address", &link.address()]);
    link.forward_to(online["listening"].as_str().unwrap());
    let (ben, online) = Peer::unreachable(&scene, "ben", &[]);
    link.let_through(64 << 10);
    let image = seal(&scene, &["ben=1"], "s.png");
    until("the transfer has begun", || link.passed() > 32 << 10);
    ben.kill();
    scene.done(["describe", &image, "--title", "sea", "--user", "anna"]);
    let (ben, _) = Peer::unreachable(&scene, "ben", &[]);
    link.let_through(u64::MAX);
    assert_eq!(ben.wait_for("arrived")["title"], "sea");
    let library = std::path::Path::new(online["library"].as_str().unwrap());
    assert_eq!(scene.names(library), [".veil".to_owned(), format!("photo png {image}.png")]);
}

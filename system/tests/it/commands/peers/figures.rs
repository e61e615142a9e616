//! Prints how long a photo takes from its owner's command to a viewer's library.
//!
//!     cargo test --release -p veil --test it -- --ignored --nocapture from_seal

use std::{
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use super::{Peer, noise, seal};
use crate::commands::scene::{Scene, TIMEOUT};

/// How many photos are sealed and measured.
const IMAGES: usize = if cfg!(debug_assertions) { 5 } else { 200 };
/// How many others seal photos all the time, in the second half.
const OTHERS: usize = 2;

/// Seals photos for ben, and returns how long each took until his peer had it.
fn measure(scene: &Scene, ben: &Peer) -> Vec<Duration> {
    let one = |number: usize| {
        let began = Instant::now();
        let image = seal(scene, &["ben=1"], &format!("{number}.png"));
        loop {
            let event = ben.events.recv_timeout(TIMEOUT).unwrap();
            if event["event"] == "arrived" && event["image"] == *image {
                return began.elapsed();
            }
        }
    };
    let mut times: Vec<_> = (0..IMAGES).map(one).collect();
    times.sort();
    (0..IMAGES).for_each(|number| std::fs::remove_file(scene.at(format!("{number}.png"))).unwrap());
    times
}

#[test]
#[ignore = "prints figures"]
fn from_seal_to_the_viewers_library() {
    let scene = Scene::with_three_nodes();
    // The sealed file has about 1.4 MB.
    noise(&scene, 500, 400);
    for number in 0..OTHERS {
        scene.done(["register", &format!("other-{number}"), "--no-password"]);
    }
    let ((_anna, _), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    let print = |load: &str, times: &[Duration]| {
        let at = |percent: usize| times[IMAGES * percent / 100].as_millis();
        println!("{load}: p50 {} ms, p99 {} ms", at(50), at(99));
    };
    print("alone", &measure(&scene, &ben));
    let stop = AtomicBool::new(false);
    thread::scope(|scope| {
        for number in 0..OTHERS {
            let (scene, stop) = (&scene, &stop);
            scope.spawn(move || {
                let (user, output) = (format!("other-{number}"), format!("other-{number}.png"));
                while !stop.load(Ordering::Relaxed) {
                    scene.done(["seal", "photo.png", "--user", &user, "-o", &output, "--force"]);
                }
            });
        }
        let times = measure(&scene, &ben);
        stop.store(true, Ordering::Relaxed);
        print(&format!("while {OTHERS} others seal photos"), &times);
    });
}

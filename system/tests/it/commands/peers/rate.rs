//! A peer that sends slowly, and what the other side tells meanwhile.

use super::{Peer, noise, seal};
use crate::commands::scene::{Scene, TIMEOUT};

/// Bytes per second.
const RATE: u64 = 200_000;

#[test]
fn a_peer_sends_no_faster_than_it_may_and_the_other_one_tells_its_progress() {
    let scene = Scene::new();
    // Several times as much as is sent in a second.
    noise(&scene, 500, 400);
    let (_anna, _) = Peer::start(&scene, "anna", &["--limit", "200kB/s"]);
    let (ben, _) = Peer::start(&scene, "ben", &[]);
    let image = seal(&scene, &["ben=1"], "s.png");
    let mut progress = Vec::new();
    let arrived = loop {
        let event = ben.events.recv_timeout(TIMEOUT).unwrap();
        match event["event"].as_str().unwrap() {
            "progress" => progress.push(event),
            "arrived" => break event,
            _ => {}
        }
    };
    let [took_ms, bytes] = ["took_ms", "bytes"].map(|name| arrived[name].as_u64().unwrap());
    println!("{bytes} bytes in {took_ms} ms, told {} times", progress.len());
    // A little may be sent at once in the beginning.
    assert!(took_ms >= 900 * bytes / RATE, "{bytes} bytes in {took_ms} ms");
    assert!(!progress.is_empty() && progress.len() as u64 <= took_ms / 1_000, "{progress:?}");
    for event in progress {
        assert_eq!((&event["image"], &event["total"]), (&image.as_str().into(), &bytes.into()));
        assert!(event["verified"].as_u64().unwrap() < bytes, "{event}");
    }
}

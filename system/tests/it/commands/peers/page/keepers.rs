//! Keepers are chosen on the page, which claims only the copies that it has seen.

use std::fs;

use serde_json::json;

use super::{
    super::{
        Peer,
        albums::{done, on_laptop},
    },
    client::Page,
};
use crate::commands::scene::{Scene, until};

fn shows(page: &Page, place: &str, words: &str) {
    until(words, || page.get(place).text().contains(words));
}

#[test]
fn a_keeper_agrees_on_the_page_and_counts_only_for_what_was_seen_there() {
    let scene = Scene::new();
    let ((_anna, _), (ben, online)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    let (annas, bens) = (Page::open(&scene, "anna"), Page::open(&scene, "ben"));
    done(&scene, "seal photo.png -o a.png --album Trip --user anna");
    for whom in ["bne", "anna", "@nobody", ""] {
        assert_eq!(annas.post("keeper", &json!({ "whom": whom })).status, 422, "{whom}");
    }
    annas.post("keeper", &json!({ "whom": " Ben" })).json();
    shows(&bens, "people", "Asks you to keep their photos.");
    shows(&annas, "people", "Has 0 of your 1 photo.");
    shows(&annas, "mine", "No second copy seen");
    bens.post("keep-for", &json!({ "whom": "anna" })).json();
    shows(&annas, "mine", "Second copy with ben");
    shows(&bens, "people", "1 photo on this computer");

    ben.kill();
    done(&scene, "seal photo.png -o b.png --album Trip --user anna");
    shows(&annas, "people", "Had 1 of your 2 photos when last seen");
    let mine = annas.get("mine").text();
    assert!(
        mine.contains("Second copy of 1 of 2 with ben") && mine.matches("No copy seen").count() == 1,
        "{mine}"
    );
    // He need not agree again.
    let (ben, _) = Peer::start(&scene, "ben", &[]);
    shows(&annas, "mine", "Second copy with ben");
    for (remove, words) in [(true, "No second copy seen"), (false, "Second copy with ben")] {
        annas.post("keeper", &json!({ "whom": "ben", "remove": remove })).json();
        shows(&annas, "mine", words);
    }

    Page::open(&scene, "ben").post("keep-for", &json!({ "whom": "anna", "remove": true })).json();
    ben.kill();
    fs::remove_dir_all(online["library"].as_str().unwrap()).unwrap();
    let (_ben, _) = Peer::start(&scene, "ben", &[]);
    shows(&annas, "mine", "No second copy seen");
}

#[test]
fn another_device_counts_until_it_is_locked_out_and_a_viewer_does_not() {
    let scene = Scene::new();
    let ((anna, _), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    let annas = Page::open(&scene, "anna");
    annas.seal(&scene, "lake.png", 1);
    ben.wait_for("arrived");
    let code = done(&scene, "pair --user anna");
    assert!(on_laptop(&scene, &format!("join {}", code.trim())).output().unwrap().status.success());
    shows(&annas, "mine", "No second copy seen");
    let laptop = Peer::of(on_laptop(&scene, "peer --json"));
    shows(&annas, "mine", "Second copy with another device of yours");
    laptop.kill();
    anna.kill();
    done(&scene, "devices lock-out --others --user anna");
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    shows(&Page::open(&scene, "anna"), "mine", "No second copy seen");
}

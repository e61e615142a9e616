//! A library that is lost comes back from the peers of others.

use std::{fs, path::Path};

use super::{Peer, seal};
use crate::commands::scene::{Scene, until};

#[test]
fn a_lost_library_is_fetched_from_those_who_have_the_images() {
    let scene = Scene::new();
    let ((anna, online), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    let own = seal(&scene, &["ben=1"], "s.png");
    let only_hers = seal(&scene, &[], "t.png");
    scene.done(["seal", "photo.png", "--user", "ben", "--for", "anna=1", "-o", "bens.png"]);
    ben.wait_for("arrived");
    let bens = anna.wait_for("arrived")["image"].as_str().unwrap().to_owned();
    until("ben offers anna's image", || {
        scene.done(["online", "ben", "--user", "anna", "--json"]).contains(&own)
    });
    anna.kill();
    let library = Path::new(online["library"].as_str().unwrap());
    fs::remove_dir_all(library).unwrap();

    let restored = scene.run(["restore", "--user", "anna"]);
    assert_eq!(restored.code, Some(1), "{restored:?}");
    let lists = |outcome: &str, image: &str| restored.out.contains(&format!("{outcome:8}  {image}"));
    assert!(lists("fetched", &own) && lists("fetched", &bens), "{restored:?}");
    // Nobody else has this one.
    assert!(lists("missing", &only_hers), "{restored:?}");
    assert!(restored.err.contains("1 of the missing images could not be fetched"), "{restored:?}");
    for (image, output) in [(&own, "own.png"), (&bens, "bens.opened.png")] {
        scene.done(["view", image, "--user", "anna", "-o", output]);
        assert_eq!(fs::read(scene.at(output)).unwrap(), fs::read(scene.at("photo.png")).unwrap());
    }
    // What is there is not fetched again, and her peer serves it.
    let again = scene.run(["restore", "--user", "anna"]);
    assert!(!again.out.contains("fetched") && again.out.contains(&own), "{again:?}");
    ben.kill();
    let (_anna, online) = Peer::start(&scene, "anna", &[]);
    assert_eq!(online["images"], 2);
    scene.done(["fetch", &own, "--user", "ben", "-o", "again.png"]);
}

#[test]
fn a_damaged_file_is_set_aside_and_fetched_again() {
    let scene = Scene::new();
    let ((anna, online), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    let image = seal(&scene, &["ben=1"], "s.png");
    ben.wait_for("arrived");
    until("ben offers anna's image", || {
        scene.done(["online", "ben", "--user", "anna", "--json"]).contains(&image)
    });
    anna.kill();
    let library = Path::new(online["library"].as_str().unwrap());
    let file = library.join(scene.names(library).iter().find(|name| name.contains(&image)).unwrap());
    let damages: [fn(&mut Vec<u8>, usize); 2] = [|bytes, at| bytes[at] ^= 1, Vec::truncate];
    for damage in damages {
        let mut bytes = fs::read(&file).unwrap();
        let middle = bytes.len() / 2;
        damage(&mut bytes, middle);
        fs::write(&file, &bytes).unwrap();

        let printed = scene.done(["restore", "--user", "anna"]);
        assert!(
            printed.contains(&format!("damaged   {image}"))
                && printed.contains(&format!("fetched   {image}")),
            "{printed}"
        );
        assert_eq!(fs::read(file.with_added_extension("damaged")).unwrap(), bytes);
        scene.done(["view", &image, "--user", "anna", "-o", "seen.png", "--force"]);
        assert_eq!(fs::read(scene.at("seen.png")).unwrap(), fs::read(scene.at("photo.png")).unwrap());
    }
}

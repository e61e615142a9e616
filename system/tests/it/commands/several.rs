//! Commands that take several photos.

use std::fs;

use serde_json::Value;

use crate::commands::scene::Scene;

#[test]
fn a_photo_that_cannot_be_sealed_does_not_hold_up_the_others() {
    let scene = Scene::new();
    fs::copy(scene.at("photo.png"), scene.at("lake.png")).unwrap();
    fs::write(scene.at("text.png"), "no photo").unwrap();
    let photos = ["photo.png", "text.png", "missing.png", "lake.png"];
    let seal = ["seal", "--user", "anna", "--for", "ben=1", "--json"];
    let ended = scene.run([&seal[..], &photos].concat());
    assert_eq!(ended.code, Some(1), "{ended:?}");
    let printed: Vec<Value> = ended.out.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let files: Vec<_> = printed.iter().map(|line| line["file"].as_str().unwrap()).collect();
    assert_eq!(files, ["photo.sealed.png", "lake.sealed.png"]);
    let told: Vec<_> = ended.err.lines().collect();
    assert!(told[0].starts_with("error: text.png: "), "{told:?}");
    assert_eq!(told[1..], ["error: missing.png: no such file or folder", "error: 2 of 4 failed"]);
    assert_eq!(scene.images("ben"), [Some(1), Some(1)]);
    // Nothing is sealed if an option fits only one photo.
    let named = ["seal", "photo.png", "lake.png", "-o", "s.png", "--user", "anna"];
    scene.refused(named, "--output is for a single photo, and there are 2");
    assert_eq!(scene.images("anna").len(), 2);
}

#[test]
fn an_original_is_kept_in_the_library_by_choice() {
    let scene = Scene::new();
    // As after the first run of a peer.
    let hidden = scene.home().join("library/anna/.veil");
    fs::create_dir_all(&hidden).unwrap();
    fs::write(hidden.join("lock"), "").unwrap();
    let seal = |more: &[&str]| scene.done([&["seal", "photo.png", "--user", "anna"], more].concat());
    seal(&["--title", "kept", "--keep-original", "-o", "a.png"]);
    seal(&["--title", "not kept", "-o", "b.png"]);
    let printed: Value = serde_json::from_str(&scene.done(["library", "--user", "anna", "--json"])).unwrap();
    let images = printed["images"].as_array().unwrap();
    assert_eq!(images.len(), 2, "{printed}");
    for image in images {
        match (image["title"].as_str().unwrap(), image["original"].as_str()) {
            ("kept", Some(original)) => {
                assert_eq!(fs::read(original).unwrap(), fs::read(scene.at("photo.png")).unwrap());
            }
            ("not kept", None) => {}
            other => panic!("{other:?}"),
        }
    }
    // Whoever believes that it is kept may delete the photo.
    let originals = hidden.with_file_name("originals");
    fs::remove_dir_all(&originals).unwrap();
    fs::write(originals, "in the way").unwrap();
    let keep = ["seal", "photo.png", "--user", "anna", "--keep-original", "-o", "c.png"];
    scene.refused(keep, "photo.png: the original is not in the library: ");
    assert!(scene.at("c.png").exists());
}

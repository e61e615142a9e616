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
    assert!(scene.names(&scene.home().join("library/ben/.veil/deleted")).is_empty());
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

#[test]
fn a_deleted_photo_is_restored_on_the_page_until_its_keeper_erases_it_or_the_time_is_over() {
    let scene = Scene::new();
    scene.done(["keepers", "add", "ben", "--user", "anna"]);
    let ((anna, _), _ben) =
        (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &["--keep-for", "anna"]));
    let images = ["1.png", "2.png", "3.png"].map(|file| seal(&scene, &["ben=1"], file));
    until("all are verified", || {
        scene.done(["keepers", "status", "--user", "anna"]).contains("3 of 3 images, verified")
    });
    assert!(scene.run(["delete", "1.png", "2.png", "3.png", "--user", "anna"]).err.contains("30 days"));
    scene.done(["delete", "--empty-trash", "--force", "--user", "anna"]);
    let offered = |user| scene.done(["undelete", "--user", user]).matches("with ben until").count();
    until("all are offered", || offered("anna") == 3);
    assert_eq!(offered("ben"), 0);

    let page = Page::open(&scene, "anna");
    assert!(
        page.get("mine").text().contains("Recently deleted")
            && page.get("deleted").text().contains(&images[0])
    );
    page.post("undelete", &serde_json::json!({ "images": [images[0]] }));
    assert_eq!(anna.wait_for("arrived")["image"], *images[0]);
    scene.done(["view", &images[0], "--user", "anna", "-o", "opened.png"]);
    assert_eq!(fs::read(scene.at("opened.png")).unwrap(), fs::read(scene.at("photo.png")).unwrap());
    scene.refused(["view", "1.png", "--user", "ben"], "no grant");
    fs::create_dir(scene.at("again")).unwrap();
    fs::copy(scene.at("photo.png"), scene.at("again/photo.png")).unwrap();
    let again = scene.run(["seal", "again", "--for", "ben=1", "--user", "anna"]);
    assert!(again.err.contains("ben gets no new views"), "{again:?}");

    let trash = scene.home().join("library/ben/.veil/deleted");
    let name = scene.names(&trash).remove(0);
    fs::rename(trash.join(&name), trash.join(format!("1 {}", name.split_once(' ').unwrap().1))).unwrap();
    until("the old one is erased", || offered("anna") == 1);
    assert!(scene.done(["keepers", "erase", "anna", "--user", "ben", "--force"]).ends_with("erased: 1\n"));
    until("none is offered", || offered("anna") == 0);
    assert_eq!(
        (scene.names(&trash).len(), scene.names(&trash.with_file_name("records"))),
        (0, vec![images[0].clone()])
    );

    // Requests are answered in the order of their images.
    scene.done(["rules", "--for", "ben=1", "--user", "anna"]);
    let later = seal(&scene, &[], "4.png");
    for image in [&images[0], &later] {
        scene.done(["request", "anna", image, "--views", "1", "--user", "ben"]);
    }
    assert_eq!(anna.wait_for("answered")["image"], *later);
}

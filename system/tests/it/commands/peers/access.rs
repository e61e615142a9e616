//! Who can open a photo is what its owner was told, on any device.

use std::fs;

use image::ImageFormat;
use serde_json::json;

use super::{
    Peer,
    albums::{done, json_of, on_laptop},
};
use crate::commands::{
    photos::{located_photo, photo},
    scene::{Ended, Scene},
};

fn fill(scene: &Scene, folder: &str) {
    fs::create_dir_all(scene.at(folder)).unwrap();
    fs::write(scene.at(folder).join("a.jpg"), photo(2, ImageFormat::Jpeg)).unwrap();
    fs::write(scene.at(folder).join("b.jpg"), located_photo()).unwrap();
}

/// Anna's album "Trip" has two photos for Ben, who is in her group "family".
pub(super) fn trip() -> Scene {
    let scene = Scene::new();
    fill(&scene, "trip");
    for line in [
        "group create family --user anna",
        "group ask family --user ben",
        "group accept family ben --user anna",
        "seal trip --album Trip --for ben=2 --user anna",
    ] {
        done(&scene, line);
    }
    scene
}

#[test]
fn every_confirmation_names_the_access_that_remains() {
    let scene = trip();
    let tells = |line: &str, end: &str| {
        let told = done(&scene, &format!("{line} --user anna"));
        assert!(told.trim_end().ends_with(end), "{line}: {told}");
    };
    tells("album grant Trip @family 9", "ben can also open 2 photos with their own views");
    tells("grant a.jpg ben 1", "ben can also open 1 photo through group family");
    tells("group remove family ben", "ben can still open 2 photos with their own views");
    done(&scene, "group ask family --user ben");
    tells("group accept family ben", "ben can now open 2 photos through group family");
    tells("revoke a.jpg ben", "left; future members can still open 1 photo through group family");
    tells(
        "album grant Trip @family 8",
        "the views of @family are not for ben, whom you have revoked or blocked",
    );
    tells(
        "album revoke Trip ben",
        "taken back from ben; future members can still open 2 photos through group family",
    );
    done(&scene, "album grant Trip ben 1 --user anna");
    done(&scene, "album request anna Trip --views 1 --user ben");
    tells("album refuse Trip ben", "ben can still open 2 photos through group family");
    tells("block ben", "ben is blocked");
    tells("unblock ben", "ben can now open 2 photos through group family");
    tells("group leave family", "ben can still open 2 photos through group family");
    tells("album add Private b.jpg", "ben can still open 1 photo through group family");
    tells("describe b.jpg --title b.jpg", "ben can still open 1 photo through group family");
    for (line, open_to) in [
        ("album add Private b.jpg", json!(["ben"])),
        ("revoke a.jpg ben", json!([])),
        ("album revoke Private @family", json!(["ben"])),
    ] {
        assert_eq!(json_of(&scene, &format!("{line} --user anna"))["still_open_to"], open_to, "{line}");
    }
    tells("album revoke Trip", "is taken back from everybody");
    assert_eq!(json_of(&scene, "album revoke Private --user anna")["still_open_to"], json!([]));
    scene.refused("view trip/a.sealed.png --user ben".split(' '), "the owner has revoked ben's views");
}

#[test]
fn an_album_and_its_request_survive_a_new_name_and_the_first_photo() {
    let scene = trip();
    let id = json_of(&scene, "album show Trip --user anna")["id"].take();
    done(&scene, "album request anna Trip --views 5 --user ben");
    done(&scene, "withdraw trip/a.sealed.png --user anna");
    done(&scene, "album rename Trip Alps --user anna");
    assert!(id.is_string() && json_of(&scene, "album show Alps --user anna")["id"] == id);
    done(&scene, "album approve Alps ben --user anna");
    assert_eq!(scene.images("ben"), [Some(5)]);
    done(&scene, "album revoke Alps --user anna");
    done(&scene, "album rename Alps Secret --user anna");
    for line in ["list", "inbox", "album list", "describe b.jpg"] {
        let shown = done(&scene, &format!("{line} --user ben"));
        assert!(shown.contains("Alps") && !shown.contains("Secret"), "{line}: {shown}");
    }
}

#[test]
fn another_device_makes_no_second_image_and_gives_nothing_back() {
    let scene = trip();
    done(&scene, "view trip/b.sealed.png --user ben");
    done(&scene, "revoke b.jpg ben --user anna");
    scene.done(["describe", "b.jpg", "--title", "Trip › Lake", "--user", "anna"]);
    let laptop = |line: &str| {
        let ended = Ended::of(on_laptop(&scene, line).output().unwrap());
        assert_eq!(ended.code, Some(0), "{line}: {ended:?}");
        ended
    };
    let (desk, _) = Peer::start(&scene, "anna", &[]);
    laptop(&format!("join {}", done(&scene, "pair --user anna").trim()));
    desk.kill();
    fill(&scene, "copy");
    let told = laptop("seal copy --album Trip --for ben=2").err;
    assert!(
        told.contains("0 sealed, 2 sealed before") && told.contains("b.jpg: ben gets no new views"),
        "{told}"
    );
    done(&scene, "view copy/a.sealed.png --user ben");
    assert_eq!(scene.images("ben"), [Some(1), Some(0)]);
    done(&scene, "album request anna Trip --views 3 --user ben");
    assert!(laptop("album approve Trip ben").out.contains("except for 1 photo that you took back"));

    fs::create_dir(scene.at("watched")).unwrap();
    let watching = Peer::of(on_laptop(&scene, "peer --json --watch watched --watch-for ben=2"));
    watching.wait_for("watching");
    fill(&scene, "watched");
    (0..2).for_each(|_| drop(watching.wait_for("sealed")));
    assert_eq!(scene.images("anna").len(), 2);

    // Without its metadata it is another image, but the same photo.
    fill(&scene, "clean");
    fs::remove_file(scene.at("clean/a.jpg")).unwrap();
    assert!(laptop("seal clean --strip-metadata --for ben=2").err.contains("1 sealed"));
    assert_eq!(scene.images("ben"), [Some(3), Some(0)]);
}

#[test]
fn neither_a_duplicate_nor_a_group_undoes_a_revocation_in_silence() {
    let scene = trip();
    done(&scene, "seal trip/a.jpg -o twice.png --for ben=1 --user anna");
    let told = done(&scene, "album revoke Trip ben --user anna");
    assert!(told.contains("ben can still open 1 duplicate"), "{told}");
    done(&scene, "seal trip --album Trip --for-group family=5 --user anna");
    // There is no delivery to wait for.
    done(&scene, "send trip --to ben=5 --user anna");
    assert_eq!(scene.images("ben"), [Some(0), Some(0), Some(1)]);
}

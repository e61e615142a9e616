//! The page and the command line take the same files, and give them the same titles.

use std::fs;

use fantoccini::{Client, Locator};
use serde_json::Value;
use test_support::browser::{Driver, text, until_true};

use super::{
    super::Peer,
    in_a_browser::{click, fill, go, open},
};
use crate::commands::scene::Scene;

const FILES: [&str; 10] = [
    "lake.png",
    "more/hut.png",
    "PXL_20261224_231502123.png",
    "$RECYCLE.BIN/S-1/deleted.png",
    "#recycle/deleted.png",
    "@eaDir/lake.png/small.png",
    ".thumbnails/small.png",
    "of-carl.opened.png",
    "more/library/.veil/lock",
    "more/library/originals/private.png",
];

fn titles(scene: &Scene, user: &str) -> Vec<String> {
    let listed: Vec<Value> = serde_json::from_str(&scene.done(["list", "--json", "--user", user])).unwrap();
    let mut titles: Vec<_> =
        listed.iter().map(|line| line["title"].as_str().unwrap().trim().to_owned()).collect();
    titles.sort();
    titles
}

#[tokio::test]
async fn a_folder_gives_the_same_photos_and_titles_as_on_the_command_line() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    let folder = scene.at("2026-12-24 Trip");
    for (width, file) in (10..).zip(FILES) {
        let path = folder.join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        image::RgbImage::new(width, 10).save_with_format(path, image::ImageFormat::Png).unwrap();
    }
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    let annas = driver.browser(&[]).await;
    open(&annas, &scene, "anna").await;
    annas.find(Locator::Css("#folder")).await.unwrap().send_keys(folder.to_str().unwrap()).await.unwrap();
    click(&annas, "#seal button").await;
    text(&annas, "#said", |text| text.contains("photos added")).await;
    assert_eq!(titles(&scene, "anna"), ["Trip ›", "Trip › hut.png", "Trip › lake.png"]);
    annas.close().await.unwrap();

    // `*` names the recycle bins, too.
    let sealed =
        scene.bash("veil seal *Trip/* --album Trip --strip-metadata --keep-undated-names --user ben");
    assert!(sealed.status.success(), "{sealed:?}");
    assert_eq!(titles(&scene, "ben"), titles(&scene, "anna"));
}

/// Chooses a folder, and waits until the form has its files.
async fn choose(browser: &Client, scene: &Scene, folder: &str) {
    let input = browser.find(Locator::Css("#folder")).await.unwrap();
    input.send_keys(scene.at(folder).to_str().unwrap()).await.unwrap();
    until_true(browser, "return chosen.length > 0").await;
}

#[tokio::test]
async fn photos_that_lose_their_dated_names_keep_their_order() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    fs::create_dir(scene.at("trip")).unwrap();
    // Each would overtake the larger one before it.
    let sides = [900, 600, 300, 100, 40, 10];
    for (number, side) in sides.into_iter().enumerate() {
        super::super::noise(&scene, side, side);
        fs::rename(scene.at("photo.png"), scene.at(format!("trip/PXL_20260801_10{number}.png"))).unwrap();
    }
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    let annas = driver.browser(&[]).await;
    open(&annas, &scene, "anna").await;
    choose(&annas, &scene, "trip").await;
    // The first ones fail, and return to the form.
    fill(&annas, "#whom", "bne").await;
    click(&annas, "#seal button").await;
    text(&annas, "#seal .error", |text| text.contains("bne")).await;
    fill(&annas, "#whom", "").await;
    click(&annas, "#seal button").await;
    text(&annas, "#said", |text| text.contains("6 photos added")).await;
    annas.close().await.unwrap();
    scene.done("seal trip -o . --album trip --strip-metadata --user ben".split(' '));

    for user in ["anna", "ben"] {
        scene.done(["album", "view", "trip", "-o", user, "--user", user]);
        let names = scene.names(&scene.at(user));
        let widths = names.iter().map(|name| image::image_dimensions(scene.at(user).join(name)).unwrap().0);
        assert_eq!(widths.collect::<Vec<_>>(), sides, "{user}");
    }
}

#[tokio::test]
async fn another_folder_of_the_same_name_joins_no_album_unannounced() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    for (width, card) in (10..).zip(["one", "two", "three"]) {
        fs::create_dir_all(scene.at(card).join("DCIM")).unwrap();
        image::RgbImage::new(width, 10).save(scene.at(card).join("DCIM/1.png")).unwrap();
    }
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    let seal = |folder| scene.run(["seal", folder, "-o", ".", "--album", "DCIM", "--user", "anna"]).err;
    assert!(!seal("one").contains("already"));
    let annas = driver.browser(&[]).await;
    open(&annas, &scene, "anna").await;
    // This view shows no albums.
    go(&annas, "inbox", "Inbox").await;
    choose(&annas, &scene, "two/DCIM").await;
    text(&annas, "#album-note", |text| text.contains("type that name")).await;
    click(&annas, "#seal button").await;
    text(&annas, "#said", |text| text.contains("1 photo added")).await;

    image::RgbImage::new(20, 10).save(scene.at("two/DCIM/0.png")).unwrap();
    choose(&annas, &scene, "two/DCIM").await;
    text(&annas, "#album-note", |text| text.contains("These photos join it")).await;
    click(&annas, "#seal button").await;
    text(&annas, "#said", |text| text.contains("joined your existing album")).await;
    annas.close().await.unwrap();
    assert_eq!(titles(&scene, "anna"), ["DCIM (2) › 0.png", "DCIM (2) › 1.png", "DCIM › 1.png"]);
    assert!(seal("three").contains("the album \"DCIM\" already had 1 other photo"));
}

//! The page and the command line take the same files, and give them the same titles.

use std::fs;

use fantoccini::Locator;
use serde_json::Value;
use test_support::browser::{Driver, text};

use super::{
    super::Peer,
    in_a_browser::{click, open},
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

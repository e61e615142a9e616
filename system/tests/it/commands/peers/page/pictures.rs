//! Every view of a page fits its window. Here and in other tests, browsers are pictured for the documentation:
//! `PICTURES=docs/images` names the folder.

use std::{fs::File, path::Path};

use fantoccini::{Client, Locator};
use image::{
    Rgb, RgbImage,
    codecs::png::{CompressionType, FilterType, PngEncoder},
};
use serde_json::json;
use test_support::browser::Driver;

use super::{super::Peer, Page, in_a_browser::open};
use crate::commands::scene::{Scene, TIMEOUT};

/// Hands over whether all pictures could be loaded.
const LOADED: &str = "
    const [done] = arguments;
    const pictures = [...document.images].filter((picture) => picture.getAttribute('src'));
    Promise.all(pictures.map((picture) => picture.decode())).then(() => done(true), (error) => done(String(error)));
";

/// Saves what a browser shows, if that is wanted.
pub async fn picture(browser: &Client, name: &str) {
    let Some(folder) = std::env::var_os("PICTURES") else { return };
    // Tests run in the folder of their package.
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(folder).join(format!("{name}.png"));
    let shown = image::load_from_memory(&browser.screenshot().await.unwrap()).unwrap().to_rgb8();
    // Browsers are in a hurry. These files stay in the repository.
    let (best, adaptive) = (CompressionType::Best, FilterType::Adaptive);
    let encoder = PngEncoder::new_with_quality(File::create(file).unwrap(), best, adaptive);
    shown.write_with_encoder(encoder).unwrap();
}

/// A hill under the sun.
fn draw(scene: &Scene, name: &str, sky: [u8; 3], ground: [u8; 3]) {
    let picture = RgbImage::from_fn(800, 600, |x, y| {
        let (x, y) = (f64::from(x), f64::from(y));
        let is_sun = (x - 600.0).hypot(y - 150.0) < 70.0;
        Rgb(match y > 400.0 + 60.0 * (x / 130.0).sin() {
            true => ground,
            false if is_sun => [255, 236, 170],
            false => sky,
        })
    });
    picture.save(scene.at(name)).unwrap();
}

#[tokio::test]
async fn every_view_fits_its_window() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    let ((_anna, _), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    for (name, sky, ground, of, viewer) in [
        ("lake", [150, 200, 235], [40, 110, 150], "anna", "ben=3"),
        ("meadow", [190, 220, 240], [90, 150, 70], "anna", "ben=1"),
        ("evening", [235, 150, 110], [80, 60, 90], "ben", "anna=2"),
    ] {
        let (photo, sealed) = (format!("{name}.png"), format!("{name}.sealed.png"));
        draw(&scene, &photo, sky, ground);
        let seal =
            ["seal", &*photo, "--user", of, "--for", viewer, "--thumbnail", "--title", name, "-o", &*sealed];
        scene.done(seal);
    }
    ben.wait_for("arrived");
    ben.wait_for("arrived");
    scene.done(["view", "meadow", "--user", "ben", "-o", "opened.png"]);
    scene.done([
        "request",
        "anna",
        "meadow.sealed.png",
        "--views",
        "2",
        "--user",
        "ben",
        "--note",
        "for the wall",
    ]);
    scene.done(["group", "create", "family", "--user", "anna"]);

    // Newest first.
    let mine = Page::open(&scene, "anna").get("mine").text();
    let image = mine.split("href=\"image/").nth(1).and_then(|rest| rest.split('"').next()).unwrap();
    let image = format!("image/{image}");
    for (arguments, width) in
        [(vec!["--narrow"], 390), (vec![], 1280), (vec!["--window-size=2560,1440"], 2560)]
    {
        let browser = driver.browser(&arguments).await;
        open(&browser, &scene, "anna").await;
        let own = browser.current_url().await.unwrap();
        for (place, name) in [
            ("mine", "mine"),
            (&*image, "image"),
            ("for-me", "for-me"),
            ("people", "people"),
            ("inbox", "inbox"),
            ("cluster", "cluster"),
        ] {
            browser.goto(own.join(place).unwrap().as_str()).await.unwrap();
            if place == "for-me" {
                // Its thumbnail comes from ben.
                browser.wait().at_most(TIMEOUT).for_element(Locator::Css(".gallery img")).await.unwrap();
            }
            assert_eq!(browser.execute_async(LOADED, Vec::new()).await.unwrap(), json!(true), "{place}");
            let fits = "return [innerWidth, document.documentElement.scrollWidth <= innerWidth]";
            assert_eq!(browser.execute(fits, Vec::new()).await.unwrap(), json!([width, true]), "{place}");
            if width <= 1280 {
                picture(&browser, &format!("page-{name}-{width}")).await;
            }
        }
        browser.close().await.unwrap();
    }
}

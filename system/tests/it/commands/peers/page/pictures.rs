//! Every view of a page fits its window. Here and in other tests, browsers are pictured for the documentation:
//! `PICTURES=docs/images` names the folder.

use std::{fs::File, path::Path};

use fantoccini::Client;
use image::codecs::{
    jpeg::JpegEncoder,
    png::{CompressionType, FilterType, PngEncoder},
};
use serde_json::json;
use test_support::browser::{Driver, text, until_true};

use super::{
    super::Peer,
    gallery::{SHOWN, run},
    in_a_browser::{click, go, open},
};
use crate::commands::scene::Scene;

/// Whether the pictures in the window have been loaded.
const LOADED: &str = "return [...document.querySelectorAll('main img')].slice(0, 60).every((picture) =>
    picture.getBoundingClientRect().top > innerHeight || picture.naturalWidth > 0)";
/// Windows: the end of their pictures' names, their width, and the arguments for them.
const WINDOWS: [(&str, u32, &[&str]); 4] = [
    ("1280", 1280, &[]),
    ("1280-dark", 1280, &["--force-dark-mode"]),
    ("390", 390, &["--narrow"]),
    ("390-dark", 390, &["--narrow", "--force-dark-mode"]),
];

/// Replaces the PNG or JPEG file of this name with what a browser shows, if that is wanted. To add a picture, create an empty file.
pub async fn picture(browser: &Client, name: &str) {
    let Some(folder) = std::env::var_os("PICTURES") else { return };
    // Tests run in the folder of their package.
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(folder).join(name);
    if !path.exists() {
        return;
    }
    let file = File::create(path).unwrap();
    let shown = image::load_from_memory(&browser.screenshot().await.unwrap()).unwrap().to_rgb8();
    // Browsers are in a hurry. These files stay in the repository.
    match name.ends_with(".jpg") {
        true => shown.write_with_encoder(JpegEncoder::new_with_quality(file, 80)).unwrap(),
        false => shown
            .write_with_encoder(PngEncoder::new_with_quality(
                file,
                CompressionType::Best,
                FilterType::Adaptive,
            ))
            .unwrap(),
    }
}

/// Checks that a view fits its window, and pictures it.
async fn fits(browser: &Client, name: &str, (window, width, _): (&str, u32, &[&str])) {
    until_true(browser, LOADED).await;
    let fits = "return [innerWidth, document.documentElement.scrollWidth <= innerWidth]";
    assert_eq!(run(browser, fits).await, json!([width, true]), "{name}");
    picture(browser, &format!("page-{name}-{window}.jpg")).await;
}

/// Seals an album of `count` photos, which are `width` pixels wide, in a small cover.
async fn add_album(browser: &Client, album: &str, (first, count, width): (usize, usize, usize), whom: &str) {
    let settings = json!({ "album": album, "whom": whom, "views": 2, "strip": true, "thumbnail": false });
    let seal = format!(
        "window.result = undefined;
        sealAll(await cameraRoll({first}, {count}, {width}), {settings}, await landscape(0, 200)).then((done) => {{ result = done; }});"
    );
    run(browser, &seal).await;
    until_true(browser, "return new Promise((done) => setTimeout(() => done(!!window.result), 100))").await;
    assert_eq!(run(browser, "return result.error ?? result.sealed").await, json!(count));
}

#[tokio::test]
#[ignore = "slow: .ci/run --all runs it"]
async fn every_view_fits_its_window() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    let ((_anna, _), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    let mut browsers = Vec::new();
    // Colours change no size.
    for window in WINDOWS.into_iter().step_by(2) {
        let browser = driver.browser(window.2).await;
        open(&browser, &scene, "anna").await;
        fits(&browser, "empty", window).await;
        browsers.push((browser, window));
    }
    add_album(&browsers[0].0, "Lake Vättern", (12, 8, 400), "").await;
    add_album(&browsers[0].0, "A week in the Alps", (0, 12, 1200), "ben").await;
    (0..12).for_each(|_| drop(ben.wait_for("arrived")));
    for number in [1000, 1000, 1001, 1004] {
        let title = format!("IMG_{number}.jpg");
        scene.done(["view", &title, "--user", "ben", "-o", "opened.jpg", "--force"]);
    }
    let ask = ["request", "anna", "IMG_1000.jpg", "--views", "2", "--note", "For the wall"];
    scene.done(ask.into_iter().chain(["--user", "ben"]));
    for (browser, window) in browsers {
        browser.refresh().await.unwrap();
        fits(&browser, "20", window).await;
        click(&browser, "section a[href^=album]").await;
        text(&browser, "main", |text| text.contains(" of 12 photos")).await;
        fits(&browser, "album", window).await;
        open(&browser, &scene, "ben").await;
        go(&browser, "for-me", "For me").await;
        fits(&browser, "for-me", window).await;
        click(&browser, &format!(".gallery li:nth-child({}) button", if window.1 > 1000 { 3 } else { 6 }))
            .await;
        click(&browser, "#sure [value=yes]").await;
        until_true(&browser, SHOWN).await;
        fits(&browser, "viewer", window).await;
        browser.close().await.unwrap();
    }
}

/// Scrolls for 200 frames and searches, and returns the times, milliseconds.
const MEASURE: &str = "
    const frame = () => new Promise((done) => requestAnimationFrame(() => setTimeout(() => done(performance.now()))));
    const times = [await frame()];
    for (let count = 0; count < 200; count++) {
        scrollBy(0, 40);
        times.push(await frame());
    }
    const frames = times.slice(1).map((time, at) => time - times[at]).sort((a, b) => a - b);
    scrollTo(0, 0);
    const [search, began] = [document.querySelector('#search'), await frame()];
    search.value = '4711';
    search.dispatchEvent(new Event('input'));
    const [searched, found] = [(await frame()) - began, tilesIn().length];
    const painted = performance.getEntriesByName('first-contentful-paint')[0].startTime;
    return { painted, frame: frames[100], slow_frame: frames[190], searched, found };
";

#[tokio::test]
#[ignore = "seals 5,000 photos, and prints figures"]
async fn five_thousand_photos_scroll_smoothly() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    let browser = driver.browser(&[]).await;
    open(&browser, &scene, "anna").await;
    // This view does not ask for the photos whenever one is added.
    go(&browser, "account", "Account").await;
    let older = (0..33).map(|number| (format!("Walk {}", number + 1), 150, ""));
    let newer = [("Norway", 32, "ben"), ("Lake Vättern", 6, ""), ("A week in the Alps", 12, "ben")];
    let mut first = 0;
    for (album, count, whom) in older.chain(newer.map(|(album, count, whom)| (album.to_owned(), count, whom)))
    {
        add_album(&browser, &album, (first, count, 400), whom).await;
        first += count;
    }
    browser.close().await.unwrap();
    for window in WINDOWS {
        let browser = driver.browser(window.2).await;
        open(&browser, &scene, "anna").await;
        assert_eq!(run(&browser, "return tilesIn().length").await, json!(5_000));
        fits(&browser, "5000", window).await;
        let measured = run(&browser, MEASURE).await;
        println!("{}: {measured}", window.0);
        assert!(measured["found"] == 1 && measured["frame"].as_f64().unwrap() < 50.0, "{measured}");
        browser.close().await.unwrap();
    }
}

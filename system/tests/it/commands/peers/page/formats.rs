//! Photos whose decoder is another program, which may be missing, broken or slow.

use std::{fs, path::Path};

use serde_json::json;
use test_support::browser::{Driver, text, until_true};

use super::{
    super::Peer,
    client::Page,
    gallery::{SHOWN, run},
    in_a_browser::{click, go, open},
};
use crate::commands::scene::{Ended, Scene, write_script};

/// What a decoder does.
const DECODE: &str = "/bin/cp \"${0%/*}/decoded.jpg\" out.jpg";

/// A scene with a sample of each format, and the folder `bin` for programs.
fn scene() -> Scene {
    let scene = Scene::new();
    for name in ["sample.heic", "sample.avif", "sample.tif"] {
        let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("crates/user/src/preview");
        fs::copy(samples.join(name), scene.at(name)).unwrap();
    }
    fs::create_dir(scene.at("bin")).unwrap();
    image::RgbImage::new(77, 20).save(scene.at("bin/decoded.jpg")).unwrap();
    scene
}

/// Starts the peers of anna and ben, which find only the programs in `bin`.
fn peers(scene: &Scene) -> [Peer; 2] {
    ["anna", "ben"].map(|user| {
        let mut command = scene.veil(["peer", "--json", "--user", user]);
        command.env("PATH", scene.at("bin"));
        let peer = Peer::of(command);
        peer.wait_for("online");
        peer
    })
}

/// Gives ben one view, and returns the id of the image.
fn share(scene: &Scene, ben: &Peer, file: &str) -> String {
    scene.done(["seal", file, "--user", "anna", "--for", "ben=1", "--no-thumbnail", "--force"]);
    ben.wait_for("arrived")["image"].as_str().unwrap().to_owned()
}

#[test]
fn no_view_is_used_until_the_decoder_works() {
    let scene = scene();
    let [_anna, ben] = peers(&scene);
    let [heic, avif] = ["sample.heic", "sample.avif"].map(|file| share(&scene, &ben, file));
    let bens = Page::open(&scene, "ben");
    let on_page = |image: &str| bens.post("view", &json!({ "image": image, "lacks_avif": true })).json();
    write_script(&scene.at("bin/xdg-open"), "/bin/cp \"$1\" .; /bin/sleep 3");
    let on_desktop = |image: &str| {
        let mut show = scene.veil(["view", image, "--show", "--user", "ben"]);
        show.env("PATH", scene.at("bin")).env("DISPLAY", "none").env_remove("VEIL_VIEWER");
        Ended::of(show.output().unwrap())
    };
    for (cause, next_decoder) in [("needs libheif", "echo no plug-in >&2; exit 1"), ("no plug-in", DECODE)] {
        for image in [&heic, &avif] {
            for said in [on_page(image).to_string(), on_desktop(image).err] {
                assert!(said.contains(cause) && said.contains("No view was used"), "{said}");
            }
        }
        assert_eq!(scene.images("ben"), [Some(1); 2]);
        write_script(&scene.at("bin/heif-dec"), next_decoder);
    }
    assert_eq!(on_page(&avif)["extension"], "jpg");
    assert_eq!(on_desktop(&heic).code, Some(0));
    assert_eq!(image::open(scene.at("picture.jpg")).unwrap().width(), 77);
    assert_eq!(scene.images("ben"), [Some(0); 2]);
}

#[tokio::test]
async fn a_viewer_is_asked_before_a_doubtful_photo_and_can_repeat_a_failed_view() {
    let Some(driver) = Driver::start() else { return };
    let scene = scene();
    let [_anna, ben] = peers(&scene);
    let tiff = share(&scene, &ben, "sample.tif");
    let bens = driver.browser(&[]).await;
    open(&bens, &scene, "ben").await;
    go(&bens, "for-me", "For me").await;
    for (answer, said, left) in [("", "No view was used", 1), ("yes", "get the same view", 0)] {
        click(&bens, "button.sealed").await;
        click(&bens, "#sure [value=yes]").await;
        text(&bens, "#sure p", |text| text.contains("ImageMagick")).await;
        click(&bens, &format!("#sure [value='{answer}']")).await;
        text(&bens, "#picture .message", |text| text.contains(said)).await;
        assert_eq!(run(&bens, "return document.querySelector('#save').hidden").await, json!(true));
        assert_eq!(scene.left(), left);
        click(&bens, "#picture button").await;
    }
    assert_eq!(scene.run(["view", &tiff, "--user", "ben"]).code, Some(0));

    // The browser needs no help with this one.
    let avif = share(&scene, &ben, "sample.avif");
    click(&bens, &format!("button[value='{avif}']")).await;
    click(&bens, "#sure [value=yes]").await;
    until_true(&bens, SHOWN).await;
    bens.close().await.unwrap();
}

#[tokio::test]
async fn a_slow_preview_appears_for_owner_and_viewer_without_a_reload() {
    let Some(driver) = Driver::start() else { return };
    let scene = scene();
    let [_anna, ben] = peers(&scene);
    fs::write(scene.at("bin/wait"), "").unwrap();
    let slow = format!("while [ -e \"${{0%/*}}/wait\" ]; do /bin/sleep 0.1; done; {DECODE}");
    write_script(&scene.at("bin/heif-dec"), &slow);
    let annas = driver.browser(&[]).await;
    let bens = driver.browser(&[]).await;
    let mut seal = scene.veil(["seal", "sample.heic", "--user", "anna", "--for", "ben=1", "--thumbnail"]);
    let mut seal = seal.env("PATH", scene.at("bin")).spawn().unwrap();
    ben.wait_for("arrived");
    open(&bens, &scene, "ben").await;
    go(&bens, "for-me", "For me").await;
    open(&annas, &scene, "anna").await;
    until_true(&annas, "return !!document.querySelector('.gallery img')?.complete").await;
    fs::remove_file(scene.at("bin/wait")).unwrap();
    assert!(seal.wait().unwrap().success());
    for browser in [annas, bens] {
        until_true(&browser, "return document.querySelector('.gallery img')?.naturalWidth === 77").await;
        browser.close().await.unwrap();
    }
}

//! Photos as cameras save them: their formats, sizes, locations and folders.

use std::{fs, io::Cursor};

use image::{ImageFormat, Rgb, RgbImage};
use serde_json::Value;
use veil_crypto::seal::has_location;

use crate::commands::scene::Scene;

const POSITION: &[u8] = b"exif:GPSLatitude='52,30.9N'";

/// A photo that differs from those with another number.
pub fn photo(number: u8, format: ImageFormat) -> Vec<u8> {
    let mut file = Cursor::new(Vec::new());
    RgbImage::from_pixel(40, 30, Rgb([number * 20, 90, 90])).write_to(&mut file, format).unwrap();
    file.into_inner()
}

/// A JPEG that tells where it was taken.
pub fn located_photo() -> Vec<u8> {
    [&photo(1, ImageFormat::Jpeg), POSITION].concat()
}

/// Seals a file for ben, and returns what he opens, and its name.
fn shared(scene: &Scene, name: &str, content: &[u8]) -> (Vec<u8>, String) {
    fs::write(scene.at(name), content).unwrap();
    scene.done(["seal", name, "--user", "anna", "--for", "ben=1", "--thumbnail", "--force", "-o", "s.png"]);
    let printed: Value =
        serde_json::from_str(&scene.done(["view", "s.png", "--user", "ben", "--json"])).unwrap();
    let opened = printed["file"].as_str().unwrap();
    (fs::read(scene.at(opened)).unwrap(), opened.to_owned())
}

#[test]
fn every_format_and_the_largest_size_arrive_byte_for_byte() {
    let scene = Scene::new();
    for (format, ending) in
        [(ImageFormat::WebP, "webp"), (ImageFormat::Gif, "gif"), (ImageFormat::Tiff, "tiff")]
    {
        let content = photo(1, format);
        assert_eq!(shared(&scene, "a", &content), (content, format!("s.opened.{ending}")));
    }
    let mut large = photo(1, ImageFormat::Jpeg);
    large.resize(50 << 20, 0);
    assert!(shared(&scene, "large.jpg", &large).0 == large);
    let gallery: Vec<Value> =
        serde_json::from_str(&scene.done(["gallery", "anna", "--user", "anna", "--json"])).unwrap();
    assert_eq!(gallery.iter().filter(|image| image["thumbnail"].is_string()).count(), 4);
    large.push(0);
    fs::write(scene.at("large.jpg"), large).unwrap();
    scene.refused(["seal", "large.jpg", "--user", "anna"], "larger than the limit of 52428800 bytes");
}

#[test]
fn a_heic_is_shared_without_libheif() {
    let scene = Scene::new();
    if scene.program("heif-enc").args(["-o", "a.heic", "photo.png"]).output().is_err() {
        return test_support::skip("heif-enc is not installed");
    }
    let mut seal = scene.veil(["seal", "a.heic", "--user", "anna", "--for", "ben=1", "--thumbnail"]);
    let sealed = seal.env("PATH", "/nowhere").output().unwrap();
    assert!(
        sealed.status.success() && String::from_utf8_lossy(&sealed.stderr).contains("libheif"),
        "{sealed:?}"
    );
    scene.done(["view", "a.sealed.png", "--user", "ben"]);
    assert_eq!(fs::read(scene.at("a.sealed.opened.heic")).unwrap(), fs::read(scene.at("a.heic")).unwrap());
}

#[test]
fn every_command_removes_the_location_unless_it_is_to_be_kept() {
    let scene = Scene::new();
    fs::write(scene.at("home.jpg"), located_photo()).unwrap();
    for (options, is_kept) in [
        ("--keep-original", false),
        ("--by-node", false),
        ("--cover home.jpg", false),
        ("--keep-location", true),
        ("--by-node --keep-location", true),
    ] {
        scene.done(format!("seal home.jpg --for ben=1 --user anna --force {options}").split(' '));
        scene.done("view home.sealed.png --user ben -o opened --force".split(' '));
        let [opened, sealed] = ["opened", "home.sealed.png"].map(|name| fs::read(scene.at(name)).unwrap());
        assert_eq!((has_location(&opened), has_location(&sealed)), (is_kept, false), "{options}");
        assert_eq!(opened == located_photo(), is_kept);
    }
    let originals = scene.home().join("library/anna/originals");
    for own in [scene.at("home.jpg"), originals.join(&scene.names(&originals)[0])] {
        assert_eq!(fs::read(own).unwrap(), located_photo());
    }
}

#[test]
fn only_the_photo_whose_location_cannot_be_removed_is_refused() {
    let scene = Scene::new();
    // The chunk describes the colours, so it is no metadata.
    let plain = photo(2, ImageFormat::Png);
    let named = [b"hIST", POSITION].concat();
    let chunk =
        [&(POSITION.len() as u32).to_be_bytes()[..], &named, &crc32fast::hash(&named).to_be_bytes()].concat();
    fs::write(scene.at("a.png"), [&plain[..33], &chunk, &plain[33..]].concat()).unwrap();
    fs::write(scene.at("b.png"), plain).unwrap();
    let told = scene.refused("seal a.png b.png --for ben=1 --user anna".split(' '), "1 of 2 failed");
    assert!(
        told.contains("a.png: its location cannot be removed") && told.contains("--keep-location"),
        "{told}"
    );
    assert_eq!(scene.left(), 1);
}

#[test]
fn an_image_with_a_location_stands_for_its_photo_until_there_is_a_new_viewer() {
    let scene = Scene::new();
    scene.done(["register", "carl", "--no-password"]);
    fs::create_dir(scene.at("roll")).unwrap();
    fs::write(scene.at("roll/a.jpg"), located_photo()).unwrap();
    for (options, images) in [("ben=1 --keep-location", 1), ("ben=1", 1), ("carl=1", 2), ("carl=1", 2)] {
        scene.done(format!("seal roll --user anna --for {options}").split(' '));
        assert_eq!(scene.images("anna").len(), images, "{options}");
    }
    scene.done("view roll/a.jpg.sealed.png --user carl -o opened".split(' '));
    assert!(!has_location(&fs::read(scene.at("opened")).unwrap()));
    assert_eq!(scene.images("carl").len(), 1);
}

#[test]
fn the_owner_is_told_whenever_a_grant_gives_a_location_away() {
    let scene = Scene::new();
    fs::write(scene.at("home.jpg"), located_photo()).unwrap();
    for (command, is_told) in [
        ("seal home.jpg -o exact.png --keep-location", false),
        ("grant exact.png ben 1", true),
        ("revoke exact.png ben", false),
        ("album add Home exact.png", false),
        ("album grant Home ben 1", true),
        ("seal home.jpg -o clean.png", false),
        ("grant clean.png ben 1", false),
        ("seal home.jpg -o named.png --strip-metadata --keep-names --album Kept", false),
    ] {
        let ended = scene.run(command.split(' ').chain(["--user", "anna"]));
        assert_eq!((ended.code, ended.err.contains("location")), (Some(0), is_told), "{command}: {ended:?}");
    }
    assert!(scene.done(["list", "--user", "anna"]).contains("Kept › home.jpg"));
    scene.done("album request anna Home --views 2 --user ben".split(' '));
    let told = |command: &str| scene.run(command.split(' ').chain(["--user", "anna"])).err;
    assert!(told("album approve Home ben").contains("viewers get the location of image"));
    // As on a device that has neither sealed the photo, nor has it in a library.
    fs::remove_dir_all(scene.home().join("sealed")).unwrap();
    assert!(told("grant clean.png ben 2").contains("cannot check whether viewers get the location"));
}

#[test]
fn a_folder_is_sealed_once_however_often_that_is_asked() {
    let scene = Scene::new();
    fs::create_dir_all(scene.at("roll/more")).unwrap();
    for (name, content) in [
        ("1.gif", photo(1, ImageFormat::Gif)),
        ("1.jpg", [&photo(2, ImageFormat::Jpeg), POSITION].concat()),
        ("1.mov", b"\0\0\0\x14ftypqt  \0\0\0\0qt  ".to_vec()),
        ("._1.jpg", vec![0; 100]),
        ("2.jpg", photo(3, ImageFormat::Jpeg)[..300].to_vec()),
        ("more/3.png", photo(4, ImageFormat::Png)),
        ("theirs.opened.png", photo(5, ImageFormat::Png)),
    ] {
        fs::write(scene.at("roll").join(name), content).unwrap();
    }
    let seal = |grant: &str| {
        let ended = scene.run(["seal", "roll", "--user", "anna", "--keep-location", "--for", grant]);
        (ended.code.unwrap(), ended.err.lines().last().unwrap().to_owned())
    };
    let counts = "error: 1 of 4 failed: 3 sealed, 1 with a location, 1 skipped, 1 failed";
    assert_eq!(seal("ben=2"), (1, counts.to_owned()));
    // A view is used, a sealed file is lost, and the camera counts from the start.
    scene.done(["view", "roll/1.jpg.sealed.png", "--user", "ben"]);
    fs::remove_file(scene.at("roll/1.sealed.png")).unwrap();
    fs::remove_file(scene.at("roll/2.jpg")).unwrap();
    fs::write(scene.at("roll/more/3.png"), photo(6, ImageFormat::Png)).unwrap();
    assert_eq!(
        seal("ben=2"),
        (0, "veil: 1 sealed, 2 sealed before, 1 with a location, 1 skipped".to_owned())
    );
    let mut left = scene.images("ben");
    left.sort();
    assert_eq!(left, [1, 2, 2, 2].map(Some));
    scene.done(["view", "roll/1.sealed.png", "--user", "ben", "-o", "opened"]);
    assert_eq!(fs::read(scene.at("opened")).unwrap(), photo(1, ImageFormat::Gif));
    scene.done(["register", "carl", "--no-password"]);
    assert_eq!(seal("carl=1").0, 0);
    assert_eq!((scene.images("carl"), scene.images("anna").len()), (vec![Some(1); 3], 4));
}

#[test]
fn photos_of_one_name_each_get_a_file_and_are_not_deleted_for_one_another() {
    let scene = Scene::new();
    for (number, folder) in [(1, "roll/a"), (2, "roll/b"), (3, "roll/c"), (4, "out")] {
        fs::create_dir_all(scene.at(folder)).unwrap();
        fs::write(scene.at(folder).join("I.png"), photo(number, ImageFormat::Png)).unwrap();
    }
    scene.done(["seal", "roll", "-o", "out", "--user", "anna"]);
    assert_eq!(scene.names(&scene.at("out")).len(), 4);
    scene.done(["seal", "roll", "-o", "out", "--user", "anna", "--album", "Trip"]);
    assert!(scene.done(["album", "list", "--user", "anna"]).contains("Trip"));

    fs::write(scene.at("out/J.png"), photo(5, ImageFormat::Png)).unwrap();
    scene.done(["seal", "out/J.png", "--user", "anna", "--album", "Trip"]);
    for command in ["delete", "withdraw"] {
        scene.refused([command, "J.png", "--user", "anna"], "outside an album");
    }
    scene.done(["delete", "Trip › J.png", "--user", "anna"]);
}

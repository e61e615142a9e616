//! Thumbnails: viewers see those that the owner shows, and strangers see none.

use std::{fs, net::SocketAddr};

use serde_json::Value;
use veil_crypto::identity::KeyPair;
use veil_peer::transfer::{Connection, SourceError, TransferRefusal, connect};
use veil_types::ImageId;

use super::Peer;
use crate::commands::scene::{Scene, TIMEOUT, until};

/// What a user sees in anna's gallery: for each image, its title and the file with its thumbnail.
fn gallery(scene: &Scene, user: &str) -> Vec<(String, Option<String>)> {
    let printed = scene.done(["gallery", "anna", "--user", user, "--json"]);
    let images: Vec<Value> = serde_json::from_str(&printed).unwrap();
    let text = |value: &Value| value.as_str().map(str::to_owned);
    images.iter().map(|row| (text(&row["title"]).unwrap(), text(&row["thumbnail"]))).collect()
}

#[test]
fn a_thumbnail_reaches_those_who_may_view_the_image_and_nobody_else() {
    let scene = Scene::new();
    scene.done(["register", "carl", "--no-password"]);
    let (anna, online) = Peer::start(&scene, "anna", &[]);
    let seal = ["seal", "photo.png", "--user", "anna", "--for", "ben=1", "--json"];
    let shown = scene.done([&seal[..], &["-o", "a.png", "--title", "shown", "--thumbnail"]].concat());
    scene.done([&seal[..], &["-o", "b.png", "--title", "counted"]].concat());
    let seen = gallery(&scene, "ben");
    let [(first, Some(thumbnail)), (second, None)] = &seen[..] else { panic!("{seen:?}") };
    assert_eq!((first.as_str(), second.as_str()), ("shown", "counted"));
    let picture = image::open(thumbnail).unwrap();
    assert_eq!(picture.width().max(picture.height()), 256);
    // No view was used.
    assert_eq!(scene.images("ben"), [Some(1), Some(1)]);
    assert!(gallery(&scene, "carl").is_empty());
    // The owner sees both.
    assert!(gallery(&scene, "anna").iter().all(|(_, thumbnail)| thumbnail.is_some()));

    // A stranger who asks anna's peer all the same is refused, with whatever permit.
    let shown: Value = serde_json::from_str(&shown).unwrap();
    let image: ImageId = shown["image"].as_str().unwrap().parse().unwrap();
    let key = |user: &str| {
        let text = fs::read_to_string(scene.home().join(format!("users/{user}.key"))).unwrap();
        KeyPair::from_text(&text).unwrap()
    };
    let address: SocketAddr = online["address"].as_str().unwrap().parse().unwrap();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let refused = runtime.block_on(async {
        let stream = tokio::net::TcpStream::connect(address).await.unwrap();
        let stream = connect(Box::new(stream), &key("carl"), &key("anna").public()).await.unwrap();
        let mut connection = Connection::open(stream, TIMEOUT).await.unwrap();
        connection.thumbnail(image, b"let me in".to_vec().into()).await.unwrap_err()
    });
    assert!(matches!(refused, SourceError::Refused(TransferRefusal::Denied)), "{refused}");

    // What was fetched stays when anna is away; the rest is told in one sentence.
    anna.kill();
    let printed = scene.run(["gallery", "anna", "--user", "ben", "-o", "page.html"]);
    assert_eq!(printed.code, Some(0), "{printed:?}");
    assert_eq!(printed.err.lines().count(), 1, "{printed:?}");
    let page = fs::read_to_string(scene.at("page.html")).unwrap();
    assert_eq!(page.matches("data:image/jpeg;base64,").count(), 1);
}

#[test]
fn a_thumbnail_comes_from_whichever_device_has_it() {
    let scene = Scene::new();
    // It must not fetch the sealed file back.
    let (_laptop, online) = Peer::start(&scene, "anna", &["--accept", "nobody"]);
    scene.done(["seal", "photo.png", "--user", "anna", "--for", "ben=1", "--thumbnail"]);
    // The sealed file goes to another device, from which it is forwarded. The thumbnail stays.
    let phone = scene.at("phone");
    fs::create_dir_all(phone.join("users")).unwrap();
    fs::create_dir_all(phone.join("library/anna")).unwrap();
    fs::copy(scene.home().join("users/anna.key"), phone.join("users/anna.key")).unwrap();
    let library = std::path::Path::new(online["library"].as_str().unwrap());
    let [_, sealed] = &scene.names(library)[..] else { panic!("{:?}", scene.names(library)) };
    fs::rename(library.join(sealed), phone.join("library/anna").join(sealed)).unwrap();
    let home = ["--home", phone.to_str().unwrap()];
    scene.done(["login", "anna"].iter().chain(&home));
    let phone = Peer::spawn(&scene, "anna", &home);
    let address = phone.wait_for("online")["address"].clone();
    until("only the phone has the sealed file", || {
        let printed: Value =
            serde_json::from_str(&scene.done(["online", "anna", "--user", "anna", "--json"])).unwrap();
        let devices = printed["online"].as_array().unwrap();
        let has = |device: &Value| device["offers"].as_array().is_some_and(|offers| !offers.is_empty());
        devices.len() == 2 && devices.iter().all(|device| has(device) == (device["address"] == address))
    });
    let seen = gallery(&scene, "ben");
    assert!(matches!(&seen[..], [(_, Some(_))]), "{seen:?}");
}

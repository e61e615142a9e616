//! Peers as processes: sealed files go from one to the other, whoever is killed.

mod access;
mod albums;
mod asking;
mod deleting;
mod devices;
mod distance;
mod figures;
mod gallery;
mod groups;
mod keepers;
mod kills;
mod liar;
mod local_network;
mod nat;
mod new_leader;
mod page;
mod permissions;
mod pressure;
mod rate;
mod reconciling;
mod reserve;
mod restoring;
mod sending;
mod several;
mod slow_link;
mod undelivered;
mod watched_folder;

use std::{
    fs,
    io::{BufRead, BufReader},
    process::{Child, Stdio},
    sync::mpsc::{Receiver, channel},
};

use rustix::process::{Pid, Signal};
use serde_json::Value;

use self::{
    liar::{LIES, Liar},
    slow_link::SlowLink,
};
use crate::commands::scene::{Ended, Scene, TIMEOUT, signal, until};

/// A running `veil peer`. Killed on drop.
struct Peer {
    child: Child,
    events: Receiver<Value>,
}

impl Peer {
    /// Starts a peer, which is not online yet.
    fn spawn(scene: &Scene, user: &str, more: &[&str]) -> Self {
        let arguments = [&["peer", "--json", "--user", user], more].concat();
        Self::of(scene.veil(arguments))
    }

    /// Starts a command that runs a peer, and prints JSON.
    fn of(mut command: std::process::Command) -> Self {
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let (tell, events) = channel();
        std::thread::spawn(move || {
            let events = lines.map_while(Result::ok).map(|line| serde_json::from_str(&line).unwrap());
            events.into_iter().try_for_each(|event| tell.send(event))
        });
        Self { child, events }
    }

    /// Starts a peer, and returns it with what it says when it is online.
    fn start(scene: &Scene, user: &str, more: &[&str]) -> (Self, Value) {
        let peer = Self::spawn(scene, user, more);
        let online = peer.wait_for("online");
        // It is online when others see it.
        until("others see the peer", || {
            let printed = scene.done(["online", user, "--user", user, "--json"]);
            printed.contains(online["address"].as_str().unwrap())
        });
        (peer, online)
    }

    /// Starts a peer to which nobody can connect, not even to call back.
    fn unreachable(scene: &Scene, user: &str, more: &[&str]) -> (Self, Value) {
        Self::start(scene, user, &[&["--address", &closed_address()], more].concat())
    }

    /// Waits until it says that something is undelivered for this reason.
    fn wait_for_undelivered(&self, reason: &str) -> Value {
        std::iter::repeat_with(|| self.wait_for("undelivered"))
            .find(|event| event["reason"] == reason)
            .unwrap()
    }

    /// Waits until it tells of such an event.
    fn wait_for(&self, kind: &str) -> Value {
        loop {
            let event = self.events.recv_timeout(TIMEOUT);
            let event = event.unwrap_or_else(|error| panic!("no event {kind:?}: {error}"));
            if event["event"] == kind {
                return event;
            }
        }
    }

    fn kill(mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// An address that refuses connections for as long as the tests run.
fn closed_address() -> String {
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let address = socket.local_addr().unwrap().to_string();
    std::mem::forget(socket);
    address
}

/// Seals the photo, and returns the id of the image.
fn seal(scene: &Scene, grants: &[&str], output: &str) -> String {
    let grants = grants.iter().flat_map(|grant| ["--for", grant]);
    let seal = ["seal", "photo.png", "--user", "anna", "-o", output, "--json"];
    let printed = scene.done(seal.into_iter().chain(grants));
    serde_json::from_str::<Value>(&printed).unwrap()["image"].as_str().unwrap().to_owned()
}

/// Replaces the photo by one that cannot be compressed, so that its file is large.
fn noise(scene: &Scene, width: u32, height: u32) {
    let noise = image::RgbImage::from_fn(width, height, |x, y| {
        let bytes = blake3::hash(&((u64::from(x) << 32) | u64::from(y)).to_be_bytes());
        image::Rgb([bytes.as_bytes()[0], bytes.as_bytes()[1], bytes.as_bytes()[2]])
    });
    noise.save(scene.at("photo.png")).unwrap();
}

#[test]
fn what_is_sealed_is_at_the_viewers_peer_and_opens_by_its_title() {
    let scene = Scene::new();
    let ((_anna, _), (ben, online)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    assert_eq!(online["images"], 0);
    let image = seal(&scene, &["ben=3"], "s.png");
    let arrived = ben.wait_for("arrived");
    println!("{} ms after the news", arrived["took_ms"]);
    assert_eq!(
        (arrived["image"].as_str().unwrap(), arrived["title"].as_str().unwrap()),
        (&*image, "photo.png")
    );
    assert_eq!(arrived["from"], serde_json::json!(["anna"]));
    let original = fs::read(scene.at("photo.png")).unwrap();
    for (named, left) in [("photo.png", 2), (&image, 1)] {
        let printed = scene.done(["view", named, "--user", "ben", "--json", "--force"]);
        let printed: Value = serde_json::from_str(&printed).unwrap();
        assert_eq!(fs::read(scene.at(printed["file"].as_str().unwrap())).unwrap(), original);
        assert_eq!(printed["views_left"], left);
    }
    let library = scene.done(["library", "--user", "ben"]);
    assert!(
        library.contains(&image) && library.contains("anna") && library.contains("photo.png"),
        "{library}"
    );
}

#[test]
fn the_newest_image_opens_without_a_name() {
    let scene = Scene::new();
    let ((_anna, _), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    let images = ["a.png", "b.png"].map(|name| seal(&scene, &["ben=1"], name));
    images.iter().for_each(|_| drop(ben.wait_for("arrived")));
    let view = ["view", "--user", "ben", "--json", "-o"];
    for (image, output) in images.iter().rev().zip(["first.png", "second.png"]) {
        let printed: Value = serde_json::from_str(&scene.done(view.iter().chain(&[output]))).unwrap();
        assert_eq!(
            (printed["image"].as_str(), printed["views_left"].as_u64()),
            (Some(image.as_str()), Some(0))
        );
    }
    scene.refused(&view[..3], "you have no views left of any image of others in your library");
}

#[test]
fn a_stranger_cannot_slip_in_the_newest_image() {
    let scene = Scene::new();
    scene.done(["register", "mallory", "--no-password"]);
    let [_anna, _mallory, ben] = ["anna", "mallory", "ben"].map(|user| Peer::start(&scene, user, &[]).0);
    seal(&scene, &["ben=1"], "a.png");
    scene.done(["seal", "photo.png", "--user", "mallory", "--for", "ben=1", "-o", "m.png"]);
    (0..2).for_each(|_| drop(ben.wait_for("arrived")));
    scene.refused(["view", "--user", "ben", "-o", "seen.png"], "is from mallory, whom you do not know yet");
    assert_eq!(scene.images("ben"), [Some(1), Some(1)]);
}

#[test]
fn the_download_of_another_program_is_left_alone() {
    let scene = Scene::new();
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    let image = seal(&scene, &["ben=1"], "s.png");
    fs::write(scene.at("lake.png.part"), "a browser's").unwrap();
    scene.refused(
        ["fetch", &image, "--user", "ben", "-o", "lake.png"],
        "lake.png.part: this file is in the way",
    );
    assert_eq!(fs::read(scene.at("lake.png.part")).unwrap(), b"a browser's");
}

#[test]
fn a_peer_that_runs_for_the_first_time_says_what_viewers_cannot_get_from_it() {
    let scene = Scene::new();
    let image = seal(&scene, &["ben=1"], "s.png");
    // Otherwise the peer would find it.
    fs::rename(scene.at("s.png"), scene.at("moved.png")).unwrap();
    let anna = Peer::spawn(&scene, "anna", &[]);
    let told = anna.wait_for("not_here");
    assert_eq!(told["images"], 1);
    let library = std::path::Path::new(told["library"].as_str().unwrap());
    fs::copy(scene.at("moved.png"), library.join("s.png")).unwrap();
    // The image may arrive before his peer is online.
    let ben = Peer::spawn(&scene, "ben", &[]);
    assert_eq!(ben.wait_for("arrived")["image"], *image);
}

#[test]
fn another_viewer_hands_on_what_the_owner_cannot_and_only_to_those_who_may_have_it() {
    let scene = Scene::new();
    for name in ["carl", "dora"] {
        scene.done(["register", name, "--no-password"]);
    }
    let ((anna, _), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    let image = seal(&scene, &["ben=1", "carl=1"], "s.png");
    ben.wait_for("arrived");
    anna.kill();
    // Ben's peer has to offer it first.
    until("ben offers the image", || {
        scene.done(["online", "ben", "--user", "ben", "--json"]).contains(&image)
    });
    let printed = scene.done(["fetch", &image, "--user", "carl", "-o", "carls.png"]);
    assert!(printed.contains("from ben at 127.0.0.1:"), "{printed}");
    scene.done(["view", "carls.png", "--user", "carl", "-o", "opened.png"]);
    assert_eq!(fs::read(scene.at("opened.png")).unwrap(), fs::read(scene.at("photo.png")).unwrap());
    scene.refused(["fetch", &image, "--user", "dora"], &format!("dora has no grant for image {image}"));
    // Taken back.
    scene.done(["grant", "s.png", "dora", "1", "--user", "anna"]);
    scene.done(["grant", "s.png", "dora", "0", "--user", "anna"]);
    scene.refused(["fetch", &image, "--user", "dora"], "the owner has revoked dora's views");
    // Nobody is left.
    ben.kill();
    scene.done(["grant", "s.png", "dora", "1", "--user", "anna"]);
    until("the leader misses both peers", || {
        scene.done(["online", "--user", "dora"]).contains("nobody is online")
    });
    scene.refused(["fetch", &image, "--user", "dora"], "nobody who has image");
}

#[test]
fn what_was_granted_meanwhile_arrives_when_both_are_there_again() {
    let scene = Scene::new();
    let (anna, _) = Peer::start(&scene, "anna", &[]);
    let image = seal(&scene, &["ben=1"], "s.png");
    anna.kill();
    scene.done(["inbox", "--ack", "--user", "ben"]);
    let (ben, _) = Peer::start(&scene, "ben", &[]);
    let _anna = Peer::start(&scene, "anna", &[]);
    assert_eq!(ben.wait_for("arrived")["image"], *image);
}

#[test]
fn a_fetch_goes_on_where_it_was_killed() {
    let scene = Scene::new();
    let link = SlowLink::new();
    let (anna, online) = Peer::start(&scene, "anna", &["--address", &link.address()]);
    link.forward_to(online["listening"].as_str().unwrap());
    noise(&scene, 320, 240);
    let image = seal(&scene, &["ben=1"], "s.png");
    let sealed = fs::metadata(scene.at("s.png")).unwrap().len();
    // The link breaks off before the end.
    link.let_through(sealed * 3 / 4);
    let fetch = ["fetch", &image, "--user", "ben", "-o", "ben.png", "--timeout", "60s", "--json"];
    let mut fetching = scene.veil(fetch).stdout(Stdio::piped()).spawn().unwrap();
    let lines = BufReader::new(fetching.stdout.take().unwrap()).lines();
    let progress = lines.map(|line| serde_json::from_str::<Value>(&line.unwrap()).unwrap());
    let verified = progress.map(|line| line["verified"].as_u64().unwrap()).find(|bytes| *bytes > sealed / 4);
    let verified = verified.unwrap();
    signal(&[Pid::from_child(&fetching)], Signal::KILL);
    fetching.wait().unwrap();
    assert!(!scene.at("ben.png").exists());
    // The other side is killed, too, and reached at another address.
    anna.kill();
    let (_anna, online) = Peer::start(&scene, "anna", &["--address", &link.address()]);
    link.forward_to(online["listening"].as_str().unwrap());
    let before = link.passed();
    link.let_through(u64::MAX);
    scene.done(fetch);
    // Encryption and the hashes of the pieces take some bytes, too.
    let (again, missing) = (link.passed() - before, sealed - verified);
    assert!(again < missing + sealed / 8, "{again} bytes were sent, and {missing} were missing");
    scene.done(["view", "ben.png", "--user", "ben", "-o", "opened.png"]);
    assert_eq!(fs::read(scene.at("opened.png")).unwrap(), fs::read(scene.at("photo.png")).unwrap());
}

#[test]
fn a_fetch_says_that_there_is_no_room_and_goes_on_when_there_is() {
    let scene = Scene::new();
    let _anna = Peer::start(&scene, "anna", &[]);
    noise(&scene, 320, 240);
    let image = seal(&scene, &["ben=1"], "s.png");
    // A limit for the file size, as if the disk was full.
    let fetch = format!("ulimit -f 100; veil fetch {image} --user ben -o ben.png");
    let ended = Ended::of(scene.bash(&fetch));
    assert_eq!(ended.code, Some(1), "{ended:?}");
    assert!(ended.err.contains("ben.png: no space left for the file"), "{ended:?}");
    assert!(!scene.at("ben.png").exists());
    scene.done(["fetch", &image, "--user", "ben", "-o", "ben.png"]);
    scene.done(["view", "ben.png", "--user", "ben", "-o", "opened.png"]);
    assert_eq!(fs::read(scene.at("opened.png")).unwrap(), fs::read(scene.at("photo.png")).unwrap());
}

#[test]
fn a_fetch_draws_its_progress_unless_it_is_to_be_quiet() {
    let scene = Scene::new();
    let _anna = Peer::start(&scene, "anna", &[]);
    let image = seal(&scene, &["ben=1"], "s.png");
    for (option, is_drawn) in [("", true), ("-q", false)] {
        let fetch = format!("veil fetch {image} --user ben -o ben{option}.png {option}");
        // On a terminal of its own.
        let printed = scene.bash(&format!("TERM=xterm script -qec '{fetch}' /dev/null"));
        assert!(printed.status.success(), "{printed:?}");
        assert_eq!(String::from_utf8_lossy(&printed.stdout).contains("/s, "), is_drawn, "{printed:?}");
    }
}

#[test]
fn a_peer_is_reached_at_the_address_that_works() {
    let scene = Scene::new();
    let (_ben, online) = Peer::start(&scene, "ben", &["--accept", "nobody"]);
    let link = SlowLink::new();
    // Nobody listens at the first address, and somebody else does at the second one.
    let addresses = format!("127.0.0.1:9,{},{}", online["address"].as_str().unwrap(), link.address());
    let (_anna, online) = Peer::start(&scene, "anna", &["--address", &addresses]);
    link.forward_to(online["listening"].as_str().unwrap());
    link.let_through(u64::MAX);
    let image = seal(&scene, &["ben=1"], "s.png");
    let printed = scene.done(["fetch", &image, "--user", "ben", "-o", "ben.png"]);
    assert!(printed.ends_with(&format!(" from anna at {}\n", link.address())), "{printed}");
}

#[test]
fn whoever_lies_is_banned_and_the_file_comes_from_another_peer() {
    let scene = Scene::new();
    scene.done(["register", "dora", "--no-password"]);
    let ((anna, _), (dora, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "dora", &[]));
    let image = seal(&scene, &["ben=1", "dora=1"], "s.png");
    dora.wait_for("arrived");
    anna.kill();
    until("dora offers the image", || {
        scene.done(["online", "dora", "--user", "dora", "--json"]).contains(&image)
    });
    // The owner's peer is asked first.
    let liar = Liar::new(&scene, "anna", &image, "s.png");
    let _anna = Peer::start(&scene, "anna", &["--address", liar.address()]);
    for (number, lie) in LIES.iter().enumerate() {
        liar.tells(lie);
        let ended = scene.run(["fetch", &image, "--user", "ben", "-o", &format!("{number}.png")]);
        assert_eq!(ended.code, Some(0), "{}: {ended:?}", lie.told);
        let banned = format!("anna at {} is skipped for 10 minutes: ", liar.address());
        assert!(ended.err.contains(&banned) && ended.err.contains(lie.told), "{}: {ended:?}", lie.told);
        assert!(ended.out.contains("dora at 127.0.0.1:"), "{}: {ended:?}", lie.told);
        assert_eq!(fs::read(scene.at(format!("{number}.png"))).unwrap().len(), liar.bytes());
    }
    // It may meet the liar before it is online.
    let ben = Peer::spawn(&scene, "ben", &[]);
    assert_eq!(ben.wait_for("banned")["user"], "anna");
    assert!(ben.wait_for("arrived")["from"].as_array().unwrap().contains(&"dora".into()));
}

#[test]
fn a_library_has_one_peer_and_needs_no_index() {
    let scene = Scene::new();
    let folder = scene.at("photos");
    let folder = folder.to_str().unwrap();
    let (anna, online) = Peer::start(&scene, "anna", &["--folder", folder]);
    assert_eq!(online["library"], folder);
    // The second one changes nothing, whatever folder it is given.
    for more in [&[][..], &["--folder", "elsewhere"]] {
        let second = [&["peer", "--user", "anna"], more].concat();
        let running = format!("another peer of anna is running already, with the library {folder}");
        scene.refused(second, &running);
    }
    assert!(!scene.at("elsewhere").exists());
    let image = seal(&scene, &["ben=1"], "s.png");
    anna.kill();
    for damage in ["lost", "damaged"] {
        let index = scene.at("photos/.veil/index.redb");
        match damage {
            "lost" => fs::remove_file(index).unwrap(),
            _ => fs::write(index, vec![7; 10_000]).unwrap(),
        }
        let (anna, online) = Peer::start(&scene, "anna", &[]);
        assert_eq!(
            (online["images"].as_u64(), online["library"].as_str()),
            (Some(1), Some(folder)),
            "{damage}"
        );
        scene.done(["fetch", &image, "--user", "ben", "-o", &format!("{damage}.png")]);
        anna.kill();
    }
}

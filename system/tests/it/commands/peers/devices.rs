//! Several devices of one user, of which one is lost.

use std::{fs, process::Command};

use rustix::process::Signal;
use serde_json::Value;

use super::Peer;
use crate::commands::scene::{Ended, Scene, signal, until};

/// A home folder of anna.
struct Device<'a> {
    scene: &'a Scene,
    home: String,
}

impl<'a> Device<'a> {
    fn first(scene: &'a Scene) -> Self {
        Self { scene, home: scene.home().to_str().unwrap().to_owned() }
    }

    fn other(&self, home: &str) -> Self {
        Self { scene: self.scene, home: home.to_owned() }
    }

    fn pair(&self, home: &str) -> Self {
        let new = self.other(home);
        new.done(&format!("join {}", self.code("pair")));
        new
    }

    fn copy(&self, home: &str) -> Self {
        assert!(self.scene.program("cp").args(["-a", &self.home, home]).status().unwrap().success());
        self.other(home)
    }

    fn has_joined(&self) -> bool {
        self.scene.at(&self.home).join("clusters.toml").exists()
    }

    fn command(&self, line: &str) -> Command {
        let mut command =
            self.scene.veil(line.split(' ').chain(["--json", "--timeout", "90s", "--home", &self.home]));
        if self.has_joined() {
            command.env_remove("VEIL_NODES").env_remove("VEIL_CA");
        }
        command
    }

    fn done(&self, line: &str) -> Value {
        let ended = Ended::of(self.command(line).output().unwrap());
        assert_eq!(ended.code, Some(0), "{line}: {ended:?}");
        serde_json::from_str(&ended.out).unwrap()
    }

    fn refused(&self, line: &str, words: &str) {
        let ended = Ended::of(self.command(line).output().unwrap());
        assert!(ended.code == Some(1) && ended.err.contains(words), "{line}: {ended:?}");
    }

    fn code(&self, line: &str) -> String {
        self.done(line)["code"].as_str().unwrap().to_owned()
    }

    fn id(&self) -> String {
        let listed = self.done("devices");
        let own = listed.as_array().unwrap().iter().find(|device| device["this_device"] == true);
        own.unwrap()["device"].as_str().unwrap().to_owned()
    }

    fn lock_out(&self, lost: &Self) -> Value {
        self.done(&format!("devices lock-out {}", &lost.id()[..8]))
    }

    fn assert_locked_out(&self) {
        self.refused("list --user anna", "not logged in");
        self.refused("login anna", "does not accept this device's key");
    }

    fn peer(&self) -> Peer {
        let peer = Peer::of(self.command("peer"));
        peer.wait_for("online");
        peer
    }

    fn key(&self) -> Vec<u8> {
        let cluster = if self.has_joined() { "clusters/127.0.0.1" } else { "." };
        fs::read(self.scene.at(&self.home).join(cluster).join("users/anna.key")).unwrap()
    }
}

#[test]
fn nothing_that_a_locked_out_device_has_made_lets_it_back_in() {
    let scene = Scene::new();
    let desktop = Device::first(&scene);
    let laptop = desktop.pair("laptop");
    fs::write(scene.at("password"), "set on the laptop").unwrap();
    laptop.done("passwd --key --new-password-file password");
    let added = laptop.pair("added");
    let added_id = added.id();
    let pairing = laptop.code("pair");
    let recovery = laptop.code("recovery-code");

    desktop.done("login anna");
    desktop.refused(&format!("devices lock-out {}", desktop.id()), "is this device");
    desktop.refused("devices lock-out unknown", "you have no device");
    assert_eq!(desktop.lock_out(&laptop)["pair_again"], Value::from([added_id]));
    laptop.assert_locked_out();
    added.assert_locked_out();
    laptop.refused("login anna --password-file password", "is wrong");
    laptop.refused(&format!("join {pairing}"), "pairing code was used");
    laptop.refused(&format!("join {recovery}"), "recovery code was used");
    assert_eq!(desktop.done("devices").as_array().unwrap().len(), 1);
    desktop.pair("added").done("login anna");
}

#[test]
fn other_devices_get_the_new_key_whether_they_run_or_are_logged_out() {
    let scene = Scene::new();
    let desktop = Device::first(&scene);
    let running = desktop.pair("running");
    let away = running.pair("away");
    let _peer = running.peer();
    running.done("seal photo.png --for ben=1");
    away.done("logout");
    assert_eq!(desktop.done("devices")[2]["logged_in"], false);
    for home in ["lost", "stolen"] {
        let told = desktop.lock_out(&desktop.pair(home));
        assert_eq!(told["kept"].as_array().unwrap().len(), 2);
    }
    until("the peer has the new key", || running.key() == desktop.key());
    Peer::spawn(&scene, "ben", &[]).wait_for("arrived");
    away.done("login anna");
    away.lock_out(&desktop);
    desktop.assert_locked_out();
    running.done("login anna");
}

#[test]
fn a_device_with_only_the_password_locks_out_the_one_with_the_key() {
    let scene = Scene::new();
    let laptop = Device::first(&scene);
    fs::write(scene.at("password"), "a long password").unwrap();
    laptop.done("passwd --key --new-password-file password");
    let new = laptop.other("new");
    new.done("login anna --password-file password");
    new.done(&format!("devices lock-out {} --password-file password", laptop.id()));
    laptop.assert_locked_out();
    new.done("login anna");
}

#[test]
fn a_recovery_code_works_once_and_an_operator_can_make_another() {
    let scene = Scene::new();
    let broken = Device::first(&scene);
    let join = format!("join {}", broken.code("recovery-code"));
    let second = broken.other("second");
    second.done(&join);
    broken.assert_locked_out();
    let third = broken.other("third");
    third.refused(&join, "ask an operator");
    second.refused("recovery-code --for ben", "operator");
    let by_operator = format!("recovery-code --for anna --operator {}", scene.operator().display());
    third.done(&format!("join {}", broken.other("operator").code(&by_operator)));
    second.assert_locked_out();
    let unused = third.code("recovery-code");
    third.done("delete-account anna");
    third.refused(&format!("join {unused}"), "cancelled");
}

#[test]
fn both_peers_of_a_copied_home_folder_deliver_and_copies_can_be_locked_out() {
    let scene = Scene::new();
    let desktop = Device::first(&scene);
    fs::write(scene.at("password"), "a wrong password").unwrap();
    // The copies get that key too.
    desktop.refused("rekey --password --password-file password", "the new key is kept");
    let laptop = desktop.copy("laptop");
    let unused = desktop.copy("unused");
    // Like a folder of an earlier release, it does not know that it is a copy.
    fs::remove_file(scene.at("unused/users/anna.device")).unwrap();
    let earlier = unused.copy("earlier");
    let devices = [&desktop, &laptop, &earlier];
    let _peers = devices.map(Device::peer);
    let (ben, _) = Peer::start(&scene, "ben", &[]);
    for (number, device) in devices.iter().enumerate() {
        fs::copy(scene.at("photo.png"), scene.at(format!("{number}.png"))).unwrap();
        let sealed = device.done(&format!("seal {number}.png --for ben=1"));
        assert_eq!(ben.wait_for("arrived")["image"], sealed["image"]);
    }
    assert_eq!(desktop.done("devices").as_array().unwrap().len(), 3);
    desktop.done("devices lock-out --others");
    for copy in [laptop, unused, earlier] {
        copy.assert_locked_out();
    }
    desktop.done("list");
}

#[test]
fn a_kept_copy_reaches_owner_and_viewer_after_two_changes_of_key() {
    let scene = Scene::new();
    let broken = Device::first(&scene);
    let peer = broken.peer();
    let sealed = broken.done("seal photo.png --for ben=1");
    let image = sealed["image"].as_str().unwrap();
    broken.done("devices lock-out --others");
    // It continues in the session of that command.
    peer.wait_for("online");
    let code = broken.code("recovery-code");
    scene.done(["register", "carl", "--no-password"]);
    let (carl, _) = Peer::start(&scene, "carl", &["--keep-for", "anna"]);
    broken.done("keepers add carl --user anna");
    carl.wait_for("arrived");
    peer.kill();
    let new = broken.other("new");
    new.done(&format!("join {code}"));
    assert_eq!(Peer::spawn(&scene, "ben", &[]).wait_for("arrived")["from"], Value::from(["carl"]));
    let peer = Peer::of(new.command("peer"));
    for here in 0..=1 {
        assert_eq!(
            peer.wait_for("returning"),
            serde_json::json!({ "event": "returning", "here": here, "total": 1 })
        );
    }
    new.done(&format!("view {image} -o back.png"));
    assert_eq!(fs::read(scene.at("back.png")).unwrap(), fs::read(scene.at("photo.png")).unwrap());
}

#[test]
fn a_peer_does_not_log_in_again_after_its_session_was_ended_on_purpose() {
    let scene = Scene::new();
    let desktop = Device::first(&scene);
    let laptop = desktop.pair("laptop");
    for (device, line) in [(&desktop, "logout --all"), (&laptop, "logout")] {
        laptop.done("login anna");
        let mut peer = laptop.peer();
        device.done(line);
        until("the peer ends", || peer.child.try_wait().unwrap().is_some());
        desktop.done("login anna");
        let devices = desktop.done("devices");
        assert_eq!((devices.as_array().unwrap().len(), &devices[1]["logged_in"]), (2, &false.into()));
    }
}

#[test]
fn a_queued_grant_does_not_undo_what_another_device_has_taken_back_since() {
    let scene = Scene::new();
    for name in ["carl", "dora"] {
        scene.done(["register", name, "--no-password"]);
    }
    let desktop = Device::first(&scene);
    desktop.done("login anna");
    let laptop = desktop.pair("laptop");
    for line in ["-o 1.png", "-o 2.png --album Trip", "-o 3.png"] {
        desktop.done(&format!("seal photo.png --for ben=3 {line}"));
    }
    let nodes = scene.stop_nodes();
    for line in ["1.png ben 5", "2.png carl 5", "3.png dora 5", "3.png ben 7"] {
        assert_eq!(scene.run(format!("grant {line} --timeout 200ms").split(' ')).code, Some(75));
    }
    signal(&nodes, Signal::CONT);
    for line in ["revoke 1.png ben", "album revoke Trip", "block dora"] {
        laptop.done(line);
    }
    let mut told = String::new();
    until("the queue is empty", || {
        told += &scene.run(["list"]).err;
        scene.done(["queue"]).starts_with("nothing")
    });
    assert_eq!(told.matches("dropped, queued at").count(), 3, "{told}");
    assert_eq!(
        ["ben", "carl", "dora"].map(|user| scene.images(user)),
        [vec![Some(0), Some(0), Some(7)], vec![], vec![]]
    );
}

#[test]
fn an_expiry_lets_a_peer_log_in_only_if_no_other_device_can_have_revoked_its_session() {
    let scene = Scene::new();
    let desktop = Device::first(&scene);
    let path = scene.home().join("users/anna.session");
    let expire = || {
        let session = fs::read_to_string(&path).unwrap();
        desktop.done("logout");
        fs::write(&path, format!("{}\n1\n", session.lines().next().unwrap())).unwrap();
        fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o600)).unwrap();
    };
    expire();
    desktop.peer().kill();
    desktop.pair("laptop");
    expire();
    desktop.refused("peer", "veil login anna");
    Peer::of(desktop.command("open --print")).wait_for("online");
}

#[test]
fn a_copy_of_a_revoked_session_stays_logged_out() {
    let scene = Scene::new();
    let desktop = Device::first(&scene);
    let copy = desktop.copy("copy");
    desktop.done("logout --all");
    copy.refused("list", "not logged in");
}

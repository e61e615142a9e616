//! A part of the disk stays free, in every role.

use std::{fs, path::PathBuf, process::Command};

use super::{Peer, seal};
use crate::commands::scene::Scene;

/// A mounted disk of 200 MiB, whose reserve is 10 MiB.
struct Disk(PathBuf);

impl Drop for Disk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("--lazy").arg(&self.0).status();
    }
}

#[test]
fn neither_a_viewer_nor_an_owner_uses_the_reserve() {
    let scene = Scene::new();
    if !scene.bash("mkdir disk && mount -t tmpfs -o size=200m none disk").status.success() {
        return test_support::announce_skip("mounting a small disk needs root");
    }
    let _disk = Disk(scene.at("disk"));
    assert!(scene.bash("fallocate -l 190MiB disk/filler").status.success());
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    let (ben, _) = Peer::start(&scene, "ben", &["--folder", "disk/ben"]);
    let image = seal(&scene, &["ben=1"], "s.png");
    let words = "10485760 bytes of the disk are kept free";
    let failing = ben.wait_for("failing");
    assert!(failing["reason"].as_str().unwrap().contains(words), "{failing}");
    scene.refused(["fetch", &image, "--user", "ben", "-o", "disk/got.png"], words);
    scene.refused(["seal", "photo.png", "--user", "ben"], words);
    assert_eq!(scene.images("ben"), [Some(1)]);
    fs::remove_file(scene.at("disk/filler")).unwrap();
    ben.wait_for("arrived");
}

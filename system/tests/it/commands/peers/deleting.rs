//! A deletion can be undone, or was confirmed.

use std::{fs, path::Path};

use rustix::process::{Pid, Signal};

use super::{Peer, page::client::Page, seal};
use crate::commands::scene::{Scene, signal, until};

fn anna(scene: &Scene, line: &str) -> String {
    scene.done(line.split(' ').chain(["--user", "anna"]))
}

/// The files and folders below `folder` that have this in their names.
fn named(scene: &Scene, folder: &Path, part: &str) -> String {
    let found = scene.program("find").arg(folder).args(["-name", &format!("*{part}*")]).output().unwrap();
    String::from_utf8(found.stdout).unwrap()
}

#[test]
fn a_deletion_is_undone_without_a_keeper_however_often_it_was_asked_for() {
    let scene = Scene::new();
    let photo = fs::read(scene.at("photo.png")).unwrap();
    let comes_back = |file: &str| {
        assert!(anna(&scene, "undelete").contains("on this device until"));
        anna(&scene, "undelete --all");
        anna(&scene, &format!("view {file} -o opened.png --force"));
        assert_eq!(fs::read(scene.at("opened.png")).unwrap(), photo);
        assert!(anna(&scene, "list").contains("Alps › photo.png") && scene.images("ben").is_empty());
    };
    // There is no library yet.
    let sealed = anna(&scene, "seal photo.png --album Alps --for ben=1 --keep-original");
    let image = sealed.split(' ').nth(1).unwrap();
    for command in ["withdraw", "delete"] {
        anna(&scene, &format!("{command} {image}"));
        comes_back("photo.sealed.png");
    }

    let _peer = Peer::start(&scene, "anna", &[]);
    fs::remove_file(scene.at("photo.sealed.png")).unwrap();
    let library = scene.home().join("library/anna");
    let files = || (scene.names(&library), scene.names(&library.join("originals")));
    let before = files();
    (0..2).for_each(|_| drop(anna(&scene, &format!("delete {image}"))));
    assert_eq!((files().0.len(), files().1.len()), (before.0.len() - 1, 0));
    comes_back(image);
    assert_eq!(files(), before);

    let page = Page::open(&scene, "anna");
    let images = serde_json::json!({ "images": [image] });
    page.post("delete", &images);
    assert!(page.get("mine").text().contains("Recently deleted"));
    page.post("undelete", &images);
    assert_eq!(files(), before);
}

#[test]
fn the_trash_is_emptied_after_a_confirmation_or_after_its_time() {
    let scene = Scene::new();
    Peer::start(&scene, "anna", &[]).0.kill();
    let images = ["1.png", "2.png"].map(|file| seal(&scene, &[], file));
    anna(&scene, "delete 1.png 2.png");
    let trash = scene.home().join("library/anna/.veil/trash");
    fs::rename(trash.join(&scene.names(&trash)[0]), trash.join(format!("1 {}", images[0]))).unwrap();
    let record = scene.home().join("journal/anna/deleted").join(&images[0]);
    fs::File::open(&record).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    let peer = Peer::start(&scene, "anna", &[]);
    until("the old one is erased", || scene.names(&trash).len() == 1 && !record.exists());
    drop(peer);

    scene.refused("delete --empty-trash --user anna".split(' '), "erases 1 photo for good");
    for (answer, left) in [("n", 1), ("y", 0)] {
        scene.bash(&format!("echo {answer} | script -qec 'veil delete --empty-trash --user anna' /dev/null"));
        assert_eq!(
            (scene.names(&trash).len(), anna(&scene, "undelete").matches("until").count()),
            (left, left)
        );
    }
}

#[test]
fn a_keeper_destroys_no_copy_without_force() {
    let scene = Scene::new();
    anna(&scene, "keepers add ben");
    let peers = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &["--keep-for", "anna"]));
    let [kept, deleted] = ["1.png", "2.png"].map(|file| seal(&scene, &[], file));
    until("both are verified", || anna(&scene, "keepers status").contains("2 of 2 images, verified"));
    anna(&scene, &format!("delete {deleted}"));
    until("the keeper offers it", || anna(&scene, "undelete").contains("with ben"));
    drop(peers);
    let library = scene.home().join("library/ben");
    let files = || [&kept, &deleted].map(|image| named(&scene, &library, image));
    let lines =
        ["keepers erase anna", &format!("delete {kept}"), &format!("delete {deleted}"), "delete-account ben"];
    let before = files();
    for line in lines {
        scene.refused(line.split(' ').chain(["--user", "ben"]), "who may have no others. --force");
    }
    assert_eq!(files(), before);
    for line in lines {
        scene.done(line.split(' ').chain(["--user", "ben", "--force"]));
    }
    assert!(!library.exists());
}

#[test]
fn an_account_whose_drive_is_missing_is_deleted_only_by_force_and_names_the_library() {
    let scene = Scene::new();
    Peer::start(&scene, "anna", &[]).0.kill();
    seal(&scene, &[], "earlier.png");
    Peer::start(&scene, "anna", &["--folder", "drive/library"]).0.kill();
    seal(&scene, &["ben=1"], "s.png");
    fs::rename(scene.at("drive"), scene.at("unplugged")).unwrap();
    scene.refused("delete-account anna --user anna".split(' '), "mount its drive");
    assert_eq!(scene.left(), 1);
    let told = anna(&scene, "delete-account anna --force");
    assert!(told.contains("this remains: your library") && told.contains("drive/library"), "{told}");
    assert_eq!(named(&scene, &scene.home(), "anna"), "");
}

#[test]
fn an_account_is_deleted_only_when_its_peer_has_ended() {
    let scene = Scene::new();
    let (mut peer, _) = Peer::start(&scene, "anna", &[]);
    let image = seal(&scene, &["ben=1"], "s.png");
    fs::write(scene.home().join(format!("library/anna/old {image}.png.damaged")), "").unwrap();
    let process = [Pid::from_child(&peer.child)];
    signal(&process, Signal::STOP);
    scene.refused("delete-account anna --user anna".split(' '), "your peer on this device does not end");
    assert_eq!(scene.left(), 1);
    signal(&process, Signal::CONT);
    assert!(!anna(&scene, "delete-account anna").contains("remains"));
    peer.child.wait().unwrap();
    assert_eq!(named(&scene, &scene.home(), "anna"), "");
}

#[test]
fn a_kept_original_in_the_trash_outlives_the_account() {
    let scene = Scene::new();
    Peer::start(&scene, "anna", &[]).0.kill();
    anna(&scene, "seal photo.png --keep-original");
    anna(&scene, "delete photo.sealed.png");
    let originals = scene.home().join("library/anna/originals");
    assert!(scene.names(&originals).is_empty());
    assert!(anna(&scene, "delete-account anna").contains("kept originals"));
    let kept =
        Vec::from_iter(scene.names(&originals).iter().map(|name| fs::read(originals.join(name)).unwrap()));
    assert_eq!(kept, [fs::read(scene.at("photo.png")).unwrap()]);
}

#[test]
fn a_queued_deletion_that_would_be_final_only_takes_back_unless_it_was_forced() {
    let scene = Scene::new();
    let image = seal(&scene, &["ben=1"], "s.png");
    // As on a full disk, nothing can be stored for an undeletion.
    fs::write(scene.home().join("journal/anna/deleted"), "").unwrap();
    for (command, stays) in [("delete", true), ("withdraw", true), ("delete --force", false)] {
        let nodes = scene.stop_nodes();
        let queued = scene.run(format!("{command} s.png --user anna --timeout 200ms").split(' '));
        signal(&nodes, Signal::CONT);
        assert_eq!(queued.code, Some(75), "{queued:?}");
        let listed = scene.run("list --json --user anna".split(' '));
        assert_eq!(listed.err.contains("taken back from everybody instead"), stays, "{listed:?}");
        assert_eq!(listed.out.contains(&image), stays, "{listed:?}");
        assert!(!scene.images("ben").contains(&Some(1)));
    }
}

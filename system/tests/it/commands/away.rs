//! What users can do while the cluster does not answer.

use std::fs;

use rustix::process::Signal;

use crate::commands::scene::{Ended, Scene, signal, until};

/// The exit code of a command whose change waits for the cluster.
const QUEUED: Option<i32> = Some(75);

/// Runs a command while the cluster is away, which has to queue it.
fn queued(scene: &Scene, arguments: &[&str]) -> Ended {
    let ended = scene.run([arguments, &["--timeout", "2s"]].concat());
    assert_eq!(ended.code, QUEUED, "{ended:?}");
    assert!(ended.err.contains("queued, because the cluster does not answer: "), "{ended:?}");
    ended
}

#[test]
fn what_was_asked_for_while_the_cluster_was_away_is_done_once() {
    let scene = Scene::with_three_nodes();
    scene.done(["seal", "photo.png", "--user", "anna", "--for", "ben=1"]);
    // The leader still takes requests, and may carry them out later.
    let followers = scene.stop_followers();
    queued(&scene, &["grant", "photo.sealed.png", "ben", "5", "--user", "anna"]);
    queued(&scene, &["request", "anna", "photo.sealed.png", "--views", "2", "--user", "ben"]);
    queued(&scene, &["grant", "photo.sealed.png", "ben", "7", "--user", "anna"]);
    let printed = scene.done(["queue", "--user", "anna"]);
    assert!(
        printed.contains("grant ben 5 views of image") && printed.contains("grant ben 7 views"),
        "{printed}"
    );
    let printed = scene.done(["queue", "--cancel", "2", "--user", "anna"]);
    assert!(printed.starts_with("cancelled: grant ben 7 views of image"), "{printed}");
    signal(&followers, Signal::CONT);

    let list = ["list", "--user", "anna"];
    let mut told = String::new();
    until("the next commands send it", || {
        told += &scene.run(list).err;
        scene.done(["queue", "--user", "anna"]) == "nothing waits for the cluster\n"
    });
    assert_eq!(told.matches("done now, queued at ").count(), 1, "{told}");
    assert_eq!(scene.left(), 5);
    scene.done(["view", "photo.sealed.png", "--user", "ben"]);
    // Nothing is left that would set it to 5 again.
    scene.done(list);
    assert_eq!(scene.left(), 4);
    // Ben's commands have sent his request.
    assert!(scene.done(["requests", "--user", "anna"]).contains("ben asks for 2 views"));
    let approved = scene.done(["approve", "photo.sealed.png", "ben", "--user", "anna"]);
    assert!(approved.starts_with("ben has 4 views of "), "{approved}");
    scene.refused(["refuse", "photo.sealed.png", "ben", "--user", "anna"], "ben has no open request");
}

#[test]
fn an_image_whose_withdrawal_was_not_answered_leaves_nothing_on_the_device() {
    let scene = Scene::with_patient_leader();
    let library = scene.home().join("library/anna/.veil");
    fs::create_dir_all(&library).unwrap();
    fs::write(library.join("lock"), "").unwrap();
    scene.done(["seal", "photo.png", "--user", "anna"]);
    let (keys, thumbnails) = (scene.home().join("content-keys/anna"), library.join("thumbnails"));
    assert_eq!((scene.names(&keys).len(), scene.names(&thumbnails).len()), (1, 1));
    let followers = scene.stop_followers();
    let withdraw = ["withdraw", "photo.sealed.png", "--user", "anna", "--timeout", "2s"];
    assert_eq!(scene.run(withdraw).code, Some(75), "it is queued");
    signal(&followers, Signal::CONT);
    until("it is done", || scene.run(withdraw).err.contains("no image"));
    assert_eq!((scene.names(&keys), scene.names(&thumbnails)), (vec![], vec![]));
    assert!(scene.names(&library.join("previews")).is_empty());
}

#[test]
fn own_images_open_while_the_cluster_is_away_and_those_of_others_say_when_they_will() {
    let scene = Scene::new();
    // As after the first run of a peer.
    let library = scene.home().join("library/anna/.veil");
    fs::create_dir_all(&library).unwrap();
    fs::write(library.join("lock"), "").unwrap();
    scene.done(["seal", "photo.png", "--user", "anna", "--for", "ben=1"]);
    let photo = fs::read(scene.at("photo.png")).unwrap();
    let nodes = scene.stop_nodes();
    // A file of that name would be opened instead.
    fs::rename(scene.at("photo.png"), scene.at("original.png")).unwrap();
    for (named, output) in [("photo.sealed.png", "a.png"), ("photo.png", "b.png")] {
        let printed = scene.done(["view", named, "--user", "anna", "-o", output]);
        assert!(printed.contains("you are the owner: not counted"), "{printed}");
        assert_eq!(fs::read(scene.at(output)).unwrap(), photo);
    }
    let view = ["view", "photo.sealed.png", "--user", "ben", "-o", "c.png"];
    let offline = [&view[..], &["--timeout", "2s"]].concat();
    let printed = "only the cluster can open this image, and it does not answer. This attempt used no view";
    scene.refused(offline, printed);
    signal(&nodes, Signal::CONT);
    until("the cluster answers again", || scene.run(["list", "--user", "ben"]).code == Some(0));
    scene.done(view);
    assert_eq!(fs::read(scene.at("c.png")).unwrap(), photo);
    // What is withdrawn is gone for its owner, too.
    scene.done(["withdraw", "photo.sealed.png", "--user", "anna"]);
    scene.refused(["view", "photo.sealed.png", "--user", "anna", "-o", "d.png"], "no image");
}

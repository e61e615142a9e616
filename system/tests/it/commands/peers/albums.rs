//! Albums, second devices and deleting, on the command line.

use std::fs;

use serde_json::{Value, json};

use super::{Peer, seal};
use crate::commands::{
    photos::located_photo,
    scene::{Scene, until},
};

/// Runs a command line without quotes that must succeed.
pub(super) fn done(scene: &Scene, line: &str) -> String {
    scene.done(line.split(' '))
}

pub(super) fn json_of(scene: &Scene, line: &str) -> Value {
    serde_json::from_str(&done(scene, &format!("{line} --json"))).unwrap()
}

/// A command on another device, which knows nothing of the cluster but what it has joined.
pub(super) fn on_laptop(scene: &Scene, line: &str) -> std::process::Command {
    let mut command = scene.veil(line.split(' '));
    command.env_remove("VEIL_NODES").env_remove("VEIL_CA").env("VEIL_HOME", scene.at("laptop"));
    command
}

#[test]
fn an_album_is_granted_asked_for_and_taken_back_as_one() {
    let scene = Scene::new();
    let images = ["a.png", "b.png", "c.png", "private.png"].map(|sealed| seal(&scene, &[], sealed));
    done(&scene, "album add Trip a.png b.png c.png --user anna");
    done(&scene, "album grant Trip ben 1 --user anna");
    assert_eq!(scene.images("ben"), [Some(1); 3]);
    let inbox = done(&scene, "inbox --user ben");
    assert!(
        inbox.lines().count() == 1 && inbox.contains("anna gave you 1 view of 3 photos in \"Trip\""),
        "{inbox}"
    );

    done(&scene, "view b.png --user ben -o opened.png");
    let ben = &json_of(&scene, "album show Trip --user anna")["viewers"][0];
    assert_eq!([&ben["viewer"], &ben["opened"], &ben["viewable"]], [&json!("ben"), &json!(1), &json!(2)]);

    // Approving neither lowers views, nor shows a photo that he was never granted.
    done(&scene, "grant c.png ben 5 --user anna");
    done(&scene, "album add Trip private.png --user anna");
    done(&scene, "album request anna Trip --views 2 --user ben");
    assert_eq!(json_of(&scene, "requests --user anna").as_array().unwrap().len(), 1);
    assert!(done(&scene, "inbox --user anna").contains("ben asks for 2 views of each photo of \"Trip\"\n"));
    scene.refused("approve a.png ben --user anna".split(' '), "ben asks for the whole album");
    done(&scene, "album approve Trip ben --user anna");
    assert_eq!(scene.images("ben"), [Some(2), Some(2), Some(5)]);
    assert_eq!(json_of(&scene, "album list --user ben")[0]["images"], json!(images[..3]));
    scene.refused("album refuse Trip ben --user anna".split(' '), "ben has not asked for this album");

    // What was taken back stays so, whether it was opened or not. What was used up gets views.
    done(&scene, "grant c.png ben 1 --user anna");
    done(&scene, "view c.png --user ben -o last.png");
    for sealed in ["a.png", "b.png"] {
        done(&scene, &format!("revoke {sealed} ben --user anna"));
    }
    done(&scene, "album request anna Trip --views 3 --user ben");
    let approved = scene.run("album approve Trip ben --user anna".split(' '));
    assert!(approved.out.contains("approved, except for 2 photos that you took back"), "{approved:?}");
    assert_eq!(approved.err, "");
    assert_eq!(scene.images("ben"), [Some(0), Some(0), Some(3)]);
    assert_eq!(json_of(&scene, "requests --user anna"), json!([]));

    scene.refused("album revoke Trip bne --user anna".split(' '), "bne was never granted");
    done(&scene, "album revoke Trip --user anna");
    done(&scene, "album request anna Trip --views 1 --user ben");
    assert!(
        done(&scene, "album approve Trip ben --user anna").contains("is refused, because you took back 3")
    );
    assert_eq!(scene.images("ben"), [Some(0); 3]);
    scene.refused("album grant Trip anna 1 --user ben".split(' '), "ben has no album \"Trip\"");
}

#[test]
fn an_album_opens_into_a_folder_and_repeating_that_uses_no_second_view() {
    let scene = Scene::new();
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    let images = ["a.png", "b.png", "c.png"].map(|sealed| seal(&scene, &[], sealed));
    done(&scene, "album add Trip a.png b.png c.png --user anna");
    done(&scene, "album grant Trip ben 2 --user anna");
    for command in ["view", "fetch"] {
        scene.refused([command, "Trip", "--user", "ben"], "this is an album");
    }
    scene.refused("album view Trip -o - --user ben".split(' '), "needs a folder");
    scene.refused("album view Tirp --user ben".split(' '), "you have no album \"Tirp\"");

    // The first photo has not arrived, which does not hold up the others. Nor is a file with its name taken for it.
    let misnamed = format!("photo png {}.png", images[0]);
    for (from, to) in [("a.png", "a.away"), ("b.png", misnamed.as_str())] {
        fs::rename(scene.at(from), scene.at(to)).unwrap();
    }
    let missing = format!("veil fetch {}", images[0]);
    scene.refused("album view trip -o new/trip --user ben".split(' '), &missing);
    assert_eq!(scene.images("ben"), [Some(2), Some(1), Some(1)]);

    done(&scene, &format!("fetch {} -o a.png --user ben", images[0]));
    let again = scene.run("album view Trip -o new/trip --user ben".split(' '));
    assert!(again.code == Some(0) && again.err.contains("2 photos skipped"), "{again:?}");
    assert_eq!(scene.images("ben"), [Some(1); 3]);
    let opened =
        fs::read_dir(scene.at("new/trip")).unwrap().map(|file| fs::read(file.unwrap().path()).unwrap());
    assert!(opened.collect::<Vec<_>>() == vec![fs::read(scene.at("photo.png")).unwrap(); 3]);

    // He has never run a peer, so he has no library.
    done(&scene, &format!("view {} -o single.png --user ben", images[0]));
    done(&scene, "grant a.png ben 1 --user anna");

    done(&scene, "seal photo.png --album trip -o own.png --user ben");
    scene.refused("album view Trip --user ben".split(' '), "choose one of anna, ben with --from");
    assert_eq!(done(&scene, "album view Trip --from anna --json --user ben").lines().count(), 3);
}

#[test]
fn opened_photos_have_readable_names_and_are_recognised_after_the_album_has_changed() {
    let scene = Scene::new();
    let images = [("a", ""), ("b", ""), ("c", "lake.png")].map(|(file, title)| {
        let line =
            format!("seal photo.png -o {file}.png --title={title} --album Trip --for ben=3 --user anna");
        json_of(&scene, &line)["image"].as_str().unwrap().to_owned()
    });
    let name = |words: &str, at: usize| format!("{words} {}.opened.png", &images[at][26..]);
    done(&scene, "album view Trip -o out --user ben");
    assert_eq!(scene.names(&scene.at("out")), [name("Trip 001", 0), name("Trip 002", 1), name("lake", 2)]);

    let of_earlier_release = scene.at(format!("out/lake {}.opened.png", images[2]));
    fs::rename(scene.at("out").join(name("lake", 2)), of_earlier_release).unwrap();
    fs::write(scene.at("out").join(name("Trip 002", 1)), "edited").unwrap();
    done(&scene, "withdraw a.png --user anna");
    done(&scene, "album rename Trip Alps --user anna");
    done(&scene, "album view Alps -o out --user ben");
    assert_eq!(scene.images("ben"), [Some(2); 2]);
}

#[test]
fn sealing_into_an_album_leaves_other_albums_as_they_are() {
    let scene = Scene::new();
    for folder in ["in", "out"] {
        fs::create_dir(scene.at(folder)).unwrap();
    }
    fs::copy(scene.at("photo.png"), scene.at("in/lake.png")).unwrap();
    for (options, expected) in [
        ("--album A", "1 sealed"),
        ("--album B --output out", "stays in another album"),
        ("--album B --for ben=1", "1 sealed"),
        ("--album B --for ben=1", "1 sealed before"),
    ] {
        let ended = scene.run(format!("seal in {options} --user anna").split(' '));
        assert!(ended.code == Some(0) && ended.err.contains(expected), "{options}: {ended:?}");
    }
    let [annas, bens] = ["anna", "ben"].map(|user| done(&scene, &format!("list --user {user}")));
    assert!(annas.contains("A › lake.png") && annas.contains("B › lake.png"), "{annas}");
    assert!(bens.contains("B › lake.png") && !bens.contains("A › lake.png"), "{bens}");
}

#[test]
fn a_paired_device_gets_the_photos_and_neither_device_disturbs_the_other() {
    let scene = Scene::new();
    let (_first, _) = Peer::start(&scene, "anna", &[]);
    let earlier = seal(&scene, &[], "earlier.png");
    let code = done(&scene, "pair --user anna");
    let key = fs::read_to_string(scene.home().join("users/anna.key")).unwrap();
    let succeeds = |line: &str| {
        let ended = on_laptop(&scene, line).output().unwrap();
        assert!(ended.status.success(), "{line}: {ended:?}");
        String::from_utf8(ended.stdout).unwrap()
    };
    succeeds(&format!("join {} --as home", code.trim()));
    assert_eq!(fs::read_to_string(scene.at("laptop/clusters/home/users/anna.key")).unwrap(), key);
    scene.refused(["join", code.trim(), "--home", "thief"], "was used before");

    let second = Peer::of(on_laptop(&scene, "peer --json"));
    assert_eq!(second.wait_for("arrived")["image"], *earlier);
    succeeds(&format!("view {earlier} -o opened.png"));
    assert_eq!(fs::read(scene.at("opened.png")).unwrap(), fs::read(scene.at("photo.png")).unwrap());

    // A viewer gets each photo, whichever device has it.
    succeeds("seal photo.png --title laptop --for ben=1 -o laptop.png");
    seal(&scene, &["ben=1"], "desk.png");
    let (_ben, _) = Peer::start(&scene, "ben", &[]);
    for (user, count) in [("ben", 2), ("anna", 3)] {
        until("the photos arrive", || {
            done(&scene, &format!("library --user {user}")).matches(" anna").count() == count
        });
    }

    // This device has not sealed it, and looks into its copy.
    let located = located_photo();
    fs::write(scene.at("home.jpg"), located).unwrap();
    succeeds("seal home.jpg --title home --keep-location");
    until("the photo arrives", || done(&scene, "library --user anna").matches(" anna").count() == 4);
    let granted = scene.run("grant home ben 1 --user anna".split(' '));
    assert!(granted.err.contains("veil: viewers get the location of image"), "{granted:?}");
    succeeds("logout");
    done(&scene, "list --user anna");
}

#[test]
fn deleted_photos_and_accounts_leave_nothing_behind() {
    let scene = Scene::new();
    let ((_anna, _), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    done(&scene, "seal photo.png --title gone --for ben=1 --keep-original --thumbnail --user anna");
    let kept = seal(&scene, &["ben=1"], "kept.png");
    (0..2).for_each(|_| drop(ben.wait_for("arrived")));
    let gone = json_of(&scene, "describe gone --user anna")["image"].as_str().unwrap().to_owned();
    let traces = |image: &str, folder: &str| {
        let found = scene
            .program("find")
            .arg(scene.home().join(folder))
            .args(["-name", &format!("*{image}*")])
            .output();
        String::from_utf8(found.unwrap().stdout).unwrap()
    };

    // A viewer deletes only a copy.
    done(&scene, &format!("delete {kept} --user ben"));
    assert!(!done(&scene, "library --user ben").contains(&kept));
    assert_eq!(scene.images("ben"), [Some(1); 2]);

    assert_ne!(traces(&gone, "library/anna"), "");
    done(&scene, "delete gone --user anna");
    done(&scene, "delete --empty-trash --force --user anna");
    assert_eq!([traces(&gone, "library/anna"), traces(&gone, "content-keys")], ["", ""]);
    assert_eq!(scene.images("ben"), [Some(1)]);

    done(&scene, "group create family --user anna");
    let key = scene.home().join("users/anna.key");
    fs::copy(&key, scene.at("anna.key")).unwrap();
    scene.refused("delete-account ben --user anna".split(' '), "nothing is deleted");
    // A download that is named by its hash looks like a sealed file.
    let download = scene.home().join("library/anna/d41d8cd98f00b204e9800998ecf8427e.png");
    fs::copy(scene.at("photo.png"), &download).unwrap();
    assert!(
        done(&scene, "delete-account anna --user anna")
            .contains("this remains: kept originals or other files")
    );
    assert!(download.exists());
    assert!(scene.images("ben").is_empty() && !key.exists());
    assert_eq!([traces(&kept, "library/anna"), traces(&kept, "content-keys")], ["", ""]);
    done(&scene, "group create family --user ben");
    // Neither a copy of the key nor a newcomer gets the name.
    scene.refused("register anna --no-password".split(' '), "anna");
    fs::copy(scene.at("anna.key"), &key).unwrap();
    assert_eq!(scene.run(["login", "anna"]).code, Some(1));
}

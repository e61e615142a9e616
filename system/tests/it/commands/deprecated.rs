//! What scripts for earlier releases rely on.

use std::{fs, process::Stdio};

use rustix::process::{Pid, Signal};
use serde_json::{Value, json};

use crate::commands::scene::{Scene, code, signal, until};

#[test]
fn ask_and_stay_work_as_in_the_first_release() {
    let scene = Scene::new();
    let json = |line: &str| scene.done(line.split(' ').chain(["--json"])).parse::<Value>().unwrap();
    let image = json("seal photo.png --for ben=1 -o sealed.png")["image"].clone();
    assert_eq!(json("ask sealed.png 3 --note please --user ben"), json!({ "image": image, "views": 3 }));
    let request = json("requests --user anna")[0].clone();
    assert_eq!(json!([request["user"], request["views"], request["note"]]), json!(["ben", 3, "please"]));

    let printed = fs::File::create(scene.at("stay.json")).unwrap();
    let mut stay = scene.veil(["stay", ".", "--json"]).stdout(Stdio::from(printed)).spawn().unwrap();
    let printed = || fs::read_to_string(scene.at("stay.json")).unwrap();
    until("anna is online", || printed().ends_with('\n'));
    let (told, online) = (printed().parse::<Value>().unwrap(), json("online --user ben"));
    signal(&[Pid::from_child(&stay)], Signal::INT);
    assert_eq!(code(stay.wait().unwrap()), Some(0));
    assert_eq!(told["offers"], 1, "photo.png is not sealed");
    assert_eq!(online["online"], json!([{ "user": "anna", "address": told["address"], "offers": [image] }]));
    assert_eq!(json("online --user ben")["online"], json!([]));

    let leader = json("leader")["leader"].clone();
    assert!(leader["peer"].is_string() && leader["peer"] == leader["cluster"], "{leader}");

    let nodes = scene.stop_nodes();
    let unanswered = scene.run("ask sealed.png 1 --user ben --timeout 1s".split(' '));
    signal(&nodes, Signal::CONT);
    assert_eq!(unanswered.code, Some(1), "{unanswered:?}");
    assert_eq!(json("queue --user ben"), json!([]));
}

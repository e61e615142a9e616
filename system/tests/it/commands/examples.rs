//! Runs the programs in `system/examples` as their documentation says.

use std::{
    io::{BufRead, BufReader},
    process::{Command, Stdio},
};

use crate::commands::scene::{Ended, Scene};

/// An example as `cargo test` has built it, beside the executables.
fn example(scene: &Scene, name: &str, arguments: &[&str]) -> Command {
    let program = std::path::Path::new(env!("CARGO_BIN_EXE_veil")).with_file_name("examples").join(name);
    assert!(program.exists(), "`cargo build -p veil --examples` makes {}", program.display());
    let mut example = scene.program(program.to_str().unwrap());
    example.args(arguments);
    example
}

#[test]
fn the_examples_do_what_they_say() {
    let scene = Scene::with_three_nodes();
    let ended = Ended::of(
        example(&scene, "seal_and_view", &[scene.at("photo.png").to_str().unwrap()]).output().unwrap(),
    );
    assert!(
        ended.code == Some(0) && ended.out.contains("ben has seen it, and has 0 views left"),
        "{ended:?}"
    );
    let ended = Ended::of(example(&scene, "own_load", &["20"]).output().unwrap());
    assert!(ended.code == Some(0) && ended.out.contains("100 lists read, 0 failed"), "{ended:?}");
    let mut watching = example(&scene, "watch_leader", &[]).stdout(Stdio::piped()).spawn().unwrap();
    let mut told = BufReader::new(watching.stdout.take().unwrap()).lines();
    let first = told.next().unwrap().unwrap();
    assert!(first.starts_with("term ") && first.contains(": node "), "{first}");
    scene.done(["leader", "transfer", "--operator", scene.operator().to_str().unwrap()]);
    assert_ne!(told.next().unwrap().unwrap(), first);
    // It ends when its output is closed.
    drop(told);
    watching.kill().unwrap();
    watching.wait().unwrap();
}

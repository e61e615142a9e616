//! Secrets and variables as people type and save them.

use std::fs;

use super::scene::{Ended, Scene};

#[test]
fn secrets_are_the_same_from_any_editor_and_variables_are_named() {
    let scene = Scene::new();
    let utf16 = "\u{feff}un caf\u{e9} noir \r\n".encode_utf16().flat_map(u16::to_le_bytes);
    fs::write(scene.at("windows.txt"), utf16.collect::<Vec<_>>()).unwrap();
    fs::write(scene.at("mac.txt"), "\u{feff}un cafe\u{301} noir").unwrap();
    fs::write(scene.at("latin.txt"), b"un caf\xe9 noir").unwrap();
    scene.done(["register", "cy", "--password-file", "windows.txt"]);
    scene.done(["login", "Cy", "--password-file", "mac.txt"]);
    scene.refused(["login", "cy", "--password-file", "latin.txt"], "latin.txt: line 1, column 7: not UTF-8");

    let leader = |name, value| Ended::of(scene.veil(["leader"]).env(name, value).output().unwrap());
    for off in ["false", "0", "No\r"] {
        assert_eq!(leader("VEIL_PLAIN", off).code, Some(0), "{off}");
    }
    let conflict = leader("VEIL_PLAIN", "1").err;
    assert!(
        conflict.contains("the variable VEIL_PLAIN") && conflict.contains("the variable VEIL_CA"),
        "{conflict}"
    );
    assert!(leader("VEIL_CA", "missing.pem").err.contains("VEIL_CA: missing.pem: no such file"));
}

//! Unusual file names, in arguments and in output.

use std::{ffi::OsStr, fs, os::unix::ffi::OsStrExt};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value, json};

use crate::commands::scene::Scene;

/// File names, and how they are printed.
const NAMES: [(&[u8], &str); 9] = [
    (b"bad\xff", r"bad\xff"),
    (b"two words", "two words"),
    (b"a:b=c,d", "a:b=c,d"),
    (b"two\nlines", r"two\nlines"),
    (b"red\x1b[31m", r"red\u{1b}[31m"),
    (b"a\rb\x7f", r"a\rb\u{7f}"),
    ("\u{202e}gnp".as_bytes(), r"\u{202e}gnp"),
    ("größe ✓".as_bytes(), "größe ✓"),
    (b"-x", "-x"),
];

fn name(stem: &[u8], ending: &str) -> std::ffi::OsString {
    let mut name = OsStr::from_bytes(stem).to_owned();
    name.push(ending);
    name
}

/// A command line with such names. The file names follow the options.
fn arguments<'a>(options: &[&'a str], files: &[&'a OsStr]) -> Vec<&'a OsStr> {
    let options = options.iter().copied().map(OsStr::new);
    options.chain([OsStr::new("--")]).chain(files.iter().copied()).collect()
}

#[test]
fn every_name_is_read_written_and_shown_on_one_line() {
    let scene = Scene::new();
    fs::write(scene.at("pass"), "a passphrase\n").unwrap();
    let photo = fs::read(scene.at("photo.png")).unwrap();
    for (stem, shown) in NAMES {
        let [own, sealed, opened, again] =
            [".png", ".sealed.png", ".sealed.opened.png", ".again.png"].map(|ending| name(stem, ending));
        fs::write(scene.at(&own), &photo).unwrap();
        let line = |printed: String, words: String| {
            assert!(printed.contains(&words), "{words:?} is not in {printed:?}");
            assert!(!printed.trim_end().contains(|c: char| c.is_control() || c == '\u{202e}'), "{printed:?}");
        };
        let printed = scene.done(arguments(&["seal", "--user", "anna", "--for", "ben=5"], &[&own]));
        line(printed, format!(" sealed in {shown}.sealed.png ("));
        let printed = scene.done(arguments(&["view", "--user", "ben"], &[&sealed]));
        line(printed, format!("opened in {shown}.sealed.opened.png (4 views left)"));
        assert_eq!(fs::read(scene.at(&opened)).unwrap(), photo);
        // JSON has the exact name. The error about an existing file contains it, too.
        let mut option = OsStr::new("--output=").to_owned();
        option.push(&again);
        let mut command = arguments(&["view", "--user", "ben", "--json"], &[&sealed]);
        command.insert(1, &option);
        let printed = scene.done(&command);
        let json: Value = serde_json::from_str(&printed).unwrap();
        let file = match again.to_str() {
            Some(text) => json!(text),
            None => json!({ "bytes": STANDARD.encode(again.as_encoded_bytes()) }),
        };
        assert_eq!(json["file"], file);
        line(printed, "views_left".to_owned());
        line(scene.run(&command).err, format!("error: {shown}.again.png already exists"));
        for (command, words) in [
            (&["inspect"][..], "owner"),
            (&["repair"], shown),
            (&["describe", "--user", "anna"], "owner"),
            (&["views", "--user", "anna"], "ben"),
        ] {
            let printed = scene.done(arguments(command, &[&sealed]));
            assert!(
                printed.contains(words) && !printed.contains('\u{1b}') && !printed.contains('\r'),
                "{printed:?}"
            );
        }
        let hidden = scene.at(name(stem, ".hidden.png"));
        let mut hide = scene.veil(["hide", "--json", "--passphrase-file", "pass", "-o"]);
        let hide = hide.arg(&hidden).arg("--").arg(&own).output().unwrap();
        assert!(hide.status.success(), "{hide:?}");
        let missing = scene.run(arguments(&["inspect"], &[&name(stem, ".missing")]));
        assert_eq!(missing.code, Some(1));
        line(missing.err, format!("error: {shown}.missing: "));
    }
    // A folder of such files, as JSON and as text.
    let printed = scene.done(["restore", ".", "--user", "ben", "--json"]);
    let json: Value = serde_json::from_str(&printed).unwrap();
    assert_eq!(json["files"].as_array().unwrap().len(), NAMES.len());
    let printed = scene.done(["restore", ".", "--user", "ben"]);
    assert_eq!(printed.lines().count(), NAMES.len(), "{printed}");
}

#[test]
fn folders_have_such_names_too() {
    let scene = Scene::new();
    for (stem, shown) in NAMES.iter().filter(|(stem, _)| !stem.starts_with(b"-")) {
        let folder = OsStr::from_bytes(stem);
        let command = [OsStr::new("cluster"), OsStr::new("init"), folder];
        let printed = scene.done(command);
        assert!(printed.contains(&format!("{shown}/ca.pem")), "{printed}");
        assert_eq!(printed.lines().count(), 8, "{printed}");
        let printed = scene.refused(command, "already exists");
        assert_eq!(printed.lines().count(), 1, "{printed}");
        for more in [&["renew"][..], &["add-node", "--id", "4"], &["add-key"]] {
            let command =
                ["cluster"].iter().chain(more).map(OsStr::new).chain([folder, OsStr::new("--json")]);
            let json: Value = serde_json::from_str(&scene.done(command)).unwrap();
            assert!(json.is_object());
        }
        let home = scene.at(folder).join("home");
        let register =
            scene.veil(["register", "--no-password", "--json", "--home"]).arg(&home).arg("cy").output();
        let printed = register.unwrap();
        // The name is taken from the second on, which is said of every home.
        assert!(matches!(printed.status.code(), Some(0 | 1)), "{printed:?}");
    }
}

#[test]
fn the_longest_names_have_room_and_longer_ones_are_refused_before() {
    let scene = Scene::new();
    let long = format!("{}.png", "n".repeat(251));
    let photo = fs::read(scene.at("photo.png")).unwrap();
    fs::write(scene.at(&long), &photo).unwrap();
    let before = scene.names(&scene.work());
    let printed =
        scene.refused(["seal", &long, "--user", "anna", "--for", "ben=1"], ".sealed.png cannot be written");
    assert_eq!(printed.lines().count(), 1);
    assert_eq!((scene.images("anna").len(), scene.names(&scene.work())), (0, before));
    let output = format!("{}.png", "m".repeat(251));
    scene.done(["seal", &long, "--user", "anna", "--for", "ben=1", "-o", &output]);
    scene.refused(["view", &output, "--user", "ben"], "cannot be written");
    assert_eq!(scene.left(), 1);
    scene.done(["view", &output, "--user", "ben", "-o", &"o".repeat(255)]);
    assert_eq!(fs::read(scene.at("o".repeat(255))).unwrap(), photo);
}

//! The pages of the manual that are generated from the code.

use std::{fs, path::Path, process::Command};

/// With this variable, [`generated`] writes the pages instead of comparing them.
const UPDATE: &str = "UPDATE_MANUAL";

/// Checks that `docs/reference/NAME.md` has this title and body, or writes it if `UPDATE_MANUAL` is set.
///
/// # Panics
/// If the page is out of date.
#[track_caller]
pub fn generated(name: &str, title: &str, source: &str, body: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../../docs/reference/{name}.md"));
    let expected = format!(
        "# {title}\n\nGenerated from {source}. [Do not edit it here](../../CONTRIBUTING.md#the-manual).\n\n{}\n",
        body.trim_end()
    );
    if std::env::var_os(UPDATE).is_some() {
        fs::write(&path, &expected).unwrap();
    }
    let found = fs::read_to_string(&path).unwrap_or_default();
    assert!(
        found == expected,
        "docs/reference/{name}.md is out of date. Run this test with {UPDATE}=1 to write it. The first new line is {:?}",
        expected.lines().zip(found.lines().chain([""])).find(|(new, old)| new != old).map(|(new, _)| new)
    );
}

/// [`generated`] for the page with the help of a program and of all its commands.
#[track_caller]
pub fn commands(program: &str) {
    let name = Path::new(program).file_name().unwrap().to_str().unwrap();
    let body = sections(program, name).expect("the program prints its help");
    generated(name, &format!("`{name}`"), "the program's `--help`", &body);
}

/// The section of `command`, and those of the commands that its help lists. `None` if it is no command.
fn sections(program: &str, command: &str) -> Option<String> {
    // Without variables, because the help shows their values.
    let output = Command::new(program).env_clear().args(command.split(' ').skip(1)).arg("--help").output();
    let help = String::from_utf8(output.unwrap().stdout).unwrap();
    let (about, rest) = help.split_once("Usage: ")?;
    let lines: Vec<&str> = rest.lines().map(str::trim_end).collect();
    let mut text = format!("## {command}\n\n{about}```text\nUsage: {}\n```\n\n", lines.join("\n"));
    let listed = lines.iter().filter_map(|line| line.strip_prefix("  ")?.split_once("  "));
    for (word, _) in listed.filter(|(word, _)| is_command(word)) {
        text += &sections(program, &format!("{command} {word}"))?;
    }
    Some(text)
}

fn is_command(word: &str) -> bool {
    word != "help"
        && word.starts_with(|c: char| c.is_ascii_lowercase())
        && word.chars().all(|c| c.is_ascii_lowercase() || c == '-')
}

//! Compares the manual with the code: its generated pages, and the commands in its guides.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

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

/// The Markdown files below `folder`, without builds and the reports of local runs.
pub fn pages(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
        let is_local =
            name.starts_with('.') || name == "target" || (folder.ends_with("reports") && name != "reference");
        if entry.file_type().unwrap().is_dir() && !is_local {
            found.extend(pages(&path));
        } else if path.extension().is_some_and(|extension| extension == "md") {
            found.push(path);
        }
    }
    found
}

/// Has a program parse its command lines in all `sh` blocks, without running them.
///
/// # Panics
/// If it refuses one, or a shipped scenario is not at its path.
pub fn guides(program: &str) {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    let name = Path::new(program).file_name().unwrap().to_str().unwrap();
    let starts = [format!("{name} "), format!("cargo run --release -p {name} -- ")];
    let mut count = 0;
    // The tutorial is run by a test of its own.
    for page in pages(&root).into_iter().filter(|page| !page.ends_with("tutorial.md")) {
        let text = fs::read_to_string(&page).unwrap().replace("\\\n", "");
        let lines = text.split("```").filter_map(|block| block.strip_prefix("sh\n")).flat_map(str::lines);
        // An ellipsis stands for the rest of a value, and N for a number.
        for line in lines.filter(|line| !line.contains('…')).map(|line| line.replace(" N ", " 1 ")) {
            let Some(rest) = starts.iter().find_map(|start| line.trim().strip_prefix(start)) else {
                continue;
            };
            let words = shlex::split(rest.split(" &").next().unwrap()).unwrap();
            let output = Command::new(program).args(&words).arg("--help").output().unwrap();
            let mut paths = words.iter().filter(|word| word.starts_with("loadgen/"));
            let is_valid = output.status.success() && paths.all(|path| root.join(path).exists());
            assert!(is_valid, "{}: {line}\n{}", page.display(), String::from_utf8_lossy(&output.stderr));
            count += 1;
        }
    }
    assert!(count > 10, "only {count} commands were found");
}

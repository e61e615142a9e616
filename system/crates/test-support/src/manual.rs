//! Compares the manual with the code: its generated pages, and the commands in its guides.

use std::{
    collections::HashMap,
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
    let helps = read_helps(program, name).expect("the program prints its help");
    generated(name, &format!("`{name}`"), "the program's `--help`", &reference(&helps));
}

/// Checks that `-h` of each command fits a screen, and shows an example that the program accepts.
///
/// # Panics
/// If it does not.
pub fn short_helps(program: &str) {
    let name = Path::new(program).file_name().unwrap().to_str().unwrap();
    for Help { command, .. } in read_helps(program, name).expect("the program prints its help") {
        let output = Command::new(program).args(command.split(' ').skip(1)).arg("-h").output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(text.lines().count() < 24 && text.lines().all(|line| line.chars().count() <= 80), "{text}");
        let examples =
            text.lines().filter_map(|line| line.strip_prefix("  ").filter(|line| line.starts_with(&command)));
        let examples = Vec::from_iter(examples);
        assert!(!examples.is_empty(), "{text}");
        for example in examples {
            let words = shlex::split(example.split(" >").next().unwrap()).unwrap();
            let output = Command::new(program).args(&words[1..]).arg("--help").output().unwrap();
            assert!(output.status.success(), "{example}\n{}", String::from_utf8_lossy(&output.stderr));
        }
    }
}

/// The `--help` of one command.
struct Help {
    /// With the program's name, such as `veil album grant`.
    command: String,
    about: String,
    /// The text from `Usage:` on.
    groups: Vec<Group>,
}

/// An unindented line such as `Options:`, and the entries below it. Each keeps the line breaks that follow it.
struct Group {
    heading: String,
    entries: Vec<String>,
}

impl Help {
    fn parse(command: &str, text: &str) -> Option<Self> {
        /// The columns by which clap indents a description below its option.
        const DESCRIPTION_INDENT: usize = 10;

        let (about, rest) = text.split_at(text.find("Usage: ")?);
        let mut groups: Vec<Group> = Vec::new();
        for line in rest.lines().map(str::trim_end) {
            let indent = line.len() - line.trim_start().len();
            let whole = format!("{line}\n");
            if line.is_empty() || indent >= DESCRIPTION_INDENT {
                let group = groups.last_mut()?;
                group.entries.last_mut().unwrap_or(&mut group.heading).push_str(&whole);
            } else if indent == 0 {
                groups.push(Group { heading: whole, entries: Vec::new() });
            } else {
                groups.last_mut()?.entries.push(whole);
            }
        }
        Some(Self { command: command.to_owned(), about: about.to_owned(), groups })
    }

    fn entries(&self) -> impl Iterator<Item = &String> {
        self.groups.iter().flat_map(|group| &group.entries)
    }
}

/// The help of `command`, and those of the commands that it lists. `None` if it is no command.
fn read_helps(program: &str, command: &str) -> Option<Vec<Help>> {
    // Without variables, because the help shows their values.
    let output = Command::new(program).env_clear().args(command.split(' ').skip(1)).arg("--help").output();
    let help = Help::parse(command, &String::from_utf8(output.unwrap().stdout).unwrap())?;
    let mut helps = Vec::new();
    let listed = help.entries().filter_map(|entry| entry.strip_prefix("  ")?.split_once("  "));
    for (word, _) in listed.filter(|(word, _)| is_command(word)) {
        helps.extend(read_helps(program, &format!("{command} {word}"))?);
    }
    helps.insert(0, help);
    Some(helps)
}

/// A section for each command. The first command with an option describes it, and later ones link there.
fn reference(helps: &[Help]) -> String {
    let mut described_by: HashMap<String, &str> = HashMap::new();
    let mut global = Vec::new();
    let mut sections = String::new();
    for help in helps {
        let mut usage = String::new();
        let mut links = Vec::new();
        for group in &help.groups {
            let mut kept = String::new();
            for entry in &group.entries {
                let Some(name) = option_name(entry) else {
                    kept.push_str(entry);
                    continue;
                };
                let first = *described_by.entry(wording(entry)).or_insert(help.command.as_str());
                let link = format!("[`{name}`](#{})", first.replace(' ', "-"));
                if first == help.command {
                    kept.push_str(entry);
                    if is_global(entry, helps) {
                        global.push(link);
                    }
                } else if !global.contains(&link) {
                    links.push(link);
                }
            }
            if let Some(topic) = help_topic(&group.heading) {
                let program = &helps[0].command;
                links.push(format!("[{topic}](#{program}-{topic})"));
            } else if group.entries.is_empty() {
                usage.push_str(&group.heading);
            } else if !kept.is_empty() {
                usage += &format!("{}{}\n\n", group.heading, kept.trim_end());
            }
        }
        sections += &format!("## {}\n\n{}```text\n{}\n```\n\n", help.command, help.about, usage.trim_end());
        if !links.is_empty() {
            sections += &format!("Shared options: {}.\n\n", links.join(", "));
        }
    }
    format!("Every command takes {}.\n\n{sections}", global.join(", "))
}

/// The topic in a line such as "`veil help connection` lists the options for …".
fn help_topic(line: &str) -> Option<&str> {
    Some(line.strip_prefix('`')?.split_once("` lists the options")?.0.split_once(" help ")?.1)
}

/// The long name of an option, or else its short one. `None` for other entries.
fn option_name(entry: &str) -> Option<&str> {
    let name = entry.split_whitespace().find(|word| !(word.starts_with('-') && word.ends_with(',')))?;
    name.starts_with('-').then_some(name.trim_end_matches('.'))
}

/// An entry without what differs between clap's short and long layouts. Options are the same only if this is,
/// because one name can mean different things in two commands.
fn wording(entry: &str) -> String {
    entry.replace("(see a summary with '-h')", "").split_whitespace().collect::<Vec<_>>().join(" ")
}

fn is_global(option: &str, helps: &[Help]) -> bool {
    let option = wording(option);
    helps.iter().all(|help| help.entries().any(|entry| wording(entry) == option))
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

#[cfg(test)]
mod tests {
    use super::{Help, reference};

    #[test]
    fn an_option_is_described_again_only_if_it_differs() {
        let helps = [
            ("p", "Usage: p\n\nOptions:\n  -h, --help\n          Print help (see a summary with '-h')\n"),
            ("p a", "Usage: p a\n\nOptions:\n      --json  As JSON\n  -h, --help  Print help\n"),
            ("p b", "Usage: p b\n\nOptions:\n      --json\n          As JSON\n\n  -h, --help  Print help\n"),
            ("p c", "Usage: p c\n\nOptions:\n      --json  Read JSON\n  -h, --help  Print help\n\nMore.\n"),
        ];
        let page = reference(&helps.map(|(command, text)| Help::parse(command, text).unwrap()));
        assert!(page.starts_with("Every command takes [`--help`](#p).\n"), "{page}");
        assert!(page.contains("Usage: p a\n\nOptions:\n      --json  As JSON\n```\n\n## p b"), "{page}");
        assert!(page.contains("Usage: p b\n```\n\nShared options: [`--json`](#p-a).\n"), "{page}");
        assert!(page.ends_with("      --json  Read JSON\n\nMore.\n```\n\n"), "{page}");
    }
}

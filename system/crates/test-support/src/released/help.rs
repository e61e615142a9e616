//! Commands, options, their values and variables, from `--help`. What a release had and the help does not show is tried.

use std::collections::BTreeSet;

use super::{name, sandbox::Sandbox};

pub(super) fn walk(sandbox: &mut Sandbox<'_>) {
    let (help, connection) = (sandbox.printed("--help").unwrap(), sandbox.printed("help connection"));
    command(sandbox, "", &help, &connection.unwrap_or_default());
}

fn command(sandbox: &mut Sandbox<'_>, words: &str, help: &str, connection: &str) {
    let program = name(sandbox.program);
    let subject = format!("command {program}{words}");
    let (usage, body) = help.split_once("Usage: ").unwrap().1.split_once("\n\n").unwrap();
    let mut items = options(body);
    if body.contains("`veil help connection`") {
        items.extend(options(connection));
    }
    items.extend(arguments(usage.lines().next().unwrap(), body));
    // A script still works if fewer options are required.
    let required = usage.lines().next().unwrap().split(' ').filter(|word| word.starts_with("--")).count();
    items.insert(format!("required:{required}"));
    // The option may take the first `--help` as its value. Nothing is carried out.
    let knows = |option: &str| {
        let message = sandbox.run(&format!("{words} {option} --help --help")).stderr;
        !String::from_utf8_lossy(&message).contains("unexpected argument")
    };
    let hidden = sandbox.released.of(&subject).filter(|item| !items.contains(*item));
    let hidden = hidden.filter(|item| match item.strip_prefix("required:") {
        Some(count) => required <= count.parse().unwrap(),
        None => item.starts_with('-') && !item.contains('=') && knows(item) && !knows("--no-such-option"),
    });
    let hidden: Vec<String> = hidden.map(str::to_owned).collect();
    items.into_iter().chain(hidden).for_each(|item| sandbox.seen.add(&subject, item));

    let released =
        sandbox.released.items().filter_map(|(other, _)| other.strip_prefix(&subject)?.strip_prefix(' '));
    let inner: BTreeSet<&str> = released.filter(|word| !word.contains(' ')).chain(commands(body)).collect();
    for word in inner.into_iter().filter(|word| *word != "help") {
        let words = format!("{words} {word}");
        // If the word is taken for an argument, the help is the same.
        if let Some(help) = sandbox.printed(&format!("{words} --help")).filter(|inner| inner != help) {
            command(sandbox, &words, &help, connection);
        }
    }
}

/// The commands in a help, with their aliases.
fn commands(body: &str) -> impl Iterator<Item = &str> {
    let lines = body.lines().filter_map(|line| line.strip_prefix("  "));
    lines.filter(|line| line.starts_with(|c: char| c.is_ascii_lowercase())).flat_map(|line| {
        let aliases =
            ["(or: ", "[alias: ", "[aliases: "].into_iter().find_map(|before| line.split_once(before));
        let aliases = aliases.into_iter().flat_map(|(_, list)| list.trim_end_matches([')', ']']).split(", "));
        line.split(' ').take(1).chain(aliases)
    })
}

/// `--option`, `--option=value`, `argument=value` and `$VARIABLE`.
fn options(body: &str) -> BTreeSet<String> {
    let (mut items, mut current) = (BTreeSet::new(), "argument");
    for line in body.lines() {
        let text = line.trim_start();
        let is_heading = line.len() - text.len() <= 6;
        if is_heading && text.starts_with('-') {
            for option in text.split(' ').take_while(|word| word.starts_with('-')) {
                current = option.trim_end_matches("...").split([',', '[']).next().unwrap();
                items.insert(current.to_owned());
            }
        }
        let listed = text.split_once("[possible values: ").and_then(|(_, rest)| rest.split(']').next());
        let explained = text.strip_prefix("- ").and_then(|rest| rest.split(':').next());
        let values = listed.into_iter().flat_map(|list| list.split(", ")).chain(explained);
        items.extend(values.filter(|value| !value.contains(' ')).map(|value| format!("{current}={value}")));
        let words = text.split(|c: char| !c.is_ascii_uppercase() && c != '_');
        let variables =
            words.filter(|word| word.starts_with("VEIL_") || ["RUST_LOG", "NO_COLOR"].contains(word));
        items.extend(variables.map(|variable| format!("${variable}")));
    }
    items
}

/// `arguments:N` for each number of arguments that a command takes. One more stands for any number.
fn arguments(usage: &str, body: &str) -> Vec<String> {
    let lines =
        body.lines().filter_map(|line| line.strip_prefix("  ")).filter(|line| line.starts_with(['<', '[']));
    let all: Vec<&str> = lines.flat_map(|line| line.split("  ").next().unwrap().split(' ')).collect();
    let least = all.iter().filter(|word| word.starts_with('<')).count();
    let most = all.len() + usize::from(all.iter().any(|word| word.ends_with("...")));
    let counts = (least..=most).filter(|_| !usage.contains("<COMMAND>"));
    counts.map(|count| format!("arguments:{count}")).collect()
}

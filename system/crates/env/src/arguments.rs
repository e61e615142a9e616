//! Parses the command lines of all programs in the same way.

use std::{
    any::TypeId,
    env,
    ffi::{OsStr, OsString},
    path::{Path, PathBuf},
};

use clap::{
    Arg, ArgAction, ArgMatches, Command,
    builder::{BoolishValueParser, PathBufValueParser, TypedValueParser as _},
    error::{ContextKind, ContextValue},
};
use veil_types::{ClusterName, GroupName, UserName, text};

use crate::files::resolve;

/// Parses a command line. Paths may start with `~`, names may have capitals, and a variable may turn its flag off.
///
/// # Errors
/// If it is invalid, or asks for help. The error says which of its options came from variables.
pub fn parse(
    command: Command,
    arguments: impl IntoIterator<Item = OsString>,
) -> Result<ArgMatches, clap::Error> {
    let arguments: Vec<OsString> = arguments.into_iter().collect();
    let mut command = lenient(command);
    command.try_get_matches_from_mut(&arguments).map_err(|mut error| {
        let tips =
            if error.use_stderr() { tips(&command, &arguments, &error.to_string()) } else { Vec::new() };
        if !tips.is_empty() {
            let tips = tips.into_iter().map(Into::into).collect();
            error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
        }
        error
    })
}

/// Whether a variable is set to anything but a way to say no.
pub fn is_on(variable: impl AsRef<OsStr>) -> bool {
    const NO: [&str; 6] = ["false", "no", "off", "n", "f", "0"];
    env::var_os(variable).is_some_and(|value| !NO.iter().any(|no| value.eq_ignore_ascii_case(no)))
}

fn lenient(command: Command) -> Command {
    command.mut_args(lenient_option).mut_subcommands(lenient)
}

fn lenient_option(option: Arg) -> Arg {
    let kind = option.get_value_parser().type_id();
    if let (ArgAction::SetTrue, Some(variable)) = (option.get_action(), option.get_env()) {
        // A flag that is off would still conflict with other options.
        match env::var_os(variable).is_some() && !is_on(variable) {
            true => option.env(None),
            false => option.value_parser(BoolishValueParser::new()),
        }
    } else if kind == TypeId::of::<PathBuf>() {
        option.value_parser(PathBufValueParser::new().try_map(|path| resolve(Path::new(""), &path)))
    } else if kind == TypeId::of::<UserName>() {
        option.value_parser(UserName::typed)
    } else if kind == TypeId::of::<GroupName>() {
        option.value_parser(GroupName::typed)
    } else if kind == TypeId::of::<ClusterName>() {
        option.value_parser(ClusterName::typed)
    } else if option.get_action().takes_values() {
        option.ignore_case(true)
    } else {
        option
    }
}

/// What an error message does not show: options that nobody has typed, and dashes that only look like hyphens.
fn tips(command: &Command, arguments: &[OsString], message: &str) -> Vec<String> {
    let problem = message.split("Usage:").next().unwrap_or_default();
    let words: Vec<_> = arguments.iter().filter_map(|word| word.to_str()).collect();
    let (mut commands, mut tips) = (vec![command], Vec::new());
    while let Some(command) = commands.pop() {
        commands.extend(command.get_subcommands().filter(|command| words.contains(&command.get_name())));
        for option in command.get_arguments() {
            let (Some(long), Some(variable)) = (option.get_long(), option.get_env()) else { continue };
            let long = format!("--{long}");
            let is_named = problem.split([' ', '\'', '\n']).any(|word| word == long);
            let is_typed = words.iter().any(|word| word.split('=').next() == Some(&long));
            if is_named && !is_typed && env::var_os(variable).is_some() {
                tips.push(format!("'{long}' comes from the variable {}", variable.display()));
            }
        }
    }
    for word in words.iter().filter(|word| !word.is_ascii() && problem.contains(**word)) {
        let plain = text::normal(word);
        if plain.starts_with('-') && plain != *word {
            let name = plain.trim_start_matches('-');
            let dashes = if name.len() > 1 { "--" } else { "-" };
            tips.push(format!("'{word}' has a typographic dash or space: type '{dashes}{name}'"));
        }
    }
    tips.dedup();
    tips
}

#[cfg(test)]
mod tests {
    use clap::value_parser;

    use super::*;

    fn parsed(line: &str) -> Result<ArgMatches, clap::Error> {
        let run = Command::new("run")
            .arg(Arg::new("user").long("user").value_parser(value_parser!(UserName)))
            .arg(Arg::new("output").long("output").value_parser(value_parser!(PathBuf)))
            // Cargo sets this variable for every test.
            .arg(Arg::new("name").long("name").env("CARGO_PKG_NAME"))
            .arg(Arg::new("anonymous").long("anonymous").action(ArgAction::SetTrue).conflicts_with("name"));
        let all = parse(Command::new("veil").subcommand(run), line.split(' ').map(OsString::from));
        all.map(|mut all| all.remove_subcommand().unwrap().1)
    }

    #[test]
    fn names_may_have_capitals_and_paths_a_tilde() {
        let matches = parsed("veil run --user Anna --output=~/runs").unwrap();
        assert_eq!(matches.get_one::<UserName>("user").unwrap().as_str(), "anna");
        assert_eq!(matches.get_one("output"), Some(&env::home_dir().unwrap().join("runs")));
    }

    #[test]
    fn an_error_shows_what_cannot_be_seen_in_the_command_line() {
        let description = |line| parsed(line).unwrap_err().to_string();
        assert!(
            description("veil run --anonymous").contains("'--name' comes from the variable CARGO_PKG_NAME")
        );
        assert!(!description("veil run --anonymous --name=a").contains("variable"));
        assert!(description("veil run \u{2014}user anna").contains("type '--user'"));
    }
}

//! The help of all programs. `-h` fits a screen, and `--help` has the rest. No I/O.

use std::ffi::OsString;

use clap::{Arg, Command, builder::StyledStr};
use textwrap::{Options, WordSplitter};

/// The size of a screen, without the line of the next prompt.
const COLUMNS: usize = 80;
const LINES: usize = 23;
/// Where the description of an option begins.
const INDENT: usize = 24;
/// More commands than this are listed by name only.
const MAX_DESCRIBED: usize = 6;
/// How many examples a command without any takes from its subcommands.
const BORROWED_EXAMPLES: usize = 3;

/// What the help of a program has beyond the definition of its command line.
#[derive(Debug, Clone, Copy)]
pub struct Help {
    /// Its commands, under headings.
    pub groups: &'static [(&'static str, &'static [&'static str])],
    /// Command lines, one on each line. The first few also stand for the whole program.
    pub examples: &'static str,
}

impl Help {
    /// Prepares the help of a program, if these arguments may ask for it.
    pub fn add_to(self, program: Command, arguments: &[OsString]) -> Command {
        let has = |word: &str| arguments.iter().any(|argument| argument == word);
        if arguments.len() > 1 && !["-h", "--help", "help"].into_iter().any(has) {
            return program;
        }
        // Only a built command knows its usage, and the command `help`.
        let mut built = program.clone();
        built.build();
        let program = self.extend(program, &built, has("-h"));
        if self.groups.is_empty() {
            return program;
        }
        let (header, list) = (*built.get_styles().get_header(), self.listing(&built));
        program.help_template(format!(
            "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{list}{header}Options:{header:#}\n{{options}}{{after-help}}"
        ))
    }

    fn extend(self, command: Command, built: &Command, is_brief: bool) -> Command {
        let command = command.mut_subcommands(|own| match built.find_subcommand(own.get_name()) {
            Some(built) if !built.is_hide_set() => Self { groups: &[], ..self }.extend(own, built, is_brief),
            _ => own,
        });
        let examples = self.examples_of(built);
        let lines = String::from_iter(examples.iter().map(|line| format!("  {line}\n")));
        let section = heading(built, if examples.len() == 1 { "Example" } else { "Examples" }) + &lines;
        if is_brief {
            return command.override_help(self.screen(built, &section));
        }
        let rest = command.get_after_help().map(|text| format!("\n{text}")).unwrap_or_default();
        command.after_help(section + &rest)
    }

    fn examples_of(self, command: &Command) -> Vec<&'static str> {
        let path = format!("{} ", path(command));
        let rest = |line: &str| format!("{line} ").strip_prefix(&path).map(str::to_owned);
        let all = self.examples.lines().filter_map(|line| Some((line, rest(line)?)));
        let (below, mut own): (Vec<_>, Vec<_>) = all.partition(|(_, rest)| {
            rest.split(' ').next().is_some_and(|word| command.find_subcommand(word).is_some())
        });
        // This build may lack the subcommand of an example.
        own.retain(|_| !command.is_subcommand_required_set());
        let borrowed = BORROWED_EXAMPLES.saturating_sub(own.len());
        own.into_iter().chain(below.into_iter().take(borrowed)).map(|(line, _)| line).collect()
    }

    /// The commands with their descriptions, in groups.
    fn listing(self, program: &Command) -> String {
        let literal = program.get_styles().get_literal();
        let width = commands(program).map(|command| command.get_name().len()).max().unwrap_or(0);
        let mut list = String::new();
        for (title, names) in self.groups {
            list += &heading(program, title);
            for command in names.iter().filter_map(|name| program.find_subcommand(name)) {
                let aliases = Vec::from_iter(command.get_visible_aliases()).join(", ");
                let aliases = if aliases.is_empty() { aliases } else { format!(" (or: {aliases})") };
                let (name, about) = (command.get_name(), text(command.get_about()));
                list += &format!("  {literal}{name:width$}{literal:#}  {about}{aliases}\n");
            }
            list.push('\n');
        }
        list
    }

    /// What `-h` prints. Options get the lines that are left, and those of the `examples` come first.
    fn screen(self, command: &Command, examples: &str) -> String {
        let (path, usage) = (path(command), command.clone().render_usage().to_string());
        let usage = fill(usage.lines().next().unwrap_or_default(), "", "       ");
        let about = fill(&text(command.get_about()), "", "");
        let head = format!("{about}\n{usage}\n{examples}{}", self.brief_listing(command));

        let is_shown = |option: &&Arg| {
            !option.is_hide_set()
                && !option.is_global_set()
                && !matches!(option.get_id().as_str(), "help" | "version")
        };
        let is_used = |option: &Arg| {
            let long = option.get_long().map(|long| format!("--{long}"));
            let mut names = long.into_iter().chain(option.get_short().map(|short| format!("-{short}")));
            names.any(|name| examples.split_whitespace().any(|word| word == name))
        };
        let mut options = Vec::from_iter(command.get_arguments().filter(is_shown));
        options.sort_by_key(|option| {
            (!option.is_positional(), !is_used(option), option.get_help_heading().is_some())
        });
        // Two blank lines, a heading and the last line.
        let (mut list, room) = (String::new(), LINES.saturating_sub(head.lines().count() + 4));
        let mut left = options.len();
        for option in options {
            let short = option.get_short().filter(|_| option.get_long().is_some());
            let name = short.map_or_else(|| option.to_string(), |short| format!("-{short}, {option}"));
            let row = row(&name, &text(option.get_help()));
            if list.lines().count() + row.lines().count() > room {
                break;
            }
            list += &row;
            left -= 1;
        }
        if !list.is_empty() {
            list = format!("\n{}{list}", heading(command, "Options"));
        }
        let more = match left {
            0 => "the details".to_owned(),
            1 => "the details, and one more option".to_owned(),
            left => format!("the details, and {left} more options"),
        };
        format!("{head}{list}\n`{path} --help` has {more}.\n")
    }

    fn brief_listing(self, command: &Command) -> String {
        let all = Vec::from_iter(commands(command).filter(|one| one.get_name() != "help"));
        let names = |title: String, names: Vec<&str>| fill(&(title + &names.join(", ")), "  ", "    ");
        let group = |(title, own): &(&str, &[&'static str])| {
            let exists = |name: &&str| command.find_subcommand(name).is_some();
            names(format!("{title}: "), own.iter().copied().filter(exists).collect())
        };
        let list = match all.len() {
            0 => return String::new(),
            _ if !self.groups.is_empty() => self.groups.iter().map(group).collect(),
            ..=MAX_DESCRIBED if command.is_subcommand_required_set() => {
                all.iter().map(|one| row(one.get_name(), &text(one.get_about()))).collect()
            }
            _ => names(String::new(), all.iter().map(|one| one.get_name()).collect()),
        };
        format!("\n{}{list}", heading(command, "Commands"))
    }
}

fn commands(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|one| !one.is_hide_set())
}

/// Such as `veil album grant`.
fn path(command: &Command) -> &str {
    command.get_bin_name().unwrap_or(command.get_name())
}

fn text(styled: Option<&StyledStr>) -> String {
    styled.map(ToString::to_string).unwrap_or_default()
}

fn heading(command: &Command, title: &str) -> String {
    let style = command.get_styles().get_header();
    format!("{style}{title}:{style:#}\n")
}

/// A name, and the first sentence of its description.
fn row(name: &str, description: &str) -> String {
    let end = description.find(". ").unwrap_or(description.len());
    let (name, indent) = (format!("  {name}  "), " ".repeat(INDENT));
    match name.len() {
        ..=INDENT => fill(&description[..end], &format!("{name:INDENT$}"), &indent),
        _ => format!("{}\n{}", name.trim_end(), fill(&description[..end], &indent, &indent)),
    }
}

/// Lines of the screen's width. Options and commands have hyphens, and stay in one piece.
fn fill(text: &str, first: &str, indent: &str) -> String {
    let options = Options::new(COLUMNS).initial_indent(first).subsequent_indent(indent);
    textwrap::fill(text, options.word_splitter(WordSplitter::NoHyphenation)) + "\n"
}

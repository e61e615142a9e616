//! The program's help, which lists the commands by task.

use clap::Command;

/// Commands that are in none of these groups are listed under [`OTHER`].
const GROUPS: [(&str, &[&str]); 4] = [
    ("Run tests", &["run", "hunt", "replay", "resume", "simulate", "mutants"]),
    ("Set up a test of your own system", &["init", "try", "learn", "schema"]),
    ("Analyse results", &["report", "overlay", "check", "export"]),
    ("Find regressions", &["regress", "compare", "history"]),
];
const OTHER: &str = "Other";

const VERBOSE: &str = "Print the full summary with the checkers' statistics, and log progress; -vv for debug logs. \
                       RUST_LOG overrides the log level";

/// Replaces the flat list of commands with the groups.
pub(crate) fn arrange(program: Command) -> Command {
    // Building adds the command `help`.
    let mut built = program.clone();
    built.build();
    let header = built.get_styles().get_header();
    let literal = built.get_styles().get_literal();
    let visible = || built.get_subcommands().filter(|command| !command.is_hide_set());
    let width = visible().map(|command| command.get_name().len()).max().unwrap_or(0);
    let mut list = String::new();
    for heading in GROUPS.map(|(heading, _)| heading).into_iter().chain([OTHER]) {
        list += &format!("{header}{heading}:{header:#}\n");
        for command in visible().filter(|command| heading_of(command.get_name()) == heading) {
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            list += &format!("  {literal}{:width$}{literal:#}  {about}\n", command.get_name());
        }
        list.push('\n');
    }
    program.mut_arg("verbose", |option| option.help(VERBOSE)).help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{list}{header}Options:{header:#}\n{{options}}{{after-help}}"
    ))
}

fn heading_of(command: &str) -> &'static str {
    GROUPS.iter().find(|(_, names)| names.contains(&command)).map_or(OTHER, |(heading, _)| heading)
}

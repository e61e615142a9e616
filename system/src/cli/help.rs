//! The help of the program. It lists the commands in groups, and has a separate page for the options that define how a
//! cluster is reached.

use std::ffi::OsString;

use clap::{Args, Command, CommandFactory as _};
use veil_env::help::Help;

use super::{Cli, ClusterArgs, terminal::print::put_with};

/// The heading of the options with a separate page.
pub(super) const CONNECTION: &str = "Connection";

/// The commands in groups. A test makes sure that none is missing.
const GROUPS: &[(&str, &[&str])] = &[
    ("Begin", &["dev", "join", "invite", "register", "login", "logout"]),
    (
        "Images",
        &[
            "seal", "view", "list", "describe", "views", "withdraw", "delete", "undelete", "inspect",
            "repair", "restore",
        ],
    ),
    (
        "Sharing",
        &[
            "album", "grant", "revoke", "reopen", "request", "requests", "approve", "refuse", "answer",
            "rules", "inbox", "queue", "group", "block", "unblock", "blocked", "online",
        ],
    ),
    ("Peers", &["open", "peer", "send", "undelivered", "fetch", "library", "gallery", "keepers"]),
    (
        "Your account",
        &["pair", "devices", "recovery-code", "sessions", "passwd", "rekey", "usage", "delete-account"],
    ),
    ("Data in pictures, without a cluster", &["hide", "reveal", "capacity"]),
    ("Operators", &["node", "health", "status", "leader", "tasks", "member", "cluster", "directory"]),
    ("More", &["connection", "completions", "help"]),
];

/// The options of all commands that talk to a cluster.
///
/// Without them, commands use the cluster that you have joined. `veil join` and docs/sharing/command-line.md say more.
#[derive(Debug, Args)]
#[command(override_usage = "veil COMMAND [OPTIONS]")]
pub(super) struct ConnectionArgs {
    #[command(flatten)]
    _cluster: ClusterArgs,
}

/// Prints the separate page with the options for connections.
pub(super) fn connection() -> anyhow::Result<()> {
    let mut program = program(&[]);
    program.build();
    let page = program.find_subcommand_mut("connection").map(Command::render_long_help);
    let page = page.map_or(String::new(), |page| page.to_string());
    Ok(put_with(|out| std::io::Write::write_all(out, page.as_bytes()))?)
}

/// The command line, with the help that these arguments may ask for.
pub(super) fn program(arguments: &[OsString]) -> Command {
    let help = Help { groups: GROUPS, examples: include_str!("examples.txt") };
    help.add_to(Cli::command().mut_subcommands(shorten), arguments)
}

/// Removes the options for connections from a command's help, and says where they are.
fn shorten(command: Command) -> Command {
    if command.get_name() == "connection" {
        return command;
    }
    let connects = command.get_arguments().any(|option| option.get_id() == "nodes");
    let command = command.mut_subcommands(shorten);
    if !connects {
        return command;
    }
    let command = command.mut_args(|option| match option.get_help_heading() {
        Some(CONNECTION) => option.hide(true),
        _ => option,
    });
    command.after_help("`veil help connection` lists the options for connecting to a cluster.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_listed_once_and_every_group_names_commands() {
        let mut program = program(&[]);
        let help = program.render_help().to_string();
        let listed = |name: &str| help.lines().filter(|line| line.starts_with(&format!("  {name} "))).count();
        for command in program.get_subcommands().filter(|command| !command.is_hide_set()) {
            let name = command.get_name();
            assert_eq!(listed(name), 1, "{name}:\n{help}");
        }
        for name in GROUPS.iter().flat_map(|(_, names)| *names) {
            assert_eq!(listed(name), 1, "{name}:\n{help}");
        }
    }

    #[test]
    fn options_of_connections_have_a_page_of_their_own() {
        let help = |name: &str| {
            let mut program = program(&[]);
            program.build();
            program.find_subcommand_mut(name).unwrap().render_long_help().to_string()
        };
        assert!(help("connection").contains("--fingerprint <HEX>"));
        let grant = help("grant");
        assert!(!grant.contains("--fingerprint") && grant.contains("veil help connection"), "{grant}");
        assert!(grant.contains("--json"), "{grant}");
        // The removed options still work.
        let line = ["veil", "grant", "a", "b", "3", "--nodes", "127.0.0.1:1"];
        program(&[]).try_get_matches_from(line).unwrap();
    }
}

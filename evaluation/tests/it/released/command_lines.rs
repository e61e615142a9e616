//! Runs the command lines of releases. That `--help` lists an option does not show that a command accepts it.

use std::{
    collections::BTreeSet,
    fs,
    path::Path,
    process::{Command, Output},
};

use test_support::released::{copy, releases};

use super::has_python;
use crate::user_systems::server::Server;

/// Any verdict will do, because a busy machine can change it.
const RUN: &str =
    r#""$PROGRAM" "$@" >log 2>&1; case $? in 0 | 1 | 3) ;; *) echo "evaluation $*"; cat log ;; esac"#;

/// Options that need no line: global ones, an alias, and those that need certificates, a cluster or a calibration.
const EXEMPT: &str = "--help --quiet --verbose --out --cacert --cert --key --http2 --nodes --ca --fingerprint --operator \
    --plain --calibration";
/// Options that need a line only for `run`, because no fault can be injected into a bare URL.
const OF_URL: &str = "--url --request --header --data --data-raw --data-binary --form --user --user-agent --cookie \
    --max-time --location --compressed --http1.1 --insecure";

/// What functions of the script print, if `evaluation` has this body.
fn call(functions: &str, evaluation: &str) -> String {
    let (folder, server) = (tempfile::tempdir().unwrap(), Server::start(None));
    copy(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/released/system"), folder.path(), |_| true);
    let script =
        format!("evaluation() {{ {evaluation}; }}\n{}\n{functions}", include_str!("command_lines.sh"));
    let Output { status, stdout, stderr } = Command::new("sh")
        .args(["-uc", &script])
        .env("PROGRAM", env!("CARGO_BIN_EXE_evaluation"))
        .env("URL", &server.url)
        .current_dir(&folder)
        .output()
        .unwrap();
    assert!(status.success() && stderr.is_empty(), "{}", String::from_utf8_lossy(&stderr));
    String::from_utf8(stdout).unwrap()
}

fn assert_accepted(functions: &str) {
    if has_python() {
        let refused = call(functions, RUN);
        assert!(refused.is_empty(), "released, and now refused:\n{refused}");
    }
}

#[test]
fn released_searches_and_commands_on_files_are_accepted() {
    assert_accepted("searches; files");
}

#[test]
#[ignore = "slow: twenty runs"]
fn released_runs_and_comparisons_are_accepted() {
    assert_accepted("runs");
}

#[test]
fn every_released_option_is_in_a_line() {
    let lines = call("searches; files; runs", r#"echo "$*""#);
    let has = |words: &str, option: &str| words.split(' ').any(|word| word == option);
    let is_covered = |command: &str, option: &str| {
        let command = if has(OF_URL, option) { "run" } else { command };
        has(EXEMPT, option)
            // The help of 0.1.4 listed these, but it refused them.
            || matches!((command, option), ("replay", "--prometheus") | ("simulate", "--secret"))
            || lines.lines().any(|line| line.starts_with(command) && has(line, option))
    };
    let mut missing = BTreeSet::new();
    for release in releases() {
        let list = fs::read_to_string(release.join("evaluation.txt")).unwrap().replace("\n  ", "\t");
        let commands =
            list.lines().filter_map(|line| line.strip_prefix("command evaluation ")?.split_once('\t'));
        // The subcommands of `regress` build programs.
        for (command, items) in commands.filter(|(command, _)| !command.starts_with("regress ")) {
            let options =
                items.split_whitespace().filter(|item| item.starts_with("--") && !item.contains('='));
            missing.extend(
                options
                    .filter(|option| !is_covered(command, option))
                    .map(|option| format!("{command} {option}")),
            );
        }
    }
    assert!(missing.is_empty(), "command_lines.sh lacks {missing:?}");
}

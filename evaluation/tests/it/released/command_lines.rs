//! Runs the command lines of releases. That `--help` lists an option does not show that a command accepts it.

use std::{
    path::Path,
    process::{Command, Output},
};

use test_support::released::copy;

use super::has_python;
use crate::user_systems::server::Server;

/// Any verdict will do, because a busy machine can change it.
const RUN: &str =
    r#""$PROGRAM" "$@" >log 2>&1; case $? in 0 | 1 | 3) ;; *) echo "evaluation $*"; cat log ;; esac"#;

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

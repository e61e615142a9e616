//! `evaluation check`, from outside.

use std::{
    fs::{self, File},
    process::Command,
};

use serde_json::Value;
use tempfile::TempDir;

/// A folder with a history of a set for each verdict.
fn histories() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let added = "0 :invoke :add 1\n0 :ok :add 1\n0 :invoke :read nil\n";
    for (name, end) in [
        ("valid", "0 :ok :read [1]"),
        ("invalid", "0 :ok :read []"),
        ("undecided", ""),
        ("broken", "0 :ok :read ["),
    ] {
        fs::write(folder.path().join(name), format!("{added}{end}")).unwrap();
    }
    folder
}

/// The exit code, the output and the errors. The standard input is the invalid history.
fn check(folder: &TempDir, arguments: &str) -> (i32, String, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_evaluation"));
    command.current_dir(folder).stdin(File::open(folder.path().join("invalid")).unwrap());
    let output = command.arg("check").args(arguments.split(' ')).output().unwrap();
    (
        output.status.code().unwrap(),
        String::from_utf8(output.stdout).unwrap(),
        String::from_utf8(output.stderr).unwrap(),
    )
}

#[test]
fn the_exit_code_is_that_of_the_worst_history() {
    let folder = histories();
    for (arguments, expected, words) in [
        ("valid --model set", 0, "valid: valid: no element is lost"),
        ("valid undecided --model set", 3, "undecided: undecided: no final read"),
        ("broken undecided --model set", 2, "broken: line 4: a `]` is missing"),
        ("missing invalid --model set", 1, "lost: Adding 1 was acknowledged"),
        ("- --model set", 1, "-: invalid: lost (1)"),
        ("valid --model bank", 2, "valid: line 2: the model bank has transfer, read, but no `add`"),
        ("valid --model set --total 3", 2, "--total is for the model bank"),
        ("valid --model stack", 2, "cas-register"),
    ] {
        let (code, output, errors) = check(&folder, arguments);
        assert!(
            code == expected && format!("{output}{errors}").contains(words),
            "{arguments}: {code} {output} {errors}"
        );
    }
}

#[test]
fn json_has_a_line_for_each_file_and_names_the_drawings() {
    let folder = histories();
    let (_, output, _) = check(&folder, "invalid broken --model set --json --svg drawn");
    let lines: Vec<Value> = output.lines().map(|line| line.parse().unwrap()).collect();
    assert_eq!(
        [&lines[0]["validity"], &lines[0]["anomalies"][0]["name"], &lines[1]["validity"]],
        ["invalid", "lost", "unreadable"]
    );
    let drawing = fs::read_to_string(folder.path().join(lines[0]["drawings"][0].as_str().unwrap())).unwrap();
    assert!(drawing.starts_with("<svg") && drawing.contains("add 1"), "{drawing}");
}

#[test]
fn the_library_has_every_model() {
    use evaluation::consistency::{self, Validity, checker};

    assert_eq!((checker::Model::ALL.len(), checker::Isolation::ALL.len()), (11, 11));
    assert!(checker::Model::ALL.iter().all(|model| model.name().parse() == Ok(*model)));
    assert!(checker::Isolation::ALL.iter().all(|level| level.name().parse() == Ok(*level)));
    assert_eq!("total-queue".parse(), Ok(checker::Model::Queue));

    let edn = "{:process 0 :type :invoke :f :read :value nil} {:process 0 :type :ok :f :read :value 3}";
    let history = consistency::read(edn.as_bytes()).unwrap();
    for (initial, expected) in [(3, Validity::Valid), (4, Validity::Invalid)] {
        let mut options = checker::Options::default();
        options.initial = initial.into();
        assert_eq!(
            checker::check(&history, checker::Model::CasRegister, &options).unwrap().validity,
            expected
        );
    }
}

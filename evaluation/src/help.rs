//! The program's help, which lists the commands by task.

use veil_env::help::Help;

pub(crate) const HELP: Help = Help {
    groups: &[
        ("Run tests", &["run", "hunt", "replay", "resume", "simulate", "mutants"]),
        ("Set up a test of your own system", &["init", "try", "learn", "schema"]),
        ("Analyse results", &["report", "overlay", "check", "export"]),
        ("Find regressions", &["regress", "compare", "history"]),
        ("Other", &["completions", "help"]),
    ],
    examples: include_str!("examples.txt"),
};

pub(crate) const VERBOSE: &str = "Print the full summary with the checkers' statistics, or all that `try` has seen, and log \
                                  progress; -vv for debug logs. RUST_LOG overrides the log level";

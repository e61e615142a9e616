//! A terminal on which a run was shown is as before, and what was said meanwhile stands on it.
#![cfg(target_os = "linux")]

use std::{
    io::Read,
    process::{Command, Stdio},
};

use rustix::process::Signal;
use test_support::processes::{processes, signal};

/// Where the view takes the terminal, and where it gives it back.
const ENTER: &str = "\x1b[?1049h";
const LEAVE: &str = "\x1b[?1049l";

/// Shows a run on a terminal of 60 columns, and ends it with a signal. Gives everything that the terminal was sent, and
/// last its settings.
fn shown(ending: Signal) -> String {
    let folder = tempfile::tempdir().unwrap();
    let run = format!(
        "stty cols 60 rows 24; {} run {:?} --clients 8 --rate 20 --duration 1h --fault pause:n1@1s+1s --output {}; stty -a",
        env!("CARGO_BIN_EXE_evaluation"),
        crate::SMALL_PHOTO,
        folder.path().display()
    );
    let mut terminal = Command::new("script")
        .args(["--quiet", "--flush", "--command", &run, "/dev/null"])
        .env("TERM", "xterm")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    // It would be told of the end of its input.
    let _typed = terminal.stdin.take();
    let (mut sent, mut some) = (Vec::new(), [0; 4096]);
    let mut is_told = false;
    loop {
        let count = terminal.stdout.as_mut().unwrap().read(&mut some).unwrap();
        if count == 0 {
            break;
        }
        sent.extend_from_slice(&some[..count]);
        // The fault is healed: it is said when the terminal is free.
        if !is_told && String::from_utf8_lossy(&sent).contains("healed") {
            is_told = true;
            let runs = processes(folder.path(), |line| line.contains("\0run\0"));
            runs.into_iter().for_each(|run| signal(run, ending));
        }
    }
    terminal.wait().unwrap();
    String::from_utf8_lossy(&sent).into_owned()
}

#[test]
fn a_terminal_is_given_back_whatever_ends_the_run() {
    for ending in [Signal::INT, Signal::HUP] {
        let sent = shown(ending);
        let (view, after) = sent.rsplit_once(LEAVE).unwrap_or_else(|| panic!("{ending:?}: {sent}"));
        assert_eq!((view.matches(ENTER).count(), view.matches(LEAVE).count()), (1, 0), "{ending:?}: {sent}");
        for printed in ["pause n1", "healed: ", "stopping: ", "report.html"] {
            assert!(after.contains(printed), "{ending:?}: {printed:?} is missing: {after}");
        }
        let (_, cursor) = sent.rsplit_once("\x1b[?25").unwrap();
        assert!(cursor.starts_with('h'), "{ending:?}: the cursor is hidden: {sent}");
        for setting in [" echo ", " ixon ", "susp = ^Z"] {
            assert!(after.contains(setting), "{ending:?}: {setting:?} is missing: {after}");
        }
    }
}

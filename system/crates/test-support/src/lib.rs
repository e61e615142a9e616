//! What the tests of several packages share.

use std::{fmt::Display, io::Write as _, os::unix::fs::PermissionsExt as _, path::Path};

/// Says that the calling test cannot run, because a tool is missing. The test then returns.
///
/// # Panics
/// Under CI, where every tool has to be installed.
#[track_caller]
pub fn skip(why: impl Display) {
    assert!(std::env::var_os("CI").is_none(), "under CI, no test may be skipped: {why}");
    announce_skip(why);
}

/// Like [`skip`], for what not every CI machine can provide.
pub fn announce_skip(why: impl Display) {
    let thread = std::thread::current();
    let test = thread.name().unwrap_or("a test");
    // Not `eprintln!`: the test harness hides that for a test that passes.
    let _ = writeln!(std::io::stderr(), "SKIPPED {test}: {why}");
}

/// The permission bits of a file.
///
/// # Panics
/// If there is no such file.
pub fn mode(path: &Path) -> u32 {
    std::fs::metadata(path).expect("the file exists").permissions().mode() & 0o7777
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    #[test]
    #[ignore = "run by the test below"]
    fn lacks_a_tool() {
        super::skip("there is no such tool");
    }

    #[test]
    fn a_skip_is_seen_and_fails_under_ci() {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args(["--ignored", "lacks_a_tool"]).env_remove("RUST_TEST_NOCAPTURE");
        let skipped = command.env_remove("CI").output().unwrap();
        let said = String::from_utf8_lossy(&skipped.stderr);
        assert!(skipped.status.success() && said.contains(": there is no such tool"), "{said}");
        assert!(!command.env("CI", "true").output().unwrap().status.success());
    }
}

//! What earlier releases have stored still opens, and what their manuals showed still works.

mod command_lines;
mod recorded;
mod runs;

/// Whether there is Python. If not, the test is skipped.
fn has_python() -> bool {
    let output = std::process::Command::new("python3").arg("--version").output();
    output.inspect_err(|_| test_support::skip("there is no python3")).is_ok()
}

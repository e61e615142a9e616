//! What earlier releases have stored still opens, and what their manuals showed still works.
#![allow(deprecated, reason = "released names may be deprecated")]

mod command_lines;
mod program;
mod recorded;
mod runs;
mod wrappers;

use ring::digest::{SHA256, digest};

/// Whether there is Python. If not, the test is skipped.
fn has_python() -> bool {
    let output = std::process::Command::new("python3").arg("--version").output();
    output.inspect_err(|_| test_support::skip("there is no python3")).is_ok()
}

/// Cargo compiles the examples with the tests.
#[test]
fn the_released_examples_are_unchanged() {
    let examples = [
        include_str!("../../../../system/examples/own_load.rs"),
        include_str!("../../../../system/examples/seal_and_view.rs"),
        include_str!("../../../../system/examples/watch_leader.rs"),
    ];
    let hash = digest(&SHA256, examples.concat().as_bytes());
    let hash: String = hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    assert_eq!(
        hash, "a9fa0cef291a0de311c7171f3adcbe49aad70b791ef4e77c714cc6aecd5cc8ed",
        "show what is new in another example"
    );
}

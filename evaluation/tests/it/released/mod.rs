//! A program that was written against a release still compiles. `.ci/api.py` guards the releases after these two.
#![allow(deprecated, unused_imports, reason = "released names are only named, and may be deprecated")]

mod command_lines;
mod program;
mod recorded;
mod runs;
mod wrappers;

use ring::digest::{SHA256, digest};

/// Imports names of a module, or variants of an enum.
macro_rules! names {
    ($($segment:ident)::+: $($name:ident)*) => {
        use $($segment)::+::{$($name as _),*};
    };
}

/// Names functions and constants of a type, and then its fields.
macro_rules! members {
    ($type:ty: $($item:ident)*; $($field:tt)*) => {
        const _: fn(&$type) = |_value| {
            $(let _ = <$type>::$item;)*
            $(let _ = &_value.$field;)*
        };
    };
}

include!("facbc0a.rs");
include!("fcad41b.rs");

/// Whether there is Python. If not, the test is skipped.
fn has_python() -> bool {
    let output = std::process::Command::new("python3").arg("--version").output();
    output.inspect_err(|_| test_support::skip("there is no python3")).is_ok()
}

#[test]
fn every_path_that_is_left_out_is_documented() {
    let page = include_str!("../../../../docs/reference/upgrading-rust.md");
    let lines = include_str!("fcad41b-exceptions.txt").lines().filter(|line| !line.starts_with('#'));
    for path in lines.filter_map(|line| line.split_whitespace().next()) {
        let mut names = path.rsplit("::");
        let (member, owner) = (names.next().unwrap(), names.next().unwrap());
        assert!(
            page.contains(&format!("{owner}::{member}`")),
            "docs/reference/upgrading-rust.md lacks {path}"
        );
    }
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

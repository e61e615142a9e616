//! Which functions of the C library an executable replaces.

use std::process::Command;

/// Whether an executable defines this function itself. The C library's own is a weak symbol, or not in the executable.
pub fn replaces(executable: &str, function: &str) -> bool {
    let output = Command::new("nm").args(["--no-sort", executable]).output();
    let output = output.unwrap_or_else(|error| panic!("nm, which comes with the C compiler: {error}"));
    let symbols = String::from_utf8_lossy(&output.stdout);
    let defines = |name: &str| ["T", "t"].iter().any(|kind| symbols.contains(&format!(" {kind} {name}\n")));
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(defines("main"), "{executable} has no symbols to look at: {printed}");
    defines(function)
}

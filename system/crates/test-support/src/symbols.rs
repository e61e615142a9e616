//! Which functions of the C library an executable replaces.

use std::process::Command;

/// Whether an executable defines this function itself. The C library's own is a weak symbol, or not in the executable.
pub fn replaces(executable: &str, function: &str) -> bool {
    let output = Command::new("nm").arg(executable).output();
    let output = output.unwrap_or_else(|error| panic!("nm, which comes with the C compiler: {error}"));
    let symbols = String::from_utf8_lossy(&output.stdout);
    let defines = |name: &str| {
        symbols.lines().any(|line| {
            let symbol: Vec<&str> = line.split_whitespace().collect();
            matches!(&symbol[..], [_, "T" | "t", defined] if *defined == name)
        })
    };
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(defines("main"), "{executable} has no symbols to look at: {printed}");
    defines(function)
}

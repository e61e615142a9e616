//! Writes values so that they are read back unchanged.

use std::time::Duration;

/// A size in the largest unit of which it is a multiple.
pub fn size(bytes: u64) -> String {
    const UNITS: [(&str, u64); 6] = [
        ("GiB", 1 << 30),
        ("GB", 1_000_000_000),
        ("MiB", 1 << 20),
        ("MB", 1_000_000),
        ("KiB", 1 << 10),
        ("kB", 1_000),
    ];
    let whole = UNITS.into_iter().find(|(_, unit)| bytes > 0 && bytes.is_multiple_of(*unit));
    let (name, unit) = whole.unwrap_or(("B", 1));
    format!("{}{name}", bytes / unit)
}

/// A string in TOML syntax.
pub fn quoted(text: &str) -> String {
    toml::Value::from(text).to_string()
}

/// A duration in TOML syntax: a string with units.
pub fn time(length: Duration) -> String {
    quoted(&humantime::format_duration(length).to_string())
}

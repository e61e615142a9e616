//! Finds the spelling that works for a value that is not TOML.

use veil_types::text::quantity;

/// How to write the value around the byte `at`, if it is a quantity in an everyday spelling, such as `1k`, `95%` or `2s`.
pub(super) fn instead(text: &str, at: usize) -> Option<String> {
    let line_start = text.get(..at)?.rfind('\n').map_or(0, |end| end + 1);
    let start = line_start + text[line_start..at].rfind('=')? + 1;
    let value = text[start..].split(['\n', '#', '}', ']']).next()?.split(", ").next()?;
    let value = value.trim().trim_end_matches(',');
    if format!("value = {value}").parse::<toml::Table>().is_ok() {
        return None;
    }
    match quantity::number(value).or_else(|| quantity::share(value)) {
        Some(number) => Some(format!("{number} instead of {value}")),
        None => value
            .starts_with(|first: char| first.is_ascii_digit())
            .then(|| format!("\"{value}\""))
            .filter(|_| {
                quantity::duration(value).is_some()
                    || quantity::bytes(value).is_some()
                    || quantity::bytes_per_second(value).is_ok()
            }),
    }
}

//! Shows untrusted text on one line.

use veil_types::is_unprintable;

/// The replacement for removed characters.
pub const LEFT_OUT: char = '\u{fffd}';

/// On one line, in which everything is shown.
pub fn line(text: &str) -> String {
    let shown = |c: char| match c {
        '\n' | '\r' | '\t' => ' ',
        c if is_unprintable(c) => LEFT_OUT,
        c => c,
    };
    text.chars().map(shown).collect()
}

/// The same in at most `width` characters.
pub fn short_line(text: &str, width: usize) -> String {
    let text = line(text);
    if text.chars().count() <= width {
        return text;
    }
    let kept = String::from_iter(text.chars().take(width.saturating_sub(1)));
    match kept.rsplit_once(' ').filter(|(words, _)| 4 * words.len() > 3 * kept.len()) {
        Some((words, _)) => format!("{words} …"),
        None => kept + "…",
    }
}

/// Whether a spreadsheet would take a cell for a formula. A number is none.
pub fn is_formula(cell: &str) -> bool {
    cell.trim_start().starts_with(['=', '+', '-', '@']) && cell.parse::<f64>().is_err()
}

/// A document without the two characters that XML cannot have, even as a reference, apart from control characters.
pub fn valid_xml(document: &str) -> String {
    document.replace(['\u{fffe}', '\u{ffff}'], "\u{fffd}")
}

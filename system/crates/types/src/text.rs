//! Checks texts of users, and formats counts.

/// Whether a character is invisible: a control character, such as a line break, or one that changes the
/// direction of text.
pub fn is_unseen(c: char) -> bool {
    c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// A number of things in words, such as `1 view` or `2 views`.
pub fn count_of(count: u32, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

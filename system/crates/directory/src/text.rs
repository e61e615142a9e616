//! Limits for texts that users write.

use veil_types::is_unseen;

use crate::{Refusal, at_most};

/// Refuses texts of more than `limit` characters, and characters that a terminal or a web page would not show as they
/// are.
pub(crate) fn check_text(field: &str, text: &str, limit: usize) -> Result<(), Refusal> {
    // If there are few bytes, there are few characters.
    if text.len() > limit {
        at_most(&format!("length of the {field} in characters"), text.chars().count() as u64, limit as u64)?;
    }
    match text.chars().position(is_unseen) {
        Some(at) => Err(Refusal::Unseen { field: field.to_owned(), at: at as u64 + 1 }),
        None => Ok(()),
    }
}

/// The longest beginning of a text within `limit`, without characters that would be refused.
pub(crate) fn fitting(text: &str, limit: usize) -> String {
    text.chars().filter(|c| !is_unseen(*c)).take(limit).collect()
}

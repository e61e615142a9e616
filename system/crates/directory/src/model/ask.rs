//! Requests for views.

use serde::{Deserialize, Serialize};

use super::grants::MAX_VIEWS;
use crate::{Refusal, at_least, at_most, check_text};

/// The maximum length of the message in a request for views, in characters.
pub const MAX_NOTE_LEN: usize = 200;
/// The maximum number of open requests for views of one owner's images.
pub const MAX_ASKS: usize = 1_000;
/// The maximum number of them from one user.
pub const MAX_ASKS_OF_ONE: usize = 100;

/// An open request for views.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ask {
    /// The number of views.
    pub views: u32,
    /// The message to the owner.
    pub note: String,
    /// When the request was made, in milliseconds since the Unix epoch.
    pub asked_ms: u64,
    /// Whether the owner knows the user. If there are too many requests, those of strangers are dropped first.
    pub known: bool,
}

impl Ask {
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        at_least("views asked for", u64::from(self.views), 1)?;
        at_most("views asked for", u64::from(self.views), u64::from(MAX_VIEWS))?;
        check_note(&self.note)
    }
}

/// Checks the message of a request.
///
/// # Errors
/// If it is too long or contains invisible characters.
pub fn check_note(note: &str) -> Result<(), Refusal> {
    check_text("note", note, MAX_NOTE_LEN)
}

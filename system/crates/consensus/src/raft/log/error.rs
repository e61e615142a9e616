//! Errors when the log is opened or read.

use std::io;

use super::record::Damage;

/// Why the log cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The system reports an error. The log may be intact.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The log differs from what was written.
    #[error(transparent)]
    Damaged(#[from] Damage),
}

impl From<LogError> for io::Error {
    fn from(error: LogError) -> Self {
        match error {
            LogError::Io(error) => error,
            LogError::Damaged(damage) => Self::other(damage),
        }
    }
}

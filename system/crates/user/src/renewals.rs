//! Remembers what routine renewals have made of a session's expiry, which a keeper uses as a mark in the directory.

use std::fs;

use veil_env::files::secret;

use crate::{LoggedIn, UserError};

/// Renewals without a gap have moved the expiry from one time to the other.
#[derive(Debug, Clone, Copy, Default)]
struct Renewals {
    from_ms: u64,
    to_ms: u64,
}

impl Renewals {
    fn undo(self, expires_ms: u64) -> u64 {
        if expires_ms == self.to_ms { self.from_ms } else { expires_ms }
    }

    fn then(self, from_ms: u64, to_ms: u64) -> Self {
        Self { from_ms: self.undo(from_ms), to_ms }
    }
}

impl LoggedIn {
    /// When a session that expires at this time would have expired without the renewals of [`Self::renew`].
    pub fn before_renewals(&self, expires_ms: u64) -> u64 {
        self.renewals().unwrap_or_default().undo(expires_ms)
    }

    /// Both times are as the directory has told them.
    pub(crate) fn note_renewal(&self, from_ms: u64, to_ms: u64) -> Result<(), UserError> {
        let Renewals { from_ms, to_ms } = self.renewals().unwrap_or_default().then(from_ms, to_ms);
        let path = self.home.file(&self.user, "renewals");
        Ok(secret::replace(&path, &format!("{from_ms} {to_ms}"), secret::PRIVATE)?)
    }

    fn renewals(&self) -> Option<Renewals> {
        let text = fs::read_to_string(self.home.file(&self.user, "renewals")).ok()?;
        let (from, to) = text.trim().split_once(' ')?;
        Some(Renewals { from_ms: from.parse().ok()?, to_ms: to.parse().ok()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_outlasts_renewals_but_not_a_rollback_between_them() {
        let once = Renewals::default().then(10, 20);
        assert_eq!(once.then(20, 30).undo(30), 10);
        assert_eq!(once.then(5, 30).undo(30), 5);
        assert_eq!(once.undo(25), 25);
    }
}

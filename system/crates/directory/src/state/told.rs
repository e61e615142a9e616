//! Remembers the users whom the last command has notified.

use veil_types::UserName;

/// The users whom the last command has notified, so that clients that wait for news can be answered. It is not part of
/// the state, because nothing depends on it.
#[derive(Debug, Clone, Default)]
pub struct Told(Vec<UserName>);

impl Told {
    pub fn add(&mut self, user: &UserName) {
        self.0.push(user.clone());
    }

    pub fn clear(&mut self) {
        self.0.clear();
    }

    pub fn users(&self) -> &[UserName] {
        &self.0
    }
}

impl PartialEq for Told {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

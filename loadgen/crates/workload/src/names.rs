//! The names of a run's simulated users.

use rand::RngExt as _;
use serde::{Deserialize, Serialize};
use veil_env::Entropy;
use veil_types::{GroupName, UserName};

/// Names of users: a letter and a number. In an existing cluster they also contain the run, so that they differ from
/// those of earlier and simultaneous runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Names {
    /// The number of the run, if there may be others.
    run: Option<u32>,
}

impl Names {
    /// Names that no other run uses. The number of the run is random.
    pub fn of_this_run() -> Self {
        Self { run: Some(Entropy::from_system().draw(|rng| rng.random())) }
    }

    /// What all names end with.
    pub fn suffix(self) -> String {
        self.run.map(|run| format!("-{run:08x}")).unwrap_or_default()
    }

    /// One of the users that are registered before the first stage, by number: `u0000007`.
    pub(crate) fn user(self, number: u32) -> UserName {
        self.name('u', u64::from(number))
    }

    /// The user that an operation registers, by the number of the operation: `r0000007`.
    pub(crate) fn registered(self, op: u64) -> UserName {
        self.name('r', op)
    }

    /// The two users of a story, by the number of its first operation: `o0000007`, who owns an image, and `v0000007`, who views
    /// it.
    pub(crate) fn pair(self, op: u64) -> [UserName; 2] {
        [self.name('o', op), self.name('v', op)]
    }

    /// The group that an operation founds, by its number: `g0000007`.
    pub(crate) fn group(self, op: u64) -> GroupName {
        GroupName::try_from(self.text('g', op)).expect("at most 30 letters and digits are a name")
    }

    fn name(self, letter: char, number: u64) -> UserName {
        UserName::try_from(self.text(letter, number)).expect("at most 30 letters and digits are a name")
    }

    /// Letters, digits and a hyphen: within the alphabet and the length of names.
    fn text(self, letter: char, number: u64) -> String {
        format!("{letter}{number:07}{}", self.suffix())
    }
}

#[cfg(test)]
mod tests {
    use crate::peer::identity::key_pair;

    use super::*;

    #[test]
    fn a_users_key_follows_from_the_name_and_is_held_still() {
        let names = Names::default();
        let key = key_pair(&names.user(7), 0).public();
        assert_ne!(key, key_pair(&names.registered(7), 0).public());
        assert_eq!(key.to_string(), "f17b5a49627b9b21b882541203c7c9ba8cea98f8ad80adf1548872a1fc584c64");
    }

    #[test]
    fn two_runs_have_no_user_in_common() {
        let (one, other) = (Names::of_this_run(), Names::of_this_run());
        assert_ne!(one.user(7), other.user(7));
        assert_ne!(one.registered(u64::MAX), other.registered(u64::MAX));
        assert_ne!(one.group(7), other.group(7));
        assert_eq!(one.group(u64::MAX).as_str().len(), 30);
        assert_eq!(Names::default().user(7).as_str(), "u0000007");
        assert_eq!(Names { run: Some(10) }.registered(7).as_str(), "r0000007-0000000a");
    }
}

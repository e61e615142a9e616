//! The registration policy, and open invitations.

use serde::{Deserialize, Serialize};
use veil_types::UserName;

use crate::{REQUEST_WINDOW_MS, Refusal, at_least, at_most};

/// The minimum validity of an invitation, in seconds.
pub const MIN_INVITATION_S: u64 = 1;
/// The maximum validity that a policy can allow, in seconds: one year.
pub const MAX_INVITATION_S: u64 = 365 * 24 * 3_600;
/// The maximum number of open invitations per user that a policy can allow.
pub const MAX_INVITATIONS: u32 = 1_000;

/// Who may register.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RegistrationMode {
    /// Everybody who can reach a node.
    Open,
    /// Users with an invitation.
    Invited,
    /// Nobody; only operators register users.
    Closed,
}

impl RegistrationMode {
    /// All modes.
    pub const ALL: [Self; 3] = [Self::Open, Self::Invited, Self::Closed];

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Invited => "invited",
            Self::Closed => "closed",
        }
    }
}

/// The registration policy. Operators can always register users.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RegistrationPolicy {
    /// Who may register.
    pub mode: RegistrationMode,
    /// The default validity of invitations, in seconds.
    pub valid_s: u64,
    /// The maximum validity of invitations, in seconds.
    pub longest_s: u64,
    /// The maximum number of open invitations per user.
    pub per_user: u32,
}

impl Default for RegistrationPolicy {
    fn default() -> Self {
        let day = 24 * 3_600;
        Self { mode: RegistrationMode::Open, valid_s: 7 * day, longest_s: 30 * day, per_user: 10 }
    }
}

impl RegistrationPolicy {
    /// The policy of a new cluster that other hosts can reach.
    pub fn by_invitation() -> Self {
        Self { mode: RegistrationMode::Invited, ..Self::default() }
    }

    /// Checks that the values are within the limits.
    ///
    /// # Errors
    /// If one is not. The refusal names it, with its limit.
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        at_most("longest validity of invitations in s", self.longest_s, MAX_INVITATION_S)?;
        at_most("usual validity of invitations in s", self.valid_s, self.longest_s)?;
        at_least("usual validity of invitations in s", self.valid_s, MIN_INVITATION_S)?;
        at_most("number of open invitations of a user", self.per_user.into(), MAX_INVITATIONS.into())
    }
}

/// An invitation that was not used yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenInvitation {
    /// The user who has created it.
    pub inviter: UserName,
    /// When it was created, in milliseconds since the Unix epoch.
    pub invited_ms: u64,
    /// When it expires, in milliseconds since the Unix epoch.
    pub expires_ms: u64,
}

impl OpenInvitation {
    /// Whether it is valid at `now_ms`, in milliseconds since the Unix epoch. If it would be valid for longer than
    /// allowed, it was created while the clock was wrong, and does not count.
    pub fn is_valid_at(&self, now_ms: u64) -> bool {
        let longest_ms = MAX_INVITATION_S * 1_000 + REQUEST_WINDOW_MS;
        self.expires_ms > now_ms && self.expires_ms - now_ms <= longest_ms
    }
}

impl clap::ValueEnum for RegistrationMode {
    fn value_variants<'a>() -> &'a [Self] {
        &Self::ALL
    }

    fn to_possible_value(&self) -> Option<clap::builder::PossibleValue> {
        Some(clap::builder::PossibleValue::new(self.name()))
    }
}

//! Quotas, per user and in total.
//!
//! Every change that adds data is checked against them before it takes effect, using sizes that are [kept up to
//! date](crate::Usage). Lowering a quota does not delete anything.

use serde::{Deserialize, Serialize};
use veil_types::UserName;

use super::{Directory, answers::crowded_from, usage::Usage};
use crate::{Quota, Refusal, at_least, at_most};

/// The limit for each quota.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Quotas {
    /// See [`Quota::ImagesPerUser`].
    pub images_per_user: u64,
    /// See [`Quota::GroupsPerUser`].
    pub groups_per_user: u64,
    /// See [`Quota::RequestsPerUser`].
    pub requests_per_user: u64,
    /// See [`Quota::BytesPerUser`].
    pub bytes_per_user: u64,
    /// See [`Quota::ImagesToStranger`].
    pub images_to_stranger: u64,
    /// See [`Quota::Users`].
    pub users: u64,
    /// See [`Quota::Bytes`].
    pub bytes: u64,
    /// See [`Quota::AnswerBytes`].
    pub answer_bytes: u64,
}

/// With these limits, a node needs at most 8 GiB of memory.
impl Default for Quotas {
    fn default() -> Self {
        Self {
            images_per_user: 100_000,
            groups_per_user: 100,
            requests_per_user: 1_000,
            bytes_per_user: 64 << 20,
            images_to_stranger: 1_000,
            users: 1_000_000,
            bytes: 4 << 30,
            answer_bytes: 1 << 30,
        }
    }
}

impl Quotas {
    /// The limit for one quota.
    pub fn get(&self, quota: Quota) -> u64 {
        match quota {
            Quota::ImagesPerUser => self.images_per_user,
            Quota::GroupsPerUser => self.groups_per_user,
            Quota::RequestsPerUser => self.requests_per_user,
            Quota::BytesPerUser => self.bytes_per_user,
            Quota::ImagesToStranger => self.images_to_stranger,
            Quota::Users => self.users,
            Quota::Bytes => self.bytes,
            Quota::AnswerBytes => self.answer_bytes,
        }
    }

    pub(crate) fn get_mut(&mut self, quota: Quota) -> &mut u64 {
        match quota {
            Quota::ImagesPerUser => &mut self.images_per_user,
            Quota::GroupsPerUser => &mut self.groups_per_user,
            Quota::RequestsPerUser => &mut self.requests_per_user,
            Quota::BytesPerUser => &mut self.bytes_per_user,
            Quota::ImagesToStranger => &mut self.images_to_stranger,
            Quota::Users => &mut self.users,
            Quota::Bytes => &mut self.bytes,
            Quota::AnswerBytes => &mut self.answer_bytes,
        }
    }

    /// Checks that each limit is in its range.
    ///
    /// # Errors
    /// If one is not. The refusal names it, with its limit.
    pub fn check(&self) -> Result<(), Refusal> {
        for quota in Quota::ALL {
            let (least, most) = quota.bounds();
            let field = format!("quota {}", quota.name());
            at_least(&field, self.get(quota), least)?;
            at_most(&field, self.get(quota), most)?;
        }
        Ok(())
    }

    /// All quotas with their limits.
    pub fn all(&self) -> Vec<(Quota, u64)> {
        Quota::ALL.into_iter().map(|quota| (quota, self.get(quota))).collect()
    }
}

/// The quotas, and how much of them is used.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct QuotaStatus {
    pub quotas: Quotas,
    /// The number of users.
    pub users: u64,
    /// The number of images.
    pub images: u64,
    /// The size of all records, in bytes.
    pub bytes: u64,
    /// The number of remembered answers.
    pub answers: u64,
    /// The size of all remembered answers, in bytes.
    pub answer_bytes: u64,
}

impl QuotaStatus {
    /// The value from which on requests are refused because of this quota.
    pub fn refused_from(&self, quota: Quota) -> u64 {
        match (quota, self.quotas.get(quota)) {
            (Quota::AnswerBytes, room) => crowded_from(room),
            (_, limit) => limit,
        }
    }

    /// The used part of a quota of the whole cluster; `None` for quotas of one user.
    pub fn used(&self, quota: Quota) -> Option<u64> {
        match quota {
            Quota::Users => Some(self.users),
            Quota::Bytes => Some(self.bytes),
            Quota::AnswerBytes => Some(self.answer_bytes),
            Quota::ImagesPerUser
            | Quota::GroupsPerUser
            | Quota::RequestsPerUser
            | Quota::BytesPerUser
            | Quota::ImagesToStranger => None,
        }
    }
}

impl Directory {
    /// The quotas in force.
    pub fn quotas(&self) -> Quotas {
        self.quotas.unwrap_or_default()
    }

    /// Whether the quotas were ever set, or are the defaults.
    pub fn has_quotas(&self) -> bool {
        self.quotas.is_some()
    }

    /// The quotas, and how much of them is used.
    pub fn limits(&self) -> QuotaStatus {
        QuotaStatus {
            quotas: self.quotas(),
            users: self.users.len() as u64,
            images: self.images.len() as u64,
            bytes: self.index.accounts.bytes(),
            answers: self.answers.count(),
            answer_bytes: self.answers.bytes(),
        }
    }

    /// The time of the newest request with a remembered answer, in milliseconds since the Unix epoch.
    pub fn newest_request_ms(&self) -> Option<u64> {
        self.answers.newest_ms()
    }

    /// Refuses if the records of a user, or all records, may not grow by this much.
    pub(crate) fn room_for(&self, user: &UserName, more: Usage) -> Result<(), Refusal> {
        let (quotas, has) = (self.quotas(), self.index.accounts.of(user));
        for (quota, has, more) in [
            (Quota::ImagesPerUser, has.images, more.images),
            (Quota::GroupsPerUser, has.groups, more.groups),
            (Quota::RequestsPerUser, has.requests, more.requests),
        ] {
            if more > 0 {
                quota.check(Some(user), u64::from(has) + u64::from(more), quotas.get(quota))?;
            }
        }
        if more.bytes > 0 {
            Quota::BytesPerUser.check(Some(user), has.bytes + more.bytes, quotas.bytes_per_user)?;
        }
        self.room_for_all(more.bytes)
    }

    /// Refuses if all records together may not grow by this many bytes.
    pub(crate) fn room_for_all(&self, more: u64) -> Result<(), Refusal> {
        match more {
            0 => Ok(()),
            more => Quota::Bytes.check(None, self.index.accounts.bytes() + more, self.quotas().bytes),
        }
    }
}

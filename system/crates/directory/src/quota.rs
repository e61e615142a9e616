//! The quotas.

use serde::{Deserialize, Serialize};
use veil_types::UserName;

/// A quantity with a quota.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Quota {
    /// Images of one user.
    ImagesPerUser,
    /// Groups with one user as a member.
    GroupsPerUser,
    /// Open requests of one user, for views and to join groups.
    RequestsPerUser,
    /// The records of one user, in bytes.
    BytesPerUser,
    /// Images that one user grants to one stranger.
    ImagesToStranger,
    /// The number of users of the cluster.
    Users,
    /// All records, in bytes.
    Bytes,
    /// All remembered answers, in bytes.
    AnswerBytes,
}

impl Quota {
    /// All quotas.
    pub const ALL: [Self; 8] = [
        Self::ImagesPerUser,
        Self::GroupsPerUser,
        Self::RequestsPerUser,
        Self::BytesPerUser,
        Self::ImagesToStranger,
        Self::Users,
        Self::Bytes,
        Self::AnswerBytes,
    ];

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::ImagesPerUser => "images-per-user",
            Self::GroupsPerUser => "groups-per-user",
            Self::RequestsPerUser => "requests-per-user",
            Self::BytesPerUser => "bytes-per-user",
            Self::ImagesToStranger => "images-to-stranger",
            Self::Users => "users",
            Self::Bytes => "bytes",
            Self::AnswerBytes => "answer-bytes",
        }
    }

    /// The minimum and maximum value. The duration of single commands and of reading a page of a list depends on some
    /// of them.
    pub(crate) fn bounds(self) -> (u64, u64) {
        match self {
            Self::GroupsPerUser => (1, 1_000),
            Self::AnswerBytes => (1 << 20, 1 << 40),
            Self::ImagesPerUser | Self::RequestsPerUser | Self::ImagesToStranger | Self::Users => {
                (0, 1 << 31)
            }
            Self::BytesPerUser | Self::Bytes => (0, 1 << 40),
        }
    }

    /// What is counted, in words.
    pub fn field(self, user: Option<&UserName>) -> String {
        let what = match self {
            Self::ImagesPerUser => "number of images",
            Self::GroupsPerUser => "number of groups",
            Self::RequestsPerUser => "number of requests that wait",
            Self::BytesPerUser => "size of all records",
            Self::ImagesToStranger => "number of your images for a user who has never dealt with you",
            Self::Users => "number of users of the cluster",
            Self::Bytes => "size of all records of the cluster",
            Self::AnswerBytes => "size of the deduplication cache",
        };
        match user {
            Some(user) => format!("{what} of {user}"),
            None => what.to_owned(),
        }
    }

    /// What a refused user can do.
    pub(crate) fn remedy(self) -> &'static str {
        match self {
            Self::ImagesPerUser => "withdraw some, or ask an operator for more",
            Self::GroupsPerUser => "leave one first, or ask an operator for more",
            Self::RequestsPerUser => {
                "wait for answers, take requests to join back with `veil group leave`, or ask an operator for more"
            }
            Self::BytesPerUser => {
                "withdraw images (what their viewers are told of it counts until they have read it), or ask an operator \
                 for more"
            }
            Self::ImagesToStranger => {
                "they have to open one of them, grant you something or share a group with you"
            }
            Self::Users | Self::Bytes | Self::AnswerBytes => {
                "an operator has to make room, or raise it with `veil cluster limits --set`"
            }
        }
    }
}

impl std::str::FromStr for Quota {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|quota| quota.name() == name);
        found.ok_or_else(|| {
            let names: Vec<_> = Self::ALL.into_iter().map(Self::name).collect();
            format!("no quota is called {name:?}: expected one of {}", names.join(", "))
        })
    }
}

//! Notices, which users find in their inbox.

use serde::{Deserialize, Serialize};
use veil_types::{GroupName, ImageId, UserName};

/// The maximum number of notices in an inbox. If there is one more, one is dropped: of a stranger before one of a user
/// whom the reader knows, and of the sender with the most notices. The reader is told how many were dropped, and still
/// finds everything in the lists.
pub const MAX_NOTICES: u64 = 2_000;
/// The maximum number of notices from one sender. If there is one more, the sender's oldest one is dropped.
pub const MAX_NOTICES_OF_ONE: u64 = 500;

/// The subject of a notice.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub enum Notice {
    /// A user asks for views of the reader's image.
    Requested {
        image: ImageId,
        /// The user who asks.
        user: UserName,
        views: u32,
        /// The message of the user.
        note: String,
    },
    /// The number of views that the reader has left was changed.
    Granted {
        image: ImageId,
        owner: UserName,
        /// The new number; 0 if the grant was revoked.
        views_left: u32,
    },
    /// The owner of an image has refused the reader's request for views.
    Refused { image: ImageId, owner: UserName },
    /// An image was withdrawn of which the reader had views left, or had asked for some.
    Withdrawn { image: ImageId, owner: UserName },
    /// A user asks to join a group of which the reader is an admin.
    JoinRequested {
        group: GroupName,
        /// The user who asks.
        user: UserName,
    },
    /// The reader has become a member of a group.
    Joined { group: GroupName },
    /// The reader's request to join a group was refused, or the group has ended.
    JoinRefused { group: GroupName },
    /// The reader was removed from a group.
    Removed { group: GroupName },
    /// The reader has become an admin of a group.
    NowAdmin { group: GroupName },
    /// The number of views that one of the reader's groups has left was changed.
    GrantedToGroup {
        image: ImageId,
        owner: UserName,
        group: GroupName,
        /// The new number, for all members together; 0 if the grant was revoked.
        views_left: u32,
    },
}

impl Notice {
    /// The user who caused the notice. Notices about one's own membership have no sender.
    pub fn sender(&self) -> Option<&UserName> {
        match self {
            Self::Requested { user, .. } | Self::JoinRequested { user, .. } => Some(user),
            Self::Granted { owner, .. }
            | Self::Refused { owner, .. }
            | Self::Withdrawn { owner, .. }
            | Self::GrantedToGroup { owner, .. } => Some(owner),
            Self::Joined { .. } | Self::JoinRefused { .. } | Self::Removed { .. } | Self::NowAdmin { .. } => {
                None
            }
        }
    }

    pub(crate) fn topic(&self) -> Topic {
        match self {
            Self::Requested { image, user, .. } => Topic::Ask(*image, user.clone()),
            Self::Granted { image, .. } | Self::Refused { image, .. } | Self::Withdrawn { image, .. } => {
                Topic::Grant(*image)
            }
            Self::JoinRequested { group, user } => Topic::Join(group.clone(), user.clone()),
            Self::Joined { group }
            | Self::JoinRefused { group }
            | Self::Removed { group }
            | Self::NowAdmin { group } => Topic::Standing(group.clone()),
            Self::GrantedToGroup { image, group, .. } => Topic::GroupGrant(*image, group.clone()),
        }
    }

    /// The image that the notice is about, if any.
    pub fn image(&self) -> Option<ImageId> {
        match self {
            Self::Requested { image, .. }
            | Self::Granted { image, .. }
            | Self::Refused { image, .. }
            | Self::Withdrawn { image, .. }
            | Self::GrantedToGroup { image, .. } => Some(*image),
            Self::JoinRequested { .. }
            | Self::Joined { .. }
            | Self::JoinRefused { .. }
            | Self::Removed { .. }
            | Self::NowAdmin { .. } => None,
        }
    }
}

/// The topic of a notice. A later notice about the same topic replaces it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Topic {
    /// A user's request for views of an image.
    Ask(ImageId, UserName),
    /// The reader's views of an image.
    Grant(ImageId),
    /// A user's request to join a group.
    Join(GroupName, UserName),
    /// The reader's role in a group.
    Standing(GroupName),
    /// The views that a group of the reader's has of an image.
    GroupGrant(ImageId, GroupName),
}

/// A notice in an inbox.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Posted {
    /// When it was posted, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// What the reader is told.
    pub notice: Notice,
    /// Whether the reader knows the sender. If there are too many notices, those of strangers are dropped first.
    pub known: bool,
}

/// The state of an inbox, apart from its notices.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Mailbox {
    /// The number of the latest notice.
    pub last: u64,
    /// All notices up to this number were acknowledged. Those that still exist are hidden, and are being deleted.
    pub read: u64,
    /// How many notices were dropped since the last acknowledgement that covered all dropped ones.
    pub dropped: u64,
    /// The highest number of a dropped notice.
    pub last_dropped: u64,
}

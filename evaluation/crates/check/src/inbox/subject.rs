//! The subject of a notice: a later notice about the same subject replaces an earlier one.

use veil_directory::Notice;
use veil_types::ImageId;

/// The subject of a notice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Subject<'a> {
    /// The reader's views of an image.
    Views(ImageId),
    /// A user's request for views of an image.
    Request(ImageId, &'a str),
    /// A user's request to join a group.
    Join(&'a str, &'a str),
    /// The reader's role in a group.
    Part(&'a str),
    /// The group's views of an image.
    GroupViews(ImageId, &'a str),
}

impl<'a> Subject<'a> {
    pub(super) fn of(notice: &'a Notice) -> Self {
        match notice {
            Notice::Requested { image, user, .. } => Self::Request(*image, user.as_str()),
            Notice::Granted { image, .. }
            | Notice::Refused { image, .. }
            | Notice::Withdrawn { image, .. } => Self::Views(*image),
            Notice::JoinRequested { group, user } => Self::Join(group.as_str(), user.as_str()),
            Notice::Joined { group }
            | Notice::JoinRefused { group }
            | Notice::Removed { group }
            | Notice::NowAdmin { group } => Self::Part(group.as_str()),
            Notice::GrantedToGroup { image, group, .. } => Self::GroupViews(*image, group.as_str()),
        }
    }
}

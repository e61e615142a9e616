//! Inventories: what a keeper or a device has verified of one owner's images. The leader holds them in memory for that owner.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use veil_crypto::identity::SessionId;
use veil_directory::{
    MAX_RECORDS,
    extension::recovery::{RecoveryRecord, Undelete},
};
use veil_types::{ImageId, UserName, codec::untrusted};

/// How long the leader keeps an inventory without an update.
pub const INVENTORY_LIFETIME: Duration = Duration::from_secs(100);

/// A request about inventories. None changes the directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum InventoryRequest {
    /// Changes an inventory of this session. The reply is [`Updated`].
    Update(Update),
    /// Asks for a [`Summary`] of each inventory of the user's images.
    List,
    /// Asks for the next intact images in the inventory of a session, after this one.
    Intact(SessionId, Option<ImageId>),
    /// The same for those that are [`Recoverable`].
    Recoverable(SessionId, Option<ImageId>),
}

/// Changes of an inventory. Without any, it keeps the inventory alive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    /// Whose images they are.
    pub owner: UserName,
    /// The version to which the changes apply; `None` starts with an empty inventory.
    pub base: Option<u128>,
    /// The version after them. It is never used for other content.
    pub version: u128,
    /// `None` removes an image.
    #[serde(deserialize_with = "untrusted::list::<_, _, MAX_RECORDS>")]
    pub changes: Vec<(ImageId, Option<HeldCopy>)>,
    /// Whether no further changes wait to be sent.
    pub is_complete: bool,
}

/// A copy of an image.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum HeldCopy {
    /// The directory lists the image, and the file is verified. A keeper has its recovery record too.
    Intact,
    /// The directory lacks the image. If it was deleted, the file is kept until this time, milliseconds since the Unix epoch.
    Unlisted(RecoveryRecord, Option<u64>),
}

/// The reply to an [`Update`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Updated {
    /// `false` if the leader lacks the base version, and needs the whole inventory.
    pub is_applied: bool,
    /// How many images of the owner the directory lists for this user.
    pub listed: u32,
}

/// One inventory, without its images.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// Who holds the copies.
    pub user: UserName,
    /// The session of their peer.
    pub session: SessionId,
    /// `None` while it is being sent.
    pub version: Option<u128>,
    /// Whether that user is a keeper of the owner now.
    pub is_keeper: bool,
    /// Whether any image is [`Recoverable`].
    pub has_recoverable: bool,
}

/// An image that the directory lacks, and of which a keeper has a copy.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Recoverable {
    /// The command that brings it back.
    pub undelete: Undelete,
    /// See [`HeldCopy::Unlisted`].
    pub until_ms: Option<u64>,
}

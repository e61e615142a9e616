//! The results of operations.

use loadgen_scenario::OutcomeKind;
use serde::{Deserialize, Serialize};
use veil_directory::{Notice, Refusal};
use veil_types::ImageId;

/// The outcome of an operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The operation was answered.
    Ok(Reply),
    /// It certainly had no effect. Contains the reason.
    Failed(String),
    /// There was no answer in time, and it may have had an effect. Contains the reason.
    Unknown(String),
    /// The directory refused it, although the user had no reason to expect that. It certainly had no effect, and the
    /// refusal reveals the state at that time.
    Refused(Refusal),
}

impl Outcome {
    /// The outcome without its details.
    pub fn kind(&self) -> OutcomeKind {
        match self {
            Self::Ok(_) => OutcomeKind::Ok,
            Self::Failed(_) | Self::Refused(_) => OutcomeKind::Failed,
            Self::Unknown(_) => OutcomeKind::Unknown,
        }
    }
}

/// The answer to an operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The user was registered.
    Registered,
    /// The image was sealed.
    Sealed {
        /// The id of the image.
        image: ImageId,
        /// Whether the returned file belongs to this image; `None` if this was not checked.
        intact: Option<bool>,
    },
    /// A list of images as recorded by version 1.
    Listed {
        /// The number of images in the list.
        images: u32,
    },
    /// The content key was released, which used one view.
    Viewed {
        /// The number of views left.
        views_left: u32,
        /// Whether the opened photo equals the sealed one; `None` if this was not checked.
        intact: Option<bool>,
    },
    /// No view was left, and the cover is shown. In a standard workload: the condition of the operation did not hold.
    Refused,
    /// The grant was set.
    Granted {
        /// The number of views left.
        views_left: u32,
    },
    /// A list of images.
    Images(Listing),
    /// It was done, and nothing else was returned.
    Done,
    /// The directory refused it, as can happen when others change the same things at the same time. This counts as an
    /// answer.
    Declined(Refusal),
    /// The members of a group.
    Members {
        /// The first members, sorted by name.
        members: Vec<String>,
        /// Whether these are all members.
        whole: bool,
    },
    /// The unread notices in the user's inbox.
    Inbox {
        /// The first notices that were not acknowledged, with their numbers, in order.
        notices: Vec<(u64, Notice)>,
        /// Whether these are all notices.
        whole: bool,
        /// How many notices were dropped without being acknowledged.
        dropped: u64,
    },
    /// The login or the change of the key failed, because the user has another key.
    NotProven,
    /// The sealed file was fetched.
    Fetched {
        /// The number of peers that have sent a part of it.
        sources: u32,
        /// Whether it equals the sealed file, apart from its permission block; `None` if this was not compared.
        intact: Option<bool>,
    },
    /// The state of the grant of a story, according to the directory.
    Told {
        /// The number of views left.
        left: u32,
        /// The number of views used.
        used: u64,
    },
    /// The thumbnail was fetched.
    Thumbnail {
        /// Whether the owner has signed it for this image.
        intact: bool,
    },
    /// The result of an operation of a standard workload, in JSON.
    Value(String),
}

/// A list of images.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listing {
    /// The first images with the number of views left; `None` for the user's own.
    pub lines: Vec<(ImageId, Option<u32>)>,
    /// Whether these are all images that the user may view.
    pub whole: bool,
    /// The maximum age of the list, in nanoseconds: it reflects every change that was acknowledged this long before the
    /// request. `None` if the age is unknown; 0 if the user did not accept a stale list.
    pub age_ns: Option<u64>,
}

//! Images and their views.

use serde::{Deserialize, Serialize};
use veil_crypto::{
    identity::{PublicKey, WrappedKey},
    seal::BodyHash,
};
use veil_types::{GroupName, Media, UserName};

use super::grants::Grants;
use crate::{Refusal, check_text, fitting};

/// The maximum length of a title, in characters.
pub const MAX_TITLE_LEN: usize = 100;
/// The maximum length of a description, in characters.
pub const MAX_DESCRIPTION_LEN: usize = 1_000;
/// The number of views for which an image keeps a record. The grants count all of them.
pub const VIEWS_KEPT: usize = 100;

/// A recorded image.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Image {
    /// The owner, who has sealed the image.
    pub owner: UserName,
    /// The content key, wrapped.
    pub key: WrappedKey,
    /// The file format of the original.
    pub media: Media,
    /// The length of the original, in bytes.
    pub length: u64,
    /// The BLAKE3 hash of the original.
    pub digest: [u8; 32],
    /// Increases with every view and every change of the grants.
    pub revision: u64,
    /// The grants of users.
    pub grants: Grants<UserName>,
    /// The owner's public key when the image was recorded.
    pub owner_key: PublicKey,
    /// The grants of groups. All members of a group share its views.
    pub group_grants: Grants<GroupName>,
    /// Title and description, if there are any.
    pub about: Option<Box<About>>,
    /// The hash of the body, which the permission blocks contain. `None` for images that were sealed before version 3
    /// of the file format.
    pub body: Option<BodyHash>,
}

/// Title and description of an image.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct About {
    /// At most [`MAX_TITLE_LEN`] characters; may be empty.
    pub title: String,
    /// At most [`MAX_DESCRIPTION_LEN`] characters; may be empty.
    pub description: String,
}

impl About {
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        check_title(&self.title)?;
        check_text("description", &self.description, MAX_DESCRIPTION_LEN)
    }

    /// As stored: `None` if both are empty.
    pub(crate) fn boxed(self) -> Option<Box<Self>> {
        (!self.title.is_empty() || !self.description.is_empty()).then(|| Box::new(self))
    }
}

/// Checks the title of an image.
///
/// # Errors
/// If it is too long or contains invisible characters.
pub fn check_title(title: &str) -> Result<(), Refusal> {
    check_text("title", title, MAX_TITLE_LEN)
}

/// Turns a text, such as a file name, into a valid title.
pub fn title_of(text: &str) -> String {
    fitting(text, MAX_TITLE_LEN)
}

/// A view of an image.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct View {
    /// The user who viewed it.
    pub viewer: UserName,
    /// The time of the view, in milliseconds since the Unix epoch.
    pub at_ms: u64,
}

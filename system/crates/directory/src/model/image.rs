//! Images, and requests for views.

use serde::{Deserialize, Serialize};
use veil_crypto::{
    identity::{PublicKey, WrappedKey},
    seal::BodyHash,
};
use veil_types::{GroupName, Media, UserName};

use super::grants::{Grants, MAX_VIEWS};
use crate::{Refusal, at_least, at_most, check_text, fitting};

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

/// The maximum length of the message in a request for views, in characters.
pub const MAX_NOTE_LEN: usize = 200;
/// The maximum number of open requests for views of one owner's images.
pub const MAX_ASKS: usize = 1_000;
/// The maximum number of them from one user.
pub const MAX_ASKS_OF_ONE: usize = 100;

/// An open request for views.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ask {
    /// The number of views.
    pub views: u32,
    /// The message to the owner.
    pub note: String,
    /// When the request was made, in milliseconds since the Unix epoch.
    pub asked_ms: u64,
    /// Whether the owner knows the user. If there are too many requests, those of strangers are dropped first.
    pub known: bool,
}

impl Ask {
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        at_least("views asked for", u64::from(self.views), 1)?;
        at_most("views asked for", u64::from(self.views), u64::from(MAX_VIEWS))?;
        check_note(&self.note)
    }
}

/// Checks the message of a request.
///
/// # Errors
/// If it is too long or contains invisible characters.
pub fn check_note(note: &str) -> Result<(), Refusal> {
    check_text("note", note, MAX_NOTE_LEN)
}

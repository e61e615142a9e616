//! Seals images: encrypts an original and hides it in a cover picture, together with its permissions. Can
//! also hide any data with a passphrase.
//!
//! This module is pure: it does no I/O and has no clock, and callers supply keys and salts.

mod block;
mod error;
mod grants;
mod key;
mod passphrase;
mod sealed;
mod thumbnail;
mod ticket;

pub use block::BodyHash;
pub use block::{PermissionBlock, SignedBlock};
pub use error::SealError;
pub use grants::MaskedGrants;
pub use key::Nonce;
pub use passphrase::{Lock, MAX_HIDDEN_BYTES, SALT_LEN, check_hidden, hidden_len, hide, reveal};
pub use sealed::{Scratch, SealedFile, Subject, check_replacement, seal_image};
pub use thumbnail::{MAX_THUMBNAIL_BYTES, MAX_THUMBNAIL_SIDE, thumbnail};
pub use ticket::{Ticket, TicketError};
pub use veil_photo::{
    LocationError, MAX_ORIGINAL_BYTES, MAX_ORIGINAL_PIXELS, Original, OriginalError, has_location,
    without_location, without_metadata,
};

/// The versions of sealed images, and of pictures that hide data under a passphrase.
pub const SEALED_IMAGE_FORMAT: veil_types::StoredFormat = veil_types::StoredFormat {
    name: "sealed image",
    oldest: stego::layout::FIRST_VERSION as u32,
    written: stego::layout::VERSION as u32,
};

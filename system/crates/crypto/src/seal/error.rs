//! Errors when an image is sealed or opened.

use stego::StegoError;
use veil_types::codec::CodecError;

use super::OriginalError;
use crate::identity::PublicKey;

/// Why an image cannot be sealed or opened. The messages are meant for users.
#[derive(Debug, thiserror::Error)]
pub enum SealError {
    /// The picture is not a PNG, contains nothing, is damaged, has a newer version, or is too small for its
    /// content.
    #[error(transparent)]
    Picture(#[from] StegoError),
    /// The original cannot be sealed.
    #[error(transparent)]
    Original(#[from] OriginalError),
    /// A limit is exceeded.
    #[error("{field} is {value} {unit}, the limit is {limit}")]
    TooLarge {
        /// The value that is too large.
        field: &'static str,
        /// The actual value, in `unit`.
        value: u64,
        /// The limit, in `unit`.
        limit: u64,
        /// The unit of both values.
        unit: &'static str,
    },
    /// The permission block is malformed.
    #[error("the picture's metadata is malformed: {0}")]
    BadBlock(#[from] CodecError),
    /// The image was sealed with another key.
    #[error("this key does not belong to this image")]
    WrongKey,
    /// The key is right, but the ciphertext or its context was changed.
    #[error("the picture was tampered with: its hidden data cannot be decrypted")]
    Tampered,
    /// The body does not match the permission block.
    #[error(
        "the picture was altered after it was sealed: its hidden data does not match its permission block"
    )]
    Altered,
    /// The permission block belongs to another image.
    #[error("the permission block belongs to another image: its {field} differs")]
    OtherImage {
        /// The field that differs.
        field: &'static str,
    },
    /// The new permission block is older than the current one.
    #[error(
        "the permission block of revision {revision} is older than the one in the file, of revision {present}"
    )]
    OlderBlock {
        /// The revision of the new block.
        revision: u64,
        /// The revision of the current block.
        present: u64,
    },
    /// The permission block belongs to another cluster than expected.
    #[error("the permission block was issued by another cluster: signed by {found}, expected {expected}")]
    OtherCluster {
        /// The public key in the block.
        found: PublicKey,
        /// The expected public key.
        expected: PublicKey,
    },
    /// The signature of the permission block is wrong.
    #[error("the permission block is forged: the cluster did not sign it")]
    Forged,
    /// The data was hidden with another passphrase.
    #[error("wrong passphrase")]
    WrongPassphrase,
}

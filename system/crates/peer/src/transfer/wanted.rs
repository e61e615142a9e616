//! The file to fetch.

use bytes::Bytes;

#[cfg(doc)]
use super::MAX_PERMIT;
use veil_crypto::{identity::PublicKey, seal::SignedBlock};
use veil_types::ImageId;

/// The file that is wanted, and the right to have it.
#[derive(Debug, Clone)]
pub struct Wanted {
    /// The image whose file is fetched.
    pub image: ImageId,
    /// The public key of its owner, who signed the manifest.
    pub owner: PublicKey,
    /// Shows the sources that the caller may have the file. At most [`MAX_PERMIT`] bytes.
    pub permit: Bytes,
    /// The present permission block, from the cluster. The finished file contains it.
    pub block: SignedBlock,
}

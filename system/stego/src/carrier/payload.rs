//! The data to be hidden.

use crate::layout::Kind;

/// The data to be hidden.
#[derive(Debug, Clone, Copy)]
pub struct Payload<'a> {
    /// The version of the format that says how it is to be read.
    pub version: u8,
    /// The kind of data.
    pub kind: Kind,
    /// The permission block, or a placeholder. It can be replaced later.
    pub block: &'a [u8],
    /// The body: the ciphertext.
    pub body: &'a [u8],
}

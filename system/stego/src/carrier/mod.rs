//! Pictures that carry something: a PNG file is written with it, read, and given another permission block.

mod front;
mod picture;
mod plan;
mod read;
mod rewrite;
mod write;

use crate::layout::Kind;

#[cfg(test)]
mod tests;

pub use self::{
    front::{Front, Patch},
    picture::is_marked,
    plan::{EmbeddingPlan, expected_psnr},
    read::{Hidden, read},
    rewrite::rewrite,
    write::write,
};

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

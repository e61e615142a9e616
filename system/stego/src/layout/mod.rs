//! Where the hidden bytes lie, in the picture and in its file. docs/internals/sealed-image.md specifies it.
//!
//! A **header**, two **slots** for the permission block, and the **body**, the ciphertext, in row order
//! from the top. See [`Geometry`] for rows and bands.

mod geometry;
mod header;
mod slot;

pub use self::{
    geometry::{BAND_ROWS, Geometry, MAX_SIDE, MIN_WIDTH, START_LEN, TAIL_LEN},
    header::{FIRST_VERSION, HEADER_LEN, Header, Kind, MAGIC, VERSION},
    slot::{BLOCK_CAPACITY, SLOT_LEN},
};
pub(super) use self::{
    geometry::{FRONT_AT, LAST_BLOCK, ZLIB_HEADER},
    slot::Slot,
};

/// The type of the chunk that says that Veil wrote the file: ancillary, private, and safe to copy, so that
/// an editor may leave it in a file whose hidden bits it destroyed.
pub(super) const MARK: [u8; 4] = *b"veIl";

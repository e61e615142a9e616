//! Bands of rows into deflate data, each band by itself.
//!
//! What [`Packer::pack`] makes of a band refers to nothing outside it and ends on a whole byte. So bands can
//! be packed in any order, kept, and replaced one by one. `78 01`, the bands from top to bottom, an empty last
//! block and the checksum of all are the zlib stream of a PNG, wherever it is cut into IDAT chunks.
//!
//! Bytes are Huffman coded (RFC 1951), and only runs of zeros are coded as repetitions: filtered photographs and hidden
//! bytes have no others that are worth a search. Compared on both, with Huffman coding only: zlib-rs is six times
//! slower and 1 % smaller, miniz_oxide nine times slower.

mod deflate;
mod filter;
mod huffman;

use self::{
    deflate::{MARGIN, deflate, store, stored_length},
    filter::{Filter, filter_rows},
};
use super::adler::Part;

/// Where speed matters, one in this many words is counted.
const SAMPLE: usize = 8;

/// What to spend on a band.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effort {
    /// One filter and a code that fits a sample: 1.3 ns a byte.
    Fast,
    /// Every filter, and the smallest of what they give: five times slower.
    Small,
}

impl Effort {
    /// Filters to try, and one of how many words to count.
    fn settings(self) -> (&'static [Filter], usize) {
        match self {
            Self::Fast => (&[Filter::Average], SAMPLE),
            Self::Small => (&[Filter::Sub, Filter::Up, Filter::Average, Filter::Paeth], 1),
        }
    }
}

/// Packs bands, keeping its buffers from one to the next.
#[derive(Debug, Default)]
pub struct Packer {
    filtered: Vec<u8>,
    packed: Vec<u8>,
}

impl Packer {
    /// Appends the deflate data of `rows` to `out`: 8-bit RGB, `stride` bytes per row. The checksum covers the filtered
    /// rows, which a decoder unpacks.
    ///
    /// # Panics
    /// When `stride` is 0.
    pub fn pack(&mut self, rows: &[u8], stride: usize, effort: Effort, out: &mut Vec<u8>) -> Part {
        let (filters, step) = effort.settings();
        let start = out.len();
        let mut checksum = Part::EMPTY;
        for filter in filters {
            filter_rows(rows, stride, *filter, &mut self.filtered);
            self.packed.resize(self.filtered.len() * 2 + MARGIN, 0);
            let mut length = deflate(&self.filtered, step, &mut self.packed);
            if length > stored_length(self.filtered.len()) {
                // Noise, or a sample that told nothing of the rest.
                length = store(&self.filtered, &mut self.packed);
            }
            if out.len() == start || length < out.len() - start {
                out.truncate(start);
                out.extend_from_slice(&self.packed[..length]);
                checksum = Part::of(&self.filtered);
            }
        }
        checksum
    }
}

#[cfg(test)]
mod tests;

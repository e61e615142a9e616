//! The chunks of a file as Veil writes it, made right after their bytes changed.

use crate::{
    StegoError,
    layout::{FRONT_AT, Geometry, LAST_BLOCK},
    lsb::{self, Density},
    png::{adler::Part, chunk},
};

/// Hides `bytes` in the rows of the front from `row` on.
pub fn embed_front(file: &mut [u8], geometry: Geometry, bytes: &[u8], row: usize) -> Result<(), StegoError> {
    for (row, piece) in (row..).zip(bytes.chunks(geometry.row_bytes(Density::One))) {
        lsb::embed(Density::One, &mut file[geometry.channels_at(row)], piece)?;
    }
    Ok(())
}

/// Puts the checksum of the front's chunk right and gives its part in the checksum of the zlib stream.
/// `file` may be just the beginning of one.
pub fn seal_front(file: &mut [u8], geometry: Geometry) -> Part {
    let chunk = &mut file[FRONT_AT..geometry.front_len()];
    let crc_at = chunk.len() - 4;
    let crc = crc32fast::hash(&chunk[4..crc_at]);
    chunk[crc_at..].copy_from_slice(&crc.to_be_bytes());
    front_sum(file, geometry)
}

/// The front's part in the checksum of the zlib stream.
pub fn front_sum(file: &[u8], geometry: Geometry) -> Part {
    let mut sum = Part::EMPTY;
    for row in 0..geometry.front_rows() {
        let channels = geometry.channels_at(row);
        sum.extend(&file[channels.start - 1..channels.end]);
    }
    sum
}

/// Ends a file whose rows have this checksum.
pub fn append_tail(file: &mut Vec<u8>, sum: Part) {
    let chunk = chunk::begin(file, *b"IDAT");
    file.extend_from_slice(&LAST_BLOCK);
    file.extend_from_slice(&sum.sum.to_be_bytes());
    chunk::end(file, chunk);
    chunk::append(file, *b"IEND", b"");
}

//! Writing: the cover's rows with the low bits replaced, straight into a PNG file.

use super::{
    chunks::{append_tail, embed_front, seal_front},
    payload::Payload,
    plan::EmbeddingPlan,
    read,
};
use crate::{
    Cover, StegoError,
    cover::Rows,
    layout::{FRONT_AT, Geometry, Header, MARK, SLOT_LEN, Slot, ZLIB_HEADER},
    lsb::{self, Density},
    png::{self, adler::Part, chunk},
};

/// Hides `payload` in `cover` as `plan` says, as a PNG file in `file`, whose content before is lost, and
/// reads it back, the body into `read_back`.
///
/// # Errors
/// [`StegoError::TooLarge`] for a block beyond its slot, [`StegoError::DoesNotFit`] for a body beyond the
/// plan, [`StegoError::NotVerified`].
pub fn write(
    cover: &Cover,
    plan: &EmbeddingPlan,
    payload: Payload<'_>,
    read_back: &mut Vec<u8>,
    file: &mut Vec<u8>,
) -> Result<(), StegoError> {
    let EmbeddingPlan { geometry, density, .. } = *plan;
    let Payload { version, kind, block, body } = payload;
    let available = geometry.capacity(density);
    if body.len() as u64 > available {
        return Err(StegoError::DoesNotFit { needed: body.len() as u64, available });
    }
    let slot = Slot::bytes(1, block)?;
    file.clear();
    file.reserve(plan.file_len as usize);
    begin(file, geometry, version);

    let mut rows = cover.rows(geometry)?;
    let front = chunk::begin(file, *b"IDAT");
    file.extend_from_slice(&ZLIB_HEADER);
    for row in 0..geometry.front_rows() {
        store(file, geometry, rows.row(row));
    }
    // Its bytes change once more: the header holds the checksum of what follows.
    chunk::end(file, front);

    let mut rest = write_bands(file, geometry, density, body, &mut rows)?;
    let carrying = geometry.carrying_bands(density, body.len());
    rest = rest.then(cover.append_bands(geometry, carrying, &mut rows, file));

    let header = Header {
        version,
        kind,
        density,
        // Fits: a picture holds at most MAX_CARRIER_PIXELS x 3 / 2 bytes.
        body_len: body.len() as u32,
        body_crc: crc32fast::hash(body),
        rest_adler: rest.sum,
    };
    embed_front(file, geometry, &[&header.to_bytes()[..], &slot].concat(), 0)?;
    embed_front(file, geometry, &[0; SLOT_LEN], geometry.slot_rows()[1].start)?;
    let sum = seal_front(file, geometry).then(rest);
    append_tail(file, sum);
    read::verify(file, payload, read_back).map_err(|error| StegoError::NotVerified(error.to_string()))
}

/// Signature, header, and the mark.
fn begin(file: &mut Vec<u8>, geometry: Geometry, version: u8) {
    file.extend_from_slice(&png::SIGNATURE);
    chunk::append(file, *b"IHDR", &png::header_data(geometry.width(), geometry.height()));
    chunk::append(file, MARK, &[version]);
    debug_assert_eq!(file.len(), FRONT_AT);
}

/// Appends a row without compression.
fn store(file: &mut Vec<u8>, geometry: Geometry, channels: &[u8]) {
    file.extend_from_slice(&geometry.row_head());
    file.extend_from_slice(channels);
}

/// Appends the bands that carry the body; their checksum as the zlib stream counts it.
fn write_bands(
    file: &mut Vec<u8>,
    geometry: Geometry,
    density: Density,
    body: &[u8],
    rows: &mut Rows<'_>,
) -> Result<Part, StegoError> {
    let mut sum = Part::EMPTY;
    let mut pieces = body.chunks(geometry.row_bytes(density));
    for band in 0..geometry.carrying_bands(density, body.len()) {
        let chunk = chunk::begin(file, *b"IDAT");
        for row in geometry.band(band) {
            store(file, geometry, rows.row(row));
            let channels = file.len() - geometry.stride();
            lsb::embed(density, &mut file[channels..], pieces.next().unwrap_or_default())?;
            // From the filter on.
            sum.extend(&file[channels - 1..]);
        }
        chunk::end(file, chunk);
    }
    Ok(sum)
}

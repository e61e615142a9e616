//! Reading a whole file.

use super::{
    front::Front,
    payload::Payload,
    picture::{Picture, nothing_hidden},
};
use crate::{
    StegoError,
    layout::{FRONT_AT, Geometry, Header, TAIL_LEN},
    png::chunk,
};

/// The hidden data of a picture.
#[derive(Debug, Clone, PartialEq)]
pub struct Hidden {
    /// The picture's dimensions.
    pub geometry: Geometry,
    /// What is hidden in the picture, and how long it is.
    pub header: Header,
    /// The permission block's bytes.
    pub block: Vec<u8>,
    /// The body: the ciphertext.
    pub body: Vec<u8>,
}

/// Reads the data that [`write()`](super::write()) has hidden, from any PNG file with the same pixels. In files that
/// Veil has written, only the rows with data are read, and the checksums of all chunks are verified.
///
/// # Errors
/// Each problem of the file has an error of its own. Lengths in the file are compared with a limit before memory is
/// allocated for them.
pub fn read(file: &[u8]) -> Result<Hidden, StegoError> {
    let mut body = Vec::new();
    let (front, geometry) = read_into(file, &mut body)?;
    let header = front.header;
    Ok(Hidden { geometry, header, block: front.into_block(), body })
}

/// The same with a buffer of the caller's for the body.
///
/// # Errors
/// Those of [`read`].
fn read_into(file: &[u8], body: &mut Vec<u8>) -> Result<(Front, Geometry), StegoError> {
    let picture = Picture::open(file)?;
    let geometry = picture.geometry();
    let front = match &picture {
        Picture::Banded { .. } => {
            chunk::check_all(file).map_err(|error| about_block(error, file))?;
            Front::read(file, tail(file))?
        }
        Picture::Decoded { raster, .. } => match Front::extract(&picture) {
            Err(StegoError::NothingHidden) => return Err(nothing_hidden(file, raster)),
            front => front?,
        },
    };
    let header = &front.header;
    body.clear();
    // Held against the picture's capacity when the front was read.
    body.resize(header.body_len as usize, 0);
    picture.extract(geometry.front_rows(), header.density, body)?;
    if crc32fast::hash(body) != header.body_crc {
        return Err(StegoError::Damaged { part: "what is hidden" });
    }
    Ok((front, geometry))
}

/// Damage where only a permission block is written may be a writing that was interrupted.
fn about_block(error: StegoError, file: &[u8]) -> StegoError {
    let end = file.len() - tail(file).len();
    match error {
        StegoError::DamagedChunk { at, .. } if at == FRONT_AT || at == end => {
            Front::read(file, tail(file)).err().unwrap_or(error)
        }
        error => error,
    }
}

/// The end of a file that holds the checksum of its rows.
pub(super) fn tail(file: &[u8]) -> &[u8] {
    &file[file.len().saturating_sub(TAIL_LEN)..]
}

/// Checks that a file that was just written has the intended content.
pub(super) fn verify(file: &[u8], payload: Payload<'_>, read_back: &mut Vec<u8>) -> Result<(), StegoError> {
    let (front, _) = read_into(file, read_back)?;
    let Header { version, kind, .. } = front.header;
    let same = (version, kind) == (payload.version, payload.kind)
        && front.block() == payload.block
        && *read_back == payload.body;
    if same { Ok(()) } else { Err(StegoError::Damaged { part: "what was written" }) }
}

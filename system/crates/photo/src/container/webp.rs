//! WebP files (RFC 9649).

use super::{Flaw, Reader, range, tiff::orientation_only};

/// The chunks with pixels, animation and colour profile.
const VISIBLE: [&[u8]; 7] = [b"VP8X", b"VP8 ", b"VP8L", b"ALPH", b"ANIM", b"ANMF", b"ICCP"];
/// Where the flags of an extended file are.
const FLAGS_AT: usize = 20;
const HAS_EXIF: u8 = 0x08;
const HAS_XMP: u8 = 0x04;

/// Calls `visit` with the type and the content of each chunk.
fn walk<'a>(file: &'a [u8], mut visit: impl FnMut(&'a [u8], &'a [u8])) -> Result<(), Flaw> {
    let riff = range(file, 8, Reader { file, at: 4 }.little(4)?)?;
    let mut reader = Reader::within(file, &riff);
    reader.take(4)?;
    while !reader.is_done() {
        let (kind, len) = (reader.take(4)?, reader.little(4)? as usize);
        visit(kind, reader.take(len)?);
        reader.at += len % 2;
    }
    Ok(())
}

pub fn dimensions(file: &[u8]) -> Result<(u32, u32), Flaw> {
    let mut first = None;
    walk(file, |kind, content| first = first.or(Some((kind, content))))?;
    let (width, height) = match first {
        Some((b"VP8X", file)) => {
            let mut reader = Reader { file, at: 4 };
            (reader.little(3)? + 1, reader.little(3)? + 1)
        }
        Some((b"VP8 ", file)) => {
            let mut reader = Reader { file, at: 6 };
            (reader.little(2)? & 0x3fff, reader.little(2)? & 0x3fff)
        }
        Some((b"VP8L", file)) => {
            let sides = Reader { file, at: 1 }.little(4)?;
            ((sides & 0x3fff) + 1, (sides >> 14 & 0x3fff) + 1)
        }
        _ => return Err(Flaw::Damaged("it contains no picture")),
    };
    Ok((width as u32, height as u32))
}

pub fn without_metadata(file: &[u8]) -> Result<Vec<u8>, Flaw> {
    let (mut clean, mut orientation) = (b"RIFF\0\0\0\0WEBP".to_vec(), None);
    walk(file, |kind, content| match kind {
        b"EXIF" => orientation = orientation_only(content.strip_prefix(b"Exif\0\0").unwrap_or(content)),
        _ if VISIBLE.contains(&kind) => append(&mut clean, kind, content),
        _ => {}
    })?;
    if clean[12..].starts_with(b"VP8X") && clean.len() > FLAGS_AT {
        clean[FLAGS_AT] &= !(HAS_EXIF | HAS_XMP);
        if let Some(orientation) = orientation {
            clean[FLAGS_AT] |= HAS_EXIF;
            append(&mut clean, b"EXIF", &orientation);
        }
    }
    let len = clean.len() as u32 - 8;
    clean[4..8].copy_from_slice(&len.to_le_bytes());
    Ok(clean)
}

fn append(file: &mut Vec<u8>, kind: &[u8], content: &[u8]) {
    for part in [kind, &(content.len() as u32).to_le_bytes(), content, &[0][..content.len() % 2]] {
        file.extend_from_slice(part);
    }
}

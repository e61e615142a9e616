//! Removes metadata from originals: where and when a photo was taken, the camera, comments, previews.
//!
//! The compressed pixels are copied as they are. Besides them, only what changes how the picture looks is kept:
//! colour profile, transparency, resolution and orientation.

use bytes::Bytes;
use img_parts::{
    Error, ImageEXIF,
    jpeg::{Jpeg, JpegSegment, markers},
    png::Png,
};
use veil_types::Media;

use crate::{
    OriginalError,
    container::{gif, heif, tiff, webp},
    original::media_of,
};

/// Length of a JFIF header without a preview, bytes (ITU-T T.871, 10.1).
const JFIF_LEN: usize = 14;

/// Ancillary PNG chunks that change how the picture looks (PNG specification, third edition, 11.3). All critical
/// chunks are kept.
const VISIBLE_CHUNKS: [&[u8; 4]; 15] = [
    b"tRNS", b"cHRM", b"gAMA", b"iCCP", b"sBIT", b"sRGB", b"cICP", b"mDCV", b"cLLI", b"bKGD", b"hIST",
    b"pHYs", b"acTL", b"fcTL", b"fdAT",
];

/// A photo without its metadata.
///
/// # Errors
/// If the file is no photo, is damaged, or is of a kind whose metadata cannot be told from its pixels.
pub fn without_metadata(file: Bytes) -> Result<Bytes, OriginalError> {
    let media = media_of(&file)?;
    let damaged = |error: Error| OriginalError::Damaged { media, reason: error.to_string() };
    let clean = match media {
        Media::Png => return Ok(clean_png(Png::from_bytes(file).map_err(damaged)?)),
        Media::Jpeg => return clean_jpeg(Jpeg::from_bytes(file).map_err(damaged)?),
        Media::Heic | Media::Avif => heif::without_metadata(&file),
        Media::Webp => webp::without_metadata(&file),
        Media::Gif => gif::without_metadata(&file),
        Media::Tiff => tiff::without_metadata(&file),
    };
    clean.map(Bytes::from).map_err(|flaw| flaw.of(media))
}

/// The JPEG that libheif has made of a HEIC or AVIF file, without the metadata that it copies. libheif has turned the pixels as
/// the file's properties say, so the EXIF orientation only stays if there are none. `None` if the JPEG is damaged.
pub fn jpeg_of_heif(jpeg: Bytes, heif: &[u8]) -> Option<Bytes> {
    let mut jpeg = Jpeg::from_bytes(jpeg).ok()?;
    jpeg.remove_segments_by_marker(markers::APP1);
    jpeg.set_exif(heif::exif_orientation(heif).map(Bytes::from));
    Some(jpeg.encoder().bytes())
}

fn clean_png(mut png: Png) -> Bytes {
    let orientation = orientation_only(png.exif());
    let is_critical = |kind: [u8; 4]| kind[0].is_ascii_uppercase();
    png.chunks_mut().retain(|chunk| is_critical(chunk.kind()) || VISIBLE_CHUNKS.contains(&&chunk.kind()));
    png.set_exif(orientation);
    png.encoder().bytes()
}

fn clean_jpeg(mut jpeg: Jpeg) -> Result<Bytes, OriginalError> {
    let orientation = orientation_only(jpeg.exif());
    let segments = std::mem::take(jpeg.segments_mut());
    *jpeg.segments_mut() = segments.into_iter().filter_map(visible).collect();
    jpeg.set_exif(orientation);
    // The last segment contains the rest of the file.
    let rest = jpeg.segments().last().map_or(0, |last| last.len_with_entropy() - last.len());
    let file = jpeg.encoder().bytes();
    let (before, rest) = file.split_at(file.len() - rest);
    let scans = scans(rest).ok_or_else(|| OriginalError::Damaged {
        media: Media::Jpeg,
        reason: "its end is missing".to_owned(),
    })?;
    Ok([before, &scans].concat().into())
}

/// The segment without metadata, if it contains anything else.
fn visible(segment: JpegSegment) -> Option<JpegSegment> {
    let contents = segment.contents();
    match segment.marker() {
        markers::APP0 if contents.starts_with(b"JFIF\0") => {
            // Without the preview: its width and height are the last two bytes.
            let mut header = contents.get(..JFIF_LEN)?.to_vec();
            header[JFIF_LEN - 2..].fill(0);
            Some(JpegSegment::new_with_contents(markers::APP0, header.into()))
        }
        markers::APP2 if contents.starts_with(b"ICC_PROFILE\0") => Some(segment),
        // It says how colours are encoded (ITU-T T.872, 6.5.3).
        markers::APP14 if contents.starts_with(b"Adobe") => Some(segment),
        markers::APP0..=markers::APP15 | markers::COM => None,
        _ => Some(segment),
    }
}

/// All scans of a JPEG with the end marker, without metadata between them. Phones append previews, videos and other
/// pictures, which have metadata of their own.
fn scans(rest: &[u8]) -> Option<Vec<u8>> {
    let (mut scans, mut at) = (Vec::with_capacity(rest.len()), 0);
    loop {
        let marker = at + rest.get(at..)?.iter().position(|&byte| byte == markers::P)?;
        let end = match *rest.get(marker + 1)? {
            markers::EOI => {
                scans.extend_from_slice(&rest[at..marker + 2]);
                return Some(scans);
            }
            // Filling.
            markers::P => marker + 1,
            // A byte 0xFF of the pixels, or a restart.
            0 | markers::RST0..=markers::RST7 => marker + 2,
            kind => {
                let len = rest.get(marker + 2..marker + 4)?;
                let end = marker + 2 + usize::from(u16::from_be_bytes([len[0], len[1]]));
                if matches!(kind, markers::APP0..=markers::APP15 | markers::COM) {
                    scans.extend_from_slice(&rest[at..marker]);
                    at = end;
                    continue;
                }
                // A table, or the next scan of a progressive picture.
                end
            }
        };
        scans.extend_from_slice(rest.get(at..end)?);
        at = end;
    }
}

fn orientation_only(exif: Option<Bytes>) -> Option<Bytes> {
    tiff::orientation_only(&exif?).map(Bytes::from)
}

#[cfg(test)]
mod tests;

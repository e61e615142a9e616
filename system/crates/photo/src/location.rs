//! Finds out whether a file says where a photo was taken, and removes that.

use bytes::Bytes;
use img_parts::png::Png;

use crate::{OriginalError, container::tiff::Tiff, without_metadata};

/// Maximum number of TIFF headers that are examined. A photo has a few.
const MAX_HEADERS: usize = 256;
/// Maximum size of the compressed texts of a PNG, unpacked, bytes.
const MAX_TEXT: usize = 8 << 20;
/// How the XMP properties with a position or a place end.
const XMP_NAMES: [&[u8]; 6] =
    [b"PSLatitude", b"PSDestLatitude", b"psLatitude", b":City", b":Location", b":Sublocation"];

/// Whether a file contains a position or the name of a place, in EXIF, XMP or IPTC data.
///
/// The whole file is searched, whatever its format. Phones put previews and videos inside a photo or behind it, and each may
/// have a position of its own.
pub fn has_location(file: &[u8]) -> bool {
    search(file)
        || (file.starts_with(&stego::png::SIGNATURE) && png_texts(file).iter().any(|text| search(text)))
}

/// Why the location of a photo cannot be removed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LocationError {
    /// Its metadata cannot be told from its pixels.
    #[error("its location cannot be removed: {0}")]
    Metadata(OriginalError),
    /// The location is in a part that the picture needs.
    #[error("its location cannot be removed: it is outside of the metadata")]
    Remains,
}

/// A photo without its location. A file that has none is returned byte for byte.
///
/// Otherwise all [metadata](without_metadata) goes, because makers' notes and embedded videos may repeat the location in
/// ways that cannot be searched for.
///
/// # Errors
/// If the file has a location that cannot be removed.
pub fn without_location(file: Bytes) -> Result<Bytes, LocationError> {
    if !has_location(&file) {
        return Ok(file);
    }
    let clean = without_metadata(file).map_err(LocationError::Metadata)?;
    if has_location(&clean) { Err(LocationError::Remains) } else { Ok(clean) }
}

fn search(file: &[u8]) -> bool {
    let mut headers = 0;
    file.windows(2).enumerate().any(|(at, pair)| {
        let rest = || &file[at..];
        match pair {
            b"II" | b"MM" => Tiff::at(rest()).is_some_and(|tiff| {
                headers += 1;
                headers <= MAX_HEADERS && has_position(tiff)
            }),
            b"PS" | b"ps" | b":C" | b":L" | b":S" => {
                XMP_NAMES.iter().filter_map(|name| rest().strip_prefix(*name)).any(has_value)
            }
            b"8B" => rest().strip_prefix(b"8BIM\x04\x04\0\0").is_some_and(has_iptc_place),
            // The user data and the keys of a video.
            b"\xa9x" => matches!(rest(), [_, _, b'y', b'z', 0, _, _, _, b'+' | b'-', ..]),
            b"n." => rest().starts_with(b"n.ISO6709"),
            _ => false,
        }
    })
}

fn has_position(tiff: Tiff<'_>) -> bool {
    const GPS: u16 = 0x8825;
    const GEOTIFF_TIE_POINT: u16 = 33_922;
    // Those of the camera, and those of what it shows.
    const LATITUDE_AND_LONGITUDE: [u16; 4] = [2, 4, 0x14, 0x16];

    let Ok(first) = tiff.first() else { return false };
    let Some(Ok(gps)) = tiff.value(&first, GPS).map(|at| tiff.directory(at)) else {
        return first.get(GEOTIFF_TIE_POINT).is_some();
    };
    // Without a fix, cameras leave out these tags, or write fractions with a numerator of zero.
    let angles = LATITUDE_AND_LONGITUDE.iter().filter_map(|tag| tiff.bytes(gps.get(*tag)?).ok());
    angles.flat_map(|angle| angle.as_chunks::<8>().0.iter().take(3)).any(|fraction| fraction[..4] != [0; 4])
}

/// Whether the name of an attribute or element, or the keyword of a PNG's text, is followed by text.
fn has_value(after: &[u8]) -> bool {
    match after.trim_ascii_start() {
        [b'=', value @ ..] => {
            matches!(value.trim_ascii_start(), [quote @ (b'"' | b'\''), next, ..] if next != quote)
        }
        [b'>', text @ ..] => text.trim_ascii_start().first().is_some_and(|next| *next != b'<'),
        [0, next, ..] => *next != 0,
        _ => false,
    }
}

/// Whether IPTC data, after its length, has a city or a sublocation.
fn has_iptc_place(data: &[u8]) -> bool {
    let mut rest = data.get(4..).unwrap_or_default();
    // A record has fewer fields.
    for _ in 0..1_024 {
        let [0x1c, record, field, high, low, after @ ..] = rest else { break };
        let len = usize::from(u16::from_be_bytes([*high, *low]));
        if *record == 2 && matches!(field, 90 | 92) && len > 0 {
            return true;
        }
        rest = after.get(len..).unwrap_or_default();
    }
    false
}

/// The texts of a PNG, unpacked, each after its keyword. ImageMagick stores EXIF data in them, as lines of hexadecimal digits.
fn png_texts(file: &[u8]) -> Vec<Vec<u8>> {
    let Ok(png) = Png::from_bytes(Bytes::copy_from_slice(file)) else { return Vec::new() };
    let mut room = MAX_TEXT;
    let mut unpack = |packed: &[u8]| {
        let text = fdeflate::decompress_to_vec_bounded(packed, room).ok();
        room = text.as_ref().map_or(0, |text| room.saturating_sub(text.len()));
        text
    };
    let texts = png.chunks().iter().filter_map(|chunk| {
        let mut fields = chunk.contents().splitn(2, |byte| *byte == 0);
        let (keyword, rest) = (fields.next()?, fields.next()?);
        let text = match (&chunk.kind(), rest) {
            (b"tEXt", text) => text.to_vec(),
            (b"zTXt", [_, packed @ ..]) => unpack(packed)?,
            (b"iTXt", [0, _, rest @ ..]) => rest.splitn(3, |byte| *byte == 0).nth(2)?.to_vec(),
            (b"iTXt", [1, _, rest @ ..]) => unpack(rest.splitn(3, |byte| *byte == 0).nth(2)?)?,
            _ => return None,
        };
        if !keyword.starts_with(b"Raw profile type") {
            return Some([keyword, b"\0", &text].concat());
        }
        // After an empty line, the type and the length.
        hex::decode(text.split(|byte| *byte == b'\n').skip(3).flatten().copied().collect::<Vec<u8>>()).ok()
    });
    texts.collect()
}

#[cfg(test)]
mod tests {
    use image::ImageFormat;
    use img_parts::png::PngChunk;

    use super::*;
    use crate::examples::{encoded, exif, picture};

    #[test]
    fn a_position_is_found_wherever_it_is() {
        let plain = encoded(&picture(48, 32), ImageFormat::Jpeg);
        for (appended, expected) in [
            (&b""[..], false),
            (&exif(1, 52, &[]), true),
            (&exif(1, 0, &[]), false),
            (b"<exif:GPSLatitude>52,30.9N</exif:GPSLatitude>", true),
            (b"<exif:GPSLatitude></exif:GPSLatitude>\n", false),
            (b"<exif:GPSLatitude>\n 48,51.5N\n</exif:GPSLatitude>", true),
            (b"<exif:GPSLatitude>\n </exif:GPSLatitude>\n </rdf:Description>", false),
            (b"exif:GPSLatitude = \"48,51.5N\"", true),
            (b"exif:GPSLatitude = \"\" ", false),
            (b"exif:GPSDestLatitude=\"48,51.5N\"", true),
            (b"photoshop:City=\"Cairo\"", true),
            (b"photoshop:City=\"\" ", false),
            (b"8BIM\x04\x04\0\0\0\0\0\x10\x1c\x02\x05\0\x01x\x1c\x02\x5a\0\x05Cairo", true),
            (b"8BIM\x04\x04\0\0\0\0\0\x06\x1c\x02\x05\0\x01x", false),
            (b"\xa9xyz\0\x12\x15\xc7+52.5163+013.3777/", true),
        ] {
            assert_eq!(has_location(&[&plain, appended].concat()), expected, "{}", appended.escape_ascii());
        }
    }

    #[test]
    fn the_position_of_a_destination_counts() {
        for tag in [0x14, 0x16] {
            let mut exif = exif(1, 52, &[]);
            // The first entry of the GPS directory.
            assert_eq!(std::mem::replace(&mut exif[50], tag), 2);
            assert!(has_location(&exif));
        }
    }

    #[test]
    fn a_png_loses_a_position_that_a_keyword_names() {
        let text = b"48/1,51/1,30/1";
        let packed = fdeflate::compress_to_vec(text);
        for (kind, head, text) in [
            (b"tEXt", &b""[..], &text[..]),
            (b"zTXt", b"\0", &packed),
            (b"iTXt", b"\0\0\0\0", text),
            (b"iTXt", b"\x01\0\0\0", &packed),
        ] {
            let plain = encoded(&picture(48, 32), ImageFormat::Png);
            let mut png = Png::from_bytes(plain.clone().into()).unwrap();
            png.chunks_mut()
                .insert(1, PngChunk::new(*kind, [b"exif:GPSLatitude\0", head, text].concat().into()));
            assert_eq!(without_location(png.encoder().bytes()).unwrap(), plain);
        }
    }

    #[test]
    fn every_format_loses_its_location_and_other_photos_lose_nothing() {
        for (media, file) in crate::examples::with_metadata(6) {
            assert!(!has_location(&without_location(file.into()).unwrap()), "{media}");
        }
        let unlocated = [encoded(&picture(48, 32), ImageFormat::Jpeg), exif(1, 0, &[])].concat();
        assert_eq!(without_location(unlocated.clone().into()).unwrap(), unlocated);
    }

    #[test]
    fn a_position_is_found_in_the_compressed_texts_of_a_png() {
        let profile = format!("\nexif\n 108\n{}\n", hex::encode(exif(1, 52, &[])));
        for (kind, head, text) in [
            (b"zTXt", &b"Raw profile type exif\0\0"[..], profile.as_bytes()),
            (b"iTXt", b"XML:com.adobe.xmp\0\x01\0\0\0", b"exif:GPSLatitude='52,30.9N'"),
        ] {
            let mut png = Png::from_bytes(encoded(&picture(48, 32), ImageFormat::Png).into()).unwrap();
            let content = [head, &fdeflate::compress_to_vec(text)].concat();
            png.chunks_mut().insert(1, PngChunk::new(*kind, content.into()));
            assert!(has_location(&png.encoder().bytes()));
        }
    }
}

//! Photos of every format for tests, with metadata as cameras write it.

use std::io::Cursor;

use image::{ImageFormat, Rgb, RgbImage};
use img_parts::{ImageEXIF as _, jpeg::Jpeg, png::Png};
use veil_types::Media;

/// A text in the metadata.
pub const SECRET: &[u8] = b"Camera of Anna\0\0";
/// What stands for the compressed pixels of HEIC and AVIF files.
pub const CODED: &[u8] = b"the coded picture";
const XMP: &[u8] = b"<rdf:Description exif:GPSLatitude='52,30.9N' tiff:Model='Camera of Anna'/>";

/// Blue, with a red corner at the top left.
pub fn picture(width: u32, height: u32) -> RgbImage {
    let is_corner = |x, y| x < width / 3 && y < height / 2;
    RgbImage::from_fn(width, height, |x, y| Rgb(if is_corner(x, y) { [255, 0, 0] } else { [0, 0, 255] }))
}

pub fn encoded(picture: &RgbImage, format: ImageFormat) -> Vec<u8> {
    let mut file = Cursor::new(Vec::new());
    picture.write_to(&mut file, format).unwrap();
    file.into_inner()
}

/// A directory of entries: tag, type, count, and value or offset.
fn directory(entries: &[(u16, u16, u32, u32)]) -> Vec<u8> {
    let entry = |(tag, kind, count, value): &(u16, u16, u32, u32)| {
        [&tag.to_le_bytes()[..], &kind.to_le_bytes(), &count.to_le_bytes(), &value.to_le_bytes()].concat()
    };
    let all: Vec<u8> = entries.iter().flat_map(entry).collect();
    [&(entries.len() as u16).to_le_bytes()[..], &all, &[0; 4]].concat()
}

/// EXIF data. With pixels, it is a TIFF file.
pub fn exif(orientation: u32, degrees: u32, pixels: &[u8]) -> Vec<u8> {
    let latitude = [degrees, 1, 0, 1, 0, 1].map(u32::to_le_bytes).concat();
    let data = [SECRET, &latitude, &directory(&[(2, 5, 3, 24)]), pixels].concat();
    let mut entries = vec![(272, 2, 16, 8), (274, 3, 1, orientation), (0x8825, 4, 1, 48)];
    if !pixels.is_empty() {
        entries.extend([(256, 4, 1, 48), (257, 4, 1, 32), (258, 3, 1, 8), (259, 3, 1, 1), (262, 3, 1, 2)]);
        entries.extend([(273, 4, 1, 66), (277, 3, 1, 3), (278, 4, 1, 32), (279, 4, 1, pixels.len() as u32)]);
        entries.sort_unstable();
    }
    [&b"II*\0"[..], &(8 + data.len() as u32).to_le_bytes(), &data, &directory(&entries)].concat()
}

fn boxed(kind: &[u8; 4], parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    [&(content.len() as u32 + 8).to_be_bytes()[..], kind, &content].concat()
}

/// A picture, EXIF and XMP data, a description, and the video of a motion photo.
fn heif(brand: &[u8; 4], exif: &[u8]) -> Vec<u8> {
    let exif = [b"\0\0\0\x06Exif\0\0", exif].concat();
    let items = [(b"hvc1", CODED), (b"Exif", &exif[..]), (b"mime", XMP)];
    let head = |mut at: u32| {
        let (mut types, mut places) = (Vec::new(), Vec::new());
        for (id, (kind, content)) in (1..).zip(items) {
            types.extend(boxed(b"infe", &[&[2, 0, 0, 0, 0, id, 0, 0], kind, &[0]]));
            places.extend([0, id, 0, 0, 0, 1]);
            places.extend([at, content.len() as u32].map(u32::to_be_bytes).concat());
            at += content.len() as u32;
        }
        let size = boxed(b"ispe", &[&[0, 48, 32].map(u32::to_be_bytes).concat()]);
        let properties = boxed(b"iprp", &[&boxed(b"ipco", &[&size, &boxed(b"udes", &[SECRET])])]);
        let types = boxed(b"iinf", &[&[0, 0, 0, 0, 0, 3], &types]);
        let places = boxed(b"iloc", &[&[0, 0, 0, 0, 0x44, 0, 0, 3], &places]);
        let meta = boxed(b"meta", &[&[0; 4], &types, &places, &properties]);
        [boxed(b"ftyp", &[brand, &[0; 4], b"mif1"]), meta].concat()
    };
    let head = head(head(0).len() as u32 + 8);
    [head, boxed(b"mdat", &items.map(|(_, content)| content)), boxed(b"mpvd", &[SECRET])].concat()
}

fn webp(plain: &[u8], exif: &[u8]) -> Vec<u8> {
    let chunk = |kind: &[u8], content: &[u8]| {
        [kind, &(content.len() as u32).to_le_bytes(), content, &[0][..content.len() % 2]].concat()
    };
    let header = chunk(b"VP8X", &[0x0c, 0, 0, 0, 47, 0, 0, 31, 0, 0]);
    chunk(
        b"RIFF",
        &[&b"WEBP"[..], &header, &plain[12..], &chunk(b"EXIF", exif), &chunk(b"XMP ", XMP)].concat(),
    )
}

/// A photo of 48 x 32 pixels in each format, with a position and [`SECRET`].
pub fn with_metadata(orientation: u32) -> Vec<(Media, Vec<u8>)> {
    let picture = picture(48, 32);
    let (tiff, exif) = (exif(orientation, 52, &picture), exif(orientation, 52, &[]));
    let mut jpeg = Jpeg::from_bytes(encoded(&picture, ImageFormat::Jpeg).into()).unwrap();
    jpeg.set_exif(Some(exif.clone().into()));
    let mut png = Png::from_bytes(encoded(&picture, ImageFormat::Png).into()).unwrap();
    png.chunks_mut().insert(1, img_parts::png::PngChunk::new(*b"eXIf", exif.clone().into()));
    let mut gif = encoded(&picture, ImageFormat::Gif);
    gif.pop();
    gif.extend([&[0x21, 0xfe, 16][..], SECRET, &[XMP.len() as u8], XMP, &[0, 0x3b]].concat());
    vec![
        (Media::Png, png.encoder().bytes().into()),
        (Media::Jpeg, jpeg.encoder().bytes().into()),
        (Media::Heic, heif(b"heic", &exif)),
        (Media::Avif, heif(b"avif", &exif)),
        (Media::Webp, webp(&encoded(&picture, ImageFormat::WebP), &exif)),
        (Media::Gif, gif),
        (Media::Tiff, tiff),
    ]
}

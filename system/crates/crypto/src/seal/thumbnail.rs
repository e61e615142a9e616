//! Makes thumbnails: small pictures of originals, marked as previews.

use image::{Rgb, RgbImage};

use super::SealError;

/// Maximum width and height of a thumbnail, pixels.
pub const MAX_THUMBNAIL_SIDE: u32 = 256;
/// Maximum size of a thumbnail, bytes.
pub const MAX_THUMBNAIL_BYTES: usize = 32 << 10;

/// The JPEG qualities that are tried. Nearly all pictures fit with the first one.
const QUALITIES: [u8; 4] = [80, 50, 20, 5];

/// The letters of `PREVIEW`, five pixels wide: one byte a row, the leftmost pixel in bit 4.
const LETTERS: [[u8; LETTER_HEIGHT as usize]; 7] = [
    [0b11110, 0b10001, 0b10001, 0b11110, 0b10000, 0b10000, 0b10000],
    [0b11110, 0b10001, 0b10001, 0b11110, 0b10100, 0b10010, 0b10001],
    [0b11111, 0b10000, 0b10000, 0b11110, 0b10000, 0b10000, 0b11111],
    [0b10001, 0b10001, 0b10001, 0b10001, 0b10001, 0b01010, 0b00100],
    [0b01110, 0b00100, 0b00100, 0b00100, 0b00100, 0b00100, 0b01110],
    [0b11111, 0b10000, 0b10000, 0b11110, 0b10000, 0b10000, 0b11111],
    [0b10001, 0b10001, 0b10001, 0b10101, 0b10101, 0b11011, 0b10001],
];
const LETTER_HEIGHT: u32 = 7;
/// The width of a letter and the gap after it.
const LETTER_STEP: u32 = 6;
/// The rows above and below the letters.
const MARGIN: u32 = 2;

/// Makes the thumbnail of a photo: an upright JPEG of at most [`MAX_THUMBNAIL_SIDE`] pixels on the long side and
/// [`MAX_THUMBNAIL_BYTES`], with the word PREVIEW in a dark band, and with no metadata but the colour profile.
///
/// # Errors
/// If the file cannot be decoded. HEIC and AVIF need another program: see `veil::user::preview`.
pub fn thumbnail(original: &[u8]) -> Result<Vec<u8>, SealError> {
    // The picture needs room, too.
    let profile =
        veil_photo::colour_profile(original).filter(|profile| profile.len() <= MAX_THUMBNAIL_BYTES / 2);
    let mut picture = veil_photo::upright(original, MAX_THUMBNAIL_SIDE)?;
    mark(&mut picture);
    for quality in QUALITIES {
        let file = veil_photo::encode_jpeg(&picture, quality, profile.clone())?;
        if file.len() <= MAX_THUMBNAIL_BYTES {
            return Ok(file);
        }
    }
    Err(SealError::TooLarge {
        field: "thumbnail",
        value: MAX_THUMBNAIL_BYTES as u64 + 1,
        limit: MAX_THUMBNAIL_BYTES as u64,
        unit: "bytes",
    })
}

/// Writes PREVIEW into a dark band at the bottom. A picture that is too small for the word gets the band only.
fn mark(picture: &mut RgbImage) {
    let (width, height) = picture.dimensions();
    let scale = if width.min(height) >= MAX_THUMBNAIL_SIDE / 3 { 2 } else { 1 };
    let band = (scale * (LETTER_HEIGHT + 2 * MARGIN)).min(height.div_ceil(2));
    for y in height - band..height {
        for x in 0..width {
            let pixel = picture.get_pixel_mut(x, y);
            *pixel = Rgb(pixel.0.map(|channel| channel / 4));
        }
    }
    let word = scale * (LETTERS.len() as u32 * LETTER_STEP - 1);
    if word > width || band < scale * (LETTER_HEIGHT + 2 * MARGIN) {
        return;
    }
    let (left, top) = ((width - word) / 2, height - band + scale * MARGIN);
    for (letter, at) in LETTERS.iter().zip((left..).step_by((scale * LETTER_STEP) as usize)) {
        for y in 0..scale * LETTER_HEIGHT {
            for x in 0..scale * (LETTER_STEP - 1) {
                if (letter[(y / scale) as usize] >> (LETTER_STEP - 2 - x / scale)) & 1 == 1 {
                    picture.put_pixel(at + x, top + y, Rgb([255; 3]));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use image::{DynamicImage, ImageFormat, Rgba, RgbaImage};

    use super::*;

    fn png(picture: impl Into<DynamicImage>) -> Vec<u8> {
        let mut file = Cursor::new(Vec::new());
        picture.into().write_to(&mut file, ImageFormat::Png).unwrap();
        file.into_inner()
    }

    fn decoded(file: &[u8]) -> RgbImage {
        image::load_from_memory_with_format(file, ImageFormat::Jpeg).unwrap().into_rgb8()
    }

    #[test]
    fn a_thumbnail_is_small_and_marked() {
        // Noise is what compresses worst.
        let noise = RgbImage::from_fn(600, 400, |x, y| {
            let bytes = blake3::hash(&((u64::from(x) << 32) | u64::from(y)).to_be_bytes());
            Rgb([bytes.as_bytes()[0], bytes.as_bytes()[1], bytes.as_bytes()[2]])
        });
        assert!(thumbnail(&png(noise)).unwrap().len() <= MAX_THUMBNAIL_BYTES);
        let white = thumbnail(&png(RgbImage::from_pixel(600, 400, Rgb([255; 3])))).unwrap();
        let white = decoded(&white);
        assert_eq!(white.dimensions(), (256, 171));
        let in_band = white.rows().rev().take(22).flatten();
        let (light, dark): (Vec<u8>, Vec<u8>) =
            in_band.map(|pixel| pixel.0[0]).partition(|brightness| *brightness > 160);
        assert!(light.len() > 300 && dark.len() > 10 * 256, "{} {}", light.len(), dark.len());
        assert!(white.get_pixel(0, 100).0[0] > 250);
    }

    #[test]
    fn pictures_of_every_shape_have_a_thumbnail() {
        for (width, height) in [(1, 1), (1, 9_000), (9_000, 1), (40, 12), (60, 30), (256, 256), (90, 90)] {
            let small = decoded(&thumbnail(&png(RgbImage::new(width, height))).unwrap());
            let (found, expected) = (small.dimensions(), (width.min(256), height.min(256)));
            assert_eq!(found, expected, "{width} x {height}");
        }
        assert!(matches!(thumbnail(b"GIF89a"), Err(SealError::Original(_))));
    }

    #[test]
    fn what_is_transparent_is_not_shown() {
        let hidden = RgbaImage::from_pixel(100, 100, Rgba([0, 0, 0, 0]));
        assert!(decoded(&thumbnail(&png(hidden)).unwrap()).get_pixel(50, 50).0[0] > 250);
    }
}

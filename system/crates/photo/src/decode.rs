//! Decodes photos at a reduced size, upright, in bounded memory.

use std::io::Cursor;

use image::{
    DynamicImage, ImageDecoder, ImageEncoder as _, ImageError, ImageFormat, ImageReader, Rgb, RgbImage,
    RgbaImage, codecs::jpeg::JpegEncoder, metadata::Orientation,
};
use stego::FormatError;
use veil_types::Media;

use crate::{
    Original, OriginalError,
    container::{heif, jpeg, tiff},
    original::media_of,
};

/// A PNG or JPEG with more pixels is reduced while it is decoded.
const LARGE_PIXELS: u64 = 1 << 24;
/// Maximum size of a picture that can only be decoded as a whole, bytes.
const MAX_DECODED_BYTES: u64 = 400 << 20;

/// Maximum size of a colour profile that is kept, bytes.
const MAX_PROFILE_BYTES: usize = 1 << 20;

/// The quality of the JPEG files that are written, of 100.
const QUALITY: u8 = 88;

/// The picture in a file, upright, on white, and at most `max_side` pixels wide and high. Of several, the first.
///
/// # Errors
/// If the file is damaged, or decoding it takes too much memory. HEIC and AVIF cannot be decoded.
pub fn upright(file: &[u8], max_side: u32) -> Result<RgbImage, OriginalError> {
    let Original { media, width, height } = Original::read(file)?;
    let damaged = |error: ImageError| OriginalError::Damaged { media, reason: error.to_string() };
    let mut decoder = decoder(file, media)?;
    let orientation = decoder.orientation().unwrap_or(Orientation::NoTransforms);
    let pixels = u64::from(width) * u64::from(height);
    let too_large = || unsupported(format!("a {media} of this kind with {pixels} pixels"));
    let reduced = match media {
        // Its coefficients take about as much memory as its pixels.
        Media::Jpeg if is_progressive(file) && 3 * pixels > MAX_DECODED_BYTES => return Err(too_large()),
        Media::Jpeg if pixels > LARGE_PIXELS => reduced_jpeg(file, max_side),
        Media::Png if pixels > LARGE_PIXELS => reduced_png(file, max_side),
        _ => None,
    };
    let mut picture = match reduced {
        Some(picture) => picture,
        None if decoder.total_bytes() > MAX_DECODED_BYTES => return Err(too_large()),
        None => DynamicImage::from_decoder(decoder).map_err(damaged)?,
    };
    if picture.width().max(picture.height()) > max_side {
        picture = picture.thumbnail(max_side, max_side);
    }
    picture.apply_orientation(orientation);
    Ok(on_white(picture))
}

/// The [upright] picture as a JPEG with its colour profile, and no other metadata.
///
/// # Errors
/// Those of [`upright`].
pub fn upright_jpeg(file: &[u8], max_side: u32) -> Result<Vec<u8>, OriginalError> {
    encode_jpeg(&upright(file, max_side)?, QUALITY, colour_profile(file))
}

/// The ICC profile that describes the pixels of [`upright`], if the file has one.
pub fn colour_profile(file: &[u8]) -> Option<Vec<u8>> {
    let profile = match media_of(file).ok()? {
        // This needs no decoder, which some kinds of TIFF lack.
        Media::Tiff => tiff::colour_profile(file)?.to_vec(),
        media => decoder(file, media).ok()?.icc_profile().ok()??,
    };
    // One for grey or CMYK does not fit pixels that were converted to RGB.
    (profile.get(16..20) == Some(b"RGB ") && profile.len() <= MAX_PROFILE_BYTES).then_some(profile)
}

/// A JPEG of this quality, of 100.
pub fn encode_jpeg(
    picture: &RgbImage,
    quality: u8,
    profile: Option<Vec<u8>>,
) -> Result<Vec<u8>, OriginalError> {
    let failed = |error: ImageError| OriginalError::Damaged { media: Media::Jpeg, reason: error.to_string() };
    let mut jpeg = Vec::new();
    let mut encoder = JpegEncoder::new_with_quality(&mut jpeg, quality);
    if let Some(profile) = profile {
        encoder.set_icc_profile(profile).map_err(ImageError::Unsupported).map_err(failed)?;
    }
    encoder.encode_image(picture).map_err(failed)?;
    Ok(jpeg)
}

/// Whether a file states no rotation or mirroring in EXIF data.
pub fn is_stored_upright(file: &[u8], media: Media) -> bool {
    if matches!(media, Media::Heic | Media::Avif) {
        return heif::exif_orientation(file).is_none();
    }
    let orientation = decoder(file, media).ok().and_then(|mut decoder| decoder.orientation().ok());
    orientation.is_none_or(|orientation| orientation == Orientation::NoTransforms)
}

fn is_progressive(file: &[u8]) -> bool {
    jpeg::frame(file).is_ok_and(|frame| frame.is_progressive)
}

fn unsupported(kind: String) -> OriginalError {
    FormatError::Unsupported { kind: kind.into() }.into()
}

fn decoder(file: &[u8], media: Media) -> Result<impl ImageDecoder, OriginalError> {
    let format = ImageFormat::from_mime_type(media.mime()).filter(|_| media != Media::Avif);
    let format = format.ok_or_else(|| unsupported(format!("a file of the format {media}")))?;
    ImageReader::with_format(Cursor::new(file), format).into_decoder().map_err(|error| match error {
        ImageError::Unsupported(_) => unsupported(format!("a {media} of a kind that cannot be decoded")),
        error => OriginalError::Damaged { media, reason: error.to_string() },
    })
}

/// Transparent pixels may contain hidden content.
fn on_white(picture: DynamicImage) -> RgbImage {
    if !picture.color().has_alpha() {
        return picture.into_rgb8();
    }
    let picture = picture.into_rgba8();
    RgbImage::from_fn(picture.width(), picture.height(), |x, y| {
        let [red, green, blue, alpha] = picture.get_pixel(x, y).0.map(u32::from);
        Rgb([red, green, blue].map(|channel| ((channel * alpha + 255 * (255 - alpha)) / 255) as u8))
    })
}

/// Decodes at down to an eighth of the size. `None` if this decoder cannot.
fn reduced_jpeg(file: &[u8], max_side: u32) -> Option<DynamicImage> {
    use jpeg_decoder::{Decoder, PixelFormat};

    let mut decoder = Decoder::new(file);
    // A little less will do, if that saves a step of scale and three quarters of the memory.
    let side = u16::try_from(max_side - max_side / 4).unwrap_or(u16::MAX);
    let (width, height) = decoder.scale(side, side).ok()?;
    let (width, height, channels) = (width.into(), height.into(), decoder.decode().ok()?);
    match decoder.info()?.pixel_format {
        PixelFormat::L8 => image::GrayImage::from_raw(width, height, channels).map(Into::into),
        PixelFormat::RGB24 => RgbImage::from_raw(width, height, channels).map(Into::into),
        PixelFormat::L16 | PixelFormat::CMYK32 => None,
    }
}

/// Decodes row by row, and keeps the mean of each square of pixels. `None` if the file is interlaced or damaged.
fn reduced_png(file: &[u8], max_side: u32) -> Option<DynamicImage> {
    let mut decoder = png::Decoder::new(Cursor::new(file));
    decoder.set_transformations(png::Transformations::normalize_to_color8());
    let mut reader = decoder.read_info().ok().filter(|reader| !reader.info().interlaced)?;
    let ((width, height), samples) = (reader.info().size(), reader.output_color_type().0.samples());
    let step = width.max(height).div_ceil(max_side.max(1));
    let mut reduced = RgbaImage::new(width.div_ceil(step), height.div_ceil(step));
    for (row, top) in reduced.rows_mut().zip((0..height).step_by(step as usize)) {
        // The four channels, and the number of pixels.
        let mut sums = vec![[0_u64; 5]; row.len()];
        for _ in 0..step.min(height - top) {
            let line = reader.next_row().ok()??;
            for (sum, square) in sums.iter_mut().zip(line.data().chunks(step as usize * samples)) {
                for pixel in square.chunks_exact(samples) {
                    let pixel = match *pixel {
                        [grey] => [grey, grey, grey, 255, 1],
                        [grey, alpha] => [grey, grey, grey, alpha, 1],
                        [red, green, blue] => [red, green, blue, 255, 1],
                        [red, green, blue, alpha] => [red, green, blue, alpha, 1],
                        _ => return None,
                    };
                    sum.iter_mut().zip(pixel).for_each(|(sum, value)| *sum += u64::from(value));
                }
            }
        }
        for (pixel, [channels @ .., count]) in row.zip(sums) {
            pixel.0 = channels.map(|sum| (sum / count.max(1)) as u8);
        }
    }
    Some(reduced.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::examples::{self, encoded};

    fn is_red(pixel: &Rgb<u8>) -> bool {
        pixel.0[0] > 200 && pixel.0[2] < 60
    }

    #[test]
    fn every_format_is_turned_upright() {
        for (media, file) in examples::with_metadata(6) {
            let decoded = upright(&file, 256);
            if matches!(media, Media::Heic | Media::Avif) {
                assert!(decoded.is_err() && !is_stored_upright(&file, media));
                continue;
            }
            // GIF has no orientation. In the others, the red corner moves from the left to the right.
            let (size, corner) = if media == Media::Gif { ((48, 32), 2) } else { ((32, 48), 29) };
            let decoded = decoded.unwrap();
            assert_eq!(decoded.dimensions(), size, "{media}");
            assert!(
                is_red(decoded.get_pixel(corner, 2)) && !is_red(decoded.get_pixel(31 - corner, 2)),
                "{media}"
            );
            assert_eq!(is_stored_upright(&file, media), media == Media::Gif, "{media}");
        }
    }

    #[test]
    fn a_reduced_picture_looks_like_the_whole_one() {
        let picture = examples::picture(803, 601);
        let jpeg = reduced_jpeg(&encoded(&picture, ImageFormat::Jpeg), 100).unwrap();
        let png = reduced_png(&encoded(&picture, ImageFormat::Png), 100).unwrap();
        for (reduced, size) in [(jpeg, (101, 76)), (png, (90, 67))] {
            let reduced = on_white(reduced);
            assert_eq!(reduced.dimensions(), size);
            assert!(is_red(reduced.get_pixel(5, 5)) && reduced.get_pixel(size.0 - 1, size.1 - 1).0[2] > 200);
        }
    }

    #[test]
    fn a_small_file_cannot_claim_much_memory() {
        let mut gif = encoded(&examples::picture(48, 32), ImageFormat::Gif);
        gif[6..10].copy_from_slice(&[0, 0x37, 0, 0x37]);
        let refused = upright(&gif, 256).unwrap_err().to_string();
        assert!(refused.contains("198246400 pixels"), "{refused}");
    }
}

//! Checks originals before they are sealed.

use std::io::Cursor;

use image::{ImageDecoder as _, codecs::jpeg::JpegDecoder};
use serde::{Deserialize, Serialize};
use stego::{Format, FormatError, png, recognise};
use veil_types::Media;

use crate::container::{self, Flaw, gif, heif, jpeg, tiff, webp};

/// Maximum size of an original: 50 MiB.
pub const MAX_ORIGINAL_BYTES: u64 = 50 << 20;
/// Maximum number of pixels of an original: those of the largest sensors of 200 megapixels.
pub const MAX_ORIGINAL_PIXELS: u64 = 16_384 * 12_288;

/// The properties of an accepted original.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Original {
    /// The file's format.
    pub media: Media,
    /// Width in pixels.
    pub width: u32,
    /// Height in pixels.
    pub height: u32,
}

/// Why an original cannot be sealed. The messages are meant for users.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum OriginalError {
    /// It is incomplete or has an unsupported format.
    #[error("the original is {}", no_photo(.0))]
    Format(#[from] FormatError),
    /// It looks like a photo, but its structure cannot be read.
    #[error("the original is a damaged {media} file: {reason}")]
    Damaged {
        /// The format that it looks like.
        media: Media,
        /// The error of the decoder.
        reason: String,
    },
    /// The file is too large.
    #[error("the original is {bytes} bytes long, the limit is {MAX_ORIGINAL_BYTES}")]
    TooLong {
        /// Its size in bytes.
        bytes: u64,
    },
    /// The picture is too large.
    #[error("the original has {pixels} pixels, the limit is {MAX_ORIGINAL_PIXELS}")]
    TooManyPixels {
        /// Width times height.
        pixels: u64,
    },
}

impl Flaw {
    pub(crate) fn of(self, media: Media) -> OriginalError {
        match self {
            Self::CutOff => OriginalError::Damaged { media, reason: "it is cut off".to_owned() },
            Self::Damaged(reason) => OriginalError::Damaged { media, reason: reason.to_owned() },
            Self::Unsupported(kind) => FormatError::Unsupported { kind: kind.into() }.into(),
        }
    }
}

impl Original {
    /// Checks format, size, dimensions and completeness of a file from its header and structure. Never
    /// decodes the picture or allocates memory for it.
    ///
    /// # Errors
    /// If the file is too large, incomplete or damaged, or has an unsupported format.
    pub fn check(file: &[u8]) -> Result<Self, OriginalError> {
        let bytes = file.len() as u64;
        if bytes > MAX_ORIGINAL_BYTES {
            return Err(OriginalError::TooLong { bytes });
        }
        Self::read(file)
    }

    /// Like [`Self::check`], for a file of any length.
    pub(crate) fn read(file: &[u8]) -> Result<Self, OriginalError> {
        let media = media_of(file)?;
        let damaged = |reason: String| OriginalError::Damaged { media, reason };
        let flawed = |flaw: Flaw| flaw.of(media);
        let (width, height) = match media {
            Media::Png => png::dimensions(file).map_err(|error| damaged(error.to_string()))?,
            Media::Jpeg => {
                JpegDecoder::new(Cursor::new(file)).map_err(|error| damaged(error.to_string()))?.dimensions()
            }
            Media::Heic | Media::Avif => heif::dimensions(file).map_err(flawed)?,
            Media::Webp => webp::dimensions(file).map_err(flawed)?,
            Media::Gif => gif::dimensions(file).map_err(flawed)?,
            Media::Tiff => tiff::dimensions(file).map_err(flawed)?,
        };
        let pixels = u64::from(width) * u64::from(height);
        if pixels > MAX_ORIGINAL_PIXELS {
            return Err(OriginalError::TooManyPixels { pixels });
        }
        Ok(Self { media, width, height })
    }
}

/// The format of a file.
pub(crate) fn media_of(file: &[u8]) -> Result<Media, FormatError> {
    match recognise(file) {
        Ok(Format::Png) => Ok(Media::Png),
        Ok(Format::Jpeg) => Ok(Media::Jpeg),
        Err(error) => container::sniff(file).ok_or(error),
    }
}

/// The number of pixels that the header of a PNG or JPEG states. This is much cheaper than [`Original::check`].
pub fn pixels_in_header(file: &[u8]) -> Option<u64> {
    if file.starts_with(&png::JPEG) {
        return jpeg::frame(file).ok().map(|frame| frame.pixels);
    }
    let side = |at| Some(u64::from(u32::from_be_bytes(*file.get(at..)?.first_chunk()?)));
    file.starts_with(&png::SIGNATURE).then_some(side(16)? * side(20)?)
}

/// The messages of [`FormatError`] are about covers, which have fewer formats.
fn no_photo(error: &FormatError) -> String {
    match error {
        FormatError::Unknown => format!("{error}, nor HEIC, AVIF, WebP, GIF or TIFF"),
        FormatError::Unsupported { kind } => format!("{kind}, which is not supported"),
        FormatError::CutOff { .. } => error.to_string(),
    }
}

#[cfg(test)]
mod kinds;

#[cfg(test)]
mod tests {
    use image::{DynamicImage, ImageFormat, RgbImage};
    use proptest::prelude::*;

    use super::*;

    fn file(format: ImageFormat) -> Vec<u8> {
        let picture = RgbImage::from_fn(37, 21, |x, y| image::Rgb([x as u8 * 6, y as u8 * 9, 80]));
        let mut file = Cursor::new(Vec::new());
        DynamicImage::ImageRgb8(picture).write_to(&mut file, format).unwrap();
        file.into_inner()
    }

    #[test]
    fn png_and_jpeg_are_read_from_their_headers() {
        for (format, media) in [(ImageFormat::Png, Media::Png), (ImageFormat::Jpeg, Media::Jpeg)] {
            let expected = Original { media, width: 37, height: 21 };
            assert_eq!(Original::check(&file(format)).unwrap(), expected);
            assert_eq!(pixels_in_header(&file(format)), Some(37 * 21));
        }
    }

    #[test]
    fn anything_else_is_refused() {
        let files: [&[u8]; 5] = [b"", b"GIF8", b"BM", b"\xff\xd8", b"RIFF\0\0\0\0WAVEfmt "];
        for file in files {
            assert!(matches!(Original::check(file), Err(OriginalError::Format(_))));
        }
        assert!(matches!(Original::check(&vec![0; (50 << 20) + 1]), Err(OriginalError::TooLong { .. })));
    }

    #[test]
    fn a_raw_picture_is_not_taken_for_its_preview() {
        let mut dng = crate::examples::exif(1, 0, &[0; 48 * 32 * 3]);
        let last_tag = dng.len() - 16;
        dng[last_tag..][..2].copy_from_slice(&50_706_u16.to_le_bytes());
        let refused = Original::check(&dng).unwrap_err().to_string();
        assert_eq!(refused, "the original is a camera's raw picture, which is not supported");
    }

    #[test]
    fn a_damaged_header_is_called_that() {
        let damaged = |file: &[u8]| matches!(Original::check(file), Err(OriginalError::Damaged { .. }));
        let mut flat = file(ImageFormat::Png);
        flat[16..20].fill(0);
        assert!(damaged(&flat));
        let mut jpeg = file(ImageFormat::Jpeg);
        let frame = jpeg.windows(2).position(|w| w == [0xff, 0xc0]).unwrap();
        jpeg[frame + 3] ^= 1;
        assert!(damaged(&jpeg));
    }

    #[test]
    fn forged_dimensions_are_refused_with_the_limit() {
        let mut png = file(ImageFormat::Png);
        png[16..24].copy_from_slice(&[0, 1, 0, 0, 0, 1, 0, 0]);
        let crc = crc32fast::hash(&png[12..29]);
        png[29..33].copy_from_slice(&crc.to_be_bytes());
        let mut jpeg = file(ImageFormat::Jpeg);
        let sof = jpeg.windows(2).position(|w| w == [0xff, 0xc0]).unwrap();
        jpeg[sof + 5..sof + 9].fill(0xff);
        for forged in [png, jpeg] {
            assert!(matches!(Original::check(&forged), Err(OriginalError::TooManyPixels { .. })));
        }
    }

    proptest! {
        #[test]
        fn random_files_never_panic(
            start in prop::sample::select(vec![&b""[..], &png::SIGNATURE, b"\xff\xd8\xff"]),
            rest in prop::collection::vec(any::<u8>(), 0..300),
        ) {
            let _ = Original::check(&[start, &rest].concat());
        }

        #[test]
        fn damaged_files_never_panic(
            format in prop::sample::select(vec![ImageFormat::Png, ImageFormat::Jpeg]),
            at in any::<prop::sample::Index>(),
            value in any::<u8>(),
        ) {
            let mut file = file(format);
            let at = at.index(file.len());
            file[at] = value;
            let _ = Original::check(&file);
        }
    }
}

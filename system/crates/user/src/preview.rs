//! Makes upright pictures of originals, for previews and browsers. HEIC and AVIF are decoded by libheif's program.

mod program;

use std::io;

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use veil_photo::{Original, OriginalError, is_stored_upright, jpeg_of_heif, upright_jpeg};
use veil_types::Media;

use self::program::{IMAGEMAGICK, LIBHEIF, Program};

/// Maximum width and height of a [`preview`], pixels.
const PREVIEW_SIDE: u32 = 400;
/// The same for a picture that is converted for a browser.
const BROWSER_SIDE: u32 = 4_096;
/// A picture with more pixels is reduced for a browser, and decoded while no other such picture is.
const HUGE_PIXELS: u64 = 1 << 26;

/// Tiny pictures with which decoders are tried. An installed program may lack the plug-in for a format.
pub const SAMPLE_AVIF: &[u8] = include_bytes!("preview/sample.avif");
const SAMPLE_HEIC: &[u8] = include_bytes!("preview/sample.heic");
/// It has a palette, which takes ImageMagick.
const SAMPLE_TIFF: &[u8] = include_bytes!("preview/sample.tif");

/// Why a photo cannot be shown. It can still be shared and saved.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PreviewError {
    /// libheif's program is not installed.
    #[error(
        "showing HEIC and AVIF needs libheif's program heif-dec or heif-convert (on Debian: libheif-examples)"
    )]
    NoDecoder,
    /// libheif's program has failed.
    #[error("libheif cannot decode the photo: {reason}")]
    Decoder {
        /// What it has said.
        reason: String,
    },
    /// The picture cannot be decoded.
    #[error(transparent)]
    Original(#[from] OriginalError),
}

impl From<io::Error> for PreviewError {
    fn from(error: io::Error) -> Self {
        Self::Decoder { reason: error.to_string() }
    }
}

/// A small, upright JPEG of a photo, with no metadata but the colour profile. [`thumbnail`](veil_crypto::seal::thumbnail) makes the one for viewers
/// from it. This blocks.
///
/// # Errors
/// If the photo cannot be decoded.
pub fn preview(original: &[u8]) -> Result<Vec<u8>, PreviewError> {
    let about = Original::check(original)?;
    let _turn = wait_if_huge(about);
    reduced(original, about.media, PREVIEW_SIDE)
}

/// An upright JPEG that is at most `side` pixels wide and high.
fn reduced(original: &[u8], media: Media, side: u32) -> Result<Vec<u8>, PreviewError> {
    Ok(match media {
        Media::Heic | Media::Avif => upright_jpeg(&decode_heif(&LIBHEIF, original)?, side)?,
        Media::Tiff => upright_jpeg(original, side).or_else(|error| {
            upright_jpeg(&IMAGEMAGICK.convert(original).ok().flatten().ok_or(error)?, side)
        })?,
        _ => upright_jpeg(original, side)?,
    })
}

/// A browser or viewer. All of them show JPEG, PNG, GIF and WebP.
#[derive(Debug, Clone, Copy)]
pub struct Screen {
    /// Whether it also shows AVIF.
    pub shows_avif: bool,
}

/// Which intact photos of a format can be shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Showable {
    /// Every photo.
    All,
    /// The kind of a photo is only known once it is opened.
    CommonKinds,
}

impl Screen {
    /// Tries the decoder that a format needs, before a view is used. This blocks.
    pub fn check(self, media: Media) -> Result<Showable, PreviewError> {
        let tried = |sample| self.picture(&Bytes::from_static(sample)).map(|_| Showable::All);
        match media {
            Media::Heic => tried(SAMPLE_HEIC),
            Media::Avif => tried(SAMPLE_AVIF),
            Media::Tiff => Ok(tried(SAMPLE_TIFF).unwrap_or(Showable::CommonKinds)),
            _ => Ok(Showable::All),
        }
    }

    /// A file that this screen shows upright: the original if possible, otherwise a JPEG. This blocks.
    pub fn picture(self, original: &Bytes) -> Result<(Media, Bytes), PreviewError> {
        let about = Original::check(original)?;
        let turn = wait_if_huge(about);
        let converted = || match about.media {
            Media::Heic | Media::Avif if turn.is_none() => {
                Ok((Media::Jpeg, decode_heif(&LIBHEIF, original)?))
            }
            media => Ok((Media::Jpeg, reduced(original, media, BROWSER_SIDE)?.into())),
        };
        let as_it_is = (about.media, original.clone());
        match about.media {
            Media::Heic | Media::Tiff => converted(),
            Media::Avif if !self.shows_avif => converted(),
            // Only in a JPEG do all browsers follow the EXIF orientation.
            media if turn.is_none() && (media == Media::Jpeg || is_stored_upright(original, media)) => {
                Ok(as_it_is)
            }
            // The browser may still manage it.
            _ => Ok(converted().unwrap_or(as_it_is)),
        }
    }
}

/// Bounds the memory of a batch. `None` if the picture is not huge.
fn wait_if_huge(Original { width, height, .. }: Original) -> Option<MutexGuard<'static, ()>> {
    static TURN: Mutex<()> = Mutex::new(());
    (u64::from(width) * u64::from(height) > HUGE_PIXELS).then(|| TURN.lock())
}

/// Converts the first picture of a HEIC or AVIF file to a JPEG.
fn decode_heif(program: &Program, original: &[u8]) -> Result<Bytes, PreviewError> {
    let jpeg = program.convert(original)?.ok_or(PreviewError::NoDecoder)?;
    Ok(jpeg_of_heif(jpeg.into(), original).ok_or_else(|| io::Error::other("its output is damaged"))?)
}

#[cfg(test)]
mod tests {
    use std::{fs, process::Command};

    use image::{ImageDecoder as _, ImageEncoder, ImageFormat, Rgb, RgbImage, codecs};

    use super::*;

    /// A JPEG that lies on its side. Upright, it has 128 x 192 pixels, and its upper half is white.
    fn on_its_side() -> Vec<u8> {
        let mut file = io::Cursor::new(Vec::new());
        let picture = RgbImage::from_fn(192, 128, |x, _| Rgb([if x < 96 { 255_u8 } else { 0 }; 3]));
        picture.write_to(&mut file, ImageFormat::Jpeg).unwrap();
        let exif = b"\xff\xe1\0\x22Exif\0\0MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0\x06\0\0\0\0\0\0";
        [&file.get_ref()[..2], exif, &file.get_ref()[2..]].concat()
    }

    fn assert_upright(jpeg: &[u8]) {
        let picture = veil_photo::upright(jpeg, 400).unwrap();
        assert_eq!(picture.dimensions(), (128, 192));
        assert!(picture.get_pixel(64, 20).0[0] > 200 && picture.get_pixel(64, 170).0[0] < 50);
    }

    #[test]
    fn a_jpeg_has_an_upright_preview_and_goes_to_the_browser_as_it_is() {
        let jpeg = Bytes::from(on_its_side());
        assert_upright(&preview(&jpeg).unwrap());
        assert_eq!(Screen { shows_avif: true }.picture(&jpeg).unwrap(), (Media::Jpeg, jpeg));
    }

    #[test]
    fn heic_and_avif_are_shown_upright_with_and_without_metadata() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("a.jpg"), on_its_side()).unwrap();
        for arguments in [&["-o", "a.heic"][..], &["-o", "a.avif", "--avif"]] {
            let encoded = Command::new("heif-enc").args(arguments).arg("a.jpg").current_dir(&folder).output();
            let Ok(encoded) = encoded else { return test_support::skip("heif-enc is not installed") };
            assert!(encoded.status.success(), "{encoded:?}");
            let file = Bytes::from(fs::read(folder.path().join(arguments[1])).unwrap());
            for file in [veil_photo::without_metadata(file.clone()).unwrap(), file] {
                assert_upright(&preview(&file).unwrap());
                match (Screen { shows_avif: true }).picture(&file).unwrap() {
                    (Media::Avif, shown) => assert_eq!(shown, file),
                    (_, shown) => assert_upright(&shown),
                }
            }
        }
    }

    #[test]
    fn previews_and_thumbnails_keep_the_colour_profile() {
        fn write(mut encoder: impl ImageEncoder, profile: &[u8]) {
            encoder.set_icc_profile(profile.to_vec()).unwrap();
            encoder.write_image(&[99; 64 * 64 * 3], 64, 64, image::ExtendedColorType::Rgb8).unwrap();
        }
        let profile_of = |jpeg: &[u8]| {
            codecs::jpeg::JpegDecoder::new(io::Cursor::new(jpeg)).unwrap().icc_profile().unwrap()
        };
        for (space, is_kept) in [(b"RGB ", true), (b"CMYK", false)] {
            let profile = [&[0; 16][..], space, &[7; 500]].concat();
            let mut files: [Vec<u8>; 4] = Default::default();
            write(codecs::jpeg::JpegEncoder::new(&mut files[0]), &profile);
            write(codecs::png::PngEncoder::new(&mut files[1]), &profile);
            write(codecs::webp::WebPEncoder::new_lossless(&mut files[2]), &profile);
            write(codecs::tiff::TiffEncoder::new(io::Cursor::new(&mut files[3])), &profile);
            let expected = is_kept.then_some(profile);
            for file in files {
                let preview = preview(&file).unwrap();
                assert_eq!(profile_of(&preview), expected);
                assert_eq!(profile_of(&veil_crypto::seal::thumbnail(&preview).unwrap()), expected);
            }
        }
    }

    #[test]
    fn with_both_programs_every_format_can_be_shown() {
        // Other programs are called `convert` too.
        let has_imagemagick = Command::new("mogrify").arg("-version").output().is_ok();
        if !has_imagemagick || matches!(LIBHEIF.convert(b""), Ok(None)) {
            return test_support::skip("libheif or ImageMagick is not installed");
        }
        assert!(upright_jpeg(SAMPLE_TIFF, 8).is_err(), "the sample does not try ImageMagick");
        for media in [Media::Heic, Media::Avif, Media::Tiff] {
            assert_eq!(Screen { shows_avif: false }.check(media).unwrap(), Showable::All, "{media}");
        }
    }

    #[test]
    fn a_missing_or_failing_program_is_named() {
        let with = |name| decode_heif(&Program { names: ["/no/such/program", name], ..LIBHEIF }, b"");
        assert!(matches!(with("/nor/this"), Err(PreviewError::NoDecoder)));
        let failed = with("false").unwrap_err();
        assert_eq!(failed.to_string(), "libheif cannot decode the photo: exit status: 1");
    }
}

use std::io::Cursor;

use image::{DynamicImage, ImageDecoder, ImageFormat, ImageReader, RgbImage};
use img_parts::png::PngChunk;
use proptest::prelude::*;

use super::*;
use crate::{Original, examples, has_location, upright};

/// A text that must not remain.
const SECRET: &[u8] = b"52.5163 N 13.3777 E";

fn picture(format: ImageFormat) -> Bytes {
    let picture = RgbImage::from_fn(37, 21, |x, y| image::Rgb([x as u8 * 6, y as u8 * 9, 80]));
    let mut file = Cursor::new(Vec::new());
    DynamicImage::ImageRgb8(picture).write_to(&mut file, format).unwrap();
    file.into_inner().into()
}

/// EXIF data with an orientation, followed by the secret.
fn exif(orientation: u8) -> Bytes {
    let mut exif = b"II\x2a\0\x08\0\0\0\x01\0\x12\x01\x03\0\x01\0\0\0".to_vec();
    exif.extend([orientation, 0, 0, 0, 0, 0, 0, 0]);
    exif.extend_from_slice(SECRET);
    exif.into()
}

fn jpeg(orientation: u8) -> Bytes {
    let mut jpeg = Jpeg::from_bytes(picture(ImageFormat::Jpeg)).unwrap();
    jpeg.set_exif(Some(exif(orientation)));
    let secret = Bytes::from_static(SECRET);
    for marker in [markers::APP1, markers::APP13, markers::COM] {
        jpeg.segments_mut().insert(1, JpegSegment::new_with_contents(marker, secret.clone()));
    }
    let profile = [b"ICC_PROFILE\0\x01\x01", &b"a profile"[..]].concat();
    jpeg.segments_mut().insert(1, JpegSegment::new_with_contents(markers::APP2, profile.into()));
    // A phone appends a preview.
    [jpeg.encoder().bytes(), picture(ImageFormat::Jpeg), secret].concat().into()
}

fn png(orientation: u8) -> Bytes {
    let mut png = Png::from_bytes(picture(ImageFormat::Png)).unwrap();
    png.set_exif(Some(exif(orientation)));
    for kind in [b"tEXt", b"tIME", b"prVt"] {
        png.chunks_mut().insert(1, PngChunk::new(*kind, Bytes::from_static(SECRET)));
    }
    png.chunks_mut().insert(1, PngChunk::new(*b"gAMA", Bytes::from_static(&[0, 0, 0xb1, 0x8f])));
    [png.encoder().bytes(), Bytes::from_static(SECRET)].concat().into()
}

fn contains(file: &[u8], part: &[u8]) -> bool {
    file.windows(part.len()).any(|window| window == part)
}

fn pixels(file: &[u8]) -> Vec<u8> {
    image::load_from_memory(file).unwrap().into_rgb8().into_raw()
}

#[test]
fn nothing_but_the_picture_remains() {
    for (file, kept) in [(jpeg(6), &b"a profile"[..]), (png(6), b"gAMA")] {
        assert!(contains(&file, SECRET) && contains(&file, kept));
        let clean = without_metadata(file.clone()).unwrap();
        assert!(!contains(&clean, SECRET));
        assert!(contains(&clean, kept));
        assert_eq!(pixels(&clean), pixels(&file));
        assert!(Original::check(&clean).is_ok());
        assert_eq!(without_metadata(clean.clone()).unwrap(), clean, "there is nothing more to remove");
    }
}

#[test]
fn an_appended_preview_goes() {
    let clean = without_metadata(jpeg(1)).unwrap();
    assert!(clean.ends_with(&[markers::P, markers::EOI]));
    assert_eq!(clean.windows(2).filter(|pair| *pair == [markers::P, markers::SOI]).count(), 1);
}

#[test]
fn metadata_between_the_scans_goes() {
    let scan = [markers::P, markers::SOS, 0, 2, 1, 2, markers::P, 0, 3];
    let comment = [&[markers::P, markers::COM, 0, 2 + SECRET.len() as u8][..], SECRET].concat();
    let end = [markers::P, markers::EOI];
    let rest = [&scan[..], &comment, &scan, &comment, &end, &scan].concat();
    assert_eq!(scans(&rest), Some([&scan[..], &scan, &end].concat()));
    assert_eq!(scans(&rest[..scan.len() + comment.len() - 1]), None);
}

#[test]
fn the_picture_stays_upright() {
    for turned in [3, 6, 8] {
        for file in [jpeg(turned), png(turned)] {
            let clean = without_metadata(file).unwrap();
            let reader = ImageReader::new(Cursor::new(&clean)).with_guessed_format().unwrap();
            assert_eq!(reader.into_decoder().unwrap().orientation().unwrap().to_exif(), turned);
        }
    }
    let upright = without_metadata(jpeg(1)).unwrap();
    assert!(!contains(&upright, b"Exif"));
}

#[test]
fn what_is_no_picture_or_ends_early_is_refused() {
    assert!(matches!(without_metadata(Bytes::from_static(b"%PDF-1.7")), Err(OriginalError::Format(_))));
    let jpeg = picture(ImageFormat::Jpeg);
    let cut = without_metadata(jpeg.slice(..jpeg.len() - 2));
    assert!(matches!(cut, Err(OriginalError::Format(_))), "{cut:?}");
}

proptest! {
    #[test]
    fn damaged_files_never_panic(
        jpeg_or_png in any::<bool>(),
        at in any::<prop::sample::Index>(),
        value in any::<u8>(),
        cut in any::<prop::sample::Index>(),
    ) {
        let mut file = if jpeg_or_png { jpeg(6) } else { png(6) }.to_vec();
        let at = at.index(file.len());
        file[at] = value;
        let _ = without_metadata(file.clone().into());
        file.truncate(cut.index(file.len()));
        let _ = without_metadata(file.into());
    }
}

#[test]
fn every_format_loses_its_metadata_and_looks_the_same() {
    for (media, file) in examples::with_metadata(6) {
        assert_eq!(Original::check(&file), Ok(Original { media, width: 48, height: 32 }));
        assert!(has_location(&file) && contains(&file, examples::SECRET), "{media}");
        let clean = without_metadata(file.clone().into()).unwrap();
        assert!(!has_location(&clean) && !contains(&clean, b"Anna"), "{media}");
        assert_eq!(Original::check(&clean), Original::check(&file));
        assert_eq!(upright(&clean, 256), upright(&file, 256), "{media}");
        assert_eq!(crate::is_stored_upright(&clean, media), media == Media::Gif);
        assert_eq!(contains(&clean, examples::CODED), matches!(media, Media::Heic | Media::Avif));
        assert_eq!(without_metadata(clean.clone()).unwrap(), clean, "{media}");
    }
}

#[test]
fn what_cannot_be_cleaned_is_refused() {
    let (_, mut sequence) = examples::with_metadata(1).swap_remove(3);
    sequence.extend(b"\0\0\0\x08moov");
    Original::check(&sequence).unwrap();
    let refused = without_metadata(sequence.into()).unwrap_err().to_string();
    assert_eq!(refused, "the original is a sequence of pictures, which is not supported");
}

#[test]
fn half_a_file_is_no_photo_and_no_damage_panics() {
    for (media, file) in examples::with_metadata(6) {
        assert!(Original::check(&file[..file.len() * 2 / 3]).is_err(), "{media}");
        // The structure is at both ends.
        for at in (0..file.len()).filter(|at| *at < 300 || *at + 300 > file.len()) {
            let changed = [0, 1, 0x7f, 0xff].map(|byte| [&file[..at], &[byte], &file[at + 1..]].concat());
            for damaged in changed.into_iter().chain([file[..at].to_vec()]) {
                let _ = (Original::check(&damaged), has_location(&damaged));
                let _ = without_metadata(damaged.into());
            }
        }
    }
}

//! Tests the distinction between photos and former sealed images.

use super::*;

#[test]
fn only_a_picture_that_never_hid_anything_is_a_plain_one() {
    let (png, jpeg) = (original(ImageFormat::Png), original(ImageFormat::Jpeg));
    let large = RgbImage::new(5_000, 4_000);
    let mut large_png = Cursor::new(Vec::new());
    DynamicImage::ImageRgb8(large).write_to(&mut large_png, ImageFormat::Png).unwrap();
    let cropped = [&png[..], b"what the picture was before"].concat();
    for plain in [&png, &jpeg, &large_png.into_inner(), &cropped, &b"text".to_vec()] {
        assert_eq!(SealedFile::read_unless_plain(plain).unwrap(), None);
    }
    let sealed = sealed(&png, &Cover::standard());
    assert!(SealedFile::read_unless_plain(&sealed).unwrap().is_some());
    // Another program has compressed it.
    let mut picture = image::load_from_memory(&sealed).unwrap().into_rgb8();
    picture.iter_mut().for_each(|channel| *channel &= 0xfe);
    let mut compressed = Cursor::new(Vec::new());
    DynamicImage::ImageRgb8(picture).write_to(&mut compressed, ImageFormat::Png).unwrap();
    let longer = [&sealed[..], b"more"].concat();
    let mut damaged = sealed.clone();
    damaged[sealed.len() / 2] ^= 1;
    for broken in [&compressed.into_inner(), &longer, &damaged, &sealed[..sealed.len() - 9].to_vec()] {
        assert!(SealedFile::read_unless_plain(broken).is_err());
    }
}

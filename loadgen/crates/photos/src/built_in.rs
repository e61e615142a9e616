//! The built-in set: a dozen photos in the usual sizes of shared photos.

use std::panic::resume_unwind;

use image::{
    ExtendedColorType, ImageEncoder as _,
    codecs::{jpeg::JpegEncoder, png::PngEncoder},
};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use crate::{Photo, Photos, scene::Scene};

/// The usual quality of cameras and messengers.
const JPEG_QUALITY: u8 = 80;

#[derive(Clone, Copy, PartialEq)]
enum Format {
    Jpeg,
    Png,
}

/// Width, height, how busy the scene is, format. The files have from 10 to
/// 200 KB, half of them more than about 46 KB.
const SET: [(u32, u32, f32, Format); 12] = [
    (320, 240, 0.2, Format::Jpeg),
    (320, 240, 0.9, Format::Jpeg),
    (480, 360, 0.7, Format::Jpeg),
    (640, 480, 0.2, Format::Jpeg),
    (640, 480, 0.8, Format::Jpeg),
    (600, 800, 0.5, Format::Jpeg),
    (800, 600, 0.6, Format::Jpeg),
    (800, 600, 0.9, Format::Jpeg),
    (1024, 768, 0.4, Format::Jpeg),
    (1600, 1200, 0.7, Format::Jpeg),
    (320, 240, 0.1, Format::Png),
    (400, 300, 0.4, Format::Png),
];

impl Photos {
    /// The built-in set. The same seed gives the same bytes on every machine, as long as the encoders do not change.
    pub fn built_in(seed: u64) -> Self {
        Self::draw(seed, SET)
    }

    /// The same scenes, all as JPEG files of this width and height.
    pub fn of_size(seed: u64, (width, height): (u32, u32)) -> Self {
        Self::draw(seed, SET.map(|(_, _, detail, _)| (width, height, detail, Format::Jpeg)))
    }

    fn draw(seed: u64, set: [(u32, u32, f32, Format); SET.len()]) -> Self {
        // All cores draw. Nothing else is running yet, and a person is waiting.
        let photos = std::thread::scope(|scope| {
            let drawn: Vec<_> = (set.into_iter().enumerate())
                .map(|(number, kind)| scope.spawn(move || photo(seed, number, kind)))
                .collect();
            let joined = drawn.into_iter().map(|thread| thread.join());
            joined.map(|photo| photo.unwrap_or_else(|panic| resume_unwind(panic))).collect()
        });
        Self { photos }
    }

    /// A single photo that takes next to no time to seal.
    pub fn tiny(seed: u64) -> Self {
        Self { photos: vec![photo(seed, 0, (32, 24, 0.2, Format::Png))] }
    }
}

fn photo(seed: u64, number: usize, (width, height, detail, format): (u32, u32, f32, Format)) -> Photo {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    // Each photo has its own stream of random numbers, so that changing one does not affect the others.
    rng.set_stream(number as u64);
    let pixels = Scene::draw(&mut rng, detail).render(width, height);
    let mut bytes = Vec::new();
    let (encoded, ending) = match format {
        Format::Jpeg => (
            JpegEncoder::new_with_quality(&mut bytes, JPEG_QUALITY).write_image(
                &pixels,
                width,
                height,
                ExtendedColorType::Rgb8,
            ),
            "jpg",
        ),
        Format::Png => {
            (PngEncoder::new(&mut bytes).write_image(&pixels, width, height, ExtendedColorType::Rgb8), "png")
        }
    };
    // The encoders only fail if the writer fails, which a vector never does, or if the number of pixels is wrong, which
    // it is not.
    encoded.expect("8-bit RGB is encoded to memory");
    Photo::new(format!("built-in-{}.{ending}", number + 1), bytes)
}

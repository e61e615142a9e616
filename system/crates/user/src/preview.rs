//! Makes upright pictures of originals, for previews and browsers. HEIC and AVIF are decoded by libheif's program.

use std::{
    fs::{self, File, Permissions},
    io::{self, ErrorKind},
    os::unix::fs::PermissionsExt as _,
    path::PathBuf,
    process::{Child, Command, ExitStatus, Stdio},
    time::Duration,
};

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use tempfile::TempDir;
use veil_photo::{Original, OriginalError, is_stored_upright, jpeg_of_heif, upright_jpeg};
use veil_types::{Media, one_line};

/// Maximum width and height of a [`preview`], pixels.
const PREVIEW_SIDE: u32 = 400;
/// The same for a picture that is converted for a browser.
const BROWSER_SIDE: u32 = 4_096;
/// A picture with more pixels is reduced for a browser, and decoded while no other such picture is.
const HUGE_PIXELS: u64 = 1 << 26;
/// libheif's program, by its names since and before version 1.18.
const PROGRAMS: [&str; 2] = ["heif-dec", "heif-convert"];
/// How long it may take, and how often it is checked.
const TIMEOUT: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_millis(10);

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

/// A small, upright JPEG of a photo, without metadata. [`thumbnail`](veil_crypto::seal::thumbnail) makes the one for viewers
/// from it. This blocks.
///
/// # Errors
/// If the photo cannot be decoded.
pub fn preview(original: &[u8]) -> Result<Vec<u8>, PreviewError> {
    let about = Original::check(original)?;
    let _turn = wait_if_huge(about);
    Ok(match about.media {
        Media::Heic | Media::Avif => {
            upright_jpeg(&decode_heif(&PROGRAMS, original, about.media)?, PREVIEW_SIDE)?
        }
        _ => upright_jpeg(original, PREVIEW_SIDE)?,
    })
}

/// A file that every browser shows upright: the original if possible, otherwise a JPEG. This blocks.
///
/// # Errors
/// If the photo has to be converted, and cannot be decoded.
pub fn for_browser(original: &Bytes) -> Result<(Media, Bytes), PreviewError> {
    let about = Original::check(original)?;
    let turn = wait_if_huge(about);
    let reduced = |file: &[u8]| upright_jpeg(file, BROWSER_SIDE).map(|jpeg| (Media::Jpeg, Bytes::from(jpeg)));
    let converted = || -> Result<(Media, Bytes), PreviewError> {
        if !matches!(about.media, Media::Heic | Media::Avif) {
            return Ok(reduced(original)?);
        }
        let jpeg = decode_heif(&PROGRAMS, original, about.media)?;
        Ok(if turn.is_some() { reduced(&jpeg)? } else { (Media::Jpeg, jpeg) })
    };
    let as_it_is = (about.media, original.clone());
    match about.media {
        Media::Heic | Media::Tiff => converted(),
        // Only in a JPEG do all browsers follow the EXIF orientation.
        media if turn.is_none() && (media == Media::Jpeg || is_stored_upright(original, media)) => {
            Ok(as_it_is)
        }
        // The browser may still manage it.
        _ => Ok(converted().unwrap_or(as_it_is)),
    }
}

/// Bounds the memory of a batch. `None` if the picture is not huge.
fn wait_if_huge(Original { width, height, .. }: Original) -> Option<MutexGuard<'static, ()>> {
    static TURN: Mutex<()> = Mutex::new(());
    (u64::from(width) * u64::from(height) > HUGE_PIXELS).then(|| TURN.lock())
}

/// Converts the first picture of a file to a JPEG, with the first of these programs that is installed.
fn decode_heif(programs: &[&str], original: &[u8], media: Media) -> Result<Bytes, PreviewError> {
    let folder = private_folder(original.len())?;
    let input = folder.path().join("in").with_extension(media.extension());
    let messages = folder.path().join("messages");
    fs::write(&input, original)?;
    let start = |program: &&str| {
        let mut command = Command::new(program);
        command.args(["-q", "90"]).arg(&input).arg(folder.path().join("out.jpg"));
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(File::create(&messages)?).spawn()
    };
    let is_missing = |error: &io::Error| error.kind() == ErrorKind::NotFound;
    let child = programs.iter().map(start).find(|child| !child.as_ref().is_err_and(is_missing));
    let status = wait(child.ok_or(PreviewError::NoDecoder)??)?;
    // Several pictures get numbers.
    let output = ["out.jpg", "out-1.jpg"].iter().find_map(|name| fs::read(folder.path().join(name)).ok());
    let jpeg = output.filter(|_| status.success()).and_then(|jpeg| jpeg_of_heif(jpeg.into(), original));
    jpeg.ok_or_else(|| {
        let message = fs::read_to_string(&messages).unwrap_or_default();
        let reason = message.lines().next().map_or(status.to_string(), |line| one_line(line).to_string());
        PreviewError::Decoder { reason }
    })
}

/// A folder that only this user can read. It is in memory if possible, because a viewer's photo should not reach a disk.
fn private_folder(original_len: usize) -> io::Result<TempDir> {
    let mut builder = tempfile::Builder::new();
    builder.prefix("veil-photo-").permissions(Permissions::from_mode(0o700));
    // Containers have little room there. The JPEG is a few times as large as the original.
    let needed = (16 << 20) + 8 * original_len as u64;
    let has_room = |folder: &PathBuf| {
        rustix::fs::statvfs(folder).is_ok_and(|disk| disk.f_bavail * disk.f_frsize > needed)
    };
    let in_memory =
        ["/dev/shm".into()].into_iter().chain(std::env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from));
    in_memory
        .filter(has_room)
        .find_map(|folder| builder.tempdir_in(folder).ok())
        .map_or_else(|| builder.tempdir(), Ok)
}

#[expect(
    clippy::disallowed_methods,
    reason = "it waits for another process, which a simulated run does not have"
)]
fn wait(mut child: Child) -> io::Result<ExitStatus> {
    let deadline = std::time::Instant::now() + TIMEOUT;
    while std::time::Instant::now() < deadline {
        match child.try_wait()? {
            Some(status) => return Ok(status),
            None => std::thread::sleep(PAUSE),
        }
    }
    child.kill().and_then(|()| child.wait())?;
    Err(io::Error::new(ErrorKind::TimedOut, format!("it takes longer than {TIMEOUT:?}")))
}

#[cfg(test)]
mod tests {
    use image::{ImageFormat, Rgb, RgbImage};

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
        assert_eq!(for_browser(&jpeg).unwrap(), (Media::Jpeg, jpeg));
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
                match for_browser(&file).unwrap() {
                    (Media::Avif, shown) => assert_eq!(shown, file),
                    (_, shown) => assert_upright(&shown),
                }
            }
        }
    }

    #[test]
    fn a_missing_or_failing_program_is_named() {
        assert!(matches!(decode_heif(&["/no/such/program"], b"", Media::Heic), Err(PreviewError::NoDecoder)));
        let failed = decode_heif(&["/no/such/program", "false"], b"", Media::Heic).unwrap_err();
        assert_eq!(failed.to_string(), "libheif cannot decode the photo: exit status: 1");
    }
}

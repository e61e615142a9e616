//! Reads when a photo was taken.

use crate::container::tiff::Tiff;

/// How many TIFF headers of a file are examined. The photo's own comes first, unless its pixels look like one.
const MAX_HEADERS: usize = 4;

/// The time in the EXIF data of a photo, in seconds since 1970 by the camera's clock. Its time zone is not known.
pub fn taken(file: &[u8]) -> Option<i64> {
    const EXIF: u16 = 0x8769;
    const DATE_TIME_ORIGINAL: u16 = 0x9003;

    (0..file.len()).filter_map(|at| Tiff::at(&file[at..])).take(MAX_HEADERS).find_map(|tiff| {
        let exif = tiff.directory(tiff.value(&tiff.first().ok()?, EXIF)?).ok()?;
        let text = str::from_utf8(tiff.bytes(exif.get(DATE_TIME_ORIGINAL)?).ok()?.get(..19)?).ok()?;
        // From `2024:05:31 12:00:00`.
        let time = humantime::parse_rfc3339_weak(&text.replacen(':', "-", 2)).ok()?;
        time.duration_since(std::time::UNIX_EPOCH).ok()?.as_secs().try_into().ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_is_read_from_exif_data() {
        let directories = b"..MM\0*\0\0\0\x08\0\x01\x87\x69\0\x04\0\0\0\x01\0\0\0\x16\0\x01\x90\x03\0\x02\0\0\0\x14\0\0\0\x24";
        let taken_at = |text: &[u8]| taken(&[directories, text].concat());
        assert_eq!(taken_at(b"2001:09:09 01:46:40\0"), Some(1_000_000_000));
        assert_eq!(taken_at(b"0000:00:00 00:00:00\0"), None);
        assert_eq!(taken_at(b"2001"), None);
    }
}

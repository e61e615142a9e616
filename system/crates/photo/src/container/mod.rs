//! The structure of each format: where its size, its pixels and its metadata are. Nothing is decoded.

pub mod gif;
pub mod heif;
pub mod jpeg;
pub mod tiff;
pub mod webp;

use std::ops::Range;

use veil_types::Media;

/// Why the structure of a file cannot be used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Flaw {
    /// It ends before its end.
    CutOff,
    /// What is wrong with it.
    Damaged(&'static str),
    /// Which kind of file it is, with an article.
    Unsupported(&'static str),
}

/// The format of a file that is neither PNG nor JPEG, by how it begins.
pub fn sniff(file: &[u8]) -> Option<Media> {
    match *file.first_chunk::<4>()? {
        _ if file.starts_with(b"GIF87a") || file.starts_with(b"GIF89a") => Some(Media::Gif),
        _ if tiff::Tiff::at(file).is_some() => Some(Media::Tiff),
        [b'R', b'I', b'F', b'F'] => (file.get(8..12)? == b"WEBP").then_some(Media::Webp),
        _ => heif::media(file),
    }
}

/// The range of `len` bytes from `at`, if the file has them.
fn range(file: &[u8], at: u64, len: u64) -> Result<Range<usize>, Flaw> {
    let end = at.checked_add(len).filter(|end| *end <= file.len() as u64).ok_or(Flaw::CutOff)?;
    Ok(at as usize..end as usize)
}

/// Reads a file from left to right.
#[derive(Clone)]
struct Reader<'a> {
    file: &'a [u8],
    at: usize,
}

impl<'a> Reader<'a> {
    /// Reads a part of a file. Positions are still those in the file.
    fn within(file: &'a [u8], part: &Range<usize>) -> Self {
        Self { file: &file[..part.end], at: part.start }
    }

    fn is_done(&self) -> bool {
        self.at >= self.file.len()
    }

    fn take(&mut self, len: usize) -> Result<&'a [u8], Flaw> {
        let taken = range(self.file, self.at as u64, len as u64)?;
        self.at = taken.end;
        Ok(&self.file[taken])
    }

    /// A big-endian number of up to eight bytes.
    fn big(&mut self, len: usize) -> Result<u64, Flaw> {
        Ok(self.take(len)?.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    /// A little-endian number of up to eight bytes.
    fn little(&mut self, len: usize) -> Result<u64, Flaw> {
        Ok(self.take(len)?.iter().rfold(0, |number, byte| number << 8 | u64::from(*byte)))
    }
}

/// A file of the same length in which only the `kept` ranges are not zero, so that offsets stay valid.
fn only(file: &[u8], mut kept: Vec<Range<usize>>) -> Vec<u8> {
    kept.sort_unstable_by_key(|range| range.start);
    let (mut clean, mut done) = (vec![0; file.len()], 0);
    // Ranges may overlap. No byte is copied twice.
    for Range { start, end } in kept {
        let (start, end) = (start.max(done), end.max(done));
        clean[start..end].copy_from_slice(&file[start..end]);
        done = end;
    }
    clean
}

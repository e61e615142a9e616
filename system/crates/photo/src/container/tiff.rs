//! TIFF files, and EXIF data, which has the same structure (TIFF 6.0, section 2).

use std::ops::{Range, RangeInclusive};

use image::metadata::Orientation;

use super::{Flaw, Reader, only, range};

/// The length of an entry of a directory, bytes.
const ENTRY_LEN: usize = 12;
/// Maximum number of pages of a file. Their chain may also be a circle.
const MAX_PAGES: usize = 1_024;
/// Maximum number of entries of a directory. There are fewer tags.
const MAX_ENTRIES: u64 = 1_024;

/// The tags that describe the pixels and their colours.
const VISIBLE: [RangeInclusive<u16>; 12] = [
    254..=266,
    273..=274,
    277..=284,
    290..=293,
    296..=297,
    301..=301,
    317..=325,
    332..=332,
    334..=342,
    347..=347,
    529..=532,
    34_675..=34_675,
];
/// The tags with the offsets and the lengths of strips, and of tiles.
const PIXELS: [(u16, u16); 2] = [(273, 279), (324, 325)];

/// The bytes from a TIFF header on.
#[derive(Clone, Copy)]
pub struct Tiff<'a> {
    file: &'a [u8],
    is_big_endian: bool,
}

/// An entry of a directory.
pub struct Entry {
    pub tag: u16,
    /// Where the entry is.
    at: usize,
}

/// An image file directory.
pub struct Directory {
    at: usize,
    entries: Vec<Entry>,
}

impl Directory {
    pub fn get(&self, tag: u16) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.tag == tag)
    }

    /// Where the offset of the next page is.
    fn end(&self) -> usize {
        self.at + 2 + self.entries.len() * ENTRY_LEN
    }
}

impl<'a> Tiff<'a> {
    /// `None` if the bytes do not begin with a TIFF header.
    pub fn at(file: &'a [u8]) -> Option<Self> {
        match file.first_chunk()? {
            b"II*\0" => Some(Self { file, is_big_endian: false }),
            b"MM\0*" => Some(Self { file, is_big_endian: true }),
            _ => None,
        }
    }

    fn number(self, at: usize, len: usize) -> Result<u64, Flaw> {
        let mut reader = Reader { file: self.file, at };
        if self.is_big_endian { reader.big(len) } else { reader.little(len) }
    }

    pub fn first(self) -> Result<Directory, Flaw> {
        self.directory(self.number(4, 4)?)
    }

    pub fn directory(self, at: u64) -> Result<Directory, Flaw> {
        let at = at as usize;
        let count = self.number(at, 2)?;
        if count > MAX_ENTRIES {
            return Err(Flaw::Damaged("a directory has too many entries"));
        }
        let entries = range(self.file, at as u64 + 2, count * ENTRY_LEN as u64)?.step_by(ENTRY_LEN);
        let entries = entries.map(|at| Ok(Entry { tag: self.number(at, 2)? as u16, at }));
        Ok(Directory { at, entries: entries.collect::<Result<_, _>>()? })
    }

    /// Where the values of an entry are, and the length of each.
    fn place(self, entry: &Entry) -> Result<(Range<usize>, usize), Flaw> {
        let size = match self.number(entry.at + 2, 2)? {
            3 | 8 => 2,
            4 | 9 | 11 | 13 => 4,
            5 | 10 | 12 => 8,
            _ => 1,
        };
        let len = self.number(entry.at + 4, 4)? * size;
        let at = if len <= 4 { entry.at as u64 + 8 } else { self.number(entry.at + 8, 4)? };
        Ok((range(self.file, at, len)?, size as usize))
    }

    /// The bytes of all values of an entry.
    pub fn bytes(self, entry: &Entry) -> Result<&'a [u8], Flaw> {
        Ok(&self.file[self.place(entry)?.0])
    }

    fn numbers(self, entry: &Entry) -> Result<impl Iterator<Item = u64> + use<'a>, Flaw> {
        let (values, size) = self.place(entry)?;
        Ok(values.step_by(size).filter_map(move |at| self.number(at, size).ok()))
    }

    /// The first value of a tag.
    pub fn value(self, directory: &Directory, tag: u16) -> Option<u64> {
        self.numbers(directory.get(tag)?).ok()?.next()
    }

    /// Where the strips or tiles of a page are.
    fn pixels(self, page: &Directory) -> Result<Vec<Range<usize>>, Flaw> {
        let found = PIXELS.iter().find_map(|(offsets, lengths)| page.get(*offsets).zip(page.get(*lengths)));
        let (offsets, lengths) = found.ok_or(Flaw::Damaged("it contains no picture"))?;
        let pieces = self.numbers(offsets)?.zip(self.numbers(lengths)?);
        // Each piece has an offset, a length and a pixel.
        let pieces = pieces.take(self.file.len() / 4);
        pieces.map(|(at, len)| range(self.file, at, len)).collect()
    }

    /// Whether it is DNG, CR2, NEF, ARW or the like. Their first page is only a preview, or has no colours yet.
    fn is_raw(self, first: &Directory) -> bool {
        let has_dng_version = first.get(50_706).is_some();
        let is_preview_of_another = self.value(first, 254) == Some(1) && first.get(330).is_some();
        let is_sensor_data = matches!(self.value(first, 262), Some(32_803 | 34_892));
        has_dng_version || is_preview_of_another || is_sensor_data || self.file.get(8..11) == Some(b"CR\x02")
    }
}

fn open(file: &[u8]) -> Result<Tiff<'_>, Flaw> {
    Tiff::at(file).ok_or(Flaw::Damaged("it has no header"))
}

pub fn dimensions(file: &[u8]) -> Result<(u32, u32), Flaw> {
    let tiff = open(file)?;
    let first = tiff.first()?;
    if tiff.is_raw(&first) {
        return Err(Flaw::Unsupported("a camera's raw picture"));
    }
    tiff.pixels(&first)?;
    let side = |tag| tiff.value(&first, tag).ok_or(Flaw::Damaged("it states no size"));
    Ok((side(256)? as u32, side(257)? as u32))
}

/// The ICC profile of the first page.
pub fn colour_profile(file: &[u8]) -> Option<&[u8]> {
    let tiff = Tiff::at(file)?;
    tiff.bytes(tiff.first().ok()?.get(34_675)?).ok()
}

/// Keeps the pixels of each page, and the tags that describe them. All other bytes become zero.
pub fn without_metadata(file: &[u8]) -> Result<Vec<u8>, Flaw> {
    let tiff = open(file)?;
    let (mut kept, mut directories) = (Vec::new(), Vec::new());
    kept.push(0..8);
    let mut next = tiff.number(4, 4)?;
    while next != 0 {
        if directories.len() == MAX_PAGES || kept.len() > file.len() / 4 {
            return Err(Flaw::Damaged("it has too many pages"));
        }
        let page = tiff.directory(next)?;
        if tiff.value(&page, 259) == Some(6) {
            return Err(Flaw::Unsupported("a TIFF with the obsolete kind of JPEG compression"));
        }
        kept.extend(tiff.pixels(&page)?);
        let mut entries = Vec::new();
        for entry in page.entries.iter().filter(|entry| VISIBLE.iter().any(|tags| tags.contains(&entry.tag)))
        {
            entries.extend_from_slice(&file[entry.at..][..ENTRY_LEN]);
            kept.extend(Some(tiff.place(entry)?.0).filter(|values| values.len() > 4));
        }
        next = tiff.number(page.end(), 4)?;
        let count = (entries.len() / ENTRY_LEN) as u16;
        let count = if tiff.is_big_endian { count.to_be_bytes() } else { count.to_le_bytes() };
        directories.push((page.at, [&count[..], &entries, &file[page.end()..][..4]].concat()));
    }
    let mut clean = only(file, kept);
    for (at, directory) in directories {
        clean[at..][..directory.len()].copy_from_slice(&directory);
    }
    Ok(clean)
}

/// EXIF data with the orientation alone; `None` if the picture is upright.
pub fn orientation_only(exif: &[u8]) -> Option<Vec<u8>> {
    let orientation = Orientation::from_exif_chunk(exif)?;
    if orientation == Orientation::NoTransforms {
        return None;
    }
    // A header, and a directory with the entry 0x0112, one SHORT.
    let mut tiff = b"MM\0\x2a\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0".to_vec();
    tiff.push(orientation.to_exif());
    tiff.extend([0; 6]);
    Some(tiff)
}

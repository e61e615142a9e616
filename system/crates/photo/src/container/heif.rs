//! HEIC and AVIF files: items in nested boxes (ISO/IEC 23008-12, and 14496-12, section 8.11).

use std::{collections::BTreeMap, ops::Range};

use veil_types::Media;

use super::{Flaw, Reader, only, range, tiff::orientation_only};

/// Maximum number of boxes side by side, and of extents. A photo in tiles has some hundred.
const MAX_PARTS: usize = 1 << 16;
/// The properties with descriptions and times.
const PRIVATE_PROPERTIES: [&[u8]; 4] = [b"udes", b"altt", b"crtt", b"mdft"];
/// What replaces EXIF and XMP data, so that readers find nothing instead of damage.
const EMPTY_EXIF: &[u8] = b"\0\0\0\0MM\0*\0\0\0\x08\0\0\0\0\0\0";
const EMPTY_XMP: &[u8] = b"<x:xmpmeta xmlns:x='adobe:ns:meta/'/>";

/// The format of a file, by its brands.
pub fn media(file: &[u8]) -> Option<Media> {
    let first = next_box(&mut Reader { file, at: 0 }).ok().filter(|first| first.kind == b"ftyp")?;
    let brands = file[first.content].as_chunks::<4>().0;
    let any = |known: &[&[u8; 4]]| brands.iter().any(|brand| known.contains(&brand));
    if any(&[b"avif", b"avis"]) {
        return Some(Media::Avif);
    }
    any(&[b"heic", b"heix", b"heim", b"heis", b"mif1", b"msf1"]).then_some(Media::Heic)
}

/// A box.
struct Part<'a> {
    kind: &'a [u8],
    start: usize,
    content: Range<usize>,
}

impl Part<'_> {
    fn header(&self) -> Range<usize> {
        self.start..self.content.start
    }
}

fn next_box<'a>(reader: &mut Reader<'a>) -> Result<Part<'a>, Flaw> {
    let (start, len, kind) = (reader.at, reader.big(4)?, reader.take(4)?);
    let len = match len {
        0 => (reader.file.len() - start) as u64,
        1 => reader.big(8)?,
        len => len,
    };
    let content = reader.at..range(reader.file, start as u64, len)?.end;
    if content.end < content.start {
        return Err(Flaw::Damaged("a box is shorter than its header"));
    }
    reader.at = content.end;
    Ok(Part { kind, start, content })
}

/// The boxes from here on. Whatever follows them is ignored, because phones append data of their own.
fn boxes(mut reader: Reader<'_>) -> Vec<Part<'_>> {
    std::iter::from_fn(|| next_box(&mut reader).ok()).take(MAX_PARTS).collect()
}

fn find<'a, 'b>(parts: &'b [Part<'a>], kind: &[u8]) -> Option<&'b Part<'a>> {
    parts.iter().find(|part| part.kind == kind)
}

/// The version of a box that has one, and a reader for the rest.
fn versioned<'a>(file: &'a [u8], part: &Part<'_>) -> Result<(u64, Reader<'a>), Flaw> {
    let mut reader = Reader::within(file, &part.content);
    Ok((reader.big(4)? >> 24, reader))
}

/// The boxes of a file that say what is in it.
struct Heif<'a> {
    file: &'a [u8],
    top: Vec<Part<'a>>,
    meta: Vec<Part<'a>>,
    properties: Vec<Part<'a>>,
}

impl<'a> Heif<'a> {
    fn read(file: &'a [u8]) -> Result<Self, Flaw> {
        let top = boxes(Reader { file, at: 0 });
        let meta = boxes(versioned(file, find(&top, b"meta").ok_or(Flaw::CutOff)?)?.1);
        let inside = |parts: &[Part<'_>], kind: &[u8]| {
            find(parts, kind).map(|part| boxes(Reader::within(file, &part.content))).unwrap_or_default()
        };
        let properties = inside(&inside(&meta, b"iprp"), b"ipco");
        Ok(Self { file, top, meta, properties })
    }

    fn table(&self, kind: &[u8]) -> Result<(u64, Reader<'a>), Flaw> {
        versioned(self.file, find(&self.meta, kind).ok_or(Flaw::Damaged("it lists no items"))?)
    }

    /// The type of each item.
    fn types(&self) -> Result<BTreeMap<u64, &'a [u8]>, Flaw> {
        let (version, mut reader) = self.table(b"iinf")?;
        reader.take(if version == 0 { 2 } else { 4 })?;
        let entry = |part: &Part<'_>| {
            let (version, mut reader) = versioned(self.file, part)?;
            let id = reader.big(if version < 3 { 2 } else { 4 })?;
            reader.take(2)?;
            // The first versions only describe items with a MIME type.
            Ok((id, if version < 2 { &b"mime"[..] } else { reader.take(4)? }))
        };
        boxes(reader).iter().map(entry).collect()
    }

    /// The pieces of all items, each with the id of its item.
    fn extents(&self) -> Result<Vec<(u64, Range<usize>)>, Flaw> {
        let (version, mut reader) = self.table(b"iloc")?;
        let sizes = reader.big(2)? as usize;
        let [offset_len, length_len, base_len, index_len] = [12, 8, 4, 0].map(|shift| sizes >> shift & 15);
        let id_len = if version < 2 { 2 } else { 4 };
        let inline = find(&self.meta, b"idat").map(|idat| &idat.content);
        let (mut extents, whole) = (Vec::new(), 0..self.file.len());
        for _ in 0..reader.big(id_len)? {
            let id = reader.big(id_len)?;
            let method = if version == 0 { 0 } else { reader.big(2)? & 15 };
            let place = match (method, reader.big(2)?, inline) {
                (0, 0, _) => &whole,
                (1, _, Some(inline)) => inline,
                _ => return Err(Flaw::Unsupported("a HEIF file that refers to data elsewhere")),
            };
            let base = reader.big(base_len)?.saturating_add(place.start as u64);
            for _ in 0..reader.big(2)? {
                reader.take(if version == 0 { 0 } else { index_len })?;
                let at = base.saturating_add(reader.big(offset_len)?);
                let len = match reader.big(length_len)? {
                    0 => (place.end as u64).saturating_sub(at),
                    len => len,
                };
                if extents.len() == MAX_PARTS {
                    return Err(Flaw::Damaged("it has too many pieces"));
                }
                extents.push((id, range(self.file, at, len)?));
            }
        }
        Ok(extents)
    }
}

/// EXIF data with the orientation alone, if only the file's EXIF data states one. It belongs into a property, but some
/// programs write none.
pub fn exif_orientation(file: &[u8]) -> Option<Vec<u8>> {
    let heif = Heif::read(file).ok()?;
    if heif.properties.iter().any(|part| matches!(part.kind, b"irot" | b"imir")) {
        return None;
    }
    let types = heif.types().ok()?;
    let (_, exif) =
        heif.extents().ok()?.into_iter().find(|(id, _)| types.get(id).is_some_and(|kind| kind == b"Exif"))?;
    let (offset, exif) = file[exif].split_first_chunk()?;
    orientation_only(exif.get(u32::from_be_bytes(*offset) as usize..)?)
}

/// The size of the largest picture. The others are its tiles, previews and depth maps.
pub fn dimensions(file: &[u8]) -> Result<(u32, u32), Flaw> {
    let heif = Heif::read(file)?;
    heif.extents()?;
    let size = |part: &Part<'_>| {
        let (_, mut reader) = versioned(file, part).ok()?;
        Some((reader.big(4).ok()? as u32, reader.big(4).ok()? as u32))
    };
    let sizes = heif.properties.iter().filter(|part| part.kind == b"ispe").filter_map(size);
    let largest = sizes.max_by_key(|(width, height)| u64::from(*width) * u64::from(*height));
    largest.ok_or(Flaw::Damaged("it states no size"))
}

/// Keeps the pictures and what describes them, which includes the orientation. All other bytes are overwritten.
pub fn without_metadata(file: &[u8]) -> Result<Vec<u8>, Flaw> {
    let heif = Heif::read(file)?;
    if find(&heif.top, b"moov").is_some() {
        return Err(Flaw::Unsupported("a sequence of pictures"));
    }
    let types = heif.types()?;
    let exif = exif_orientation(file).map_or(EMPTY_EXIF.to_vec(), |exif| [&[0; 4][..], &exif].concat());
    let (mut kept, mut replaced, mut end) = (Vec::new(), Vec::new(), 0);
    for (id, extent) in heif.extents()? {
        end = end.max(extent.end);
        match types.get(&id).copied() {
            Some(b"Exif") => replaced.push((extent, &exif[..], 0)),
            Some(b"mime") => replaced.push((extent, EMPTY_XMP, b' ')),
            Some(b"uri ") | None => replaced.push((extent, &[][..], 0)),
            Some(_) => kept.push(extent),
        }
    }
    if replaced.iter().map(|(extent, ..)| extent.len()).sum::<usize>() > file.len() {
        return Err(Flaw::Damaged("its items overlap"));
    }
    let is_private = |part: &&Part<'_>| matches!(part.kind, b"uuid" | b"xml " | b"bxml" | b"udta" | b"free");
    let private = heif.properties.iter().filter(|part| PRIVATE_PROPERTIES.contains(&part.kind));
    let mut freed: Vec<&Part<'_>> = private.chain(heif.meta.iter().filter(is_private)).collect();
    for part in &heif.top {
        kept.push(part.header());
        match part.kind {
            b"ftyp" | b"meta" => kept.push(part.content.clone()),
            b"mdat" => {}
            // Such as the video of a motion photo.
            _ if part.start >= end => {
                freed.push(part);
                continue;
            }
            _ => {}
        }
        end = end.max(part.content.end);
    }
    let mut clean = only(file, kept);
    for (extent, empty, filling) in replaced {
        let room = &mut clean[extent];
        room.fill(filling);
        if let Some(start) = room.get_mut(..empty.len()) {
            start.copy_from_slice(empty);
        }
    }
    for part in freed {
        clean[part.start + 4..][..4].copy_from_slice(b"free");
        clean[part.content.clone()].fill(0);
    }
    clean.truncate(end);
    Ok(clean)
}

//! GIF files (GIF89a specification).

use std::ops::Range;

use super::{Flaw, Reader};

const EXTENSION: u64 = 0x21;
const PICTURE: u64 = 0x2c;
const TRAILER: u8 = 0x3b;
/// The extensions of applications that change how the picture looks: repetition and colour profile.
const VISIBLE: [&[u8]; 3] = [b"\x0bNETSCAPE2.0", b"\x0bANIMEXTS1.0", b"\x0bICCRGBG1012"];

pub fn dimensions(file: &[u8]) -> Result<(u32, u32), Flaw> {
    walk(file, |_| ())?;
    let mut reader = Reader { file, at: 6 };
    Ok((reader.little(2)? as u32, reader.little(2)? as u32))
}

pub fn without_metadata(file: &[u8]) -> Result<Vec<u8>, Flaw> {
    let mut clean = Vec::with_capacity(file.len());
    walk(file, |visible| clean.extend_from_slice(&file[visible]))?;
    clean.push(TRAILER);
    Ok(clean)
}

/// Calls `visible` with the header, and with each block that is no metadata.
fn walk(file: &[u8], mut visible: impl FnMut(Range<usize>)) -> Result<(), Flaw> {
    let (mut reader, mut has_picture) = (Reader { file, at: 10 }, false);
    let flags = reader.big(1)?;
    reader.take(2 + palette_len(flags))?;
    visible(0..reader.at);
    // Some programs write no trailer.
    while !(has_picture && reader.is_done()) {
        let start = reader.at;
        let is_visible = match reader.big(1)? {
            PICTURE => {
                reader.take(8)?;
                let flags = reader.big(1)?;
                reader.take(palette_len(flags) + 1)?;
                has_picture = true;
                true
            }
            EXTENSION => match reader.big(1)? {
                // Delay and transparency.
                0xf9 => true,
                0xff => VISIBLE.iter().any(|name| file[reader.at..].starts_with(name)),
                _ => false,
            },
            _ if has_picture => break,
            _ => return Err(Flaw::Damaged("it contains no picture")),
        };
        while let len @ 1.. = reader.big(1)? {
            reader.take(len as usize)?;
        }
        if is_visible {
            visible(start..reader.at);
        }
    }
    Ok(())
}

fn palette_len(flags: u64) -> usize {
    if flags & 0x80 == 0 { 0 } else { 6 << (flags & 7) }
}

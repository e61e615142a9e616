//! The frame header of a JPEG file (ITU-T T.81, B.2.2).

use super::{Flaw, Reader};

/// What the frame header says.
pub struct Frame {
    pub pixels: u64,
    /// A decoder holds all coefficients of such a picture until the last scan.
    pub is_progressive: bool,
}

pub fn frame(file: &[u8]) -> Result<Frame, Flaw> {
    let mut reader = Reader { file, at: 2 };
    loop {
        // Decoders skip stray bytes between segments.
        while reader.big(1)? != 0xff {}
        match reader.big(1)? {
            0xff => reader.at -= 1,
            0 | 0x01 | 0xd0..=0xd7 => {}
            marker @ 0xc0..=0xc2 => {
                reader.take(3)?;
                return Ok(Frame { pixels: reader.big(2)? * reader.big(2)?, is_progressive: marker == 0xc2 });
            }
            _ => {
                let len = reader.big(2)?;
                reader.take(len.saturating_sub(2) as usize)?;
            }
        }
    }
}

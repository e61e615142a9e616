//! FastCGI 1.0, which web servers speak to PHP. A call is named like the HTTP request that it carries.

use super::{Fields, Found, MAX_HEAD, Parser, Step, Stop, head, http};
use crate::Outcome;

const BEGIN_REQUEST: u8 = 1;
const END_REQUEST: u8 = 3;
const PARAMS: u8 = 4;
const STDOUT: u8 = 6;

pub(super) fn detect(bytes: &[u8]) -> bool {
    matches!(bytes, [1, BEGIN_REQUEST, _, _, 0, 8, _, 0, 0, 1..=3, ..])
}

#[derive(Default)]
pub(super) struct FastCgi {
    /// The start of the parameters of the latest request. No common server interleaves requests.
    parameters: Vec<u8>,
}

impl Parser for FastCgi {
    fn request(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        match record(bytes)? {
            (PARAMS, id, [], length) => {
                let parameters = std::mem::take(&mut self.parameters);
                let find = |wanted: &[u8]| {
                    let mut fields = Fields(&parameters);
                    let (_, value) =
                        std::iter::from_fn(|| pair(&mut fields)).find(|(name, _)| *name == wanted)?;
                    Some(String::from_utf8_lossy(value))
                };
                let target = find(b"REQUEST_URI").or_else(|| find(b"SCRIPT_NAME")).unwrap_or_default();
                found
                    .call(http::request(&find(b"REQUEST_METHOD").unwrap_or("*".into()), &target).with_id(id));
                Ok(length)
            }
            (kind, _, content, length) => {
                if kind == PARAMS && self.parameters.len() < MAX_HEAD {
                    self.parameters.extend(content);
                }
                Ok(length)
            }
        }
    }

    fn reply(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        let (kind, id, content, length) = record(bytes)?;
        match kind {
            // Only the first ends the call.
            STDOUT => {
                let mut headers =
                    content.split(|byte| *byte == b'\n').take_while(|line| line.len() > 1).take(64);
                let status = headers.find_map(|line| {
                    str::from_utf8(line.strip_prefix(b"Status: ")?.get(..3)?).ok()?.parse().ok()
                });
                found.reply_to(id, Outcome::Status(status.unwrap_or(200)));
            }
            END_REQUEST => found.reply_to(id, Outcome::Unknown),
            _ => {}
        }
        Ok(length)
    }
}

/// The type of a record, the ID of its request, the start of its content, and its whole length.
fn record(bytes: &[u8]) -> Result<(u8, u16, &[u8], usize), Stop> {
    let (&[1, kind, a, b, c, d, padding, _], rest) = bytes.split_first_chunk().ok_or(Stop::Incomplete)?
    else {
        return Err(Stop::Foreign);
    };
    let length = usize::from(u16::from_be_bytes([c, d]));
    Ok((kind, u16::from_be_bytes([a, b]), head(rest, length)?, 8 + length + usize::from(padding)))
}

fn pair<'a>(fields: &mut Fields<'a>) -> Option<(&'a [u8], &'a [u8])> {
    let mut length =
        || Some((fields.number(if *fields.0.first()? < 0x80 { 1 } else { 4 })? & 0x7fff_ffff) as usize);
    let (name, value) = (length()?, length()?);
    fields.take(name).zip(fields.take(value))
}

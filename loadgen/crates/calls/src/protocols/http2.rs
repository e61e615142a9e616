//! HTTP/2 without TLS (RFC 9113), and gRPC over it. Headers depend on all earlier ones, so only a connection that is seen from its
//! start has names.

use std::collections::HashSet;

use loona_hpack::Decoder;

use super::{Fields, Found, MAX_HEAD, Parser, Request, Step, Stop, http, operation};
use crate::{Outcome, Protocol, name};

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const PUSH_PROMISE: u8 = 5;
const CONTINUATION: u8 = 9;
const END_STREAM: u8 = 0x01;
const END_HEADERS: u8 = 0x04;
const PADDED: u8 = 0x08;
const PRIORITY: u8 = 0x20;
/// The most that an end may make the other remember of earlier headers, bytes.
const MAX_TABLE: usize = 64 << 10;
/// The headers that are read, in the order of [`Block::values`].
const NAMES: [&str; 5] = [":method", ":path", "content-type", ":status", "grpc-status"];

pub(super) fn detect(bytes: &[u8]) -> bool {
    bytes.starts_with(PREFACE)
}

#[derive(Default)]
pub(super) struct Http2 {
    has_begun: bool,
    requests: Direction,
    replies: Direction,
    /// The streams of gRPC calls. Those only end with their trailers.
    grpc: HashSet<u32>,
}

struct Direction {
    decoder: Decoder<'static>,
    /// The headers that await their continuation, and the flags of their first frame.
    block: (Vec<u8>, u8),
}

impl Default for Direction {
    fn default() -> Self {
        let mut decoder = Decoder::new();
        decoder.set_max_allowed_table_size(MAX_TABLE);
        Self { decoder, block: Default::default() }
    }
}

/// A frame that concerns a call.
enum Frame {
    Headers(Block),
    /// The last data of its direction.
    End,
    Reset,
}

struct Block {
    values: [String; NAMES.len()],
    is_last: bool,
}

impl Direction {
    /// The stream of the next frame, the frame, and its length.
    fn frame(&mut self, bytes: &[u8]) -> Result<(u32, Option<Frame>, usize), Stop> {
        let (&[a, b, c, kind, flags, stream @ ..], rest) =
            bytes.split_first_chunk::<9>().ok_or(Stop::Incomplete)?;
        let length = u32::from_be_bytes([0, a, b, c]) as usize;
        let frame = match kind {
            HEADERS | PUSH_PROMISE | CONTINUATION if self.block.0.len() + length > 2 * MAX_HEAD => {
                return Err(Stop::Foreign);
            }
            HEADERS | PUSH_PROMISE | CONTINUATION => {
                let payload = rest.get(..length).ok_or(Stop::Incomplete)?;
                self.block.0.extend(fragment(kind, flags, payload).ok_or(Stop::Foreign)?);
                self.block.1 |= if kind == HEADERS { flags } else { 0 };
                (flags & END_HEADERS != 0).then(|| self.decode()).transpose()?.map(Frame::Headers)
            }
            DATA if flags & END_STREAM != 0 => Some(Frame::End),
            RST_STREAM => Some(Frame::Reset),
            _ => None,
        };
        Ok((u32::from_be_bytes(stream) & 0x7fff_ffff, frame, length + 9))
    }

    fn decode(&mut self) -> Result<Block, Stop> {
        let (block, flags) = std::mem::take(&mut self.block);
        let mut values: [String; NAMES.len()] = Default::default();
        let decoded = self.decoder.decode_with_cb(&block, |name, value| {
            if let Some(place) = NAMES.iter().position(|wanted| wanted.as_bytes() == &*name) {
                values[place] =
                    String::from_utf8_lossy(&value[..value.len().min(4 * name::MAX_LENGTH)]).into_owned();
            }
        });
        decoded.map(|()| Block { values, is_last: flags & END_STREAM != 0 }).map_err(|_| Stop::Foreign)
    }
}

/// The part of a block of headers that a frame has.
fn fragment(kind: u8, flags: u8, payload: &[u8]) -> Option<&[u8]> {
    let mut fields = Fields(payload);
    let padding = if kind != CONTINUATION && flags & PADDED != 0 { fields.number(1)? } else { 0 };
    fields.take(match kind {
        HEADERS if flags & PRIORITY != 0 => 5,
        PUSH_PROMISE => 4,
        _ => 0,
    })?;
    fields.take(fields.0.len().checked_sub(padding as usize)?)
}

impl Parser for Http2 {
    fn request(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        if !std::mem::replace(&mut self.has_begun, true) {
            return Ok(PREFACE.len());
        }
        let (stream, frame, length) = self.requests.frame(bytes)?;
        match frame {
            // Health checks are keepalives.
            Some(Frame::Headers(Block { values: [_, path, ..], .. }))
                if path.starts_with("/grpc.health.") => {}
            Some(Frame::Headers(Block { values: [_, path, kind, ..], .. }))
                if kind.starts_with("application/grpc") =>
            {
                let method = name::identifier(path.trim_start_matches('/')).unwrap_or("*");
                let kind = operation::kind_of(method.rsplit('/').next().unwrap_or_default());
                let request = Request::new(format!("gRPC {method}"), kind);
                found.call(Request { protocol: Some(Protocol::Grpc), ..request }.with_id(stream));
                self.grpc.insert(stream);
            }
            Some(Frame::Headers(Block { values: [method, path, ..], .. })) if !method.is_empty() => {
                found.call(http::request(&method, &path).with_id(stream));
            }
            Some(Frame::Reset) => {
                self.grpc.remove(&stream);
                found.reply_to(stream, Outcome::Error("cancelled".to_owned()));
            }
            _ => {}
        }
        Ok(length)
    }

    fn reply(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        let (stream, frame, length) = self.replies.frame(bytes)?;
        let outcome = match frame {
            Some(Frame::Headers(Block { values: [.., status, code], is_last })) => {
                match (status.parse(), code.parse::<u8>()) {
                    (_, Ok(0)) => Some(Outcome::Ok),
                    (_, Ok(code)) => Some(Outcome::Error(code.to_string())),
                    (Ok(200), _) if self.grpc.contains(&stream) && !is_last => None,
                    (Ok(status @ 200..), _) => Some(Outcome::Status(status)),
                    _ => is_last.then_some(Outcome::Unknown),
                }
            }
            Some(Frame::End) => Some(Outcome::Unknown),
            Some(Frame::Reset) => Some(Outcome::Error("reset".to_owned())),
            None => None,
        };
        if let Some(outcome) = outcome {
            self.grpc.remove(&stream);
            found.reply_to(stream, outcome);
        }
        Ok(length)
    }
}

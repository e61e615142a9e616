//! Splits a stream into frames: a 4-byte big-endian length, followed by the content.
//!
//! A length beyond the limit of the connection is refused. Memory is only allocated as data arrives. A frame
//! that stops arriving ends the connection. It may take any time as long as it makes progress.

use std::{io, time::Duration};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use tokio::time::Instant;
use tokio_util::codec::{Decoder, Encoder};

/// Size of the length field, bytes.
pub const HEAD: usize = 4;
/// Maximum amount of memory that is allocated ahead of the data, bytes.
const AHEAD: usize = 64 << 10;
/// How long a frame may stall.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Less than this is no progress, bytes per second.
const SLOWEST: f64 = 4e3;

/// Splits a stream into frames of limited length.
#[derive(Debug)]
pub struct FrameCodec {
    limit: usize,
    /// The progress of the current frame.
    arriving: Option<Arriving>,
}

/// A frame that is incomplete.
#[derive(Debug, Clone, Copy)]
struct Arriving {
    bytes: usize,
    /// When it is given up, unless more arrives.
    deadline: Instant,
}

impl FrameCodec {
    /// Accepts frames of up to `limit` bytes.
    pub fn up_to(limit: usize) -> Self {
        Self { limit, arriving: None }
    }

    /// Changes the maximum length of a frame, bytes.
    pub fn set_limit(&mut self, limit: usize) {
        self.limit = limit;
    }

    /// The length of the next frame, if it has arrived. Fails if it exceeds the limit.
    pub(crate) fn length(&self, arrived: &BytesMut) -> io::Result<Option<usize>> {
        arrived.first_chunk::<HEAD>().map(|head| self.length_in(*head)).transpose()
    }

    /// The length of the frame that begins with this field.
    ///
    /// # Errors
    /// If it exceeds the limit.
    pub fn length_in(&self, head: [u8; HEAD]) -> io::Result<usize> {
        let length = u32::from_be_bytes(head) as usize;
        if length > self.limit { Err(too_long(length, self.limit)) } else { Ok(length) }
    }

    /// Starts the time limit of the next frame.
    pub(crate) fn begin(&mut self, now: Instant) {
        self.arriving = Some(Arriving { bytes: 0, deadline: now + TIMEOUT });
    }

    /// Stops the time limit.
    pub(crate) fn end(&mut self) {
        self.arriving = None;
    }

    /// When the current frame is given up, unless more of it arrives.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.arriving.map(|arriving| arriving.deadline)
    }

    /// Notes that `bytes` of the current frame have arrived so far. Fails if it has stalled.
    pub(crate) fn advance(&mut self, bytes: usize) -> io::Result<()> {
        let now = Instant::now();
        let arriving = self.arriving.get_or_insert(Arriving { bytes, deadline: now + TIMEOUT });
        let earned = Duration::from_secs_f64(bytes.saturating_sub(arriving.bytes) as f64 / SLOWEST);
        *arriving = Arriving { bytes, deadline: (arriving.deadline + earned).min(now + TIMEOUT) };
        if now <= arriving.deadline {
            return Ok(());
        }
        let reason = format!("a frame has stalled after {bytes} bytes");
        Err(io::Error::new(io::ErrorKind::TimedOut, reason))
    }
}

/// The length field of a frame with this many bytes. All limits are below 4 GiB.
pub fn head_of(length: usize) -> [u8; HEAD] {
    (length as u32).to_be_bytes()
}

fn too_long(length: usize, limit: usize) -> io::Error {
    let reason = format!("a frame of {length} bytes, the limit is {limit}");
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

impl Decoder for FrameCodec {
    type Item = BytesMut;
    type Error = io::Error;

    fn decode(&mut self, arrived: &mut BytesMut) -> io::Result<Option<BytesMut>> {
        if arrived.is_empty() {
            return Ok(None);
        }
        let Some(length) = self.length(arrived)? else {
            return self.advance(arrived.len()).map(|()| None);
        };
        let missing = (HEAD + length).saturating_sub(arrived.len());
        if missing > 0 {
            arrived.reserve(missing.min(AHEAD));
            return self.advance(arrived.len()).map(|()| None);
        }
        self.end();
        arrived.advance(HEAD);
        Ok(Some(arrived.split_to(length)))
    }
}

impl Encoder<Bytes> for FrameCodec {
    type Error = io::Error;

    fn encode(&mut self, frame: Bytes, out: &mut BytesMut) -> io::Result<()> {
        if frame.len() > self.limit {
            return Err(too_long(frame.len(), self.limit));
        }
        out.reserve(HEAD + frame.len());
        out.put_slice(&head_of(frame.len()));
        out.extend_from_slice(&frame);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_is_a_length_and_its_bytes() {
        let (mut codec, mut wire) = (FrameCodec::up_to(8), BytesMut::new());
        codec.encode(Bytes::from_static(b"abc"), &mut wire).unwrap();
        codec.encode(Bytes::new(), &mut wire).unwrap();
        assert_eq!(&wire[..], b"\x00\x00\x00\x03abc\x00\x00\x00\x00");
        let mut arrived = BytesMut::new();
        let mut frames = Vec::new();
        for byte in wire {
            arrived.put_u8(byte);
            frames.extend(codec.decode(&mut arrived).unwrap());
        }
        assert_eq!(frames, [&b"abc"[..], b""]);
    }

    #[test]
    fn a_length_beyond_the_limit_is_refused_both_ways() {
        let mut codec = FrameCodec::up_to(8);
        let mut arrived = BytesMut::from(&b"\x00\x00\x00\x09"[..]);
        let refused = codec.decode(&mut arrived).unwrap_err().to_string();
        assert_eq!(refused, "a frame of 9 bytes, the limit is 8");
        assert!(codec.encode(Bytes::from_static(&[0; 9]), &mut arrived).is_err());
    }

    #[test]
    fn a_length_that_was_only_announced_takes_no_room() {
        let mut codec = FrameCodec::up_to(80 << 20);
        let mut arrived = BytesMut::from(&b"\x05\x00\x00\x00"[..]);
        assert!(codec.decode(&mut arrived).unwrap().is_none());
        assert!(arrived.capacity() <= 2 * AHEAD, "{} bytes for nothing", arrived.capacity());
    }

    #[tokio::test(start_paused = true)]
    async fn a_frame_may_take_minutes_but_a_fast_start_does_not_excuse_a_stall() {
        let mut codec = FrameCodec::up_to(80 << 20);
        let mut arrived = BytesMut::from(&b"\x05\x00\x00\x00"[..]);
        for bytes in [5_000; 600].into_iter().chain([40 << 20]) {
            tokio::time::advance(Duration::from_secs(1)).await;
            arrived.put_bytes(0, bytes);
            assert!(codec.decode(&mut arrived).unwrap().is_none());
        }
        assert_eq!(codec.deadline(), Some(Instant::now() + TIMEOUT));
    }

    #[tokio::test(start_paused = true)]
    async fn a_byte_a_second_is_too_slow() {
        let mut codec = FrameCodec::up_to(1_000_000);
        let mut arrived = BytesMut::from(&b"\x00\x00\x03\xe8"[..]);
        let began = Instant::now();
        let refused = loop {
            match codec.decode(&mut arrived) {
                Ok(frame) => assert!(frame.is_none()),
                Err(refused) => break refused,
            }
            tokio::time::advance(Duration::from_secs(1)).await;
            arrived.put_u8(0);
        };
        assert_eq!(refused.kind(), io::ErrorKind::TimedOut);
        assert!(began.elapsed() <= TIMEOUT + Duration::from_secs(2), "{:?}", began.elapsed());
    }
}

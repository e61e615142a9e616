//! Reads frames from untrusted senders. It announces a large frame with its first bytes, so that the receiver
//! can decide whether to read it.

use std::{io, time::Duration};

use bytes::{Buf, Bytes, BytesMut};
use tokio::time::Instant;
use tokio_util::codec::Decoder;
use veil_directory::REQUEST_WINDOW_MS;

use crate::framing::{FrameCodec, HEAD};

/// Frames up to this length are read without an announcement, bytes.
pub(crate) const UNASKED: usize = 4 << 10;
/// Number of bytes shown in an announcement. They contain the session and the kind of the request.
pub(crate) const BEGINNING: usize = 64;

/// An announced frame holds memory, and its request id expires. So it has a limit on its total time, too.
const LONGEST: Duration = Duration::from_millis(REQUEST_WINDOW_MS);

/// What was received.
#[derive(Debug)]
pub(crate) enum Arrived {
    /// A complete frame.
    Whole(BytesMut),
    /// The first bytes of a large frame. The receiver must call [`Intake::read`] or [`Intake::skip`] next.
    Announced {
        /// The length of the frame.
        length: usize,
        /// The first bytes of the frame.
        beginning: Bytes,
    },
}

/// Splits an untrusted stream into frames.
#[derive(Debug)]
pub(crate) struct Intake {
    frames: FrameCodec,
    /// Longer frames are announced first.
    unasked: usize,
    at: At,
}

#[derive(Debug)]
enum At {
    /// Between frames, or within a small one.
    Between,
    /// Within a large frame that is read, or was just announced.
    Large { until: Instant },
    /// Within a frame that is being skipped.
    Unwanted { length: usize, left: usize },
}

impl Intake {
    /// Announces frames of more than `unasked` bytes.
    pub(crate) fn new(frames: FrameCodec, unasked: usize) -> Self {
        Self { frames, unasked, at: At::Between }
    }

    /// Accepts the announced frame. Its time limit starts now.
    pub(crate) fn read(&mut self) {
        self.frames.begin(Instant::now());
    }

    /// Discards the announced frame of `length` bytes.
    pub(crate) fn skip(&mut self, length: usize) {
        self.at = At::Unwanted { length, left: HEAD + length };
        self.frames.begin(Instant::now());
    }

    /// When the large frame that is arriving is given up, unless more of it arrives.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        match self.at {
            At::Between => None,
            At::Large { until } => self.frames.deadline().map(|stalled| stalled.min(until)),
            At::Unwanted { .. } => self.frames.deadline(),
        }
    }
}

impl Decoder for Intake {
    type Item = Arrived;
    type Error = io::Error;

    fn decode(&mut self, arrived: &mut BytesMut) -> io::Result<Option<Arrived>> {
        if let At::Unwanted { length, left } = &mut self.at {
            let skipped = arrived.len().min(*left);
            arrived.advance(skipped);
            *left -= skipped;
            if *left > 0 {
                return self.frames.advance(HEAD + *length - *left).map(|()| None);
            }
            self.frames.end();
            self.at = At::Between;
        }
        if matches!(self.at, At::Between)
            && let Some(length) = self.frames.length(arrived)?
            && length > self.unasked
            && let Some(beginning) = arrived.get(HEAD..HEAD + length.min(BEGINNING))
        {
            self.at = At::Large { until: Instant::now() + LONGEST };
            return Ok(Some(Arrived::Announced { length, beginning: Bytes::copy_from_slice(beginning) }));
        }
        let frame = self.frames.decode(arrived)?;
        if frame.is_some() {
            self.at = At::Between;
        }
        Ok(frame.map(Arrived::Whole))
    }
}

#[cfg(test)]
mod tests {
    use bytes::BufMut;

    use super::*;

    fn intake() -> Intake {
        Intake::new(FrameCodec::up_to(1_000_000), 100)
    }

    fn frame(length: usize) -> Vec<u8> {
        let mut bytes = (length as u32).to_be_bytes().to_vec();
        bytes.extend((0..length).map(|at| at as u8));
        bytes
    }

    #[test]
    fn a_large_frame_is_announced_once_and_comes_when_it_may() {
        let (mut intake, mut arrived) = (intake(), BytesMut::new());
        let mut seen = Vec::new();
        for byte in [frame(50), frame(200), frame(0)].concat() {
            arrived.put_u8(byte);
            while let Some(next) = intake.decode(&mut arrived).unwrap() {
                if let Arrived::Announced { length, ref beginning } = next {
                    assert_eq!((length, &beginning[..]), (200, &frame(64)[HEAD..]));
                    intake.read();
                    assert!(intake.deadline().is_some());
                }
                seen.push(match next {
                    Arrived::Whole(frame) => frame.len(),
                    Arrived::Announced { .. } => 1_000,
                });
            }
        }
        assert_eq!(seen, [50, 1_000, 200, 0]);
        assert!(intake.deadline().is_none());
    }

    #[test]
    fn what_is_not_wanted_takes_no_room_and_what_follows_is_read() {
        let (mut intake, mut arrived) = (intake(), BytesMut::new());
        let mut seen = Vec::new();
        for piece in [frame(900_000), frame(7)].concat().chunks(4_000) {
            arrived.extend_from_slice(piece);
            while let Some(next) = intake.decode(&mut arrived).unwrap() {
                match next {
                    Arrived::Announced { length, .. } => intake.skip(length),
                    Arrived::Whole(frame) => seen.push(frame.len()),
                }
            }
            assert!(arrived.len() < 5_000 && arrived.capacity() < 200_000, "{} bytes", arrived.capacity());
        }
        assert_eq!(seen, [7]);
    }

    #[tokio::test(start_paused = true)]
    async fn progress_extends_the_deadline_until_the_request_id_has_expired() {
        let mut intake = Intake::new(FrameCodec::up_to(9_000_000), 100);
        let mut arrived = BytesMut::from(&frame(9_000_000)[..100]);
        let began = Instant::now();
        intake.decode(&mut arrived).unwrap();
        intake.read();
        while intake.deadline() > Some(Instant::now()) {
            tokio::time::advance(Duration::from_secs(1)).await;
            arrived.put_bytes(0, 5_000);
            assert!(intake.decode(&mut arrived).unwrap().is_none());
        }
        assert_eq!(began.elapsed(), LONGEST);
    }

    #[test]
    fn what_is_too_long_for_anybody_is_not_even_announced() {
        let mut arrived = BytesMut::from(&frame(2_000_000)[..100]);
        assert!(intake().decode(&mut arrived).is_err());
    }
}

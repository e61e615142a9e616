//! Writes frames. Small frames are sent together, large ones without copying them.

use std::{io, time::Duration};

use bytes::Bytes;
use tokio::{
    io::{AsyncWrite, AsyncWriteExt, BufWriter},
    sync::mpsc,
    time::Instant,
};

use crate::framing::{HEAD, head_of};

/// Size of the buffer for small frames, bytes.
const GATHERED: usize = 16 << 10;
/// Large frames are sent in pieces of this size, bytes.
const PIECE: usize = 64 << 10;
/// How long a piece may take before the link is known to be slow, and at most.
const FIRST_PIECE_TIME: Duration = Duration::from_secs(3);
const MAX_PIECE_TIME: Duration = Duration::from_secs(10);
/// How many pieces the buffers on the way hold.
const BUFFERED: u32 = 4;

/// A frame, and what must be kept until it has been sent.
pub(crate) trait Outgoing {
    /// The content of the frame.
    fn frame(&self) -> &Bytes;
}

impl Outgoing for Bytes {
    fn frame(&self) -> &Bytes {
        self
    }
}

/// Writes frames until the queue closes. Flushes whenever the queue is empty, so that several frames share a
/// packet. Fails if the other side takes longer than `timeout` for a piece. While it writes a large frame, it tells `expect` by when it
/// expects the next progress: that of a piece, or that the frame has left the buffers on its way.
pub(crate) async fn write_frames<T: Outgoing>(
    to: impl AsyncWrite + Unpin,
    mut queue: mpsc::Receiver<T>,
    timeout: Duration,
    expect: impl Fn(Instant),
) -> io::Result<()> {
    let mut to = BufWriter::with_capacity(GATHERED, to);
    while let Some(first) = queue.recv().await {
        let mut next = Some(first);
        while let Some(outgoing) = next {
            let frame = outgoing.frame();
            if to.buffer().len() + HEAD + frame.len() < GATHERED {
                // This only fills the buffer, so it needs no timers.
                to.write_all(&head_of(frame.len())).await?;
                to.write_all(frame).await?;
            } else {
                tokio::time::timeout(timeout, to.write_all(&head_of(frame.len()))).await??;
                let mut slowest = Duration::ZERO;
                for piece in frame.chunks(PIECE) {
                    let began = Instant::now();
                    expect(began + (2 * slowest).clamp(FIRST_PIECE_TIME, MAX_PIECE_TIME));
                    tokio::time::timeout(timeout, to.write_all(piece)).await??;
                    slowest = slowest.max(began.elapsed());
                }
                expect(Instant::now() + BUFFERED * slowest.min(MAX_PIECE_TIME));
            }
            next = queue.try_recv().ok();
        }
        tokio::time::timeout(timeout, to.flush()).await??;
    }
    tokio::time::timeout(timeout, to.shutdown()).await?
}

#[cfg(test)]
mod tests {
    use tokio::{io::AsyncReadExt, time::sleep};

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(10);

    /// Writes a frame of a hundred pieces to a reader that takes one per `takes_one_in`. Returns whether all of it was
    /// written, and how long that took.
    async fn write_to(takes_one_in: Duration) -> (bool, Duration) {
        let (near, mut far) = tokio::io::duplex(PIECE);
        let (sender, queue) = mpsc::channel(1);
        sender.send(Bytes::from(vec![7; 100 * PIECE])).await.unwrap();
        drop(sender);
        let began = Instant::now();
        let writing = async { (write_frames(near, queue, TIMEOUT, drop).await.is_ok(), began.elapsed()) };
        let reading = async {
            let mut piece = vec![0; PIECE];
            loop {
                sleep(takes_one_in).await;
                if far.read(&mut piece).await.unwrap() == 0 {
                    return;
                }
            }
        };
        tokio::join!(writing, reading).0
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_reader_is_waited_for_and_one_that_stalls_is_given_up() {
        let second = Duration::from_secs(1);
        let (written, took) = write_to(TIMEOUT - second).await;
        assert!(written, "given up after {took:?}");
        let (written, took) = write_to(TIMEOUT + second).await;
        assert!(!written && took <= TIMEOUT + second, "{took:?}");
    }
}

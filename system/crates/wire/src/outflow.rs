//! Writes frames. Small frames are sent together, large ones without copying them.

use std::{io, time::Duration};

use bytes::Bytes;
use tokio::{
    io::{AsyncWrite, AsyncWriteExt, BufWriter},
    sync::mpsc,
    time::{Instant, timeout_at},
};

use crate::framing::{HEAD, SLOWEST, head_of};

/// Size of the buffer for small frames, bytes.
const GATHERED: usize = 16 << 10;
/// Large frames are sent in pieces of this size, bytes.
const PIECE: usize = 64 << 10;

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
/// packet. Fails if the other side takes longer than `timeout` for a piece, or is slower than [`SLOWEST`]
/// overall.
pub(crate) async fn write_frames<T: Outgoing>(
    to: impl AsyncWrite + Unpin,
    mut queue: mpsc::Receiver<T>,
    timeout: Duration,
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
                let whole = Instant::now() + timeout + Duration::from_secs_f64(frame.len() as f64 / SLOWEST);
                for piece in frame.chunks(PIECE) {
                    timeout_at(whole.min(Instant::now() + timeout), to.write_all(piece)).await??;
                }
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
        let writing = async { (write_frames(near, queue, TIMEOUT).await.is_ok(), began.elapsed()) };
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
    async fn whoever_takes_nothing_or_too_little_is_given_up() {
        let needed = Duration::from_secs_f64(100.0 * PIECE as f64 / SLOWEST);
        let (written, took) = write_to(needed / 200).await;
        assert!(written, "given up after {took:?}");
        let second = Duration::from_secs(1);
        for takes_one_in in [Duration::from_secs(9), Duration::from_secs(3_600)] {
            let (written, took) = write_to(takes_one_in).await;
            assert!(!written, "it was waited for");
            let timeout = if takes_one_in < TIMEOUT { TIMEOUT + needed } else { TIMEOUT };
            assert!(took <= timeout + second, "{took:?}");
        }
    }
}

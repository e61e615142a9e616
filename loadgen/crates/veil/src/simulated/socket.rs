//! One end of a connection in memory, which can be reset.

use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
};

use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf};
use veil_env::network::Stream;

/// Capacity of the buffers between two ends, bytes. If they are full, the sender waits.
const CAPACITY: usize = 64 << 10;

/// One end of a connection.
#[derive(Debug)]
pub(super) struct Socket {
    pipe: DuplexStream,
    was_reset: Reset,
}

/// Resets one end of a connection when it closes.
#[derive(Debug, Clone, Default)]
pub(super) struct Reset(Arc<AtomicBool>);

impl Reset {
    /// From now on, the connection ends with a reset instead of a normal close.
    pub(super) fn reset(&self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Socket {
    /// One end of a connection, the stream that it is connected to, and a handle that resets it.
    pub(super) fn open() -> (Self, DuplexStream, Reset) {
        let (pipe, behind) = tokio::io::duplex(CAPACITY);
        let was_reset = Reset::default();
        (Self { pipe, was_reset: was_reset.clone() }, behind, was_reset)
    }

    /// Two directly connected ends.
    pub(super) fn pair() -> [Self; 2] {
        let (near, far) = tokio::io::duplex(CAPACITY);
        [near, far].map(|pipe| Self { pipe, was_reset: Reset::default() })
    }

    fn check(&self) -> io::Result<()> {
        match self.was_reset.0.load(Ordering::Relaxed) {
            true => Err(io::ErrorKind::ConnectionReset.into()),
            false => Ok(()),
        }
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.pipe).poll_read(context, buffer))?;
        let ended = buffer.filled().len() == before && buffer.remaining() > 0;
        Poll::Ready(if ended { self.check() } else { Ok(()) })
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.check()?;
        Pin::new(&mut self.pipe).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.pipe).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.pipe).poll_shutdown(context)
    }
}

impl Stream for Socket {
    fn move_here(&mut self) -> io::Result<()> {
        // Pipes in memory do not belong to a runtime.
        Ok(())
    }
}

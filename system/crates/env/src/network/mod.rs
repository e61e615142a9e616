//! Byte streams between addresses. Nodes and clients get a [`Network`] and never open sockets themselves, so
//! tests can run whole clusters in one process over in-memory pipes.

pub mod address;
pub mod loopback;
mod pipes;
mod tcp;
pub mod tls;

use std::{io, os::fd::AsFd, time::Duration};

use futures_util::future::BoxFuture;
use tokio::{
    io::{AsyncRead, AsyncWrite, DuplexStream},
    net::TcpStream,
};

use self::address::NoAddress;
pub use self::{
    pipes::Pipes,
    tcp::{Tcp, bind, first_of},
};

/// A bidirectional byte stream.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {
    /// Moves the stream to the runtime that calls this, which then gets its I/O events.
    ///
    /// # Errors
    /// If that runtime cannot register the socket.
    fn move_here(&mut self) -> io::Result<()>;
}

impl Stream for TcpStream {
    fn move_here(&mut self) -> io::Result<()> {
        // A socket stays registered with its runtime until it is closed. A duplicate handle can be registered
        // anew.
        let again = std::net::TcpStream::from(self.as_fd().try_clone_to_owned()?);
        *self = Self::from_std(again)?;
        Ok(())
    }
}

impl Stream for DuplexStream {
    fn move_here(&mut self) -> io::Result<()> {
        // Pipes do not depend on a runtime.
        Ok(())
    }
}

/// A boxed [`Stream`].
pub type BoxedStream = Box<dyn Stream>;

/// Opens and accepts streams.
pub trait Network: Send + Sync {
    /// Opens a stream to `address`.
    fn dial(&self, address: &str) -> BoxFuture<'static, io::Result<BoxedStream>>;

    /// Listens at `address`. Port 0 selects any free port.
    fn listen(&self, address: &str) -> BoxFuture<'static, io::Result<Box<dyn Listener>>>;

    /// Checks that others can connect to an address of this form.
    ///
    /// # Errors
    /// If it is malformed, or only valid for listening.
    fn check(&self, _address: &str) -> Result<(), NoAddress> {
        Ok(())
    }

    /// How long the latest TCP connection took to open, or zero if that is unknown. A network with a handshake of its own
    /// can tell the distance by this, long before `dial` returns.
    fn round_trip(&self) -> Duration {
        Duration::ZERO
    }
}

/// What is known about the other side of a stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// Nothing. The stream is not encrypted.
    Unchecked,
    /// The stream is encrypted, and the other side has presented no certificate.
    Unauthenticated,
    /// It has presented an operator's certificate.
    Operator,
    /// It has presented a node's certificate.
    Node,
}

/// A stream that is still being set up. The acceptor sets the time limit, and no other connection waits for
/// it.
pub type Opening = BoxFuture<'static, io::Result<(BoxedStream, Standing)>>;

/// Accepts streams.
pub trait Listener: Send {
    /// Waits for the next stream. Also returns the address of the other side.
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Opening, String)>>;

    /// The address at which it listens, with the real port.
    fn local_address(&self) -> String;
}

/// A stream that is already set up.
fn opened(stream: BoxedStream) -> Opening {
    Box::pin(std::future::ready(Ok((stream, Standing::Unchecked))))
}

impl Stream for tokio_rustls::client::TlsStream<BoxedStream> {
    fn move_here(&mut self) -> io::Result<()> {
        self.get_mut().0.move_here()
    }
}

impl Stream for tokio_rustls::server::TlsStream<BoxedStream> {
    fn move_here(&mut self) -> io::Result<()> {
        self.get_mut().0.move_here()
    }
}

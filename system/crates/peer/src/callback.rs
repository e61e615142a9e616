//! Connection reversal: a holder that cannot be reached connects to the receiver.
//!
//! Only the TCP connection is reversed. After a preamble with the receiver's token, the receiver begins TLS and downloads
//! as always. It waits at a local socket that is named after the token, so that commands get their callbacks through the
//! port of the user's running peer, which may be the only one that is open.

use std::{
    io::{self, IoSlice},
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use tokio::{
    io::{
        AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader,
        ReadBuf, copy, copy_buf, split,
    },
    net::{UnixListener, UnixStream},
    time::timeout,
};
use veil_env::network::{BoxedStream, Network, Stream, first_of};
use veil_wire::connections::Entering;

/// Begins the preamble, and is the answer to it. No TLS record begins with its first byte.
const MAGIC: &[u8; 8] = b"VEILCALL";
/// How long connecting and the preamble may take.
const PREAMBLE: Duration = Duration::from_secs(7);
/// How much of a download is passed on at a time, bytes.
const BUFFER: usize = 64 << 10;

/// An abstract socket, which leaves no file behind.
fn socket_name(token: u128) -> String {
    format!("\0veil-callback-{token:032x}")
}

/// Connects to the first of these addresses at which somebody waits for this token. Also returns that address.
pub async fn dial(network: &dyn Network, addresses: &str, token: u128) -> io::Result<(BoxedStream, String)> {
    let connect = move |address: String| async move {
        let mut stream = network.dial(&address).await?;
        // In hexadecimal, so that a receiver cannot have bytes of its choice sent to another service.
        stream.write_all(&[&MAGIC[..], format!("{token:032x}").as_bytes()].concat()).await?;
        read_magic(&mut stream).await?;
        io::Result::Ok((stream, address))
    };
    let addresses: Vec<String> = addresses.split(',').map(str::to_owned).collect();
    timeout(PREAMBLE, first_of(addresses, connect)).await?
}

async fn read_magic(stream: &mut BoxedStream) -> io::Result<()> {
    let mut magic = [0; MAGIC.len()];
    stream.read_exact(&mut magic).await?;
    if magic == *MAGIC { Ok(()) } else { Err(io::ErrorKind::InvalidData.into()) }
}

/// Whether an accepted stream is a callback. Returns the stream with nothing consumed.
pub async fn detect(stream: BoxedStream) -> io::Result<(BoxedStream, bool)> {
    let mut stream = BufReader::with_capacity(1, stream);
    let is_callback = stream.fill_buf().await?.first() == MAGIC.first();
    Ok((Box::new(Adapted(stream)), is_callback))
}

/// Joins a callback to whoever [expects](Expected) it, until either side closes. Others are refused.
pub async fn forward(mut stream: BoxedStream, from: &str, mut entering: Entering) -> io::Result<()> {
    let preamble = async {
        read_magic(&mut stream).await?;
        let mut token = [0; 32];
        stream.read_exact(&mut token).await?;
        let token = u128::from_str_radix(&String::from_utf8_lossy(&token), 16).map_err(io::Error::other)?;
        let mut local = UnixStream::connect(socket_name(token)).await?;
        local.write_u8(u8::try_from(from.len()).map_err(io::Error::other)?).await?;
        local.write_all(from.as_bytes()).await?;
        stream.write_all(MAGIC).await?;
        io::Result::Ok(local)
    };
    let crowded = || io::Error::other("too many are connected");
    let mut local = tokio::select! {
        local = timeout(PREAMBLE, preamble) => local??,
        () = entering.given_up() => return Err(crowded()),
    };
    let mut slot = entering.enter().ok_or_else(crowded)?;
    slot.protection()();
    let (from_holder, mut to_holder) = split(stream);
    let mut from_holder = BufReader::with_capacity(BUFFER, from_holder);
    let (mut from_receiver, mut to_receiver) = local.split();
    tokio::select! {
        copied = copy_buf(&mut from_holder, &mut to_receiver) => copied.map(drop),
        copied = copy(&mut from_receiver, &mut to_holder) => copied.map(drop),
        () = slot.given_up() => Err(crowded()),
    }
}

/// Waits for the callbacks with one token.
pub struct Expected(UnixListener);

impl Expected {
    pub fn new(token: u128) -> io::Result<Self> {
        UnixListener::bind(socket_name(token)).map(Self)
    }

    /// The next stream, and the address that it comes from. Its other side is not authenticated yet.
    pub async fn next(&self) -> io::Result<(BoxedStream, String)> {
        let (mut stream, _) = self.0.accept().await?;
        let mut from = vec![0; stream.read_u8().await?.into()];
        stream.read_exact(&mut from).await?;
        Ok((Box::new(Adapted(stream)), String::from_utf8_lossy(&from).into_owned()))
    }
}

/// A [`Stream`] that stays on its runtime.
struct Adapted<S>(S);

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for Adapted<S> {
    fn move_here(&mut self) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Adapted<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, into)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Adapted<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.0.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}

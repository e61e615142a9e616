//! The peers from which a file can be fetched, and their errors.

use std::{io, time::Duration};

use bytes::{Buf as _, Bytes, BytesMut};
use futures_util::{FutureExt as _, SinkExt as _, StreamExt as _, future::BoxFuture};
use tokio::{
    io::AsyncReadExt as _,
    time::{Instant, timeout},
};
use veil_env::network::BoxedStream;
use veil_types::ImageId;
use veil_wire::{
    frame::{FrameStream, HEAD, Link, WireError, from_frame, handshake, to_frame},
    round_trip::RoundTrip,
    tls::peer::LinkError,
};

use super::{
    BadManifest, PIECE_LEN, SignedThumbnail, TransferRefusal,
    protocol::{Request, SourceAnswer, Want},
};

/// A peer that may have the file.
pub trait Source: Send + Sync {
    /// Its name in messages.
    fn name(&self) -> &str;

    /// Opens a secure connection to it. [`fetch`](super::fetch) sets the time limit.
    fn connect(&self) -> BoxFuture<'_, Result<Connection, SourceError>>;

    /// Is told why the source did not deliver everything, as soon as that is known. By default, this does nothing.
    fn failed(&self, _error: &SourceError) {}

    /// Whether a file of this length may be stored. It is asked before any piece is.
    fn admits(&self, _length: u64) -> bool {
        true
    }

    /// Takes a connection back that is ready for another request. By default, it is closed.
    fn keep(&self, _connection: Connection) {}
}

/// Why a source did not deliver the file, or not all of it.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    /// There is no secure connection to it.
    #[error(transparent)]
    Link(#[from] LinkError),
    /// The connection broke, or it speaks another version of the protocol.
    #[error(transparent)]
    Wire(#[from] WireError),
    /// It sent nothing for too long.
    #[error("it has sent nothing for {0:?}")]
    Silent(Duration),
    /// It does not send the file.
    #[error(transparent)]
    Refused(#[from] TransferRefusal),
    /// It can no longer read its file.
    #[error("it has stopped, because it can no longer read its file")]
    Stopped,
    /// The manifest is not the owner's.
    #[error(transparent)]
    Manifest(#[from] BadManifest),
    /// The hashes do not belong to the manifest.
    #[error("it sent a wrong list of hashes")]
    Hashes,
    /// It sent other bytes than those of the file.
    #[error("it sent wrong bytes in piece {piece}")]
    WrongBytes {
        /// The number of the piece.
        piece: u32,
    },
    /// It sent a piece of another length.
    #[error("it sent {found} bytes as piece {piece}, expected {expected}")]
    Length {
        /// The number of the piece.
        piece: u32,
        /// The length of what it sent, bytes.
        found: usize,
        /// The length of the piece, bytes.
        expected: u64,
    },
    /// It sent an unexpected message.
    #[error("it does not follow the protocol: {0}")]
    Garbage(String),
}

impl From<io::Error> for SourceError {
    fn from(error: io::Error) -> Self {
        Self::Link(error.into())
    }
}

impl SourceError {
    /// Whether the source broke the rules: it sent something wrong, or answered in another's name. An honest peer
    /// never does that, whatever happens to it or to the network.
    pub fn is_misbehaviour(&self) -> bool {
        match self {
            Self::Link(error) => matches!(error, LinkError::OtherKey(_) | LinkError::NoKey),
            Self::Wire(error) => matches!(error, WireError::Malformed(_) | WireError::NotVeil),
            Self::Silent(_) | Self::Refused(_) | Self::Stopped => false,
            Self::Manifest(_)
            | Self::Hashes
            | Self::WrongBytes { .. }
            | Self::Length { .. }
            | Self::Garbage(_) => true,
        }
    }

    /// Whether another connection to the same source may help.
    pub(crate) fn is_break(&self) -> bool {
        match self {
            Self::Link(_) | Self::Wire(_) | Self::Silent(_) => !self.is_misbehaviour(),
            _ => false,
        }
    }
}

/// A connection to a source.
pub struct Connection {
    frames: FrameStream,
    /// How long the other side may take, without the network.
    limit: Duration,
    round_trip: RoundTrip,
    /// Whether it has served a request. It may have died unnoticed since.
    pub(crate) was_used: bool,
}

impl Connection {
    /// Greets the peer at the other end of a [secure](veil_wire::tls::peer::connect) stream. The other side may
    /// take `limit` for this. For each later answer and piece, it may take two measured round trips more.
    ///
    /// # Errors
    /// If the other side does not answer in time, or with another protocol or version.
    pub async fn open(stream: BoxedStream, limit: Duration) -> Result<Self, SourceError> {
        let began = Instant::now();
        let greeted = timeout(limit, handshake(stream, Link::Peer)).await;
        let frames = greeted.map_err(|_| SourceError::Silent(limit))??;
        Ok(Self { frames, limit, round_trip: RoundTrip::after(None, began.elapsed()), was_used: false })
    }

    /// The time limit for an answer or a piece. After a pause, TCP needs two round trips for a piece.
    fn timeout(&self) -> Duration {
        self.limit + 2 * self.round_trip.bound()
    }

    /// Sends a request, and waits for what comes before the pieces.
    pub(super) async fn ask(&mut self, request: &Request) -> Result<SourceAnswer, SourceError> {
        let frame = to_frame(request).map_err(WireError::Codec)?;
        let began = Instant::now();
        let sent = timeout(self.timeout(), self.frames.send(frame)).await;
        sent.map_err(|_| SourceError::Silent(self.timeout()))?.map_err(WireError::Io)?;
        let answer = self.receive().await?;
        self.was_used = true;
        self.round_trip = RoundTrip::after(Some(self.round_trip), began.elapsed());
        Ok(from_frame(&answer).map_err(WireError::Malformed)?)
    }

    /// Requests the thumbnail of an image, with a permit as for the image itself. Does not verify it.
    ///
    /// # Errors
    /// If the peer has none, refuses, or does not follow the protocol.
    pub async fn thumbnail(&mut self, image: ImageId, permit: Bytes) -> Result<SignedThumbnail, SourceError> {
        let request = Request { image, permit, want: Want::Thumbnail, pieces: Vec::new() };
        match self.ask(&request).await? {
            SourceAnswer::Thumbnail(thumbnail) => Ok(thumbnail),
            SourceAnswer::Refused(refusal) => Err(refusal.into()),
            _ => Err(SourceError::Garbage("this is not an answer to the request".to_owned())),
        }
    }

    /// Whether the other side has neither closed the connection nor sent anything, as far as is known now.
    pub(crate) fn is_idle(&mut self) -> bool {
        self.frames.next().now_or_never().is_none()
    }

    /// Waits for the next frame. A long one may take the time of a piece for each piece of its length.
    async fn receive(&mut self) -> Result<Bytes, SourceError> {
        loop {
            let before = self.frames.read_buffer().len();
            match timeout(self.timeout(), self.frames.next()).await {
                Ok(None) => return Err(WireError::Closed.into()),
                Ok(Some(frame)) => return frame.map(BytesMut::freeze).map_err(broken),
                Err(_) if self.frames.read_buffer().len() >= before + PIECE_LEN => {}
                Err(_) => return Err(SourceError::Silent(self.timeout())),
            }
        }
    }

    /// Whether the next piece begins to arrive within this time.
    ///
    /// # Errors
    /// If the connection breaks.
    pub(super) async fn arrives_within(&mut self, time: Duration) -> Result<bool, SourceError> {
        if !self.frames.read_buffer().is_empty() {
            return Ok(true);
        }
        let mut beginning = [0; HEAD];
        let read = timeout(time, self.frames.get_mut().read(&mut beginning)).await;
        match read {
            Err(_) => Ok(false),
            Ok(Ok(0)) => Err(WireError::Closed.into()),
            Ok(Ok(bytes)) => {
                self.frames.read_buffer_mut().extend_from_slice(&beginning[..bytes]);
                Ok(true)
            }
            Ok(Err(error)) => Err(broken(error)),
        }
    }

    /// Receives a piece into `into`, which has its length.
    ///
    /// # Errors
    /// If the source sends something else, or takes too long.
    pub(super) async fn piece(&mut self, piece: u32, into: &mut [u8]) -> Result<(), SourceError> {
        let limit = self.timeout();
        let received = timeout(limit, self.frame_of(piece, into)).await;
        received.map_err(|_| SourceError::Silent(limit))?
    }

    async fn frame_of(&mut self, piece: u32, into: &mut [u8]) -> Result<(), SourceError> {
        let mut head = [0; HEAD];
        self.fill(&mut head).await?;
        let found = self.frames.codec().length_in(head).map_err(broken)?;
        match found {
            0 => Err(SourceError::Stopped),
            _ if found != into.len() => {
                Err(SourceError::Length { piece, found, expected: into.len() as u64 })
            }
            _ => self.fill(into).await,
        }
    }

    /// Fills `into` with the next bytes.
    async fn fill(&mut self, into: &mut [u8]) -> Result<(), SourceError> {
        // Some may have arrived together with the frame before.
        let early = self.frames.read_buffer_mut();
        let (beginning, rest) = into.split_at_mut(early.len().min(into.len()));
        early.copy_to_slice(beginning);
        self.frames.get_mut().read_exact(rest).await.map_err(broken)?;
        Ok(())
    }
}

/// Whether an error of the connection is the fault of the other side.
fn broken(error: io::Error) -> SourceError {
    match error.kind() {
        io::ErrorKind::UnexpectedEof => WireError::Closed.into(),
        // TLS reports damaged data in the same way, which anybody on the network path can cause.
        io::ErrorKind::InvalidData if !is_of_tls(&error) => SourceError::Garbage(error.to_string()),
        _ => WireError::Io(error).into(),
    }
}

fn is_of_tls(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<rustls::Error>())
}

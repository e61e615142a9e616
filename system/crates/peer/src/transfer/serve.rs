//! The side that sends files.

use std::{io, mem, sync::Arc, time::Duration};

use futures_util::{
    FutureExt as _, SinkExt as _, StreamExt as _,
    future::{BoxFuture, ready},
};
use tokio::{io::AsyncWriteExt as _, task::JoinHandle, time::timeout};
use veil_crypto::identity::PublicKey;
use veil_env::{executor::spawn_blocking, network::BoxedStream};
use veil_types::ImageId;
use veil_wire::frame::{
    FrameStream, HEAD, Link, Unsupported, WireError, from_frame, handshake, head_of, to_frame,
};

use super::{
    Holding, PIECE_LEN, RateLimit, SignedThumbnail,
    protocol::{MAX_PERMIT, Request, SourceAnswer, TransferRefusal, Want},
};

/// Maximum number of pieces that are read and sent together. This bounds the memory for a transfer, to about 512 KiB.
const BATCH: usize = 16;

/// The files that a peer holds, and who may have them.
pub trait Holdings: Send + Sync {
    /// Opens a file for a caller with this key, who presents a permit of at most [`MAX_PERMIT`] bytes.
    fn open<'a>(
        &'a self,
        caller: &'a PublicKey,
        image: ImageId,
        permit: &'a [u8],
    ) -> BoxFuture<'a, Result<Holding, TransferRefusal>>;

    /// The thumbnail of an image, for a caller whose permit lets them view it. By default, there is none.
    fn thumbnail<'a>(
        &'a self,
        _caller: &'a PublicKey,
        _image: ImageId,
        _permit: &'a [u8],
    ) -> BoxFuture<'a, Result<SignedThumbnail, TransferRefusal>> {
        ready(Err(TransferRefusal::NotHeld)).boxed()
    }
}

/// How files are sent.
#[derive(Debug, Clone)]
pub struct Serving {
    /// How long the other side may take to accept the next few hundred kilobytes, and to send its hello.
    pub timeout: Duration,
    /// How long a connection stays open without a request.
    pub idle: Duration,
    /// The rate that all transfers with this limit share.
    pub rate: Option<Arc<RateLimit>>,
}

impl Default for Serving {
    fn default() -> Self {
        Self { timeout: Duration::from_secs(30), idle: Duration::from_secs(60), rate: None }
    }
}

/// Why a connection ended that was serving a peer.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// The connection broke, or the caller sent something else than a request.
    #[error(transparent)]
    Wire(#[from] WireError),
    /// The caller does not accept what it has requested.
    #[error("sending to the other side has stalled for {0:?}")]
    Stalled(Duration),
    /// A request has too long a permit.
    #[error("the permit has {bytes} bytes, the limit is {MAX_PERMIT}")]
    Permit {
        /// Its length, bytes.
        bytes: usize,
    },
    /// A request names more pieces than the file has.
    #[error("the other side requests more pieces than the file has")]
    Pieces,
}

/// Answers the requests of one connection, one after the other, until the caller closes it or is idle for too long.
/// `caller` is the key that the caller has proven, see [`accept`](veil_wire::tls::peer::accept).
///
/// # Errors
/// If the connection breaks, or the caller misbehaves.
pub fn serve<'a>(
    stream: BoxedStream,
    caller: PublicKey,
    holdings: &'a dyn Holdings,
    options: &'a Serving,
) -> BoxFuture<'a, Result<(), ServeError>> {
    answer_requests(stream, caller, holdings, options).boxed()
}

async fn answer_requests(
    stream: BoxedStream,
    caller: PublicKey,
    holdings: &dyn Holdings,
    options: &Serving,
) -> Result<(), ServeError> {
    let silent = |_| WireError::Silent(options.timeout);
    let mut frames = timeout(options.timeout, handshake(stream, Link::Peer)).await.map_err(silent)??;
    loop {
        frames.codec_mut().set_limit(Link::Peer.request_limit());
        let Ok(Some(request)) = timeout(options.idle, frames.next()).await else { return Ok(()) };
        frames.codec_mut().set_limit(Link::Peer.answer_limit());
        let request: Request = match from_frame(&request.map_err(WireError::Io)?) {
            Err(error) if error.is_unknown_variant() => {
                let refusal = TransferRefusal::Unsupported(Unsupported { speaks: Link::Peer.protocols() });
                send(&mut frames, &SourceAnswer::Refused(refusal), options).await?;
                continue;
            }
            request => request.map_err(WireError::Malformed)?,
        };
        if request.permit.len() > MAX_PERMIT {
            return Err(ServeError::Permit { bytes: request.permit.len() });
        }
        if request.want == Want::Thumbnail {
            let thumbnail = holdings.thumbnail(&caller, request.image, &request.permit).await;
            send(
                &mut frames,
                &thumbnail.map_or_else(SourceAnswer::Refused, SourceAnswer::Thumbnail),
                options,
            )
            .await?;
            continue;
        }
        match holdings.open(&caller, request.image, &request.permit).await {
            Ok(_) if options.rate.as_ref().is_some_and(|rate| rate.is_busy()) => {
                send(&mut frames, &SourceAnswer::Refused(TransferRefusal::Busy), options).await?;
            }
            Ok(holding) => answer(&mut frames, &request, holding, options).await?,
            Err(refusal) => send(&mut frames, &SourceAnswer::Refused(refusal), options).await?,
        }
    }
}

async fn answer(
    frames: &mut FrameStream,
    request: &Request,
    holding: Holding,
    options: &Serving,
) -> Result<(), ServeError> {
    let manifest = *holding.manifest();
    let answer = match request.want {
        Want::Pieces(root) if root != manifest.unverified().root => {
            return send(frames, &SourceAnswer::Refused(TransferRefusal::OtherVersion), options).await;
        }
        Want::Pieces(_) => SourceAnswer::Follows,
        Want::Described | Want::Thumbnail => {
            SourceAnswer::Described { manifest, hashes: holding.hashes().to_bytes().into() }
        }
    };
    let pieces = request.pieces_of(manifest.unverified().length).ok_or(ServeError::Pieces)?;
    // Those who share a rate take turns after each piece.
    let mut batches = pieces.chunks(if options.rate.is_some() { 1 } else { BATCH });
    let mut reading = batches.next().map(|batch| read(&holding, batch, Outgoing::default()));
    send(frames, &answer, options).await?;
    let mut spare = Outgoing::default();
    while let Some(begun) = reading {
        let (outgoing, is_whole) = begun.await.map_err(io::Error::other).map_err(WireError::Io)?;
        // The next ones are read while these are sent.
        let next = batches.next().filter(|_| is_whole);
        reading = next.map(|batch| read(&holding, batch, mem::take(&mut spare)));
        in_turn(outgoing.length(), outgoing.send(frames.get_mut()), options).await?;
        spare = outgoing;
    }
    Ok(())
}

/// Reads pieces. Also returns whether they could all be read.
fn read(holding: &Holding, pieces: &[u32], mut outgoing: Outgoing) -> JoinHandle<(Outgoing, bool)> {
    let (holding, pieces) = (holding.clone(), pieces.to_vec());
    spawn_blocking(move || {
        let is_whole = outgoing.read(&holding, &pieces);
        (outgoing, is_whole)
    })
}

async fn send(frames: &mut FrameStream, answer: &SourceAnswer, options: &Serving) -> Result<(), ServeError> {
    let frame = to_frame(answer).map_err(WireError::Codec)?;
    in_turn(frame.len(), frames.send(frame), options).await
}

/// Sends so many bytes when the rate allows it.
async fn in_turn(
    bytes: usize,
    sending: impl Future<Output = io::Result<()>>,
    options: &Serving,
) -> Result<(), ServeError> {
    if let Some(rate) = &options.rate {
        rate.wait(bytes).await;
    }
    let sent = timeout(options.timeout, sending).await.map_err(|_| ServeError::Stalled(options.timeout))?;
    Ok(sent.map_err(WireError::Io)?)
}

/// Some pieces of a file as they are sent, in memory that is used again for the next ones.
#[derive(Debug, Default)]
pub struct Outgoing {
    /// Begins with a frame for each piece.
    memory: Vec<u8>,
    /// Length of these frames, bytes.
    length: usize,
}

impl Outgoing {
    /// Reads pieces, instead of those that are here. Returns `false` if the file cannot be read any more. Then the last
    /// frame is empty, which tells the other side.
    pub fn read(&mut self, holding: &Holding, pieces: &[u32]) -> bool {
        self.length = 0;
        let room = pieces.len() * (HEAD + PIECE_LEN);
        if self.memory.len() < room {
            self.memory = vec![0; room];
        }
        for &piece in pieces {
            let (head, content) = self.memory[self.length..].split_at_mut(HEAD);
            let length = holding.read(piece, content).unwrap_or(0);
            head.copy_from_slice(&head_of(length));
            self.length += HEAD + length;
            if length == 0 {
                return false;
            }
        }
        true
    }

    /// Length of all frames, bytes.
    pub fn length(&self) -> usize {
        self.length
    }

    /// Sends the frames. Everything before them must have been sent.
    ///
    /// # Errors
    /// If the connection breaks.
    pub async fn send(&self, stream: &mut BoxedStream) -> io::Result<()> {
        stream.write_all(&self.memory[..self.length]).await?;
        stream.flush().await
    }
}

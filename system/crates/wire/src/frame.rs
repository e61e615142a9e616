//! The content of frames, and the handshake.

use bytes::Bytes;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio_util::codec::Framed;

use crate::framing::FrameCodec;
pub use crate::framing::{HEAD, head_of};
use veil_env::network::BoxedStream;
use veil_types::codec::{
    self, CodecError,
    untrusted::{self, Malformed},
};

/// The version of the protocol.
pub const PROTOCOL_VERSION: u16 = 12;

/// Maximum size of a frame from a client, bytes: an original and its description.
pub const CLIENT_REQUEST_LIMIT: usize = 17 << 20;
/// Maximum size of a frame to a client, bytes: a sealed image is several times as large as its original.
pub const CLIENT_ANSWER_LIMIT: usize = 80 << 20;
/// Maximum size of a frame between nodes, bytes: a batch of log entries or a piece of a snapshot.
pub const CLUSTER_FRAME_LIMIT: usize = 16 << 20;
/// Maximum size of a request between peers, bytes: a permit and a list of ranges.
pub const PEER_REQUEST_LIMIT: usize = 16 << 10;
/// Maximum size of an answer between peers, bytes: the hashes of the largest sealed image.
pub const PEER_ANSWER_LIMIT: usize = 264 << 10;
/// Maximum size of the first frame, bytes.
const HELLO_LIMIT: usize = 64;

const MAGIC: [u8; 4] = *b"VEIL";

/// The first frame in each direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    magic: [u8; 4],
    version: u16,
    /// The purpose of the connection.
    pub link: Link,
}

/// The purpose of a connection. Each has its own ports and limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Link {
    /// Between a client and a node.
    Client,
    /// Between two nodes.
    Cluster,
    /// Between the devices of two users.
    Peer,
}

impl Link {
    /// Maximum size of a request, bytes.
    pub fn request_limit(self) -> usize {
        match self {
            Self::Client => CLIENT_REQUEST_LIMIT,
            Self::Cluster => CLUSTER_FRAME_LIMIT,
            Self::Peer => PEER_REQUEST_LIMIT,
        }
    }

    /// Maximum size of an answer, bytes.
    pub fn answer_limit(self) -> usize {
        match self {
            Self::Client => CLIENT_ANSWER_LIMIT,
            Self::Cluster => CLUSTER_FRAME_LIMIT,
            Self::Peer => PEER_ANSWER_LIMIT,
        }
    }
}

/// Why a connection ended.
#[derive(Debug, thiserror::Error)]
pub enum WireError {
    /// The connection cannot be opened.
    #[error(transparent)]
    Dial(std::io::Error),
    /// The connection broke, or a frame exceeded the limit.
    #[error("connection broken: {0}")]
    Io(#[from] std::io::Error),
    /// A value cannot be encoded.
    #[error(transparent)]
    Codec(#[from] CodecError),
    /// A frame has invalid content.
    #[error("malformed frame: {0}")]
    Malformed(#[from] Malformed),
    /// The other side closed the connection.
    #[error("connection closed by the other side")]
    Closed,
    /// The other side does not send a hello.
    #[error("the other side does not speak Veil's protocol")]
    NotVeil,
    /// The other side uses another version of the protocol.
    #[error("the other side speaks protocol version {theirs}, this program speaks {PROTOCOL_VERSION}")]
    Version {
        /// The other side's version.
        theirs: u16,
    },
    /// The other side expects another purpose: a client may have used the cluster port, or a node the client
    /// port.
    #[error("this side speaks as {ours:?}, the other side as {theirs:?}: is this the right address?")]
    Link {
        /// The purpose on this side.
        ours: Link,
        /// The purpose on the other side.
        theirs: Link,
    },
    /// The connection was closed to make room for another one.
    #[error("closed in favour of newer connections: too many were open")]
    GivenUp,
    /// A frame arrived too slowly.
    #[error("a frame has not arrived in time")]
    Slow,
    /// The runtime that served the connection has ended.
    #[error("its runtime has ended")]
    Ended,
    /// No further connection is possible at the moment.
    #[error("too many connections are open")]
    Crowded,
    /// The other side sent no hello in time.
    #[error("no hello within {0:?}")]
    Silent(std::time::Duration),
}

/// A stream that is split into frames.
pub type FrameStream = Framed<BoxedStream, FrameCodec>;

/// Exchanges hellos, and then allows frames up to the maximum size of answers. Both sides call this.
///
/// # Errors
/// If the connection breaks, or the other side uses another protocol, version or purpose.
pub async fn handshake(stream: BoxedStream, link: Link) -> Result<FrameStream, WireError> {
    use futures_util::{SinkExt, StreamExt};
    let mut frames = Framed::new(stream, FrameCodec::up_to(HELLO_LIMIT));
    let hello = Hello { magic: MAGIC, version: PROTOCOL_VERSION, link };
    frames.send(to_frame(&hello)?).await?;
    let answer = frames.next().await.ok_or(WireError::Closed)?.map_err(|error| match error.kind() {
        std::io::ErrorKind::InvalidData => WireError::NotVeil,
        _ => error.into(),
    })?;
    let theirs: Hello = from_frame(&answer).map_err(|_| WireError::NotVeil)?;
    if theirs.magic != MAGIC {
        return Err(WireError::NotVeil);
    }
    if theirs.version != PROTOCOL_VERSION {
        return Err(WireError::Version { theirs: theirs.version });
    }
    if theirs.link != link {
        return Err(WireError::Link { ours: link, theirs: theirs.link });
    }
    frames.codec_mut().set_limit(link.answer_limit());
    Ok(frames)
}

/// A request or an answer, with the number that connects the two.
#[derive(Debug, Serialize, Deserialize)]
pub struct Envelope<T> {
    /// The number of the request, unique within the connection.
    pub id: u64,
    /// The request, or the answer to it.
    pub body: T,
}

/// Encodes the content of a frame.
///
/// # Errors
/// If it is too large for any encoding.
pub fn to_frame<T: Serialize>(value: &T) -> Result<Bytes, CodecError> {
    codec::encode(value).map(Bytes::from)
}

/// Decodes the content of a frame.
///
/// # Errors
/// If the bytes are not exactly one such value, or would need far more memory than their length.
pub fn from_frame<T: DeserializeOwned>(frame: &[u8]) -> Result<T, Malformed> {
    untrusted::decode(frame)
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[test]
    fn golden_bytes_of_the_first_frame() {
        let hello = Hello { magic: MAGIC, version: PROTOCOL_VERSION, link: Link::Cluster };
        assert_eq!(to_frame(&hello).unwrap(), &b"VEIL\x0c\x01"[..]);
        assert_eq!(to_frame(&Hello { link: Link::Peer, ..hello }).unwrap(), &b"VEIL\x0c\x02"[..]);
    }

    #[tokio::test]
    async fn both_sides_agree_on_link_and_version() {
        let (near, far) = tokio::io::duplex(256);
        let both =
            tokio::join!(handshake(Box::new(near), Link::Client), handshake(Box::new(far), Link::Client));
        assert!(both.0.is_ok() && both.1.is_ok());

        let (near, far) = tokio::io::duplex(256);
        let both =
            tokio::join!(handshake(Box::new(near), Link::Client), handshake(Box::new(far), Link::Cluster));
        assert!(matches!(both.1, Err(WireError::Link { ours: Link::Cluster, theirs: Link::Client })));
    }

    #[tokio::test]
    async fn a_stranger_and_a_length_of_two_gigabytes_are_refused_before_anything_is_allocated() {
        for opening in [&b"GET / HTTP/1.1\r\n\r\n"[..], &[0x7f, 0xff, 0xff, 0xff, 0][..]] {
            let (mut near, far) = tokio::io::duplex(256);
            near.write_all(opening).await.unwrap();
            let refused = handshake(Box::new(far), Link::Client).await;
            assert!(matches!(refused, Err(WireError::NotVeil)), "{:?}", refused.err());
        }
    }

    #[tokio::test]
    async fn a_newer_version_is_named() {
        let (mut near, far) = tokio::io::duplex(256);
        near.write_all(b"\x00\x00\x00\x06VEIL\x0d\x00").await.unwrap();
        let refused = handshake(Box::new(far), Link::Client).await;
        assert!(matches!(refused, Err(WireError::Version { theirs: 13 })), "{:?}", refused.err());
        let mut ours = [0; 10];
        near.read_exact(&mut ours).await.unwrap();
        assert_eq!(&ours, b"\x00\x00\x00\x06VEIL\x0c\x00");
    }
}

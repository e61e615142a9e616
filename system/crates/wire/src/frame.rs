//! The content of frames, and the handshake.

use bytes::{Bytes, BytesMut};
use futures_util::{SinkExt as _, StreamExt as _};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio_util::codec::Framed;

use crate::framing::FrameCodec;
pub use crate::framing::{HEAD, head_of};
use veil_env::network::BoxedStream;
use veil_types::{
    VersionRange,
    codec::{
        self, CodecError,
        untrusted::{self, Malformed},
    },
};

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
/// The number in every hello: the last version of the protocol that was not negotiated.
const HELLO_VERSION: u16 = 12;
/// That number in three bytes where one would do, which says that a range of versions follows.
const NEGOTIATES: [u8; 3] = [251, HELLO_VERSION as u8, 0];

/// The first frame in each direction.
#[derive(Deserialize)]
struct Hello {
    magic: [u8; 4],
    version: u16,
    link: Link,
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
    /// The versions of the protocol that this program speaks on such a link: its own, and that of the previous release.
    pub const fn protocols(self) -> VersionRange {
        match self {
            Self::Client => VersionRange { oldest: 17, newest: 18 },
            Self::Cluster => VersionRange::only(14),
            Self::Peer => VersionRange::only(13),
        }
    }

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
    /// The other side is older than the previous release.
    #[error(
        "the other side speaks protocol {theirs}, which is older than the previous release: upgrade it. \
         A cluster of that release takes a stop: stop all nodes, and then start them with the new program"
    )]
    TooOld {
        /// The other side's newest version.
        theirs: u16,
    },
    /// The other side no longer speaks any version of this program.
    #[error(
        "the other side speaks protocol {theirs} or later, which this program does not: upgrade this program"
    )]
    TooNew {
        /// The other side's oldest version.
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
    #[error("timed out waiting for a frame")]
    Slow,
    /// The runtime that served the connection has ended.
    #[error("its async runtime has shut down")]
    Ended,
    /// No further connection is possible at the moment.
    #[error("too many connections are open")]
    Crowded,
    /// The other side sent no hello in time.
    #[error("no handshake within {0:?}")]
    Silent(std::time::Duration),
}

/// The other side does not know a request, because its program is older. It has not carried it out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("the request needs a newer program on the other side, which speaks protocol {speaks} and not {}", speaks.newest.saturating_add(1))]
pub struct Unsupported {
    /// The versions of the protocol that the other side speaks.
    pub speaks: VersionRange,
}

/// A stream that is split into frames.
pub type FrameStream = Framed<BoxedStream, FrameCodec>;

/// Exchanges hellos, checks that both sides have a version in common, and then allows frames up to the maximum size of
/// answers. Both sides call this.
///
/// # Errors
/// If the connection breaks, or the other side has another protocol or purpose, or no version in common.
pub async fn handshake(stream: BoxedStream, link: Link) -> Result<FrameStream, WireError> {
    let mut frames = Framed::new(stream, FrameCodec::up_to(HELLO_LIMIT));
    frames.send(to_frame(&(MAGIC, NEGOTIATES, link))?).await?;
    let answer = greeting(&mut frames).await?;
    let hello: Hello = from_frame(&answer).map_err(|_| WireError::NotVeil)?;
    if hello.magic != MAGIC {
        return Err(WireError::NotVeil);
    }
    if !answer[MAGIC.len()..].starts_with(&NEGOTIATES) {
        return Err(WireError::TooOld { theirs: hello.version });
    }
    if hello.link != link {
        return Err(WireError::Link { ours: link, theirs: hello.link });
    }
    let ours = link.protocols();
    frames.send(to_frame(&ours)?).await?;
    // Later versions may say more after their range.
    let offer = greeting(&mut frames).await?;
    let theirs: VersionRange = untrusted::decode_first(&mut &offer[..]).map_err(|_| WireError::NotVeil)?;
    if theirs.newest < ours.oldest {
        return Err(WireError::TooOld { theirs: theirs.newest });
    }
    if theirs.oldest > ours.newest {
        return Err(WireError::TooNew { theirs: theirs.oldest });
    }
    frames.codec_mut().set_limit(link.answer_limit());
    Ok(frames)
}

/// The next frame of a handshake.
async fn greeting(frames: &mut FrameStream) -> Result<BytesMut, WireError> {
    frames.next().await.ok_or(WireError::Closed)?.map_err(|error| match error.kind() {
        std::io::ErrorKind::InvalidData => WireError::NotVeil,
        _ => error.into(),
    })
}

/// Added to the number of an answer whose body is [`Unsupported`], and not an answer of the service.
pub(crate) const UNSUPPORTED: u64 = 1 << 63;
/// Added to the number of a ping.
pub(crate) const PING: u64 = 1 << 62;

/// A request of a variant that will never exist. It is answered at once with [`Unsupported`].
pub(crate) fn ping_frame(link: Link, number: u64) -> Result<Bytes, CodecError> {
    const VARIANT: u32 = 249;
    let id = number | PING;
    match link {
        // Without a session.
        Link::Client => to_frame(&Envelope { id, body: (None::<()>, VARIANT) }),
        Link::Cluster | Link::Peer => to_frame(&Envelope { id, body: VARIANT }),
    }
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

    /// What a handshake gives if the other side sends these bytes, and what it sends itself.
    async fn greeted_by(link: Link, theirs: &[u8]) -> (Result<(), WireError>, Vec<u8>) {
        let (mut near, far) = tokio::io::duplex(256);
        near.write_all(theirs).await.unwrap();
        let agreed = handshake(Box::new(far), link).await.map(drop);
        let mut ours = Vec::new();
        near.read_to_end(&mut ours).await.unwrap();
        (agreed, ours)
    }

    /// A hello, and the frame with the versions.
    fn opening(link: u8, offer: &[u8]) -> Vec<u8> {
        [b"\0\0\0\x08VEIL\xfb\x0c\0", &[link][..], &head_of(offer.len()), offer].concat()
    }

    #[tokio::test]
    async fn the_previous_release_and_a_longer_offer_are_understood() {
        for (link, number, theirs, ours) in [
            (Link::Client, 0, &[12, 17][..], [17, 18]),
            (Link::Cluster, 1, &[12, 14], [14, 14]),
            (Link::Peer, 2, &[12, 13], [13, 13]),
            (Link::Client, 0, &[18, 99, 7], [17, 18]),
        ] {
            let (agreed, sent) = greeted_by(link, &opening(number, theirs)).await;
            agreed.unwrap();
            assert_eq!(sent, opening(number, &ours));
        }
    }

    #[tokio::test]
    async fn an_earlier_release_is_refused_with_the_advice_to_stop() {
        for (link, sent, named) in [
            (Link::Client, b"\0\0\0\x06VEIL\x06\0".to_vec(), 6),
            (Link::Client, opening(0, &[12, 16]), 16),
            (Link::Cluster, b"\0\0\0\x06VEIL\x0c\x01".to_vec(), 12),
            (Link::Peer, b"\0\0\0\x06VEIL\x0c\x02".to_vec(), 12),
        ] {
            let refused = greeted_by(link, &sent).await.0.unwrap_err();
            assert!(matches!(refused, WireError::TooOld { theirs } if theirs == named), "{refused:?}");
            assert!(refused.to_string().contains("stop all nodes"), "{refused}");
        }
    }

    #[tokio::test]
    async fn a_much_later_release_is_named() {
        let (refused, _) = greeted_by(Link::Client, &opening(0, &[98, 99])).await;
        assert!(matches!(refused, Err(WireError::TooNew { theirs: 98 })), "{refused:?}");
    }
}

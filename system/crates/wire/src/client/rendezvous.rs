//! The requests with which peers signal each other through the leader, which all of them can reach.

use serde::{Deserialize, Serialize};
use veil_directory::PAGE_LIMIT;
use veil_types::{ImageId, UserName, codec::untrusted};

/// Maximum number of obstacles that a peer reports.
pub const MAX_OBSTACLES: usize = 128;
/// The same for one owner. If there are so many, they also stand for the other missing images of that owner.
pub const MAX_OBSTACLES_OF_OWNER: usize = 4;
/// Maximum number of signals in a reply.
pub const MAX_SIGNALS: usize = 8;

/// A request of a peer. None changes the directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RendezvousRequest {
    /// Waits for [`Signal`]s, up to [`NEWS_TIMEOUT_MS`](super::NEWS_TIMEOUT_MS).
    AwaitSignals(Poll),
    /// Asks a holder to connect. The reply says whether it waits for signals.
    CallBack(CallBack),
    /// Asks who has these images of the user. The reply has the [`Recipient`]s of the first ones, at least of one.
    Recipients(#[serde(deserialize_with = "untrusted::list::<_, _, PAGE_LIMIT>")] Vec<ImageId>),
}

/// A long poll. It has all state of its peer, so that a new leader needs nothing else.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Poll {
    /// Drawn when the peer starts. A poll ends the previous one with this number.
    pub instance: u128,
    /// The addresses that the peer announces.
    pub address: String,
    /// The ids of the signals in the last reply. Signals are repeated until they are acknowledged.
    #[serde(deserialize_with = "untrusted::list::<_, _, MAX_SIGNALS>")]
    pub acknowledged: Vec<u128>,
    /// Why the peer lacks some images.
    #[serde(deserialize_with = "untrusted::list::<_, _, MAX_OBSTACLES>")]
    pub obstacles: Vec<(ImageId, Obstacle)>,
}

/// Asks for a connection in the other direction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallBack {
    /// An image that the caller may fetch from the holder.
    pub image: ImageId,
    /// The user who is to connect.
    pub holder: UserName,
    /// The addresses at which the holder was not reached. They select the device.
    pub tried: String,
    /// The addresses to connect to, as in an announcement.
    pub address: String,
    /// The id of the signal, by which the caller recognises the connection.
    pub token: u128,
}

/// A message to a peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Signal {
    /// Identifies it.
    pub id: u128,
    /// What it says.
    pub kind: SignalKind,
}

/// What a [`Signal`] says.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SignalKind {
    /// Connect to one of these addresses, and serve.
    CallBack(String),
    /// A recipient of the user's images reports other obstacles or copies than before.
    ObstaclesChanged,
}

/// Why a peer does not get an image, in its own judgement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Obstacle {
    /// There is no connection to any holder, in either direction.
    Unreachable,
    /// No peer that is online has an intact file.
    NoSource,
    /// It does not fetch the image automatically.
    NotAccepted,
    /// The image would exceed a quota.
    Quota,
    /// It cannot write the file.
    Storage,
    /// A connection broke, or a holder could not be asked to call back.
    Connection,
}

/// A user who should have the file of an image.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recipient {
    /// The owner stands for their other devices.
    pub user: UserName,
    /// Whether the user may view it. Otherwise, they only keep it.
    pub is_viewer: bool,
    /// What the leader knows about the user's copy.
    pub state: CopyState,
}

/// What the leader knows about a user's copy of an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum CopyState {
    /// A peer of the user offers it.
    Held,
    /// The user is offline.
    Offline,
    /// The user is offline, and a keeper offers it.
    Kept,
    /// The user is online, and reports no obstacle.
    Pending,
    /// Means the same. A leader of the previous release says so of a peer that has not polled for signals yet.
    OldPeer,
    /// The user's peer reports this.
    Obstructed(Obstacle),
    /// The user's peer has too many newer images to announce this one.
    Unknown,
}

#[cfg(test)]
mod tests {
    use veil_types::codec::encode;

    use super::*;

    #[test]
    fn golden_bytes() {
        let image = ImageId(9);
        let user: UserName = "b".parse().unwrap();
        let obstacles = vec![(image, Obstacle::Storage)];
        let poll = Poll { instance: 7, address: "a".into(), acknowledged: vec![5], obstacles };
        let call = CallBack { image, holder: user.clone(), tried: "t".into(), address: "a".into(), token: 5 };
        assert_eq!(
            encode(&RendezvousRequest::AwaitSignals(poll)).unwrap(),
            b"\0\x07\x01a\x01\x05\x01\x09\x04"
        );
        assert_eq!(encode(&RendezvousRequest::CallBack(call)).unwrap(), b"\x01\x09\x01b\x01t\x01a\x05");
        assert_eq!(encode(&RendezvousRequest::Recipients(vec![image])).unwrap(), [2, 1, 9]);
        assert_eq!(
            encode(&Signal { id: 5, kind: SignalKind::CallBack("a".into()) }).unwrap(),
            b"\x05\0\x01a"
        );
        let state = CopyState::Obstructed(Obstacle::Quota);
        assert_eq!(encode(&Recipient { user, is_viewer: true, state }).unwrap(), b"\x01b\x01\x05\x03");
    }
}

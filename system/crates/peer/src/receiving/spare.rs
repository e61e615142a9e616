//! Keeps connections to other peers for a moment, so that the photos of an album need no handshake each.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use veil_crypto::identity::PublicKey;

use crate::transfer::Connection;

/// How long a connection is used again. After that, the way to the peer may be another one. Between two images, it is idle
/// while the first is synced and the cluster is asked about the second.
const FRESH: Duration = Duration::from_secs(10);
/// How many are kept.
const MAX_SPARE: usize = 8;

/// The keys at both ends of a connection, and the announced addresses of the other one.
pub type Ends = (PublicKey, PublicKey, String);

/// Connections that are ready for another request.
#[derive(Default)]
pub struct Spare(Mutex<Vec<Kept>>);

struct Kept {
    ends: Ends,
    since: Instant,
    connection: Connection,
    /// The address at which the peer has answered.
    reached: String,
}

impl Spare {
    pub fn keep(&self, ends: Ends, connection: Connection, reached: String) {
        let mut all = self.0.lock();
        if all.len() == MAX_SPARE {
            all.remove(0);
        }
        all.push(Kept { ends, since: Instant::now(), connection, reached });
    }

    /// Whether a transfer has just ended, and left its connection.
    pub fn has_fresh(&self) -> bool {
        self.0.lock().iter().any(|kept| kept.since.elapsed() < FRESH)
    }

    /// A connection that the other side has not closed, and the address at which that was reached.
    pub fn take(&self, ends: &Ends) -> Option<(Connection, String)> {
        let mut all = self.0.lock();
        all.retain_mut(|kept| kept.since.elapsed() < FRESH && kept.connection.is_idle());
        let at = all.iter().position(|kept| kept.ends == *ends)?;
        let Kept { connection, reached, .. } = all.remove(at);
        Some((connection, reached))
    }
}

#[cfg(test)]
mod tests {
    use veil_wire::frame::{Link, handshake};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_fresh_and_open_connection_to_the_same_peer_is_used_again() {
        let ends = |key| (PublicKey::from_bytes([0; 32]), PublicKey::from_bytes([key; 32]), String::new());
        for (key, is_closed, pause, is_used) in
            [(1, false, 0, true), (2, false, 0, false), (1, true, 0, false), (1, false, 1, false)]
        {
            let ((near, far), spare) = (tokio::io::duplex(1_024), Spare::default());
            let (near, far) =
                tokio::join!(Connection::open(Box::new(near), FRESH), handshake(Box::new(far), Link::Peer));
            spare.keep(ends(1), near.unwrap(), String::new());
            let _far = far.ok().filter(|_| !is_closed);
            tokio::time::sleep(FRESH * pause).await;
            assert_eq!(spare.has_fresh(), pause == 0);
            assert_eq!(spare.take(&ends(key)).is_some(), is_used);
        }
    }
}

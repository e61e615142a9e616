//! What a connection has sent and received, as far as it tells a dead link from a slow one. Pure.

use tokio::time::Instant;

/// A larger frame may take a noticeable time on a slow link, bytes.
const LARGE: usize = 4 << 10;
/// How much the buffers on a slow link are taken to hold, bytes.
const BUFFERED: usize = 256 << 10;

/// The recent traffic of a connection.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Activity {
    /// When something last arrived.
    pub(crate) heard: Option<Instant>,
    /// Since when an answer is due and nothing has arrived. A request counts even if its caller has given up.
    pub(crate) silent_since: Option<Instant>,
    /// Until when a large frame counts as making progress.
    pub(crate) transfers_until: Option<Instant>,
    /// How much of large frames may be in buffers on the way, bytes.
    pub(crate) backlog: usize,
    /// The number of the latest large request.
    last_large: u64,
}

impl Activity {
    /// A request is being sent.
    pub(crate) fn ask(&mut self, id: u64, bytes: usize, now: Instant) {
        self.silent_since.get_or_insert(now);
        if bytes > LARGE {
            (self.backlog, self.last_large) = (BUFFERED.min(self.backlog + bytes), id);
        }
    }

    /// So many bytes of an incomplete answer have arrived.
    pub(crate) fn receive(&mut self, bytes: usize, now: Instant) {
        (self.heard, self.silent_since) = (Some(now), Some(now));
        if bytes > LARGE {
            (self.backlog, self.transfers_until) = (BUFFERED, self.transfers_until.max(Some(now)));
        }
    }

    /// A request is answered, so all earlier ones have arrived.
    pub(crate) fn answer(&mut self, id: u64, others_wait: bool, now: Instant) {
        (self.heard, self.silent_since) = (Some(now), others_wait.then_some(now));
        if id >= self.last_large {
            self.backlog = 0;
        }
    }
}

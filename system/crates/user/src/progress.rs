//! Messages for the user while an operation is running.

use std::{fmt, sync::Arc};

use veil_crypto::identity::Fingerprint;
use veil_env::moment;

/// The function that is called for each [`Progress`].
#[derive(Clone)]
pub struct OnProgress(Arc<dyn Fn(Progress) + Send + Sync>);

impl OnProgress {
    /// Calls this function.
    pub fn new(call: impl Fn(Progress) + Send + Sync + 'static) -> Self {
        Self(Arc::new(call))
    }

    pub(crate) fn call(&self, progress: Progress) {
        (self.0)(progress);
    }
}

impl fmt::Debug for OnProgress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OnProgress")
    }
}

/// An event during an operation. It is displayed as a sentence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Progress {
    /// An earlier request without a certain answer is repeated.
    AskedAgain {
        /// The kind of the request, such as `view`.
        kind: &'static str,
        /// When it was first made, milliseconds since the Unix epoch.
        at_ms: u64,
    },
    /// The outcome of an earlier request can no longer be determined.
    Forgotten {
        /// The kind of the request, such as `view`.
        kind: &'static str,
        /// When it was made, milliseconds since the Unix epoch.
        at_ms: u64,
    },
    /// The cluster wants nodes to seal pictures, so one of them gets the picture.
    SealedByNode,
    /// A node was met for the first time.
    NewNode {
        /// Its address.
        address: String,
        /// The fingerprint of its cluster.
        authority: Fingerprint,
        /// The file that remembers it.
        file: String,
    },
    /// A node could not prove its identity. The client continues with others.
    Untrusted {
        /// Why it is not trusted, in words.
        reason: String,
    },
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AskedAgain { kind, at_ms } => {
                let at = moment(*at_ms);
                write!(f, "this repeats the {kind} requested at {at}, and requests no other one")
            }
            Self::Forgotten { kind, at_ms } => write!(
                f,
                "the outcome of the {kind} requested at {} can no longer be determined: it may have taken effect",
                moment(*at_ms)
            ),
            Self::SealedByNode => f.write_str(
                "this cluster does not accept images that were sealed on a user's device: a node gets the photo and seals it",
            ),
            Self::NewNode { address, authority, file } => {
                write!(f, "{address} is new; the fingerprint of its cluster, {authority}, is now in {file}")
            }
            Self::Untrusted { reason } => f.write_str(reason),
        }
    }
}

//! What a user's device stores, and what users do with a cluster.
//!
//! A [`Device`] registers users and logs them in. A user who is [`LoggedIn`] can seal, view and restore
//! images. All functions return data and typed errors, and report messages for the user through
//! [`OnProgress`]. The command line only calls them and prints.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod answer_rules;
mod away;
mod backup;
mod clusters;
mod device_sealer;
mod error;
mod folder;
mod group;
mod home;
mod inbox;
mod invitation;
mod join;
mod known_nodes;
mod lists;
mod logged_in;
mod noted_seal;
mod own_images;
mod pending;
mod progress;
mod queue;
mod refused;
mod register;
mod requests;
mod seal;
#[doc(hidden)]
pub mod sealed_copy;
mod toml_text;
mod view;

pub use self::{
    answer_rules::AnswerRules,
    backup::{DumpError, Dumped, LoadError, Loaded, dump_directory, load_directory},
    clusters::{ClustersError, JoinedCluster, JoinedClusters},
    error::UserError,
    folder::{Restoration, Restored, RestoredFile, pictures, sealed_images},
    home::{Home, StoredSession, UserKey},
    inbox::Inbox,
    invitation::{BadInvitation, Invitation},
    join::Joined,
    known_nodes::KnownFile,
    logged_in::{Device, LoggedIn, SESSION_LIFETIME},
    noted_seal::{NotSealed, NotedSeal},
    pending::Answered,
    progress::{OnProgress, Progress},
    queue::{Queue, QueuedChange, Settled, SettledAs, Submitted, Waiting},
    register::Rekeyed,
    seal::{SealRequest, Sealer},
    sealed_copy::{BlankCopy, CopyError, MAX_FILE_BYTES, Reading, SealedCopy},
    view::{KeySource, Sight, Viewed},
};

//! What a user's device stores, and what users do with a cluster.
//!
//! A [`Device`] registers users and logs them in. A user who is [`LoggedIn`] can seal, view and restore
//! images. All functions return data and typed errors, and report messages for the user through
//! [`OnProgress`]. The command line only calls them and prints.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod account;
mod album;
mod backup;
mod catch_up;
pub mod copies;
mod deleted;
mod device;
mod error;
mod folder;
mod formats;
mod group;
mod inbox;
mod invitation;
pub mod journal;
mod keepers;
mod lists;
mod logged_in;
mod preview;
mod progress;
mod queue;
mod renewals;
mod requests;
mod rollback;
mod seal;
pub mod sealed_copy;
mod undelete;
mod view;

pub use self::account::{
    close::{remove_busy_folder, removed},
    key_changes::Repeated,
    lock_out::{DeviceList, LockOutPlan, short_id},
    relogin::Relogin,
};
pub use self::{
    account::{
        join::Joined,
        pairing::{PAIRING_LIFETIME, PairingCode, PairingError},
        register::Rekeyed,
    },
    album::{
        Album, AlbumName, Approval, InvalidAlbumName, NoticeGroup, Sharing, ViewerSummary, group_notices,
        overview, requested_album, split_note, split_title,
    },
    backup::{DumpError, Dumped, LoadError, Loaded, dump_directory, load_directory},
    deleted::RETENTION_MS,
    device::{
        answer_rules::AnswerRules,
        clusters::{ClustersError, JoinedCluster, JoinedClusters},
        home::{Home, StoredSession, UserKey},
        known_nodes::KnownFile,
        pending::Answered,
    },
    error::UserError,
    folder::{Restoration, Restored, RestoredFile, pictures},
    formats::{CLUSTERS_FORMAT, HOME_FORMAT, INVITATION_FORMAT, QUEUE_FORMAT, RULES_FORMAT},
    group::UserOrGroup,
    inbox::Inbox,
    invitation::{BadInvitation, Invitation},
    logged_in::{Device, LoggedIn, SESSION_LIFETIME},
    preview::{PreviewError, SAMPLE_AVIF, Screen, Showable, preview},
    progress::{OnProgress, Progress},
    queue::{Queue, QueuedChange, Settled, SettledAs, Submitted, Waiting},
    seal::{
        SealRequest, Sealer,
        noted_seal::{NotSealed, NotedSeal},
        photo::{KeptNames, Photo, PhotoError, Removal, is_ignored_name, tells_time},
    },
    sealed_copy::{BlankCopy, CopyError, MAX_FILE_BYTES, Reading, SealedCopy},
    view::{KeySource, Sight, Viewed},
};
pub use self::{
    album::access::{Access, Focus, Remaining},
    queue::revocation::{QueuedRevocation, Revocation},
    seal::history::PhotoHistory,
    undelete::KeptCopy,
};

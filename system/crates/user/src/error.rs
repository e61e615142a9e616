//! Errors of the operations in this module.

use std::{io, path::PathBuf, time::Duration};

use veil_client::ClientError;
use veil_crypto::{
    identity::InvalidKey,
    seal::{OriginalError, SealError},
};
use veil_env::FileError;
use veil_types::{InvalidName, UserName, count_of, shown};

use crate::CopyError;

/// Why an operation failed.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub enum UserError {
    /// A file cannot be read or written.
    #[error("{0}")]
    File(#[source] FileError),
    /// The cluster refused the request or did not answer.
    #[error("{0}")]
    Client(#[source] ClientError),
    /// A sealed image is damaged, or not the expected one.
    #[error("{0}")]
    Seal(#[source] SealError),
    /// The user's copy of a sealed image cannot be read or changed.
    #[error("{0}")]
    Copy(#[source] CopyError),
    /// One of several sealed images cannot be read.
    #[error("{}", shown(path))]
    NotRead {
        path: PathBuf,
        #[source]
        reason: CopyError,
    },
    /// A key file does not contain a key.
    #[error("{}", shown(path))]
    NoKeyIn {
        path: PathBuf,
        /// The problem with its content.
        #[source]
        reason: InvalidKey,
    },
    /// A session file does not contain a session.
    #[error("{}: no session; log in again", shown(path))]
    NoSessionIn { path: PathBuf },
    /// The file that names the last user does not contain a name.
    #[error("{}", shown(path))]
    NoNameIn {
        path: PathBuf,
        /// The problem with its content.
        #[source]
        reason: InvalidName,
    },
    /// A path cannot be remembered in a text file.
    #[error("{}: the name of the folder is not text in UTF-8", shown(path))]
    PathNotText { path: PathBuf },
    /// The user's key is not on this device.
    #[error("the key of {user} is not on this device: {}", shown(path))]
    KeyElsewhere {
        /// The name of the user.
        user: UserName,
        /// The file in which the key was expected.
        path: PathBuf,
    },
    /// Another program is registering this user.
    #[error("{user} is being registered by another program")]
    Registering {
        /// The name of the user.
        user: UserName,
    },
    /// Nobody has logged in on this device.
    #[error("nobody is logged in on this device: `veil login NAME`")]
    NobodyLoggedIn,
    /// This user has not logged in on this device.
    #[error("{user} is not logged in on this device: `veil login {user}`")]
    NotLoggedIn {
        /// The name of the user.
        user: UserName,
    },
    /// Another program has been working on the same request for too long.
    #[error(
        "another program of {user} has been busy with the same {kind} for {waited:?}: nothing was requested"
    )]
    Busy {
        /// The user who made the request.
        user: UserName,
        /// The kind of the request, such as `view`.
        kind: &'static str,
        /// How long this program waited.
        waited: Duration,
    },
    /// Another program is sending the queued changes.
    #[error("another program has been sending the queued changes for {waited:?}")]
    Delivering {
        /// How long this program waited.
        waited: Duration,
    },
    /// A queued deletion would have been final for so many images, and nobody could be asked.
    #[error(
        "{} could not be undeleted, and got taken back from everybody instead. To delete for good, repeat the command \
         with --force",
        count_of(*count, "photo")
    )]
    OnlyTakenBack { count: u32 },
    /// Too many changes wait for the cluster.
    #[error("{limit} changes are already queued: `veil queue` lists them")]
    QueueFull {
        /// How many can wait.
        limit: usize,
    },
    /// The file with the queued changes is damaged.
    #[error("{}: not a list of queued changes; delete the file to drop them", shown(path))]
    QueueUnreadable { path: PathBuf },
    /// The rules for answers are malformed.
    #[error("{}: {reason}", shown(path))]
    BadRules { path: PathBuf, reason: String },
    /// The request could not be written to a file first, so it was not sent.
    #[error("cannot save the pending request in {}", shown(folder))]
    NotNoted {
        /// The folder for these files.
        folder: PathBuf,
        #[source]
        reason: io::Error,
    },
    /// The name is taken. It may belong to this user, because there was a key for it.
    #[error("{error}; the key in {} was there before, and is kept", shown(path))]
    TakenWithKey {
        /// The cluster's answer.
        #[source]
        error: ClientError,
        path: PathBuf,
    },
    /// It is unknown whether the user was registered. A retry uses the same key.
    #[error("{error}; the key in {} is kept for another try", shown(path))]
    NotRegistered {
        /// The error of the request.
        #[source]
        error: ClientError,
        path: PathBuf,
    },
    /// The user was registered, but a later step failed.
    #[error("{user} is registered, but not logged in: {error}")]
    RegisteredOnly {
        /// The name of the user.
        user: UserName,
        /// The error of the later step.
        #[source]
        error: Box<Self>,
    },
    /// It is unknown whether the cluster has accepted the new key. A retry uses the same one.
    #[error("{error}; the new key is kept in {}", shown(path))]
    NotRekeyed {
        /// The error of the request.
        #[source]
        error: ClientError,
        /// The file with the new key.
        path: PathBuf,
    },
}

impl UserError {
    /// Whether a seal has failed because of its photo, so that other photos may still be sealed.
    pub fn is_about_photo(&self) -> bool {
        matches!(
            self,
            Self::Client(ClientError::BadOriginal(_) | ClientError::TooLarge { .. }) | Self::Seal(_)
        )
    }
}

/// The cause becomes the error's source, so that callers can print it separately.
macro_rules! from {
    ($($of:ident($error:ty)),+) => {
        $(impl From<$error> for UserError {
            fn from(error: $error) -> Self {
                Self::$of(error)
            }
        })+
    };
}
from!(File(FileError), Client(ClientError), Seal(SealError), Copy(CopyError));

impl From<OriginalError> for UserError {
    fn from(error: OriginalError) -> Self {
        Self::Seal(error.into())
    }
}

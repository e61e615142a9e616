//! Errors of peers.

use std::{io, path::PathBuf};

use veil_client::ClientError;
use veil_crypto::seal::{SealError, TicketError};
use veil_directory::Refusal;
use veil_env::FileError;
use veil_types::{ImageId, UserName};
use veil_user::UserError;

use crate::{
    library::KeepError,
    transfer::{FetchError, PartialError},
};

/// Why a peer cannot run.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub enum PeerError {
    /// The library cannot be kept.
    #[error("{0}")]
    Keep(#[source] KeepError),
    /// A file cannot be used, or the cluster refused a request.
    #[error("{0}")]
    User(#[source] UserError),
    /// The peer cannot listen, so others could not reach it.
    #[error("cannot listen on {address}")]
    Listen {
        address: String,
        #[source]
        reason: io::Error,
    },
    /// The user is no longer logged in on this device.
    #[error("{user} is not logged in any more: `veil login {user}`")]
    LoggedOut { user: UserName },
    /// The library would be watched for photos to put into it.
    #[error("{} is your library: watch another folder", veil_types::shown(folder))]
    WatchedLibrary { folder: PathBuf },
    /// The local network cannot be searched for other peers.
    #[error("cannot find peers on the local network: {reason}")]
    Lan {
        /// What the system reports.
        reason: String,
    },
    /// A part of the program has failed.
    #[error("the peer is broken: {reason}")]
    Broken {
        /// What has failed.
        reason: String,
    },
}

/// Why an image was not fetched.
#[derive(Debug, thiserror::Error)]
pub enum DownloadError {
    /// The cluster refused a request or did not answer, or the user's key is missing.
    #[error("{0}")]
    User(#[source] UserError),
    /// The cluster has sent an invalid ticket.
    #[error("{0}")]
    Ticket(#[source] TicketError),
    /// Nobody who may have the image is online.
    #[error("nobody who has image {image} is online: neither its owner nor another viewer")]
    NobodyOnline {
        /// The image that was to be fetched.
        image: ImageId,
    },
    /// All online peers with the image are banned.
    #[error("all peers that have image {image} and are online have misbehaved; they are asked again later")]
    AllBanned {
        /// The image that was to be fetched.
        image: ImageId,
    },
    /// The file cannot be written.
    #[error("{}: {reason}", veil_types::shown(path))]
    File {
        /// The name that it would get.
        path: PathBuf,
        /// What is wrong.
        #[source]
        reason: PartialError,
    },
    /// The online peers did not deliver it.
    #[error("{0}")]
    Transfer(#[source] FetchError),
}

impl DownloadError {
    /// Whether the cluster says that the user may not have the image, or that it is gone.
    pub fn is_refusal(&self) -> bool {
        match self {
            Self::User(UserError::Client(ClientError::Refused(refusal))) => *refusal != Refusal::NoSession,
            _ => false,
        }
    }

    /// Whether it makes no sense to try again: the user may not have the image, or it is gone.
    pub fn is_final(&self) -> bool {
        match self {
            Self::User(UserError::Client(ClientError::Refused(_))) | Self::Ticket(_) => true,
            Self::File { reason, .. } => matches!(reason, PartialError::Exists | PartialError::NotSealed(_)),
            Self::User(_) | Self::NobodyOnline { .. } | Self::AllBanned { .. } | Self::Transfer(_) => false,
        }
    }
}

/// The cause becomes the error's source, so that callers can print it separately.
macro_rules! from {
    ($($error:ident: $($of:ident($cause:ty)),+;)+) => {
        $($(impl From<$cause> for $error {
            fn from(cause: $cause) -> Self {
                Self::$of(cause.into())
            }
        })+)+
    };
}
from! {
    PeerError: Keep(KeepError), User(UserError), User(ClientError), User(FileError);
    DownloadError: User(UserError), User(ClientError), User(SealError), Ticket(TicketError), Transfer(FetchError);
}

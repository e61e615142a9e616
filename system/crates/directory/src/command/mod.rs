//! The table of all commands. It defines [`Action`], [`Change`] and everything else that depends on the kind of
//! command.

mod acknowledge;
mod ask;
mod block;
mod cluster_version;
mod credentials;
mod earlier_grants;
mod fingerprint;
mod group;
mod image;
mod invite;
mod keepers;
mod open_view;
mod operator;
mod record_image;
mod register;
mod session;
mod set_grant;

use serde::{Deserialize, Serialize};

pub(crate) use self::record_image::New;
pub use self::{
    acknowledge::Acknowledge,
    ask::{AnswerRequest, AskForViews},
    block::{Block, Unblock},
    cluster_version::RaiseClusterVersion,
    credentials::{NewKey, NewPassword, SetKey, SetPassword},
    earlier_grants::{SetGrantAlwaysRecorded, SetGrantEarlier, SetGroupGrantEarlier},
    group::{AnswerJoin, AskToJoin, CreateGroup, LeaveGroup, RemoveMember, SetGroupGrant, SetRole},
    image::{Describe, Withdraw},
    invite::{Invite, RevokeInvitation},
    keepers::{SetKeeperGroups, SetKeepers},
    open_view::{OpenView, Opened},
    operator::{ClockCorrection, MAX_REWRAPPED, Restore, Rewrap, SetClock, SetQuotas},
    record_image::{RecordEarlier, RecordImage, SealedByOwner, check_first_views},
    register::{InvitedRegistration, Register, RegisterInvited, Registration, SetRegistration},
    session::{EndSession, EndSessions, LogIn, Login, Renew},
    set_grant::SetGrant,
};
use veil_types::RequestId;

use crate::{Applied, Directory, Permission, Proof, UserRequest, extension::ExtensionCommand};

/// A command of the directory. The table below lists all of them.
pub(crate) trait Execute {
    /// The permission that it needs. Conditions on the state of an object (a name that is in use, a quota that is used
    /// up) are checked when the command is executed.
    fn permission(&self) -> Permission<'_>;

    /// Executes the command. The permission was checked before. `request` is the id of the request.
    fn execute(self, directory: &mut Directory, request: RequestId) -> Applied;
}

macro_rules! commands {
    ($($action:ident $(asked as $asked:ident)? $(drafted as $draft:ident)?,)*) => {
        /// A command as stored in the log.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        #[serde(remote = "Self")]
        pub enum Action {
            $(#[doc = concat!("See [`", stringify!($action), "`].")]
            $action($action),)*
            /// A command of [`extension`](crate::extension).
            #[serde(skip)]
            Extension(ExtensionCommand),
        }

        crate::encode_with_extension!(Action);

        /// The changes that clients can request.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        pub enum Change {
            $($(#[doc = concat!("See [`", stringify!($asked), "`].")]
            $asked($asked),)?
            $(#[doc = concat!("See [`", stringify!($draft), "`].")]
            $action($draft),)?)*
        }

        /// A change on its way to the log. A node may have to complete it: with a checked proof, a hash, or the time.
        #[derive(Debug, Clone, PartialEq)]
        pub enum Draft {
            /// Nothing is missing.
            Complete(Action),
            $($(#[doc = concat!("Becomes [`", stringify!($action), "`].")]
            $action($draft),)?)*
        }

        impl Action {
            /// The permission that it needs.
            pub fn permission(&self) -> Permission<'_> {
                match self {
                    $(Self::$action(command) => command.permission(),)*
                    Self::Extension(command) => command.permission(),
                }
            }

            pub(crate) fn execute(self, directory: &mut Directory, request: RequestId) -> Applied {
                match self {
                    $(Self::$action(command) => command.execute(directory, request),)*
                    Self::Extension(command) => command.execute(directory, request),
                }
            }
        }

        impl Change {
            /// The names of all changes.
            pub const NAMES: &[&str] = &[$($($asked::NAME,)? $($draft::NAME,)?)*];

            /// The [name](UserRequest::NAME) under which it is counted.
            pub fn name(&self) -> &'static str {
                match self {
                    $($(Self::$asked(_) => $asked::NAME,)?
                    $(Self::$action($draft { .. }) => $draft::NAME,)?)*
                }
            }

            /// What a node has to complete, or the action for the log.
            pub fn draft(self) -> Draft {
                match self {
                    $($(Self::$asked(asked) => Draft::Complete(asked.into()),)?
                    $(Self::$action(draft @ $draft { .. }) => Draft::$action(draft),)?)*
                }
            }
        }

        $(impl From<$action> for Action {
            fn from(command: $action) -> Self {
                Self::$action(command)
            }
        }

        $(impl From<$asked> for Change {
            fn from(asked: $asked) -> Self {
                Self::$asked(asked)
            }
        })?

        $(impl From<$draft> for Change {
            fn from(draft: $draft) -> Self {
                Self::$action(draft)
            }
        })?)*
    };
}

impl Change {
    /// Whether it contains a [`Proof`].
    pub fn needs_proof(&self) -> bool {
        matches!(self, Self::LogIn(_) | Self::SetPassword(_) | Self::SetKey(_))
    }

    /// Whether a node has to hash a password for it, which takes long.
    pub fn takes_hashing(&self) -> bool {
        match self {
            Self::Register(Registration { password, .. })
            | Self::RegisterInvited(InvitedRegistration {
                registration: Registration { password, .. },
                ..
            }) => password.is_some(),
            Self::SetPassword(_) => true,
            Self::LogIn(Login { proof, .. }) | Self::SetKey(NewKey { proof, .. }) => {
                matches!(proof, Proof::Password(_))
            }
            _ => false,
        }
    }
}

// The order defines the format of the log and of clients' requests. New commands go to `extension`. Ordinary commands are
// stored as users request them. Those without a second column are given by nodes, or were written by earlier versions.
commands! {
    Register             drafted as Registration,
    RecordEarlier,
    OpenView             asked as OpenView,
    SetGrantEarlier      asked as SetGrant,
    LogIn                drafted as Login,
    Renew                asked as Renew,
    EndSession           asked as EndSession,
    EndSessions          asked as EndSessions,
    SetPassword          drafted as NewPassword,
    SetKey               drafted as NewKey,
    Rewrap,
    CreateGroup          asked as CreateGroup,
    AskToJoin            asked as AskToJoin,
    AnswerJoin           asked as AnswerJoin,
    LeaveGroup           asked as LeaveGroup,
    RemoveMember         asked as RemoveMember,
    SetRole              asked as SetRole,
    SetGroupGrantEarlier asked as SetGroupGrant,
    Describe             asked as Describe,
    Withdraw             asked as Withdraw,
    AskForViews          asked as AskForViews,
    AnswerRequest        asked as AnswerRequest,
    Acknowledge          asked as Acknowledge,
    Restore              asked as Restore,
    SetQuotas            asked as SetQuotas,
    Block                asked as Block,
    Unblock              asked as Unblock,
    SetClock             drafted as ClockCorrection,
    RecordImage          drafted as SealedByOwner,
    SetGrantAlwaysRecorded,
    SetGroupGrant,
    SetRegistration      asked as SetRegistration,
    Invite               asked as Invite,
    RevokeInvitation     asked as RevokeInvitation,
    RegisterInvited      drafted as InvitedRegistration,
    SetKeepers           asked as SetKeepers,
    SetKeeperGroups      asked as SetKeeperGroups,
    SetGrant,
    RaiseClusterVersion,
}

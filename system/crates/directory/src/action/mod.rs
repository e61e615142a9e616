//! The table of all commands. It defines [`Action`], [`Change`] and everything else that depends on the kind of
//! command.

mod fingerprint;

use serde::{Deserialize, Serialize};
use veil_types::RequestId;

use crate::{
    Applied, Directory, NewerCluster, Permission, Proof, UserRequest, command::*, extension::ExtensionCommand,
};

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

impl Action {
    /// Checks that this program can go on after this command of the log.
    ///
    /// # Errors
    /// If it raises the cluster version too far. Later commands may be unknown, or mean something else.
    pub fn check_supported(&self) -> Result<(), NewerCluster> {
        match self {
            Self::RaiseClusterVersion(raise) => NewerCluster::check(raise.to),
            _ => Ok(()),
        }
    }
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

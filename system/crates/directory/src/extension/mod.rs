//! The tables of the commands and questions that share variant 250 of the encoding. Each has a cluster version, and new
//! ones are added here.

pub mod access;
pub mod album;
pub mod batch;
pub mod device;
pub mod dump;
pub mod encoding;
pub mod hold;
pub mod lock_out;
pub mod old_keys;
pub mod receipt;
pub mod recovery;
pub mod rollback;
pub mod second_copies;

use serde::{Deserialize, Serialize};
use veil_types::RequestId;

use crate::{
    Applied, Directory, Permission, UserRequest,
    command::Execute as _,
    question::{Context, Question as _, QuestionError},
};

/// A question of [`ExtensionQuery`].
pub trait ExtensionQuestion: UserRequest + Into<ExtensionQuery> {
    /// The content of a reply, if that belongs to this question.
    fn reply(reply: ExtensionReply) -> Option<Self::Reply>;
}

/// What the tables of commands and questions have in common.
macro_rules! table {
    ($table:ident: $($module:ident::$row:ident since $version:literal,)*) => {
        /// One of the requests in the table.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        pub enum $table {
            $(#[doc = concat!("See [`", stringify!($module), "::", stringify!($row), "`].")]
            $row(Box<$module::$row>),)*
        }

        impl $table {
            /// The names of all of them.
            pub const NAMES: &[&str] = &[$($module::$row::NAME,)*];

            /// The [name](UserRequest::NAME) under which it is counted.
            pub fn name(&self) -> &'static str {
                match self { $(Self::$row(_) => $module::$row::NAME,)* }
            }

            /// The cluster version that has introduced it.
            pub fn cluster_version(&self) -> u16 {
                match self { $(Self::$row(row) => row.content_version().max($version),)* }
            }

            /// The permission that it needs.
            pub fn permission(&self) -> Permission<'_> {
                match self { $(Self::$row(row) => row.permission(),)* }
            }
        }

        $(impl From<$module::$row> for $table {
            fn from(row: $module::$row) -> Self {
                Self::$row(Box::new(row))
            }
        })*
    };
}

macro_rules! commands {
    ($($module:ident::$row:ident since $version:literal,)*) => {
        table!(ExtensionCommand: $($module::$row since $version,)*);

        impl ExtensionCommand {
            pub(crate) fn execute(self, directory: &mut Directory, request: RequestId) -> Applied {
                match self { $(Self::$row(command) => command.execute(directory, request),)* }
            }
        }
    };
}

macro_rules! questions {
    ($($module:ident::$row:ident since $version:literal,)*) => {
        table!(ExtensionQuery: $($module::$row since $version,)*);

        /// The reply to an [`ExtensionQuery`].
        #[derive(Debug, Serialize, Deserialize)]
        pub enum ExtensionReply {
            $(#[doc = concat!("Reply to [`", stringify!($module), "::", stringify!($row), "`].")]
            $row(Box<<$module::$row as UserRequest>::Reply>),)*
        }

        impl ExtensionQuery {
            /// Answers the question. Check the permission [first](Directory::authorise).
            pub fn answer(self, directory: &Directory, context: &Context) -> Result<ExtensionReply, QuestionError> {
                Ok(match self {
                    $(Self::$row(question) => ExtensionReply::$row(Box::new(question.answer(directory, context)?)),)*
                })
            }
        }

        $(impl ExtensionQuestion for $module::$row {
            fn reply(reply: ExtensionReply) -> Option<Self::Reply> {
                if let ExtensionReply::$row(reply) = reply { Some(*reply) } else { None }
            }
        })*
    };
}

// In both tables, the order defines the format, so a new row comes last. Each row has its cluster version.
commands! {
    dump::RestoreExtensions since 3,
    receipt::Reregister since 3,
    device::Enrol since 3,
    lock_out::LockOut since 3,
    lock_out::SetRecoveryKey since 3,
    album::SetGrants since 3,
    album::MovePhotos since 3,
    album::RenameAlbum since 3,
    batch::AcknowledgeBatch since 3,
    recovery::Undelete since 4,
    rollback::RecordRollback since 4,
    rollback::RevokeViews since 4,
    second_copies::StopKeeping since 5,
    second_copies::RecordBackup since 5,
    hold::HoldViews since 6,
    hold::ReleaseViews since 6,
    hold::RepeatGrants since 6,
    old_keys::RetireKey since 6,
    album::EndGrants since 6,
}

questions! {
    dump::DumpExtensions since 3,
    dump::Restores since 3,
    receipt::Receipts since 3,
    device::Devices since 3,
    device::CurrentKey since 3,
    album::FindAlbum since 3,
    access::GrantStates since 3,
    access::GroupViewers since 3,
    access::SealedFrom since 3,
    access::Duplicates since 3,
    recovery::RecoveryRecords since 4,
    rollback::NextCheckpoint since 4,
    second_copies::KeptOwners since 5,
    second_copies::InBackup since 5,
    hold::AwaitedDevices since 6,
    old_keys::KeyUse since 6,
    access::Closures since 6,
}

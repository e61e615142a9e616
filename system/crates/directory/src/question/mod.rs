//! The table of all questions to the directory. Questions change nothing.

mod audit;
mod group;
mod image;
mod inbox;
mod keeper;
mod registration;
mod user;

use serde::{Deserialize, Serialize};

pub use self::{
    audit::{Dump, Hash, ImageSummary, Images, Limits, Users},
    group::{GroupImages, GroupMembers, Groups, JoinRequests, MyGroups},
    image::{Block, Details, List, Owned, SignedTicket, Ticket, Views},
    inbox::{Inbox, Requests},
    keeper::{KeeperGroups, Keepers, Kept, KeptMembers},
    registration::{Invitations, Registration},
    user::{Blocked, BlockedUsers, Sessions, Usage},
};
use veil_crypto::{
    identity::{ClusterKeys, WrapError},
    seal::SealError,
};
use veil_types::codec::CodecError;

use crate::{Directory, Permission, Refusal, UserRequest};

/// A question to the directory.
pub(crate) trait Question: UserRequest {
    /// The permission that it needs.
    fn permission(&self) -> Permission<'_>;

    /// Answers the question. The permission was checked before.
    fn answer(self, directory: &Directory, context: &Context) -> Result<Self::Reply, QuestionError>;
}

/// What an answer depends on apart from the directory.
#[derive(Clone)]
pub struct Context {
    /// The last log index that was applied to the directory.
    pub applied: u64,
    /// The current time, in milliseconds since the Unix epoch.
    pub now_ms: u64,
    /// The keys of the cluster.
    pub keys: ClusterKeys,
}

/// Why a question could not be answered.
#[derive(Debug, thiserror::Error)]
pub enum QuestionError {
    /// The object of the question does not exist, or similar.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// A part of the directory could not be encoded.
    #[error(transparent)]
    Codec(#[from] CodecError),
    /// The content key could not be unwrapped.
    #[error(transparent)]
    Key(#[from] WrapError),
    /// The permission block could not be created.
    #[error(transparent)]
    Seal(#[from] SealError),
}

macro_rules! questions {
    ($($question:ident,)*) => {
        /// A question to the directory.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        pub enum Query {
            $(#[doc = concat!("See [`", stringify!($question), "`].")]
            $question($question),)*
        }

        impl Query {
            /// The names of all questions.
            pub const NAMES: &[&str] = &[$($question::NAME,)*];

            /// The [name](UserRequest::NAME) under which it is counted.
            pub fn name(&self) -> &'static str {
                match self { $(Self::$question(_) => $question::NAME,)* }
            }

            /// The permission that it needs.
            pub fn permission(&self) -> Permission<'_> {
                match self { $(Self::$question(question) => question.permission(),)* }
            }

            /// Answers the question, as a type that can hold the answer to any question. Check the permission
            /// [first](Directory::authorise).
            pub fn answer<R>(self, directory: &Directory, context: &Context) -> Result<R, QuestionError>
            where
                $(R: From<<$question as UserRequest>::Reply>,)*
            {
                match self { $(Self::$question(question) => Ok(R::from(question.answer(directory, context)?)),)* }
            }
        }

        $(impl From<$question> for Query {
            fn from(question: $question) -> Self {
                Self::$question(question)
            }
        })*
    };
}

// The order defines the format of clients' requests. New questions go to `extension`.
questions! {
    List,
    Users,
    Images,
    Hash,
    Block,
    Sessions,
    Owned,
    Details,
    Views,
    Requests,
    Inbox,
    Groups,
    MyGroups,
    GroupMembers,
    JoinRequests,
    GroupImages,
    Dump,
    Limits,
    Usage,
    Blocked,
    Ticket,
    Registration,
    Invitations,
    Keepers,
    Kept,
    KeeperGroups,
    KeptMembers,
}

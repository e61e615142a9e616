//! The operations of simulated users.

use loadgen_scenario::OperationKind;
use serde::{Deserialize, Serialize};
use veil_types::ImageId;

/// The table of calls. It is passed to the macro `$to`. Each row has
///
/// - the call,
/// - the kind of operation in scenarios and reports, or the field that has it,
/// - its fields, the first of which is the user who requests it.
///
/// The order of rows and fields is the format of `history.bin`, so new rows must be added at the end.
#[macro_export]
macro_rules! calls {
    ($to:ident) => {
        $to! {
            /// Register a new user.
            Register as Register { user: String }
            /// Seal a photo. `grants` has the viewers, with the number of views that each one gets, and `digest` is the
            /// BLAKE3 hash of the original.
            Seal as Seal { owner: String, grants: Vec<(String, u32)>, digest: [u8; 32] }
            /// List the images that the user may view.
            Discover as Discover { user: String }
            /// Open an image.
            View as View { viewer: String, image: ImageId }
            /// Set the number of views that a viewer has left.
            Grant as Grant { owner: String, image: ImageId, viewer: String, views: u32 }
            /// List the images that the user may view; the answer may be slightly out of date.
            DiscoverStale as DiscoverStale { user: String }
            /// Ask the owner of an image for views.
            AskForViews as Request { user: String, image: ImageId, views: u32 }
            /// Answer the request of `user` for views. They have `views` left from now on; `None` refuses, and leaves the
            /// number unchanged.
            AnswerRequest as Approve { owner: String, image: ImageId, user: String, views: Option<u32> }
            /// Create a group. The user becomes its first member and admin.
            CreateGroup as Group { user: String, group: String }
            /// Ask to join a group.
            AskToJoin as Group { user: String, group: String }
            /// Answer the request of `user` to join a group. `accept` makes them a member.
            AnswerJoin as Group { admin: String, group: String, user: String, accept: bool }
            /// Leave a group, or withdraw the request to join it.
            LeaveGroup as Group { user: String, group: String }
            /// Remove a member from a group.
            RemoveMember as Group { admin: String, group: String, member: String }
            /// List the members of a group, as one of them.
            ListMembers as Group { user: String, group: String }
            /// Set the number of views that the members of a group have left together.
            GrantToGroup as Group { owner: String, image: ImageId, group: String, views: u32 }
            /// Open an image of which the user only has views through a group.
            ViewInGroup as Group { viewer: String, image: ImageId, group: String }
            /// Read the inbox.
            ReadInbox as Inbox { user: String }
            /// Acknowledge notices in the inbox. `upto` is the number of the last one that was read.
            Acknowledge as Inbox { user: String, upto: u64 }
            /// Log in with one of the user's keys. `session` is a number that the user uses only once, and `key` that of the
            /// key; 0 is the one with which the user has registered.
            LogIn as Session { user: String, session: u32, key: u32 }
            /// End a session of the user from within another one.
            EndSession as Session { user: String, session: u32 }
            /// Send a request in a session, to see whether the session is valid.
            UseSession as Session { user: String, session: u32 }
            /// Change the user's key. `key` is the current one, which proves the user's identity, and `new` one that the user
            /// has never had before. This ends all sessions that were started with `LogIn`.
            ChangeKey as Session { user: String, key: u32, new: u32 }
            /// Fetch the sealed file of an image from another user's peer.
            Fetch as Fetch { viewer: String, image: ImageId }
            /// The last step of a story: the owner of an image looks up what its only viewer has done.
            EndStory as Story { owner: String, image: ImageId, viewer: String }
            /// Ask the peer of an image's owner for the thumbnail.
            Thumbnail as Thumbnail { viewer: String, image: ImageId }
            /// Revoke a grant: the same as `Grant` with no views.
            Revoke as Revoke { owner: String, image: ImageId, viewer: String }
            /// An operation of a standard workload, at a node of a custom system. `value` is its argument in JSON.
            Standard as kind { node: String, kind: OperationKind, key: Option<u32>, value: String }
        }
    };
}

/// Makes [`Call`], with a variant for each row.
macro_rules! recorded {
    ($(
        $(#[$about:meta])*
        $call:ident as $kind:ident { $user:ident: String $(, $part:ident: $type:ty)* }
    )*) => {
        /// An operation as requested.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        #[expect(missing_docs, reason = "the fields speak for themselves")]
        pub enum Call {
            $($(#[$about])* $call { $user: String, $($part: $type),* },)*
        }

        impl Call {
            /// The kind of the operation.
            #[expect(unused_variables, reason = "only a row whose kind is a field uses one")]
            pub fn kind(&self) -> OperationKind {
                use OperationKind::*;
                match self {
                    $(Self::$call { $($part,)* .. } => $kind.to_owned(),)*
                }
            }

            /// The user who requests it.
            pub fn principal(&self) -> &str {
                match self {
                    $(Self::$call { $user, .. } => $user,)*
                }
            }
        }
    };
}
calls!(recorded);

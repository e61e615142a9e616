//! Veil: a fault-tolerant image-sharing network.
//!
//! A Rust program talks to a cluster through [`client`]; `system/examples` has complete programs. The other modules have the
//! types of the client's arguments and answers.

pub use veil_client as client;

/// Requests to the replicated directory, and its answers.
pub mod directory {
    pub use veil_directory::{
        Acknowledge, AnswerJoin, AnswerRequest, Ask, AskForViews, AskRecord, AskToJoin, Block, Change,
        CreateGroup, Describe, DumpCursor, EndSession, EndSessions, Grant, GrantRecord, GroupMemberRecord,
        GroupRecord, Hex, ImageDetails, ImageRecord, InboxPage, InboxRecord, Invite, JoinRecord, LeaveGroup,
        ListCursor, ListPage, Listing, Membership, Notice, NoticeRecord, OpenInvitation, Opened, Posted,
        Quota, QuotaStatus, Quotas, Record, Refusal, Registration, RegistrationMode, RegistrationPolicy,
        RemoveMember, Renew, Restore, RevokeInvitation, Role, SealedByOwner, Session, SetGrant,
        SetGroupGrant, SetKeeperGroups, SetKeepers, SetRegistration, SetRole, SettingsRecord, Unblock, Usage,
        UserRecord, View, ViewRecord, Withdraw, extension::hold::OldViews,
    };
}

/// Random numbers, and the network of a client.
pub mod env {
    pub use veil_env::{Entropy, UnixClock};

    /// How a client reaches nodes.
    pub mod network {
        pub use veil_env::network::{Network, Tcp};
    }
}

/// Keys, passwords and sessions.
pub mod identity {
    pub use veil_crypto::identity::{
        Challenge, FinderKey, InvitationId, InvitationToken, KeyNumber, KeyPair, Password, PublicKey,
        SessionId, SessionToken, WrappedKey,
    };
}

/// Sealed files: an encrypted original, and who may open it, in a cover picture.
pub mod seal {
    pub use veil_crypto::seal::{
        BodyHash, LocationError, OriginalError, SealError, SealedFile, SignedBlock, Ticket, without_location,
    };
}

/// Ids and names.
pub mod types {
    pub use veil_crypto::ContentKey;
    pub use veil_types::{
        GroupName, ImageId, InvalidId, InvalidName, Media, Member, NodeId, RequestId, UserName, VersionRange,
    };
}

/// What nodes say about themselves and their cluster.
pub mod wire {
    /// The answers that clients get.
    pub mod client {
        pub use veil_wire::client::{
            AddressOf, Change, ClockError, ElectionCost, Holder, ImageSummary, Leadership, MemberError,
            MemberRole, NewImage, NodeStatus, NodeTiming, NodeVersions, OnlinePeer, PresenceError,
            RewrapError, ServiceError, StageTimes, TransferError,
        };
    }
}

//! Veil: a fault-tolerant image-sharing network.
//!
//! This crate is the `veil` program, and a facade over the crates in `crates/`. Each module uses only those above it in
//! this list:
//!
//! - `types`, `codec` and `env`: basic types, their encoding, and access to clock, random numbers, network
//!   and disk
//! - `identity`, `seal`, `balance`, `election` and `directory`: pure modules, which do no I/O and take time and random
//!   numbers as arguments. Code that processes pixels is in a separate crate, `stego`
//! - `alarm`: problems that a node reports to its operator
//! - `wire`: connections between processes, and the messages on them
//! - `consensus`: replicates the directory
//! - `node`: a server
//! - `client`: talks to a cluster
//! - `user`: what a user's device stores, and what users do with a cluster
//! - `peer`: keeps a user's sealed files, and exchanges them with other peers
//! - `page`: the peer's page, for a browser on the same machine
//! - `cli`: the `veil` program

#![allow(deprecated, reason = "the names of earlier releases are defined and exported here")]

pub mod cli;
#[doc(hidden)]
mod deprecated;

pub use veil_client as client;
pub use veil_election as election;
pub use veil_env as env;
pub use veil_page as page;
// The platform can enable the feature in the crates below without this one.
#[cfg_attr(not(feature = "mutants"), doc(hidden))]
pub use veil_types::mutant;
pub use veil_user as user;
pub use veil_wire::alarm;

#[doc(hidden)]
pub use self::deprecated::stego;

/// Basic types that all other modules use: ids, names, nodes and keys. No I/O.
pub mod types {
    pub use veil_crypto::ContentKey;
    pub use veil_types::{
        ClusterName, GroupName, ImageId, InvalidId, InvalidName, Media, Member, NodeId, RequestId,
        StoredFormat, UnreadableVersion, UserName, VersionRange, in_json,
    };
}

// The modules below also have names of earlier releases. These, and internal names that a release exported, are hidden.

/// Decides which node does the next piece of work.
pub mod balance {
    pub use veil_election::balance::{
        AVOID_MAX, Candidate, ENDED_MAX, HealthSample, Policy, PolicyName, TaskAnswer, TaskCounts,
        TaskRecord, TaskRequest, TaskState, TaskTable, Workers,
    };

    #[doc(hidden)]
    pub use crate::deprecated::balance::HealthTable;
}

/// Encodes and decodes everything that is stored or sent.
pub mod codec {
    pub use veil_types::codec::{
        CodecError, MAX_VALUE, check_shortest, decode, decode_first, encode, encode_into, untrusted,
    };

    #[doc(hidden)]
    pub use crate::deprecated::codec::foreign;
}

/// The replicated log, through which every change of the directory goes.
pub mod consensus {
    #[cfg(feature = "sql")]
    pub use veil_consensus::sql;
    pub use veil_consensus::{
        Awaited, BarrierError, COMMAND_LIMIT, ChangeError, DiskId, Judgement, LOG_FORMAT, LocalDirectory,
        News, PROPOSAL_BYTES, PROPOSAL_LIMIT, Progress, ProposeError, ReplicatedLog, SNAPSHOT_FORMAT,
        SQL_FORMAT, StageHistogram, Stages, Time, TransferFailure, WriteStage, raft,
    };

    #[doc(hidden)]
    pub use crate::deprecated::consensus::{
        Consensus, Disk, Folder, Identity, PeerAnswer, PeerRequest, RaftMessage, SegmentFile, Segments,
        SlowDisk, SnapshotPiece, Stage, StartError, Timing, TypeConfig, log,
    };
}

/// The replicated directory.
pub mod directory {
    #[doc(hidden)]
    pub use veil_directory::legacy;
    pub use veil_directory::{
        About, Acknowledge, Action, Actor, AnswerJoin, AnswerRequest, Applied, Ask, AskForViews, AskRecord,
        AskToJoin, Backup, BackupError, Block, CLEARED_AT_ONCE, CLUSTER_VERSIONS, Change, ClockCorrection,
        Command, CreateGroup, DUMP_FORMAT, DUMP_VERSION, Describe, Directory, Draft, DumpCursor, Effect,
        EndSession, EndSessions, Export, FIRST_DUMP_VERSION, Grant, GrantRecord, Grants, Group,
        GroupMemberRecord, GroupRecord, Hex, Identity, Image, ImageDetails, ImageLine, ImageRecord, Import,
        ImportError, InboxPage, InboxRecord, Invite, InvitedRegistration, JoinRecord, JoinRequest,
        LeaveGroup, ListCursor, ListPage, Listing, LogIn, Login, MAX_ADMINS, MAX_ASKS, MAX_ASKS_OF_ONE,
        MAX_BLOCKED, MAX_DESCRIPTION_LEN, MAX_DEVICE_LEN, MAX_GRANTS, MAX_GROUP_GRANTS, MAX_GROUP_IMAGES,
        MAX_INVITATION_S, MAX_INVITATIONS, MAX_JOIN_REQUESTS, MAX_KEEPERS, MAX_MEMBERS, MAX_NOTE_LEN,
        MAX_NOTICES, MAX_NOTICES_OF_ONE, MAX_RECORDS, MAX_REWRAPPED, MAX_SESSION_MS, MAX_SESSIONS,
        MAX_TITLE_LEN, MAX_VIEWS, MAX_WEIGHT, MAX_WORK, MIN_INVITATION_S, Mailbox, Membership, NewKey,
        NewPassword, NewerCluster, Notice, NoticeRecord, OpenInvitation, OpenView, Opened, PAGE_LIMIT,
        Permission, Posted, Proof, Query, Quota, QuotaStatus, Quotas, REQUEST_WINDOW_MS, RaiseClusterVersion,
        Record, RecordEarlier, RecordImage, Refusal, Register, RegisterInvited, Registration,
        RegistrationMode, RegistrationPolicy, RemoveMember, Renew, Restore, RevokeInvitation, Rewrap, Role,
        SealedByOwner, Session, SetClock, SetGrant, SetGrantAlwaysRecorded, SetGrantEarlier, SetGroupGrant,
        SetGroupGrantEarlier, SetKeeperGroups, SetKeepers, SetKey, SetPassword, SetQuotas, SetRegistration,
        SetRole, SettingsRecord, Unblock, Usage, User, UserRecord, UserRequest, VIEWS_KEPT, View, ViewRecord,
        Withdraw, check_first_views, check_note, check_title, extension::hold::OldViews, in_time, question,
        title_of,
    };

    #[doc(hidden)]
    pub use crate::deprecated::directory::{
        Answer, Caller, DumpPlace, GroupName, ImageId, InvalidId, InvalidName, ListPlace, MAX_GROUPS,
        MemberRecord, Place, RequestId, UserName, Wish,
    };
}

/// Who somebody is, and how they prove it: keys, certificates, passwords and sessions.
pub mod identity {
    pub use veil_crypto::identity::{
        Authority, AuthorityError, AuthorityPem, BadChallenge, CHALLENGE_LIFETIME_MS, CertificateRole,
        Challenge, ClusterKeys, FIRST_KEY, FinderKey, Fingerprint, InvalidFingerprint, InvalidKey,
        InvalidPassword, InvitationId, InvitationToken, Issued, KeyNumber, KeyPair, KeyRing, NODE_NAME,
        OPERATOR_NAME, Password, PasswordHash, PublicKey, Purpose, SIGNATURE_LEN, SessionId, SessionToken,
        Validity, WrapError, WrappedKey,
    };

    #[doc(hidden)]
    pub use crate::deprecated::identity::Role;
}

/// A server of a cluster.
pub mod node {
    #[doc(hidden)]
    pub use veil_node::version_text;
    pub use veil_node::{
        CONFIG_FORMAT, ConfigError, CoordinatorConfig, Environment, ExperimentConfig, KeysRefused,
        LimitsConfig, Listen, Node, NodeConfig, NodeError, ProcessError, RaftConfig, Route, SealingConfig,
        SharedKeys, TlsFileError, TlsFiles, http, run, run_held,
    };

    #[doc(hidden)]
    pub use crate::deprecated::node::{Entropy, UnixClock, system_clock};
}

/// A user's peer.
pub mod peer {
    pub use veil_peer::{
        Accept, Audience, Batch, BatchError, Counts, DeleteError, Deliveries, Delivery, DownloadError,
        Downloaded, Downloads, Event, Extras, FindError, GalleryImage, INDEX_FORMAT, Item, KeepError, Kept,
        LEDGER_FORMAT, LIBRARY_FORMAT, Library, Locations, Loss, Named, NotStored, OnEvent, Outcome,
        PARTIAL_FORMAT, PeerError, Remnant, SendError, SendProgress, Settings, Stamp, Subject,
        ThumbnailError, ThumbnailFor, Thumbnails, WatchRule, about_file, delete_account, delete_images,
        deliver, deliveries, fetch_missing, fetch_thumbnails, file_of, find, gallery, grant_views,
        newest_to_view, offer, run, set_damaged_aside, store_sealed,
    };

    #[doc(hidden)]
    pub use crate::deprecated::peer::{CopyError, MAX_FILE_BYTES, SealedCopy};

    /// Sends sealed files from peer to peer, verified and resumable.
    pub mod transfer {
        pub use veil_peer::transfer::{
            BadManifest, BadThumbnail, Connection, Failure, FetchError, FetchProgress, Fetched, Fetching,
            HashCache, Holding, HoldingError, Holdings, KeysByName, LinkError, MAX_PERMIT, Manifest,
            OtherKey, PIECE_LEN, PartialError, Permit, PieceHashes, RateLimit, ServeError, Serving,
            SignedManifest, SignedThumbnail, Source, SourceError, TransferRefusal, Wanted, accept,
            accept_by_name, connect, connect_by_name, fetch, file_name, image_in, serve, unrelated_part,
        };

        #[doc(hidden)]
        pub use crate::deprecated::peer::transfer::foreign_part;
    }
}

/// Hides an encrypted original, and who may open it, in a cover picture.
pub mod seal {
    pub use veil_crypto::seal::{
        BodyHash, LocationError, Lock, MAX_HIDDEN_BYTES, MAX_ORIGINAL_BYTES, MAX_ORIGINAL_PIXELS,
        MAX_THUMBNAIL_BYTES, MAX_THUMBNAIL_SIDE, MaskedGrants, Nonce, Original, OriginalError,
        PermissionBlock, SALT_LEN, SEALED_IMAGE_FORMAT, Scratch, SealError, SealedFile, SignedBlock, Subject,
        Ticket, TicketError, check_hidden, check_replacement, has_location, hidden_len, hide, reveal,
        seal_image, thumbnail, without_location, without_metadata,
    };

    #[doc(hidden)]
    pub use crate::deprecated::seal::{ContentKey, Grants, Media};
}

/// Connections between processes, and the messages on them.
pub mod wire {
    pub use veil_wire::{alarm, connection, connections, limits, links, origin, round_trip, server, tls};

    #[doc(hidden)]
    pub use crate::deprecated::wire::{codec, loopback, transport};

    /// The requests of clients, and the answers to them.
    pub mod client {
        pub use veil_wire::client::{
            ADD_TIMEOUT_MAX_MS, AddressOf, Answer, Asked, CHECKED_MAX, Change, ClockError, Consistency,
            ElectionCost, Holder, ImageSummary, Leadership, MAX_ADDRESSES, MAX_OFFERS, MemberError,
            MemberRole, NEWS_TIMEOUT_MS, NewImage, NodeStatus, NodeTiming, NodeVersions, OnlinePeer,
            PresenceError, Proof, Reply, Request, RewrapError, ServiceError, StageTimes, Stale,
            TASK_TIMEOUT_MS, TransferError, Unexpected, WATCH_TIMEOUT_MS, with_seen,
        };

        #[doc(hidden)]
        pub use crate::deprecated::wire::client::{ADD_PATIENCE_MAX_MS, Member, NodeId, WATCH_PATIENCE_MS};
    }

    /// The hello that starts a connection, and the frames that follow it.
    pub mod frame {
        pub use veil_wire::frame::{
            CLIENT_ANSWER_LIMIT, CLIENT_REQUEST_LIMIT, CLUSTER_FRAME_LIMIT, Envelope, FrameStream, HEAD,
            Hello, Link, NEGOTIATED, PEER_ANSWER_LIMIT, PEER_REQUEST_LIMIT, PROTOCOL_VERSION, Unsupported,
            WireError, from_frame, handshake, head_of, to_frame,
        };

        #[doc(hidden)]
        pub use crate::deprecated::wire::frame::{CLIENT_FRAME_LIMIT, PEER_FRAME_LIMIT};
    }
}

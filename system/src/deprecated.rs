//! Names that earlier releases had, by module. `lib.rs` adds each of these modules to today's of the same name.
//!
//! An item that has only moved is re-exported, so that glob imports of both paths agree. So is a renamed enum, because
//! variants cannot be imported through a type alias. Methods are in the file `deprecated.rs` of the crate that has the
//! type.

pub mod balance {
    use std::{fmt, time::Duration};

    use veil_election::balance::{HealthSample, PolicyName, Workers};
    use veil_types::NodeId;

    #[deprecated = "use `Workers` with `PolicyName::Health`"]
    pub struct HealthTable(Workers);

    impl HealthTable {
        pub fn report(&mut self, node: NodeId, sample: HealthSample, now: Duration) {
            self.0.report(node, sample, now);
        }

        pub fn assign(&mut self, avoid: &[NodeId], now: Duration) -> Option<NodeId> {
            // This policy draws no random numbers.
            self.0.assign(avoid, now, &mut || 0)
        }
    }

    impl Default for HealthTable {
        fn default() -> Self {
            Self(Workers::new(PolicyName::Health))
        }
    }

    impl fmt::Debug for HealthTable {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.debug_struct("HealthTable").finish_non_exhaustive()
        }
    }
}

pub mod codec {
    #[deprecated = "use `untrusted`"]
    pub use veil_types::codec::untrusted as foreign;
}

pub mod consensus {
    #[deprecated = "use `WriteStage`"]
    pub use veil_consensus::WriteStage as Stage;
    #[deprecated = "internal"]
    pub use veil_consensus::raft::deprecated::{RaftMessage, SnapshotPiece, TypeConfig};
    #[deprecated = "use `raft::ClusterAnswer` and `raft::ClusterRequest`"]
    pub use veil_consensus::raft::{ClusterAnswer as PeerAnswer, ClusterRequest as PeerRequest};
    #[deprecated = "moved to `raft`"]
    pub use veil_consensus::raft::{Consensus, StartError, Timing};
    #[deprecated = "moved to `veil::env::disk`"]
    pub use veil_env::disk::{Disk, Folder, SegmentFile, Segments, SlowDisk};

    #[deprecated = "use `raft::NodeIdentity`"]
    pub type Identity = veil_consensus::raft::NodeIdentity;

    #[deprecated = "use `raft::Journal` and `raft::LogRecord`"]
    pub mod log {
        pub use veil_consensus::raft::{
            Journal, LogRecord as Record, SEGMENT,
            deprecated::{Closed, Damage, LogError, LogStore, State},
        };
    }
}

pub mod directory {
    use veil_directory::{Action, Permission, Query};

    #[deprecated = "use `Identity`"]
    pub use veil_directory::Identity as Caller;
    #[deprecated = "use `DumpCursor`"]
    pub use veil_directory::{DumpCursor as DumpPlace, DumpCursor as Place};
    #[deprecated = "moved to `veil::types`"]
    pub use veil_types::{GroupName, ImageId, InvalidId, InvalidName, RequestId, UserName};

    #[deprecated = "use `Applied`"]
    pub type Answer = veil_directory::Applied;

    #[deprecated = "use `ListCursor`"]
    pub type ListPlace = veil_directory::ListCursor;

    #[deprecated = "use `GroupMemberRecord`"]
    pub type MemberRecord = veil_directory::GroupMemberRecord;

    #[deprecated = "this is the default of `Quotas::groups_per_user`, which operators can change"]
    pub const MAX_GROUPS: usize = 100;

    #[deprecated = "use `Permission`"]
    #[derive(Debug, Clone, Copy)]
    pub enum Wish<'a> {
        Action(&'a Action),
        Query(&'a Query),
        Seal { owner: &'a UserName },
        User,
        Cluster,
    }

    impl<'a> From<Wish<'a>> for Permission<'a> {
        fn from(wish: Wish<'a>) -> Self {
            match wish {
                Wish::Action(action) => action.permission(),
                Wish::Query(query) => query.permission(),
                Wish::Seal { owner } => Self::User(owner),
                Wish::User => Self::AnyUser,
                Wish::Cluster => Self::Operator,
            }
        }
    }
}

pub mod identity {
    #[deprecated = "use `CertificateRole`"]
    pub use veil_crypto::identity::CertificateRole as Role;
}

pub mod node {
    #[deprecated = "moved to `veil::env`"]
    pub use veil_env::{Entropy, UnixClock, system_clock};
}

pub mod peer {
    #[deprecated = "moved to `veil::user`"]
    pub use veil_user::{CopyError, MAX_FILE_BYTES, SealedCopy};

    pub mod transfer {
        #[deprecated = "use `unrelated_part`"]
        pub use veil_peer::transfer::unrelated_part as foreign_part;
    }
}

pub mod seal {
    #[deprecated = "moved to `veil::types`"]
    pub use {veil_crypto::ContentKey, veil_types::Media};

    #[deprecated = "use `MaskedGrants`"]
    pub type Grants = veil_crypto::seal::MaskedGrants;
}

#[deprecated = "use the crate `stego`"]
pub mod stego {
    pub use ::stego::{Cover, MAX_PIXELS, Raster, StegoError, lsb, png, quality};

    pub mod layout {
        pub use ::stego::{
            carrier::{Front, Hidden, Patch, Payload, expected_psnr, read, rewrite, write},
            layout::*,
        };

        pub type Plan = ::stego::carrier::EmbeddingPlan;
    }
}

pub mod wire {
    #[deprecated = "moved to `veil::env::network`"]
    pub use veil_env::network::{self as transport, loopback};
    #[deprecated = "moved to `veil::codec`"]
    pub use veil_types::codec;

    pub mod client {
        #[deprecated = "moved to `veil::types`"]
        pub use veil_types::{Member, NodeId};

        #[deprecated = "use `ADD_TIMEOUT_MAX_MS`"]
        pub const ADD_PATIENCE_MAX_MS: u64 = veil_wire::client::ADD_TIMEOUT_MAX_MS;

        #[deprecated = "use `WATCH_TIMEOUT_MS`"]
        pub const WATCH_PATIENCE_MS: u64 = veil_wire::client::WATCH_TIMEOUT_MS;
    }

    pub mod frame {
        #[deprecated = "use `CLIENT_REQUEST_LIMIT` or `CLIENT_ANSWER_LIMIT`"]
        pub const CLIENT_FRAME_LIMIT: usize = veil_wire::frame::CLIENT_ANSWER_LIMIT;

        #[deprecated = "use `CLUSTER_FRAME_LIMIT`"]
        pub const PEER_FRAME_LIMIT: usize = veil_wire::frame::CLUSTER_FRAME_LIMIT;
    }
}

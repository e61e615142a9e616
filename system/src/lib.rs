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

pub mod cli;

pub use veil_client as client;
pub use veil_consensus as consensus;
pub use veil_crypto::{identity, seal};
pub use veil_election::{self as election, balance};
pub use veil_env as env;
pub use veil_node as node;
pub use veil_page as page;
// The platform can enable the feature in the crates below without this one.
#[cfg_attr(not(feature = "mutants"), doc(hidden))]
pub use veil_types::mutant;
pub use veil_user as user;
pub use veil_wire::{self as wire, alarm};

/// Basic types that all other modules use: ids, names, nodes and keys. No I/O.
pub mod types {
    pub use veil_crypto::ContentKey;
    pub use veil_types::{
        ClusterName, GroupName, ImageId, InvalidId, InvalidName, Media, Member, NodeId, RequestId, UserName,
        in_json,
    };
}

// The modules below add the released names of what was renamed. An enum or a function keeps its old name by `pub use`,
// because a type alias cannot be used to import variants.

/// Encodes and decodes everything that is stored or sent.
pub mod codec {
    pub use veil_types::codec::*;

    #[deprecated = "use `untrusted`"]
    pub use self::untrusted as foreign;
}

/// The replicated directory.
pub mod directory {
    pub use veil_directory::*;

    #[deprecated = "use `DumpCursor`"]
    pub use self::DumpCursor as DumpPlace;

    /// The released name of [`ListCursor`].
    #[deprecated = "use `ListCursor`"]
    pub type ListPlace = ListCursor;
}

/// A user's peer.
pub mod peer {
    pub use veil_peer::*;

    /// Sends sealed files from peer to peer, verified and resumable.
    pub mod transfer {
        pub use veil_peer::transfer::*;

        #[deprecated = "use `unrelated_part`"]
        pub use self::unrelated_part as foreign_part;
    }
}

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
#[doc(hidden)]
#[expect(deprecated, reason = "they are defined here")]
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
#[expect(deprecated, reason = "a release had it")]
pub use self::deprecated::stego;

/// Basic types that all other modules use: ids, names, nodes and keys. No I/O.
pub mod types {
    pub use veil_crypto::ContentKey;
    pub use veil_types::{
        ClusterName, GroupName, ImageId, InvalidId, InvalidName, Media, Member, NodeId, RequestId,
        StoredFormat, UnreadableVersion, UserName, VersionRange, in_json,
    };
}

// The modules below also have names of earlier releases. `doc(hidden)` would not hide the re-exports behind a glob.

/// Decides which node does the next piece of work.
pub mod balance {
    pub use veil_election::balance::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::balance::*;
}

/// Encodes and decodes everything that is stored or sent.
pub mod codec {
    pub use veil_types::codec::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::codec::*;
}

/// The replicated log, through which every change of the directory goes.
pub mod consensus {
    pub use veil_consensus::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::consensus::*;
}

/// The replicated directory.
pub mod directory {
    pub use veil_directory::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::directory::*;
}

/// Who somebody is, and how they prove it: keys, certificates, passwords and sessions.
pub mod identity {
    pub use veil_crypto::identity::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::identity::*;
}

/// A server of a cluster.
pub mod node {
    pub use veil_node::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::node::*;
}

/// A user's peer.
pub mod peer {
    pub use veil_peer::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::peer::*;

    /// Sends sealed files from peer to peer, verified and resumable.
    pub mod transfer {
        pub use veil_peer::transfer::*;

        #[cfg(not(doc))]
        pub use crate::deprecated::peer::transfer::*;
    }
}

/// Hides an encrypted original, and who may open it, in a cover picture.
pub mod seal {
    pub use veil_crypto::seal::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::seal::*;
}

/// Connections between processes, and the messages on them.
pub mod wire {
    pub use veil_wire::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::wire::*;

    /// The requests of clients, and the answers to them.
    pub mod client {
        pub use veil_wire::client::*;

        #[cfg(not(doc))]
        pub use crate::deprecated::wire::client::*;
    }

    /// The hello that starts a connection, and the frames that follow it.
    pub mod frame {
        pub use veil_wire::frame::*;

        #[cfg(not(doc))]
        pub use crate::deprecated::wire::frame::*;
    }
}

//! Sends sealed files from peer to peer, verified and resumable. docs/internals/peer-protocol.md describes format and
//! protocol.
//!
//! This module does not depend on a cluster. Its callers provide byte streams, a folder, and decisions:
//!
//! - [`connect`] and [`accept`] turn a stream into one between two known users.
//! - [`serve`] sends the files of [`Holdings`], which also decides who may have them.
//! - [`fetch`] gets a file from several [`Source`]s.
//!
//! What all copies of a sealed image have in common is a [`BlankCopy`](veil_user::BlankCopy). Its owner signs a
//! [`Manifest`] of it. With this, every [piece](PIECE_LEN) is verified by itself, whoever sends it.

// Lists of ranges are meant as such, even if they have one element.
#![allow(clippy::single_range_in_vec_init)]

mod download;
mod fetch;
mod file_name;
mod hash_cache;
mod holding;
mod incoming;
mod manifest;
mod partial;
mod permit;
mod pieces;
mod protocol;
mod rate;
mod serve;
mod source;
mod thumbnail;

#[cfg(test)]
mod tests;

use self::pieces::{piece_bytes, piece_count};
pub use self::{
    download::Wanted,
    fetch::{Failure, FetchError, FetchProgress, Fetched, Fetching, fetch},
    file_name::{file_name, image_in},
    hash_cache::HashCache,
    holding::{Holding, HoldingError},
    manifest::{BadManifest, Manifest, SignedManifest},
    partial::{PartialError, unrelated_part},
    permit::Permit,
    pieces::{PIECE_LEN, PieceHashes},
    protocol::{MAX_PERMIT, TransferRefusal},
    rate::RateLimit,
    serve::{Holdings, ServeError, Serving, serve},
    source::{Connection, Source, SourceError},
    thumbnail::{BadThumbnail, SignedThumbnail},
};
pub(crate) use self::{fetch::fetch_signed_by, partial::check_partial_version};
pub use veil_wire::tls::peer::{
    KeysByName, LinkError, OtherKey, accept, accept_by_name, connect, connect_by_name,
};

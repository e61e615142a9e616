//! Commands that run a peer, or use one.

pub(super) mod fetch;
pub(super) mod gallery;
pub(super) mod library;
pub(super) mod online;
pub(super) mod open;
pub(super) mod peer;
pub(super) mod send;
pub(super) mod undelivered;

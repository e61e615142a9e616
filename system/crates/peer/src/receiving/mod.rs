//! Gets images and thumbnails from other peers.

pub(super) mod accept;
pub(super) mod arrivals;
pub(super) mod awaited;
pub(super) mod download;
pub(super) mod obstacles;
pub(super) mod progress;
pub(super) mod quota;
pub(super) mod restoring;
pub(super) mod reversal;
mod spare;
pub mod thumbnails;

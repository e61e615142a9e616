//! Commands that hide any data in a picture, without a cluster.

pub(super) mod capacity;
pub(super) mod hide;
pub(super) mod picture;
pub(super) mod reveal;

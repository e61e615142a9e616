//! The views of the page, and their parts.

pub(super) mod cards;
pub(super) mod cluster;
pub(super) mod contacts;
pub(crate) mod entrance;
pub(super) mod for_me;
pub(super) mod frame;
pub(super) mod image;
pub(super) mod inbox;
pub(super) mod mine;
pub(super) mod people;
pub(super) mod seal;
pub(super) mod sharing;
pub(super) mod whom;

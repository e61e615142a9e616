//! The views of the page, their parts, and the changes that they offer.

pub(super) mod account;
pub(super) mod cards;
pub(super) mod changes;
pub(super) mod choice;
pub(super) mod cluster;
pub(super) mod contacts;
mod copies;
pub(super) mod deleted;
mod dialogs;
pub(crate) mod entrance;
pub(super) mod for_me;
pub(super) mod frame;
mod gallery;
pub(super) mod inbox;
pub(super) mod keepers;
pub(super) mod mine;
pub(super) mod overview;
pub(crate) mod parts;
pub(super) mod people;
mod present;
pub(super) mod seal;
mod undelivered;
pub(super) mod viewing;

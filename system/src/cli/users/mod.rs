//! Commands for accounts and groups.

pub(super) mod account;
pub(super) mod block;
pub(super) mod devices;
pub(super) mod group;
pub(super) mod invite;
pub(super) mod join;
pub(super) mod keepers;
pub(super) mod lock_out;
pub(super) mod register;
pub(super) mod usage;

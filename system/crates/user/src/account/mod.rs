//! A user's account, from joining until it is closed.

pub(super) mod close;
pub(super) mod enrol;
pub(super) mod join;
pub(super) mod key_changes;
pub(super) mod lock_out;
mod log_out;
pub(super) mod pairing;
pub(super) mod register;
pub(super) mod relogin;

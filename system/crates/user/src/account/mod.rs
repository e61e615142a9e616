//! A user's account, from joining until it is closed.

pub(super) mod close;
pub(super) mod join;
pub(super) mod pairing;
pub(super) mod register;

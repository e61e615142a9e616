//! Arguments and input that several commands share.

pub(super) mod duration;
pub(super) mod file;
pub(super) mod image;
pub(super) mod passphrase;
pub(super) mod password;
pub(super) mod rate;
pub(super) mod session;
pub(super) mod target;
pub(super) mod trust;
pub(super) mod user_or_group;

//! What commands print and write.

pub(super) mod access;
pub(super) mod confirm;
pub(super) mod escape;
pub(super) mod output;
pub(super) mod print;
pub(super) mod qr;
pub(super) mod unreachable;

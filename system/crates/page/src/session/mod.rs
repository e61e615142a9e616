//! Who may use the page, and how a browser logs in.

pub(super) mod access;
pub(super) mod address;
pub(super) mod key;

//! Keys, certificates and sealed images. Pure: no I/O, and time and random numbers are arguments.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod content_key;
pub mod identity;
pub mod seal;

pub use content_key::ContentKey;

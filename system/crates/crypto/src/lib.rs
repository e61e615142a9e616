//! Keys, certificates and sealed images. Pure: no I/O, and time and random numbers are arguments.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod identity;
pub mod seal;

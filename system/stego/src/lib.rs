//! Steganography: bytes hidden in the low bits of a picture, and PNG in and out.
//!
//! This crate is pure: it uses no I/O, clock or random numbers. It does not interpret the hidden bytes; see
//! `veil_crypto::seal`.
//!
//! A crate of its own, so that it alone is fully optimised in development builds: without, pictures take fifty times as long.
//!
//! A sealed image is not covert and does not claim to be: it keeps its payload where any program can
//! find it. The payload's secrecy comes from encryption alone.

pub mod carrier;
mod cover;
mod error;
mod format;
pub mod layout;
pub mod lsb;
pub mod png;
pub mod quality;
mod raster;
mod recognise;

pub use cover::Cover;
pub use error::StegoError;
pub use format::{Format, FormatError};
pub use raster::{MAX_CARRIER_PIXELS, MAX_PIXELS, Raster};
pub use recognise::recognise;

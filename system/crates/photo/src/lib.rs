//! The files that cameras save: their formats, their metadata, and their pixels, upright. Pure: no I/O.
#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod container;
mod decode;
#[cfg(test)]
mod examples;
mod location;
mod metadata;
mod original;
mod taken;

pub use self::{
    decode::{colour_profile, encode_jpeg, is_stored_upright, upright, upright_jpeg},
    location::{LocationError, has_location, without_location},
    metadata::{jpeg_of_heif, without_metadata},
    original::{MAX_ORIGINAL_BYTES, MAX_ORIGINAL_PIXELS, Original, OriginalError, pixels_in_header},
    taken::taken,
};

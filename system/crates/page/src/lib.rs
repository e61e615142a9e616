//! The page of a user's peer, for a browser on the same machine.
//!
//! Each view has its own file, uses the data of `veil-user` and `veil-peer`, and can be read without a script.
//! The scripts in `assets` add changes, and keep an open page up to date with `events`. Only `session::access` decides who can
//! open the page.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod app;
mod events;
pub(crate) mod happened;
mod news;
mod pictures;
pub(crate) mod problem;
mod remembered;
mod routes;
mod serve;
mod session;
mod views;
mod welcome;
mod words;

pub use self::{
    news::News,
    serve::{PageError, serve},
    session::address::PageAddress,
    welcome::{JoinForm, Welcome},
};

//! The page of a user's peer, for a browser on the same machine.
//!
//! Each view has its own file, uses the data of `user` and `peer`, and can be read without a script. `assets/page.js`
//! adds changes, and keeps an open page up to date with [`events`]. Only [`access`] decides who can open the page.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod access;
mod address;
mod app;
mod assets;
mod cards;
mod cluster;
mod contacts;
mod entrance;
mod events;
mod for_me;
mod frame;
mod happened;
mod image;
mod inbox;
mod key;
mod mine;
mod news;
mod people;
mod pictures;
mod problem;
mod remembered;
mod routes;
mod seal;
mod serve;
mod sharing;
mod whom;
mod words;

pub use self::{
    address::PageAddress,
    news::News,
    serve::{PageError, serve},
};

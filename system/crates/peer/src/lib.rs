//! A user's peer: a process that keeps the user's sealed images, sends them to users who may have them, and fetches
//! those that others grant.
//!
//! [`run`] is the whole peer. [`Downloads`] fetches single images, and [`Library`] is the folder with them. The
//! protocol between two peers is in [`transfer`].

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod accept;
mod alone;
mod announced;
mod answers;
mod arrivals;
mod awaited;
mod bans;
mod database;
mod delivery;
mod download;
mod error;
mod event;
mod find;
mod gallery;
mod holders;
mod inbox;
mod keeping;
mod lan;
mod library;
mod listed;
mod outbox;
mod own_key;
mod place;
mod progress;
mod restoring;
mod running;
mod sending;
mod serving;
mod shelf;
mod store;
mod thumbnails;
pub mod transfer;
mod watched;

pub use self::{
    accept::Accept,
    delivery::{Delivery, deliveries},
    download::{Downloaded, Downloads},
    error::{DownloadError, PeerError},
    event::{Event, OnEvent, Subject},
    find::{FindError, Named, file_of, find, newest_to_view},
    gallery::{GalleryImage, gallery},
    library::{Audience, Item, KeepError, Kept, Library, Stamp},
    restoring::{fetch_missing, set_damaged_aside},
    running::{Settings, run},
    sending::{Deliveries, SendError, SendProgress, deliver, grant_views, offer},
    store::{Extras, NotStored, ThumbnailFor, store_sealed},
    thumbnails::{ThumbnailError, Thumbnails, fetch_thumbnails},
    watched::WatchRule,
};

//! A user's peer: a process that keeps the user's sealed images, sends them to users who may have them, and fetches
//! those that others grant.
//!
//! [`run`] is the whole peer. [`Downloads`] fetches single images, and [`Library`] is the folder with them. The
//! protocol between two peers is in [`transfer`].

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub(crate) mod addresses;
pub(crate) mod bans;
mod batch;
mod callback;
pub mod choice;
mod deleting;
mod error;
mod event;
mod find;
mod formats;
mod lan;
mod library;
mod listed;
pub(crate) mod live_library;
mod locations;
mod notices;
pub(crate) mod own_key;
mod receiving;
mod reconcile;
mod reserve;
mod running;
pub(crate) mod second_copies;
mod sending;
mod session;
mod sharing;
mod signals;
pub mod transfer;
mod watched;

pub use self::{
    batch::{Batch, BatchError, Counts, Outcome},
    deleting::{
        DeleteError, Loss, Remnant, delete_account, delete_images, empty_trash, kept_for_others,
        withdraw_image,
    },
    error::{DownloadError, PeerError},
    event::{Event, OnEvent, Subject},
    find::{FindError, Named, find, newest_to_view},
    formats::{INDEX_FORMAT, LEDGER_FORMAT, LIBRARY_FORMAT, PARTIAL_FORMAT},
    library::{
        Audience, Item, KeepError, Kept, Library, Stamp,
        files::about_file,
        store::{Extras, NotStored, ThumbnailFor, store_sealed},
    },
    locations::Locations,
    receiving::{
        accept::Accept,
        download::{Downloaded, Downloads},
        restoring::{fetch_missing, set_damaged_aside},
        thumbnails::{GalleryImage, ThumbnailError, Thumbnails, fetch_thumbnails, gallery},
    },
    running::{Hooks, Settings, run},
    sending::{Deliveries, SendError, SendProgress, deliver, grant_views, offer},
    sharing::delivery::{Delivery, deliveries},
    watched::WatchRule,
};
pub use self::{
    reconcile::Returning,
    second_copies::{Erased, UndeleteError, erase_deleted, undelete},
    session::Route,
    sharing::undelivered,
};

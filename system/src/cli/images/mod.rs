//! Commands that seal, share and view images.

pub(super) mod album;
pub(super) mod delete;
pub(super) mod describe;
mod export;
pub(super) mod grant;
pub(super) mod inbox;
pub(super) mod inspect;
pub(super) mod list;
pub(super) mod queue;
pub(super) mod reopen;
pub(super) mod repair;
pub(super) mod request;
pub(super) mod restore;
pub(super) mod rules;
pub(super) mod seal;
pub(super) mod several;
pub(super) mod show;
pub(super) mod view;

//! The replicated directory: users, sessions, groups, images, grants, requests, inboxes, and remembered answers.
//!
//! The directory is a pure state machine, which only [`Directory::apply`] changes. It reads no clock, draws no random
//! numbers and does no I/O. So all nodes that apply the same commands in the same order have the same directory, with
//! the same [`hash`](Directory::hash).
//!
//! From the bottom up: `model` has the stored data, `state` keeps it consistent, `lookup` reads it, and `dump` turns it
//! into records for backups. `command` has a file for each command, or for a few related ones, and the table of all
//! commands. [`question`] has the same for questions. `authorise` checks each [`Permission`], and nothing else does.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod action;
mod apply;
mod authorise;
mod backup;
mod command;
mod dump;
mod effect;
pub mod extension;
pub mod legacy;
mod lookup;
mod model;
pub mod question;
mod quota;
mod recovery;
mod refusal;
mod request;
mod state;
mod text;

pub use self::{
    action::{Action, Change, Draft},
    apply::Command,
    backup::{Backup, BackupError, ImageLine},
    command::*,
    dump::*,
    effect::{Applied, Effect},
    lookup::*,
    model::*,
    question::Query,
    quota::Quota,
    refusal::Refusal,
    request::{Actor, Identity, Permission, Proof, REQUEST_WINDOW_MS, UserRequest},
    state::*,
};
use self::{
    refusal::{at_least, at_most},
    text::{check_text, fitting},
};

#[cfg(test)]
mod tests;

//! Gives images to other peers, and answers requests for views.

pub(super) mod announced;
pub(super) mod answers;
pub(super) mod delivery;
pub(crate) mod outbox;
pub(super) mod serving;
pub mod undelivered;

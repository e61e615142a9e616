//! Gives images to other peers, and answers requests for views.

pub(super) mod announced;
pub(super) mod answers;
pub(super) mod delivery;
pub(super) mod sending;
pub(super) mod serving;

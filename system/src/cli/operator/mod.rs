//! Commands that run and operate nodes.

pub(super) mod directory;
pub mod health;
pub(super) mod leader;
pub(super) mod member;
pub mod node;
pub(super) mod status;
pub(super) mod tasks;

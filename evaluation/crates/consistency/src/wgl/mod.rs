//! Linearizability of one object: is there an order of the operations on it, each at some moment between its sending and
//! its answer, in which every answer is correct?
//!
//! The search is that of Wing and Gong with the improvements of Lowe. A [`model::Model`] describes how the object behaves,
//! and a list of [`model::Operation`]s what was done to it. Where that search is too expensive, [`decide`] uses what the
//! answers show of a counter.

mod chain;
mod chains;
mod configuration;
pub mod decide;
mod guess;
pub mod model;
mod repair;
mod replay;
pub mod search;
pub mod shrink;
mod supply;
mod trail;
mod witness;

pub use self::{configuration::Slots, repair::mixed};

//! Linearizability of one object: is there an order of the operations on it, each at some moment between its sending
//! and its
//! answer, in which every answer is correct?
//!
//! The search is that of Wing and Gong with the improvements of Lowe. A [`Model`] describes how the object behaves, and
//! a list of
//! [`Operation`]s what was done to it. Where that search is too expensive, [`decide`] uses what the answers show of a
//! counter. Nothing here depends on the directory.

mod chain;
mod chains;
mod configuration;
mod decide;
mod draw;
mod examination;
mod guess;
mod model;
mod overlap;
mod repair;
mod replay;
mod search;
mod shrink;
mod supply;
mod trail;
mod witness;

pub(crate) use self::{
    examination::{Examination, Principals},
    model::{Answer, Count, Model, Operation, Source},
    overlap::Overlap,
    search::{Budget, Found},
};

#[cfg(test)]
mod tests;

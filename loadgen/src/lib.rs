//! Open-loop load and scheduled faults for a Veil cluster.
//!
//! A [`scenario`] defines what happens and when. A [`run`] carries it out with one or several load [`generator`]s, and
//! records it in a run directory, whose parts are the types in [`record`].

pub mod access;
pub mod arrival;
pub mod cli;
pub mod cluster;
mod document;
pub mod fault;
pub mod generator;
mod identity;
pub mod injection;
pub mod interval;
pub mod limit;
pub mod link;
pub mod live;
pub mod observe;
pub mod peer;
pub mod photos;
pub mod pool;
pub mod quantity;
mod random;
pub mod record;
pub mod run;
pub mod say;
// Before `scenario`, which uses the macro with the table of operations.
#[macro_use]
pub mod workload;
pub mod scenario;
pub mod signals;
pub mod statistics;
mod summary;
pub mod systems;

//! Decides what a run has shown. No I/O.
//!
//! ```text
//! observations ─▶ rules ─▶ findings ─▶ excuses ─▶ verdict
//! ```
//!
//! [`rules::find`] turns [`Observations`] into [`Finding`]s, and [`verdict::judge`] those into a verdict. [`limits`] compares measured
//! values with limits, and [`service`] answers with their reference. A run in progress asks [`excuses::explain`] whether a fault
//! explains an exit. [`control`] says whether a fault is to blame, and [`search`] what a hunt makes of its runs.

mod consequence;
pub mod control;
pub mod excuses;
mod finding;
pub mod limits;
mod observations;
pub mod rules;
pub mod search;
pub mod service;
pub mod verdict;

pub use self::{
    finding::{Doubt, Finding, HEADLINE_WIDTH, Kind, Member, Rule, Variant},
    observations::{Errors, InjectedFault, LastWords, Leak, Observations, Silence, Violation},
};

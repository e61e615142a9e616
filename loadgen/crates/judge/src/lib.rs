//! Decides what a run has shown. No I/O.
//!
//! ```text
//! observations ─▶ rules ─▶ findings ─▶ excuses ─▶ verdict
//! ```
//!
//! [`rules::find`] turns [`Observations`] into [`Finding`]s, and [`verdict::judge`] those into a verdict. [`limits`] compares measured values with limits. A run in progress asks
//! [`steady`] whether its requests work as well as before, and [`excuses::explain`] whether a fault explains an exit. A hunt asks
//! [`search`] whether to blame a fault.

mod consequence;
pub mod excuses;
mod finding;
pub mod limits;
mod observations;
pub mod rules;
pub mod search;
pub mod steady;
pub mod verdict;

pub use self::{
    finding::{Doubt, Finding, HEADLINE_WIDTH, Kind, Member, Rule, Variant},
    observations::{Errors, InjectedFault, LastWords, Leak, Observations, Silence, Violation},
};

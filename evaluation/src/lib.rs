//! Reads run directories and says what they show.
//!
//! A [`run`] is read once into types. [`assessment::assess`] computes the results and a [`verdict`] without touching
//! the disk. [`report::make`] does both, and writes all derived files (report, figures, tables, summary) beside the
//! recordings. So everything can be recreated from the run directory alone.

pub mod assessment;
pub mod check;
pub mod ci;
pub mod experiment;
pub mod failover;
pub mod figure;
pub mod foreign_text;
pub mod gate;
pub mod heat_map;
pub mod history;
pub mod inference;
pub mod limit;
#[cfg(feature = "mutants")]
pub mod mutants;
pub mod overlay;
mod parallel;
pub mod quantile_line;
pub mod regress;
pub mod report;
pub mod run;
pub mod series;
pub mod simulate;
pub mod verdict;
pub mod waits;

#[cfg(test)]
mod synthetic;

// `loadgen` sums up a run in the same words.
pub use loadgen::{quantity, statistics};

//! Reads run directories and says what they show.
//!
//! A [`run`] is read once into types. [`assessment::assess`] computes the results and a [`verdict`] without touching
//! the disk. [`report::make`] does both, and writes all derived files (report, figures, tables, summary) beside the
//! recordings. So everything can be recreated from the run directory alone.
//!
//! This crate is the `evaluation` program, and a facade over the crates in `crates/`.

pub use evaluation_analysis::{
    assessment, failover, heat_map, inference, limit, quantile_line, series, verdict, waits,
};
pub use evaluation_check as check;
#[cfg(feature = "mutants")]
pub use evaluation_experiment::mutants;
pub use evaluation_experiment::{experiment, gate, history, overlay, regress};
pub use evaluation_report::{self as report, ci, figure};
pub use evaluation_run::{self as run, escape};
pub use loadgen_record::{quantity, statistics};

#[deprecated = "use `escape`"]
pub use self::escape as foreign_text;

/// Simulates a scenario once for each seed, and looks for broken invariants.
pub mod simulate {
    pub use evaluation_experiment::simulate::*;

    /// The released name of [`SeedResult`].
    #[deprecated = "use `SeedResult`"]
    pub type Played = SeedResult;

    #[deprecated = "use `run_seed`"]
    pub use self::run_seed as play;
}

//! Reads run directories and says what they show.
//!
//! A [`run`] is read once into types. [`assessment::assess`] computes the results and a [`verdict`] without touching
//! the disk. [`report::make`] does both, and writes all derived files (report, figures, tables, summary) beside the
//! recordings. So everything can be recreated from the run directory alone.
//!
//! This crate is the `evaluation` program, and a facade over the crates in `crates/`.

#[doc(hidden)]
mod deprecated;

pub use evaluation_analysis::{
    assessment, heat_map, inference, limit, quantile_line, series, verdict, waits,
};
pub use evaluation_consistency as consistency;
#[cfg(feature = "mutants")]
pub use evaluation_experiment::mutants;
pub use evaluation_experiment::{experiment, gate, history, overlay, regress};
pub use evaluation_report::ci;
pub use evaluation_run::escape;
pub use loadgen_record::{quantity, statistics};

#[doc(hidden)]
pub use self::deprecated::foreign_text;

// The modules below also have names of earlier releases. `doc(hidden)` would not hide the re-exports behind a glob.

/// Checks the history of a run against the invariants.
pub mod check {
    pub use evaluation_check::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::check::*;
}

/// The figures of every fault.
pub mod failover {
    pub use evaluation_analysis::failover::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::failover::*;
}

/// The plots of a report.
pub mod figure {
    pub use evaluation_report::figure::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::figure::*;
}

/// Writes everything that is derived from a run directory.
pub mod report {
    pub use evaluation_report::*;

    /// The content of `summary.json`.
    pub mod summary {
        pub use evaluation_report::summary::*;

        #[cfg(not(doc))]
        pub use crate::deprecated::report::summary::*;
    }
}

/// The run directory, as types that are indexed once.
pub mod run {
    pub use evaluation_run::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::run::*;
}

/// Simulates a scenario once for each seed, and looks for broken invariants.
pub mod simulate {
    pub use evaluation_experiment::simulate::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::simulate::*;
}

//! Reads run directories and says what they show.
//!
//! A [`run`] is read once into types. [`assessment::assess`] computes the results and a [`verdict`] without touching
//! the disk. [`report::make`] does both, and writes all derived files (report, figures, tables, summary) beside the
//! recordings. So everything can be recreated from the run directory alone.
//!
//! This crate is the `evaluation` program, and a facade over the crates in `crates/`.

#![allow(deprecated, reason = "the names of earlier releases are defined and exported here")]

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

// The modules below also have names of earlier releases. These, and internal names that a release exported, are hidden.

/// Checks the history of a run against the invariants.
pub mod check {
    pub use evaluation_check::{CheckReport, CheckResult, drawings, invariants, promise, run_all};

    #[doc(hidden)]
    pub use crate::deprecated::check::ALL;
}

/// The figures of every fault.
pub mod failover {
    pub use evaluation_analysis::failover::{
        Again, Baseline, Elect, Failover, Gap, KindFigures, Noise, Recover, Stretch, Unavailable, analyse,
        disturbed, kinds, node_list, words,
    };

    #[doc(hidden)]
    pub use crate::deprecated::failover::leaders;
}

/// The plots of a report.
pub mod figure {
    pub use evaluation_report::figure::{
        Drawing, Figure, LEAST_FOR_ECDF, Line, LoadPoint, MAX_TRACES, NodeTasks, PaintError, Trace, all,
        experiment, overlay, trace_colour,
    };

    #[doc(hidden)]
    pub use crate::deprecated::figure::thousands;
}

/// Writes everything that is derived from a run directory.
pub mod report {
    pub use evaluation_report::{
        FILES, Made, ReportError, ci, figure, file, files, make, summary_json, terminal, write,
    };
    #[doc(hidden)]
    pub use evaluation_report::{Folder, check_writable, environment, markdown, page, words, write_figures};

    /// The content of `summary.json`.
    pub mod summary {
        pub use evaluation_report::summary::{
            Check, Counts, Environment, ErrorCount, Fault, Kind, MachineStalls, Node, Noise, Outage,
            OverFaults, Quantiles, Rate, Summary, Versions, Wait, WithEach,
        };

        #[doc(hidden)]
        pub use crate::deprecated::report::summary::Limit;
    }
}

/// The run directory, as types that are indexed once.
pub mod run {
    #[doc(hidden)]
    pub use evaluation_run::{Call, Exchange, Exchanges, Observed, Release, Reply, hash, parallel, standard};
    pub use evaluation_run::{
        ErrorCount, History, HistoryError, Line, Listing, Listings, LogLine, LogTail, NodeLog, Operation,
        Phases, RunDirectory, RunDirectoryError, Sample, escape, is_around,
    };

    #[doc(hidden)]
    pub use crate::deprecated::run::RunError;
}

/// Simulates a scenario once for each seed, and looks for broken invariants.
pub mod simulate {
    pub use evaluation_experiment::simulate::{Finding, SeedArgs, SeedResult, SimulateArgs, main, run_seed};

    #[doc(hidden)]
    pub use crate::deprecated::simulate::{Played, play};
}

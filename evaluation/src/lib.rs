//! Reads run directories and says what they show.
//!
//! A [`run`] is read once into types. [`assessment::assess`] computes the results and a [`verdict`] without touching
//! the disk. [`report::make`] does both, and writes all derived files (report, figures, tables, summary) beside the
//! recordings. So everything can be recreated from the run directory alone.
//!
//! This crate is the `evaluation` program, and a facade over the crates in `crates/`.

#![allow(deprecated, reason = "the names of earlier releases are defined and exported here")]

mod compat;
pub mod consistency;
#[doc(hidden)]
mod deprecated;

pub use evaluation_analysis::inference;
#[cfg(feature = "mutants")]
pub use evaluation_experiment::mutants;
pub use evaluation_experiment::{history, regress};

pub use evaluation_run::escape;
pub use loadgen_record::{quantity, statistics};

#[doc(hidden)]
pub use self::deprecated::foreign_text;

/// Everything that a run shows, computed once. Reports and figures only present it.
pub mod assessment {
    pub use crate::compat::analysis::{Assessment, Tally, assess};
}

/// How long operations took over time: a count for each column (when they were due) and row (how long they took). All
/// rows have
/// the same height on a logarithmic scale.
pub mod heat_map {
    pub use evaluation_analysis::heat_map::{HeatMapColumn, LOWEST_MS, ROWS, ROWS_A_DECADE, edge_ms};

    pub use crate::compat::analysis::HeatMap;
}

/// Evaluates the limits that a scenario sets, and those that it implies.
pub mod limit {
    pub use evaluation_analysis::limit::LimitReport;

    #[doc(hidden)]
    pub use crate::compat::analysis::Windows;
    pub use crate::compat::analysis::evaluate;
}

/// Quantiles of latency over time. Each covers enough operations: the p99 of twenty is just their maximum.
pub mod quantile_line {
    pub use crate::compat::analysis::{Maker, QuantileLine};
}

/// Counts what happened in each tenth of a second.
pub mod series {
    pub use evaluation_analysis::series::{BUCKET_S, Bucket};

    pub use crate::compat::analysis::buckets;
}

/// Pass, fail or inconclusive, and why.
pub mod verdict {
    pub use evaluation_analysis::verdict::{EXIT_UNUSABLE, Judgement, Verdict};

    pub use crate::compat::analysis::judge;
}

/// Finds the long waits of a run, and gives each a cause. Pure.
pub mod waits {
    pub use evaluation_analysis::waits::{Cause, LONG_MS};

    pub use crate::compat::analysis::{Wait, find};
}

/// Output for CI systems beside the exit code: a JUnit file, and annotations for GitHub.
pub mod ci {
    pub use evaluation_report::ci::{
        Case, JunitError, Outcome, Suite, earlier_junit, ensure_writable, tell, tell_error,
    };

    pub use crate::compat::report::of_run;
}

/// Experiments: scenarios that stand for many runs. An experiment is a folder of ordinary run directories with an index,
/// and one report about all of them.
pub mod experiment {
    pub use evaluation_experiment::experiment::{Made, ResumeArgs, is_experiment, make, report, resume};

    pub use crate::compat::report::begin;
}

/// Decides whether runs of one version are worse than those of another, with the certainty that a CI job needs.
/// `docs/testing/regression.md` states the rule.
pub mod gate {
    pub use evaluation_experiment::gate::{
        ALPHA, Finding, Looks, MIN_LIMIT, SetError, identify, run_folders, unexpected, unlike,
    };

    pub use crate::compat::gate::{
        Decision, Limits, Metric, MetricError, Numbers, Row, Sides, decide, expected, facts, read_run,
        read_set, require,
    };

    /// Presents a decision: on a terminal, as Markdown, and as JSON.
    pub mod show {
        pub use evaluation_experiment::gate::show::verdict;

        pub use crate::compat::gate::{as_markdown, json, suite, text};
    }
}

/// Compares runs of one scenario, for instance one with processes and one with Docker: two figures, a table, and a list
/// of their
/// differences. One file for each format.
pub mod overlay {
    pub use evaluation_experiment::overlay::{Facts, MAX_RUNS, MIN_RUNS, OverlayError, file};

    pub use crate::compat::report::several::{Layer, Made, Overlay, make, settings};

    /// The table for scripts.
    pub mod json {
        pub use crate::compat::report::several::json as render;
    }

    /// The table, for a terminal.
    pub mod terminal {
        pub use crate::compat::report::several::terminal as render;
    }
}

// The modules below also have names of earlier releases. These, and internal names that a release exported, are hidden.

/// Checks the history of a run against the invariants.
pub mod check {
    pub use evaluation_check::{CheckReport, CheckResult, invariants, promise};

    pub use crate::compat::analysis::{drawings, run_all};

    #[doc(hidden)]
    pub use crate::deprecated::check::ALL;
}

/// The figures of every fault.
pub mod failover {
    pub use evaluation_analysis::failover::{
        Again, Baseline, Elect, Gap, KindFigures, Noise, Recover, Stretch, node_list,
    };

    pub use crate::compat::analysis::{Failover, Unavailable, analyse, disturbed, kinds};

    /// Describes faults in words, in the same way in every format and figure.
    pub mod words {
        pub use evaluation_analysis::failover::words::longest_noise;

        pub use crate::compat::analysis::{
            at_fault, caught_up, elect, fault_name, healed, healing, noise, not_answered, recover,
            unavailable, what_happened, with_operation,
        };
    }

    #[doc(hidden)]
    pub use crate::deprecated::failover::leaders;
}

/// The plots of a report.
pub mod figure {
    pub use evaluation_report::figure::{
        Drawing, Figure, LEAST_FOR_ECDF, MAX_TRACES, NodeTasks, PaintError, trace_colour,
    };

    pub use crate::compat::report::{Line, LoadPoint, Trace, all, experiment, overlay};

    #[doc(hidden)]
    pub use crate::deprecated::figure::thousands;
}

/// Writes everything that is derived from a run directory.
pub mod report {
    pub use evaluation_report::{FILES, ReportError, file, files};

    pub use crate::compat::report::{Made, make, summary_json, write};
    pub use crate::{ci, figure};

    /// The summary for a terminal: the verdict and its reason, then labelled figures.
    pub mod terminal {
        pub use crate::compat::report::render;
    }

    /// The content of `summary.json`.
    pub mod summary {
        pub use evaluation_report::summary::{
            Check, Counts, Environment, ErrorCount, Fault, Kind, MachineStalls, Node, Noise, Outage,
            OverFaults, Quantiles, Rate, Versions, Wait, WithEach,
        };

        pub use crate::compat::report::Summary;

        #[doc(hidden)]
        pub use crate::deprecated::report::summary::Limit;
    }
}

/// The run directory, as types that are indexed once.
pub mod run {
    #[doc(hidden)]
    pub use evaluation_run::{Call, Exchange, Exchanges, Observed, Reply};
    pub use evaluation_run::{
        HistoryError, Line, Listing, LogLine, LogTail, NodeLog, Phases, RunDirectoryError, Sample, escape,
        is_around,
    };

    pub use crate::compat::run::{ErrorCount, History, Listings, RunDirectory};
    pub use loadgen::record::Operation;

    #[doc(hidden)]
    pub use crate::deprecated::run::RunError;
}

/// Simulates a scenario once for each seed, and looks for broken invariants.
pub mod simulate {
    pub use evaluation_experiment::simulate::{SeedArgs, SimulateArgs, main, run_seed};

    pub use crate::compat::simulate::{Finding, SeedResult};

    #[doc(hidden)]
    pub use crate::deprecated::simulate::{Played, play};
}

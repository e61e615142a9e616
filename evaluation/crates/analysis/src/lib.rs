//! Computes what a run shows: its checks, figures, failovers, the causes of long waits, limits and the verdict. No I/O, but
//! for the temporary files of a long run.

pub mod absences;
pub mod anomalies;
pub mod assessment;
pub mod caveats;
pub mod check;
pub mod curve;
pub mod downtime;
pub mod failover;
pub mod findings;
pub mod growth;
pub mod heat_map;
pub mod inference;
pub mod knee;
pub mod limit;
pub mod load;

pub mod quantile_line;
mod range_maximum;
pub mod series;
mod tally;

pub mod waits;

pub use loadgen_judge::verdict;

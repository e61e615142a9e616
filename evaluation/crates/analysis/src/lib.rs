//! Computes what a run shows: figures, failovers, the causes of long waits, limits and the verdict. No I/O, but
//! for the temporary files of a long run.

pub mod absences;
#[doc(hidden)]
pub mod anomalies;
pub mod assessment;
pub mod downtime;
pub mod failover;
pub mod findings;
#[doc(hidden)]
pub mod growth;
pub mod heat_map;
pub mod inference;
pub mod limit;
pub mod quantile_line;
mod range_maximum;
#[doc(hidden)]
pub mod released;
pub mod series;
pub mod verdict;
pub mod waits;

//! Computes what a run shows: figures, failovers, the causes of long waits, limits and the verdict. No I/O.

pub mod assessment;
mod deprecated;
pub mod failover;
pub mod heat_map;
pub mod inference;
pub mod limit;
pub mod quantile_line;
#[doc(hidden)]
pub mod released;
pub mod series;
pub mod verdict;
pub mod waits;

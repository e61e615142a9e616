//! Decides what the nodes of a run write to their logs.

/// The environment variable with the log filter of a node.
pub const VARIABLE: &str = "RUST_LOG";

/// The default log filter of a run's nodes: warnings, elections, members, snapshots and connections, which reports
/// quote. The variable, if it is set for the run, also applies to its nodes.
pub fn filter() -> String {
    std::env::var(VARIABLE).unwrap_or_else(|_| "warn,veil=info,openraft=error".to_owned())
}

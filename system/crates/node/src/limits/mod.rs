//! Limits on what users may do and store.

pub(super) mod attempts;
pub(super) mod pacing;
pub(super) mod quotas;
pub(super) mod rate;
pub(super) mod registrations;

use veil_config::LimitsConfig;
use veil_wire::limits::Limits;

// The shares of the open files that each port may take, percent. The rest is for the log, snapshots, and connections to
// other nodes.
const FILES_OF_CLIENTS: usize = 60;
pub(crate) const FILES_OF_NODES: usize = 10;
pub(crate) const FILES_OF_HTTP: usize = 10;

/// The limits of the client port: as configured, if the process may open enough files.
pub(crate) fn of_clients(config: &LimitsConfig) -> Limits {
    let limits = config.of_clients().within_open_files(FILES_OF_CLIENTS);
    if limits.connections < config.connections {
        tracing::warn!(
            "the limit of open files allows {} connections of clients, not {}: raise it with `ulimit -Hn` or LimitNOFILE",
            limits.connections,
            config.connections
        );
    }
    limits
}

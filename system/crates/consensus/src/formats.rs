//! The versions of what a node stores.

use veil_types::StoredFormat;

/// The segments of the log. Version 6 is migrated when a node starts.
pub const LOG_FORMAT: StoredFormat = StoredFormat { name: "log", oldest: 6, written: 7 };
/// The snapshot. Version 4 is migrated together with its log.
pub const SNAPSHOT_FORMAT: StoredFormat = StoredFormat { name: "snapshot", oldest: 4, written: 5 };
/// The tables of a log in a database, with the feature `sql`.
pub const SQL_FORMAT: StoredFormat = StoredFormat { name: "SQL store", oldest: 1, written: 1 };

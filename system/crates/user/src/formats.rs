//! The versions of what a device stores.

use veil_types::StoredFormat;

/// The files of a home that have no version of their own: keys, sessions, known nodes, pending requests, content keys,
/// journals, refusals, and the paths of libraries and pages. The version is in the file `format-version`, and is 1 without it.
pub const HOME_FORMAT: StoredFormat = StoredFormat { name: "home", oldest: 1, written: 1 };
/// The changes that wait for the cluster. The version is the first byte.
pub const QUEUE_FORMAT: StoredFormat = StoredFormat { name: "queue", oldest: 1, written: 1 };
/// The clusters that were joined. The version is the key `version`.
pub const CLUSTERS_FORMAT: StoredFormat = StoredFormat { name: "clusters.toml", oldest: 1, written: 1 };
/// The rules for answers. The version is the key `version`.
pub const RULES_FORMAT: StoredFormat = StoredFormat { name: "answer rules", oldest: 1, written: 1 };
/// Invitations. The version is the first byte.
pub const INVITATION_FORMAT: StoredFormat = StoredFormat { name: "invitation", oldest: 1, written: 1 };

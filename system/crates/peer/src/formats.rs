//! The versions of what a peer stores.

use veil_types::StoredFormat;

/// The files of a library that have no version of their own: manifests, thumbnails, originals and the cluster's key. The
/// version is in the file `.veil/format-version`, and is 1 without it.
pub const LIBRARY_FORMAT: StoredFormat = StoredFormat { name: "library", oldest: 1, written: 1 };
/// `index.redb`. The name of each table ends with the version.
pub const INDEX_FORMAT: StoredFormat = StoredFormat { name: "library index", oldest: 1, written: 1 };
/// `watched.redb`. The name of each table ends with the version.
pub const LEDGER_FORMAT: StoredFormat = StoredFormat { name: "watched ledger", oldest: 1, written: 1 };
/// `NAME.part` with `NAME.part.info`. The version follows `VEILPART` in the second one.
pub const PARTIAL_FORMAT: StoredFormat = StoredFormat { name: "partial download", oldest: 1, written: 1 };

//! A command is *relocated* if it runs in a container of its Docker engine, because the user's machine cannot reach that
//! engine's containers. It still has the user's files, but the engine may have none of them.

use std::path::{Path, PathBuf};

/// Where a relocated command has a volume that the engine can mount in other containers.
pub const SHARED: &str = "/dev/shared";
/// The variable with the engine's own path of that volume.
pub const VARIABLE: &str = "VEIL_RELOCATED";

/// Whether this process belongs to a relocated command.
pub fn is_relocated() -> bool {
    std::env::var_os(VARIABLE).is_some()
}

/// The path by which the engine knows a file.
pub fn at_engine(path: &Path) -> PathBuf {
    let shared = std::env::var_os(VARIABLE).zip(path.strip_prefix(SHARED).ok());
    shared.map_or_else(|| path.to_owned(), |(volume, rest)| Path::new(&volume).join(rest))
}

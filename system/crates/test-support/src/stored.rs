//! What releases have stored. `system/tests/it/released/mod.rs` describes the archives.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

/// The folder with the archives.
pub fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/it/released")
}

/// Unpacks the archive of a release.
///
/// # Panics
/// If there is no such archive.
pub fn unpack(release: &str, into: &Path) {
    let archive = folder().join(format!("{release}.tar.gz"));
    let mut tar = Command::new("tar");
    assert!(
        tar.arg("-xzf").arg(archive).arg("--no-same-owner").arg("-C").arg(into).status().unwrap().success()
    );
}

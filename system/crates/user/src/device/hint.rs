//! Small files that save a device work, and that it can do without.

use std::{
    fs::{self, DirBuilder},
    os::unix::fs::DirBuilderExt as _,
    path::Path,
};

use veil_types::shown;

/// A failure is only reported.
pub(crate) fn write_hint(path: &Path, content: &str) {
    let folder = DirBuilder::new().recursive(true).mode(0o700).create(path.with_file_name(""));
    if let Err(error) = folder.and_then(|()| fs::write(path, content)) {
        tracing::warn!("{} is not written: {error}", shown(path));
    }
}

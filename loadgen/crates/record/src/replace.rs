//! Writes a file of a run directory whole, or leaves it as it was. The disk may be full.

use std::{fs, path::Path};

use crate::RecordError;

pub(crate) fn replace(path: &Path, bytes: impl AsRef<[u8]>) -> Result<(), RecordError> {
    let unfinished = path.with_added_extension("new");
    fs::write(&unfinished, bytes).and_then(|()| fs::rename(&unfinished, path)).map_err(|error| {
        // It may not have been created.
        let _ = fs::remove_file(&unfinished);
        RecordError::io(path, error)
    })
}

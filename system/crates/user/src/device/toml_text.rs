//! Reads the text files that users may edit.

use std::{io::ErrorKind, path::Path};

use serde::{Deserialize, de::DeserializeOwned};
use veil_env::{FileError, files::text::read_toml};
use veil_types::StoredFormat;

/// Maximum size of such a file, bytes.
const MAX_BYTES: u64 = 1 << 20;

/// Reads a TOML file. `None` if it does not exist. If its content is wrong, the inner error names the line, or the
/// version if this program does not read it.
pub(crate) fn read<T: DeserializeOwned>(
    path: &Path,
    format: StoredFormat,
) -> Result<Option<Result<T, String>>, FileError> {
    #[derive(Deserialize)]
    struct Head {
        version: u32,
    }
    let text = match read_toml(path, MAX_BYTES) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) if error.kind() == ErrorKind::FileTooLarge => {
            return Ok(Some(Err(format!("it has more than {MAX_BYTES} bytes"))));
        }
        read => read.map_err(FileError::at(path))?,
    };
    // The rest of a newer file may have unknown keys.
    if let Ok(Err(other)) = toml::from_str(&text).map(|Head { version }| format.check(version)) {
        return Ok(Some(Err(other.to_string())));
    }
    Ok(Some(toml::from_str(&text).map_err(|error| {
        let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
        format!("line {}: {}", before.matches('\n').count() + 1, error.message())
    })))
}

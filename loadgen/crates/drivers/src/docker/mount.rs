//! Mounts files of this machine into containers. Each mount is specified field by field. The short form separates
//! fields by colons, so a path with a colon would be misread.

use std::path::Path;

use bollard::models::{Mount, MountType};
use loadgen_cluster::{DriverError, relocation::at_engine};

use crate::docker::error::EngineError;

/// A folder or file of this machine.
///
/// # Errors
/// If the path is not UTF-8, because the engine's API uses JSON.
pub(crate) fn bind(path: &Path, at: impl AsRef<Path>, access: Access) -> Result<Mount, DriverError> {
    let text = |path: &Path| match path.to_str() {
        Some(text) => Ok(Some(text.to_owned())),
        None => Err(DriverError::from(EngineError::Unnameable { path: path.to_owned() })),
    };
    Ok(Mount {
        target: text(at.as_ref())?,
        source: text(&at_engine(path))?,
        typ: Some(MountType::BIND),
        read_only: Some(access == Access::Read),
        ..Mount::default()
    })
}

/// A volume, by its name.
pub(crate) fn volume(name: &str, at: &str) -> Mount {
    Mount {
        target: Some(at.to_owned()),
        source: Some(name.to_owned()),
        typ: Some(MountType::VOLUME),
        ..Mount::default()
    }
}

/// The access rights of a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    /// The container can only read.
    Read,
    /// The container can read and write.
    Write,
}

#[cfg(test)]
mod tests {
    use std::{ffi::OsStr, os::unix::ffi::OsStrExt as _};

    use super::*;

    #[test]
    fn a_name_is_taken_as_it_is() {
        let odd = Path::new("/a:b/c, d=e/\"f\" -g");
        let mount = bind(odd, "/etc/veil", Access::Read).unwrap();
        assert_eq!(mount.source.as_deref(), odd.to_str());
        assert_eq!((mount.target.as_deref(), mount.read_only), (Some("/etc/veil"), Some(true)));
    }

    #[test]
    fn a_name_that_is_no_text_is_refused() {
        let path = Path::new(OsStr::from_bytes(b"/a\xffb"));
        let error = bind(path, "/etc/veil", Access::Write).unwrap_err().to_string();
        assert!(error.contains("is not UTF-8"), "{error}");
    }
}

//! The versions of stored formats.

use std::fmt;

/// A stored format, and the versions of it that this program reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoredFormat {
    /// What is stored, such as `log`.
    pub name: &'static str,
    /// The oldest version that is read.
    pub oldest: u32,
    /// The version that is written. It is the newest one that is read.
    pub written: u32,
}

impl StoredFormat {
    /// Checks that this program reads a version.
    ///
    /// # Errors
    /// If it does not. The caller names the file, and leaves it as it is.
    pub fn check(self, found: u32) -> Result<(), UnreadableVersion> {
        match (self.oldest..=self.written).contains(&found) {
            true => Ok(()),
            false => Err(UnreadableVersion { format: self, found }),
        }
    }

    /// Like [`check`](Self::check), for files in which a lower number can only be damage.
    ///
    /// # Errors
    /// If the version is newer than this program.
    pub fn refuse_newer(self, found: u32) -> Result<(), UnreadableVersion> {
        self.check(found.max(self.oldest))
    }

    /// The versions that are read, in words: `1`, or `6 to 7`.
    pub fn readable(self) -> String {
        match self.oldest == self.written {
            true => self.written.to_string(),
            false => format!("{} to {}", self.oldest, self.written),
        }
    }
}

/// Something is stored in a version that this program does not read. It is not damaged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub struct UnreadableVersion {
    /// The format, with the versions that are read.
    pub format: StoredFormat,
    /// The version that was found.
    pub found: u32,
}

impl fmt::Display for UnreadableVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let advice = if self.found > self.format.written { ": upgrade the program" } else { "" };
        write!(f, "version is {}, this program reads {}{advice}", self.found, self.format.readable())
    }
}

impl From<UnreadableVersion> for std::io::Error {
    fn from(version: UnreadableVersion) -> Self {
        Self::new(std::io::ErrorKind::Unsupported, version)
    }
}

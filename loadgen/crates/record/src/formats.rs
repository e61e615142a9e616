//! The versions of the files of runs and experiments. A newer version is refused, before anything is written.

use std::path::Path;

use serde::Deserialize;

use crate::{RecordError, file};

/// The versions of one file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Format {
    /// The name of the file.
    pub file: &'static str,
    /// The oldest version that is read.
    pub oldest: u8,
    /// The version that is written, and the newest that is read.
    pub written: u8,
}

/// A scenario, in a run directory or elsewhere.
pub const SCENARIO: Format = Format { file: file::SCENARIO, oldest: 1, written: 1 };
/// The manifest. Its version is also that of the recorded CSV files.
pub const MANIFEST: Format = Format { file: file::MANIFEST, oldest: 1, written: 1 };
/// The history. Each version adds kinds of records. Before 3, named requests were recorded as built-in operations.
pub const HISTORY: Format = Format { file: file::HISTORY, oldest: 1, written: 3 };
/// What the nodes held at the end.
pub const READBACK: Format = Format { file: file::READBACK, oldest: 1, written: 3 };
/// The summary. Only its version is read: an older one is replaced.
pub const SUMMARY: Format = Format { file: "summary.json", oldest: 1, written: 3 };
/// The index of an experiment.
pub const EXPERIMENT: Format = Format { file: "experiment.json", oldest: 1, written: 1 };
/// The calibration of regression tests.
pub const CALIBRATION: Format = Format { file: "calibration.json", oldest: 1, written: 1 };

/// All of them.
pub const ALL: &[Format] = &[SCENARIO, MANIFEST, HISTORY, READBACK, SUMMARY, EXPERIMENT, CALIBRATION];

impl Format {
    /// Checks the field `format` of the JSON at `path`. Call it before reading the rest, which another version may have
    /// changed. A text without this field is left to its reader.
    ///
    /// # Errors
    /// If this program does not read that version.
    pub fn check_json(self, path: &Path, text: &str) -> Result<(), RecordError> {
        #[derive(Deserialize)]
        struct Head {
            format: u64,
        }
        let Self { oldest, written, .. } = self;
        match serde_json::from_str(text) {
            Ok(Head { format }) if !(u64::from(oldest)..=u64::from(written)).contains(&format) => {
                let read =
                    if oldest == written { written.to_string() } else { format!("{oldest} to {written}") };
                Err(RecordError::malformed(path, format!("format is {format}, this program reads {read}")))
            }
            _ => Ok(()),
        }
    }
}

//! Whether the history is complete.

use loadgen_record::{Counted, Manifest};

/// What is missing in the history that was `found`, compared with what `manifest` says was recorded, in words; `None`
/// if it is
/// complete.
pub(crate) fn flaw(found: &Counted, manifest: &Manifest) -> Option<String> {
    let Some(recorded) = &manifest.history else {
        return Some("the version that made the run did not count its records".to_owned());
    };
    if let Some(missing) = recorded.missing(manifest.generators) {
        return Some(missing);
    }
    if found.records != recorded.whole.records {
        Some(format!("{} records were made, and {} are there", recorded.whole.records, found.records))
    } else if found.blake3 != recorded.whole.blake3 {
        Some("the records that are there are not those that were made".to_owned())
    } else {
        None
    }
}

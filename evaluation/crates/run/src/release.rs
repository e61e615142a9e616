//! Tells runs of the releases that had other rules for a verdict.

use loadgen_record::Manifest;

use crate::RunDirectory;

/// A release whose runs are judged by its own rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Release {
    /// Commit fcad41b.
    First,
    /// Commit facbc0a.
    Second,
}

impl Release {
    /// Both call themselves 0.1.0. Only the second one counts records, and notes when the load began.
    pub(crate) fn of(manifest: &Manifest) -> Option<Self> {
        let is_first = manifest.history.is_none() && manifest.load_began.is_none();
        (manifest.version == "0.1.0").then_some(if is_first { Self::First } else { Self::Second })
    }
}

impl RunDirectory {
    /// The release that made the run, if it had other rules than this program.
    #[doc(hidden)]
    pub fn release(&self) -> Option<Release> {
        // Neither of them measured the machine.
        Release::of(&self.manifest).filter(|_| self.machine.is_empty())
    }
}

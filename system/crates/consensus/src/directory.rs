//! Reading the directory of this node.

use std::ops::Deref;

use parking_lot::MappedRwLockReadGuard;
use veil_directory::Directory;

/// The directory as it is on this node. It is locked, so the log applies nothing in the meantime. Do not keep it for
/// long, and do not ask the log for anything except the time until it is dropped. For longer work, clone the
/// [`Directory`]. That is cheap, because the records are shared until they change.
pub struct LocalDirectory<'a> {
    directory: MappedRwLockReadGuard<'a, Directory>,
    applied: u64,
}

impl<'a> LocalDirectory<'a> {
    /// A locked directory that reflects the log up to the entry `applied`.
    #[doc(hidden)]
    pub fn new(directory: MappedRwLockReadGuard<'a, Directory>, applied: u64) -> Self {
        Self { directory, applied }
    }

    /// The index of the last applied entry.
    pub fn applied(&self) -> u64 {
        self.applied
    }
}

impl Deref for LocalDirectory<'_> {
    type Target = Directory;

    fn deref(&self) -> &Directory {
        &self.directory
    }
}

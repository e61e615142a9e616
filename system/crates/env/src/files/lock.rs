//! Advisory file locks that end when their holder is dropped.

use std::{fs::File, ops::Deref};

/// A file that is unlocked when it is dropped. Needed wherever a lock is tried, not waited for.
///
/// Closing is not enough. A lock lasts until all copies of the descriptor are closed, and a child process that any thread
/// starts has copies until it calls `exec`.
#[derive(Debug)]
pub struct LockFile(File);

impl From<File> for LockFile {
    fn from(file: File) -> Self {
        Self(file)
    }
}

impl Deref for LockFile {
    type Target = File;

    fn deref(&self) -> &File {
        &self.0
    }
}

impl Drop for LockFile {
    fn drop(&mut self) {
        // Some file systems do not support locks.
        let _ = self.0.unlock();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_ends_although_a_child_process_has_the_descriptor() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let held = LockFile::from(file.reopen().unwrap());
        held.try_lock().unwrap();
        let _inherited = held.try_clone().unwrap();
        assert!(file.as_file().try_lock().is_err());
        drop(held);
        file.as_file().try_lock().unwrap();
    }
}

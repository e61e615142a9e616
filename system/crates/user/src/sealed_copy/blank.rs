//! A sealed image on disk without its permission block, the only part in which copies differ.

use std::{
    io,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use stego::{StegoError, carrier::Front};
use veil_crypto::seal::{SealError, SignedBlock};
use veil_env::files::LockFile;

use super::{CopyError, Ends, Reading, SealedCopy};

/// A sealed image that is read as if both slots for the permission block were empty. All copies then have the same
/// bytes.
///
/// The file stays as it is, and other programs may replace its permission block meanwhile.
#[derive(Debug)]
pub struct BlankCopy {
    file: Arc<LockFile>,
    len: u64,
    /// The beginning and the end without a permission block. The bytes between them are those of the file.
    ends: Ends,
}

impl BlankCopy {
    /// Opens a file. Waits for up to `timeout` while another process changes it.
    ///
    /// # Errors
    /// If the file cannot be opened, stays locked, or is no sealed image in the form that Veil writes. A file that
    /// another program has saved again differs from all other copies.
    pub fn open(path: &Path, timeout: Duration) -> Result<Self, CopyError> {
        let reading = Reading::open(path, timeout)?;
        let ends = reading.blank_ends()?;
        let Reading { file, len, .. } = reading;
        // The rest of the file never changes in place, so the lock is not needed while the file is sent. Some file
        // systems do not support locks.
        let _ = file.unlock();
        Ok(Self { file, len, ends })
    }

    /// Length of the file, bytes.
    pub fn length(&self) -> u64 {
        self.len
    }

    /// Reads the bytes from `at` on.
    ///
    /// # Errors
    /// If the file cannot be read, or has become too short.
    pub fn read_at(&self, at: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.file.read_exact_at(buffer, at)?;
        self.ends.copy_onto(at, buffer, self.len);
        Ok(())
    }
}

impl Ends {
    /// The buffer contains the bytes from `at` on of a file of `len` bytes. Overwrites those that belong to the
    /// beginning or the end of the file.
    fn copy_onto(&self, at: u64, buffer: &mut [u8], len: u64) {
        for (begin, bytes) in [(0, &self.front), (len - self.tail.len() as u64, &self.tail)] {
            let start = begin.max(at);
            let end = (begin + bytes.len() as u64).min(at + buffer.len() as u64);
            if start < end {
                let within = |from: u64| (start - from) as usize..(end - from) as usize;
                buffer[within(at)].copy_from_slice(&bytes[within(begin)]);
            }
        }
    }
}

impl Reading {
    /// The front and the tail without a permission block.
    fn blank_ends(&self) -> Result<Ends, CopyError> {
        let Ends { mut front, .. } = self.ends()?.ok_or(StegoError::Recompressed)?;
        let (_, tail) = Front::blank(&mut front)?;
        Ok(Ends { front, tail })
    }
}

impl SealedCopy {
    /// For a file that was opened and locked already, such as one that is still being received.
    pub fn of(path: PathBuf, file: Arc<LockFile>) -> io::Result<Self> {
        let len = file.metadata()?.len();
        Ok(Self(Reading { path, file, len }))
    }

    /// Empties both slots for the permission block, so that the bytes are those of a [`BlankCopy`].
    ///
    /// # Errors
    /// If the file cannot be changed, or its front is not that of a sealed image.
    pub fn clear_block(&mut self) -> Result<(), CopyError> {
        let Ends { front, tail } = self.0.blank_ends()?;
        self.0.file.write_all_at(&front, 0)?;
        self.0.file.write_all_at(&tail, self.0.len - tail.len() as u64)?;
        Ok(())
    }

    /// Puts the first permission block into a file without one. The change is on disk when this returns.
    ///
    /// # Errors
    /// If the file cannot be changed, or is no sealed image.
    pub fn put_first_block(&mut self, block: &SignedBlock) -> Result<(), CopyError> {
        let Ends { mut front, .. } = self.0.ends()?.ok_or(StegoError::Recompressed)?;
        let (blank, _) = Front::blank(&mut front)?;
        if blank.header.version != block.unverified().version() {
            return Err(SealError::OtherImage { field: "format version" }.into());
        }
        self.patch(&blank, &front, block.as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};

    use super::*;
    use crate::sealed_copy::{
        fixtures::{block, saved, sealed},
        tests::{TIMEOUT, copy},
    };

    fn bytes(blank: &BlankCopy) -> Vec<u8> {
        let mut bytes = vec![0; blank.length() as usize];
        blank.read_at(0, &mut bytes).unwrap();
        bytes
    }

    #[test]
    fn all_copies_are_the_same_without_their_permission_blocks() {
        let (_folder, path) = copy(&sealed());
        let first = bytes(&BlankCopy::open(&path, TIMEOUT).unwrap());
        assert_ne!(first, fs::read(&path).unwrap());
        for revision in 1..4 {
            // The file may change while it is open.
            let open = BlankCopy::open(&path, TIMEOUT).unwrap();
            SealedCopy::open(&path, TIMEOUT).unwrap().replace_block(&block(9, revision)).unwrap();
            assert_eq!(bytes(&open), first);
            assert_eq!(bytes(&BlankCopy::open(&path, TIMEOUT).unwrap()), first);
        }
        // A change of this hash makes all manifests invalid.
        assert_eq!(blake3::hash(&first).to_hex()[..16], *"e48a78c228e6f3cc");
    }

    #[test]
    fn any_part_of_it_can_be_read() {
        let (_folder, path) = copy(&sealed());
        let blank = BlankCopy::open(&path, TIMEOUT).unwrap();
        let whole = bytes(&blank);
        let (front, end) = (blank.ends.front.len(), whole.len());
        for (from, to) in
            [(0, 10), (front - 3, front + 3), (front, end - 50), (end - 60, end), (end - 5, end - 1)]
        {
            let mut part = vec![0; to - from];
            blank.read_at(from as u64, &mut part).unwrap();
            assert_eq!(part, whole[from..to], "{from}..{to}");
        }
        assert!(blank.read_at(end as u64 - 1, &mut [0; 2]).is_err());
    }

    #[test]
    fn with_a_permission_block_it_is_the_file_that_was_sealed() {
        let original = sealed();
        let (_folder, path) = copy(&original);
        let blank = bytes(&BlankCopy::open(&path, TIMEOUT).unwrap());
        fs::write(&path, &blank).unwrap();
        let file = File::options().read(true).write(true).open(&path).unwrap();
        let mut copy = SealedCopy::of(path.clone(), Arc::new(file.into())).unwrap();
        copy.put_first_block(&block(9, 0)).unwrap();
        assert_eq!(fs::read(&path).unwrap(), original);
        copy.clear_block().unwrap();
        assert_eq!(fs::read(&path).unwrap(), blank);
    }

    #[test]
    fn a_file_that_another_program_saved_is_no_copy_any_more() {
        let (_folder, path) = copy(&saved());
        let refused = BlankCopy::open(&path, TIMEOUT).unwrap_err();
        assert!(
            matches!(refused, CopyError::Seal(SealError::Picture(StegoError::Recompressed))),
            "{refused}"
        );
    }
}

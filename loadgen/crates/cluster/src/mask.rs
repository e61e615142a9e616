//! Replaces secrets in whatever goes into a run directory, before it is written.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Read as _, Write as _},
    path::{Path, PathBuf},
};

use parking_lot::Mutex;

/// How many bytes of a file are masked at a time.
pub(crate) const CHUNK: usize = 1 << 16;

/// The masks of the run directories that this process is writing.
static RUNS: Mutex<BTreeMap<PathBuf, Mask>> = Mutex::new(BTreeMap::new());

/// The values that must not be written, the longest first.
#[derive(Clone, Default)]
pub struct Mask(Vec<String>);

impl Mask {
    /// What stands for a secret.
    pub const TEXT: &str = "[redacted]";

    /// The mask of the run directory that contains this path.
    pub fn of(path: &Path) -> Self {
        path.ancestors().find_map(|run| RUNS.lock().get(run).cloned()).unwrap_or_default()
    }

    /// Makes this the mask of a run directory.
    pub fn register(self, run: &Path) {
        RUNS.lock().insert(run.to_owned(), self);
    }

    /// Forgets the mask of a run directory.
    pub fn release(run: &Path) {
        RUNS.lock().remove(run);
    }

    /// Adds a value.
    pub fn add(&mut self, secret: &str) {
        if !secret.is_empty() && !self.0.iter().any(|known| known == secret) {
            self.0.push(secret.to_owned());
            self.0.sort_by_key(|secret| Reverse(secret.len()));
        }
    }

    /// Keeps only these values.
    pub fn retain(&mut self, is_kept: impl Fn(&str) -> bool) {
        self.0.retain(|secret| is_kept(secret));
    }

    /// Whether it changes nothing.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The text without secrets.
    pub fn redact(&self, text: &str) -> String {
        self.0.iter().fold(text.to_owned(), |text, secret| text.replace(secret, Self::TEXT))
    }

    /// Masks the next bytes of a stream. An end that may be the start of a secret stays in `held`, until more follows.
    pub fn next(&self, held: &mut Vec<u8>, bytes: &[u8]) -> Vec<u8> {
        held.extend_from_slice(bytes);
        let mut masked = Vec::with_capacity(held.len());
        for chunk in held.utf8_chunks() {
            masked.extend_from_slice(self.redact(chunk.valid()).as_bytes());
            masked.extend_from_slice(chunk.invalid());
        }
        let begun = self.0.iter().filter_map(|secret| {
            (1..secret.len()).rev().find(|length| masked.ends_with(&secret.as_bytes()[..*length]))
        });
        *held = masked.split_off(masked.len() - begun.max().unwrap_or(0));
        masked
    }

    /// Copies a file, or the files of a folder, without secrets. Links and special files are left out.
    ///
    /// # Errors
    /// If one cannot be read or written.
    pub fn copy(&self, from: &Path, to: &Path) -> io::Result<()> {
        if from.is_dir() {
            fs::create_dir_all(to)?;
            for entry in fs::read_dir(from)? {
                let entry = entry?;
                if entry.file_type().is_ok_and(|kind| kind.is_dir() || kind.is_file()) {
                    self.copy(&entry.path(), &to.join(entry.file_name()))?;
                }
            }
            return Ok(());
        }
        let (mut original, mut copy) = (File::open(from)?, File::create(to)?);
        let (mut held, mut chunk) = (Vec::new(), vec![0; CHUNK]);
        while let length @ 1.. = original.read(&mut chunk)? {
            copy.write_all(&self.next(&mut held, &chunk[..length]))?;
        }
        copy.write_all(&held)?;
        copy.set_permissions(original.metadata()?.permissions())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_masked_wherever_a_stream_is_cut() {
        let mut mask = Mask::default();
        ["hüsh\nhush", "abab"].into_iter().for_each(|secret| mask.add(secret));
        let stream = [b"\xff abab ", "hüsh\nhush hü".as_bytes()].concat();
        for cut in 0..stream.len() {
            let mut held = Vec::new();
            let parts = [&stream[..cut], &stream[cut..]].map(|part| mask.next(&mut held, part));
            assert_eq!(parts.concat(), b"\xff [redacted] [redacted] ", "{cut}");
            assert_eq!(held, "hü".as_bytes());
        }
    }
}

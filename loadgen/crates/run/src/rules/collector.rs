//! Follows the files to which programs write assertions. The lines have no times, so they get that of their arrival.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom},
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::{Path, PathBuf},
    sync::Arc,
    thread,
    time::Duration,
};

use loadgen_cluster::sdk;
use loadgen_record::{
    properties::{Modality, Source},
    untrusted,
};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::{
    assertions,
    ledger::{Key, Ledger, Origin},
};

const PERIOD: Duration = Duration::from_millis(100);
/// The maximum length of a line, bytes.
const MAX_LINE: u64 = 8 << 20;
/// The maximum size of a file, bytes.
const MAX_FILE: u64 = 1 << 30;
/// A file with this many malformed lines is given up.
const MAX_MALFORMED: u32 = 1000;
/// How many bytes show that a file still has what was read.
const COMPARED: usize = 1024;
/// A line that cannot be read may have been a violation.
const READABLE: Key = (Source::Assertion, "all lines can be read", Modality::AlwaysOrUnreachable);

/// Fills a ledger until it is dropped.
pub(super) struct Collector {
    /// Has a folder for each member, and for the clients of each node.
    pub(super) root: PathBuf,
    pub(super) ledger: Mutex<Ledger>,
    /// The zero of the ledger's times.
    pub(super) epoch: Instant,
    folders: Mutex<BTreeMap<PathBuf, Folder>>,
}

#[derive(Default)]
struct Folder {
    origin: Origin,
    /// By inode, since files are renamed.
    files: BTreeMap<u64, Cursor>,
}

/// How far a file has been read.
#[derive(Default)]
struct Cursor {
    offset: u64,
    lines: u64,
    malformed: u32,
    /// The bytes before the offset.
    last: Vec<u8>,
}

impl Collector {
    pub(super) fn start(root: PathBuf, ledger: Ledger) -> io::Result<Arc<Self>> {
        let collector =
            Arc::new(Self { root, ledger: ledger.into(), epoch: Instant::now(), folders: Mutex::default() });
        let weak = Arc::downgrade(&collector);
        thread::Builder::new().name("assertions".to_owned()).spawn(move || {
            loop {
                thread::sleep(PERIOD);
                let Some(collector) = weak.upgrade() else { return };
                collector.poll();
            }
        })?;
        Ok(collector)
    }

    pub(super) fn now_s(&self) -> f64 {
        self.epoch.elapsed().as_secs_f64()
    }

    /// Says who writes to a folder.
    pub(super) fn watch(&self, path: PathBuf, origin: Origin) {
        self.folders.lock().entry(path).or_default().origin = origin;
    }

    /// Reads a folder for the last time, and removes it. Only a writer that was killed may leave half a line.
    pub(super) fn close(&self, path: &Path, was_killed: bool) {
        let folder = self.folders.lock().remove(path);
        if let Some(mut folder) = folder {
            self.read_folder(path, &mut folder, !was_killed);
        }
        // The root is removed later anyway.
        let _ = fs::remove_dir_all(path);
    }

    /// Reads what is new. This blocks.
    pub(super) fn poll(&self) {
        for entry in fs::read_dir(&self.root).into_iter().flatten().flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            self.folders.lock().entry(entry.path()).or_default().origin.name.get_or_insert(name);
        }
        for (path, folder) in &mut *self.folders.lock() {
            self.read_folder(path, folder, false);
        }
    }

    fn read_folder(&self, path: &Path, Folder { origin, files }: &mut Folder, is_whole: bool) {
        let names = fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.file_name());
        for name in names.filter(|name| name.to_str().is_some_and(sdk::is_output)) {
            let read = untrusted::open_inside(path, Path::new(&name)).and_then(|file| {
                let cursor = files.entry(file.metadata()?.ino()).or_default();
                self.read_file(file, cursor, origin, is_whole)
            });
            // One that was just renamed is read next time.
            if let Some(error) = read.err().filter(|error| error.kind() != io::ErrorKind::NotFound) {
                self.doubt(origin, &name.to_string_lossy(), &error.to_string());
            }
        }
    }

    fn read_file(
        &self,
        mut file: File,
        cursor: &mut Cursor,
        origin: &Origin,
        is_whole: bool,
    ) -> io::Result<()> {
        let size = file.metadata()?.len();
        if size > MAX_FILE {
            return Err(io::Error::other(format!("it has more than {MAX_FILE} bytes")));
        }
        let mut last = vec![0; cursor.last.len()];
        if file.read_exact_at(&mut last, cursor.offset - cursor.last.len() as u64).is_err()
            || last != cursor.last
        {
            // What was written just before is lost, and nothing shows whether that was anything.
            let why = "the Go SDK truncates its file at its start, so assertions of an earlier program may be lost; give \
                       each program a file $ANTITHESIS_OUTPUT_DIR/sdk-NAME.jsonl";
            self.doubt(origin, "truncated file", why);
            *cursor = Cursor::default();
        }
        file.seek(SeekFrom::Start(cursor.offset))?;
        let mut reader = BufReader::new(file.take(size.saturating_sub(cursor.offset)));
        let mut line = Vec::new();
        while cursor.malformed < MAX_MALFORMED
            && reader.by_ref().take(MAX_LINE).read_until(b'\n', &mut line)? > 0
        {
            let has_end = line.ends_with(b"\n");
            // A writer whose file was truncated leaves a hole.
            let start = line.iter().position(|byte| *byte != 0).unwrap_or(line.len());
            let recorded = match line[start..].trim_ascii() {
                [] => Ok(()),
                text => assertions::record(&mut self.ledger.lock(), origin, self.now_s(), text),
            };
            match recorded {
                Ok(()) => {}
                Err(error) if error.is_eof() && !has_end && !is_whole && (line.len() as u64) < MAX_LINE => {
                    break;
                }
                Err(error) => {
                    cursor.malformed += 1;
                    let text = String::from_utf8_lossy(&line[..line.len().min(16 << 10)]);
                    self.doubt(
                        origin,
                        &format!("malformed line {}", cursor.lines + 1),
                        &format!("{error}: {text}"),
                    );
                }
            }
            cursor.offset += line.len() as u64;
            cursor.lines += u64::from(has_end);
            cursor.last = line.split_off(line.len().saturating_sub(COMPARED));
            line.clear();
        }
        Ok(())
    }

    fn doubt(&self, origin: &Origin, place: &str, why: &str) {
        let name = origin.name.as_deref().unwrap_or_default();
        self.ledger.lock().doubt(READABLE, &format!("{place} from {name}: {why}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_was_truncated_leaves_the_assertions_undecided() {
        let root = tempfile::tempdir().unwrap();
        let file = root.path().join("app/sdk-app.jsonl");
        fs::create_dir(root.path().join("app")).unwrap();
        let collector = Collector::start(root.path().to_owned(), Ledger::default()).unwrap();
        for (line, expected) in [("{\"first\": 1}\n", false), ("{\"second\": 2}\n", true)] {
            fs::write(&file, line).unwrap();
            collector.poll();
            assert_eq!(collector.ledger.lock().entry(READABLE).undecided, expected);
        }
    }
}

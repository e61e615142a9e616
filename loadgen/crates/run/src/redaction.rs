//! Removes the secrets of a scenario from what programs have written into a run directory.

use std::{
    fs::{self, File},
    io::{self, BufRead as _, BufReader, BufWriter, Write as _},
    path::{Path, PathBuf},
};

use loadgen_record::file;
use loadgen_scenario::{Scenario, custom::Secrets};

/// Redacts logs, the files of the nodes and the copies of sources when it is dropped, however the run has ended.
pub(crate) struct Redaction {
    pub(crate) secrets: Secrets,
    run: PathBuf,
}

impl Redaction {
    pub(crate) fn new(scenario: &Scenario, run: &Path) -> Self {
        let secrets = scenario.cluster.custom.as_ref().map(|custom| custom.secrets());
        Self { secrets: secrets.unwrap_or_default(), run: run.to_owned() }
    }

    fn redact(&self, path: &Path) -> io::Result<()> {
        let Ok(about) = path.symlink_metadata() else { return Ok(()) };
        // A node's data is evidence, and would be damaged.
        if about.is_dir() && !path.ends_with("data") {
            return fs::read_dir(path)?.try_for_each(|entry| self.redact(&entry?.path()));
        }
        let lines = || File::open(path).map(|file| BufReader::new(file).split(b'\n'));
        let redacted = |line: &[u8]| {
            let text = String::from_utf8_lossy(line);
            Some(self.secrets.redact(&text)).filter(|redacted| *redacted != text)
        };
        if !about.is_file() || !lines()?.map_while(Result::ok).any(|line| redacted(&line).is_some()) {
            return Ok(());
        }
        let copy = tempfile::NamedTempFile::new_in(&self.run)?;
        let mut out = BufWriter::new(copy.as_file());
        for line in lines()? {
            let line = line?;
            out.write_all(redacted(&line).as_ref().map_or(&line[..], String::as_bytes))?;
            out.write_all(b"\n")?;
        }
        out.flush()?;
        drop(out);
        copy.persist(path)?.set_permissions(about.permissions())
    }
}

impl Drop for Redaction {
    fn drop(&mut self) {
        // Assertions are in `properties.csv` by now. Most runs have no such folder.
        let _ = fs::remove_dir_all(self.run.join(loadgen_cluster::sdk::ROOT));
        if self.secrets.is_empty() {
            return;
        }
        for path in ["nodes", "commands", "prepare.txt", file::SOURCES].map(|name| self.run.join(name)) {
            if let Err(error) = self.redact(&path) {
                loadgen_console::aside(format_args!(
                    "warning: {} may contain secrets: {error}",
                    path.display()
                ));
            }
        }
    }
}

//! Follows the file to which clients append their writes.

use std::{
    fs::{self, File},
    io::{self, Read as _},
    path::Path,
};

use loadgen_cluster::requests::Write;
use loadgen_scenario::rules::DataRule;

/// The writes so far.
pub(crate) struct Writes {
    file: File,
    /// A line that has not ended yet.
    partial: Vec<u8>,
    /// The fields that are kept; `None` for all.
    fields: Option<Vec<String>>,
    pub(crate) all: Vec<Write>,
}

impl Writes {
    /// Creates the file in this folder, which makes clients log their writes. With `rules`, only what those need is kept.
    pub(crate) fn create(folder: &Path, rules: Option<&[DataRule]>) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        let file = File::options().read(true).append(true).create(true).open(folder.join(Write::FILE))?;
        let fields = rules
            .map(|rules| rules.iter().filter_map(|rule| Some(rule.source.as_ref()?.field.clone())).collect());
        Ok(Self { file, partial: Vec::new(), fields, all: Vec::new() })
    }

    /// Reads what is new.
    pub(crate) fn update(&mut self) -> io::Result<()> {
        self.file.read_to_end(&mut self.partial)?;
        let end = self.partial.iter().rposition(|byte| *byte == b'\n').map_or(0, |last| last + 1);
        for line in self.partial[..end].split_inclusive(|byte| *byte == b'\n') {
            let mut write: Write = serde_json::from_slice(line)?;
            write.fields.retain(|name, _| self.fields.as_ref().is_none_or(|kept| kept.contains(name)));
            self.all.push(write);
        }
        self.partial.drain(..end);
        Ok(())
    }
}

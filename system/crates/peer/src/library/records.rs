//! The recovery records of the images that a library keeps for others: a file for each in `.veil/records`.

use std::{
    collections::BTreeSet,
    fs,
    io::{self, Write as _},
    path::PathBuf,
};

use veil_directory::extension::recovery::RecoveryRecord;
use veil_env::{
    FileError,
    files::{Existing, Readers, TemporaryFile, folder_of},
};
use veil_types::{ImageId, codec};

use super::Library;

const FOLDER: &str = "records";

impl Library {
    pub(crate) fn record_file(&self, image: ImageId) -> PathBuf {
        self.hidden().join(FOLDER).join(image.to_string())
    }

    /// The images that have such a file.
    pub(crate) fn recorded(&self) -> BTreeSet<ImageId> {
        let names = fs::read_dir(self.hidden().join(FOLDER)).into_iter().flatten().flatten();
        names.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
    }

    pub(crate) fn record(&self, image: ImageId) -> Option<RecoveryRecord> {
        codec::decode(&fs::read(self.record_file(image)).ok()?).ok()
    }

    /// Writes nothing if the file has this record already.
    pub(crate) fn store_record(&self, image: ImageId, record: &RecoveryRecord) -> Result<(), FileError> {
        if self.record(image).as_ref() == Some(record) {
            return Ok(());
        }
        self.check_present()?;
        let path = self.record_file(image);
        let write = || -> io::Result<()> {
            fs::create_dir_all(folder_of(&path))?;
            let mut file = TemporaryFile::new(&path, Readers::Owner)?;
            file.file().write_all(&codec::encode(record).map_err(io::Error::other)?)?;
            file.persist(Existing::Replaced).map(drop)
        };
        write().map_err(FileError::at(&path))
    }
}

//! The file with the changes that wait.

use std::{
    fs::{DirBuilder, File},
    io::{self, ErrorKind, Read as _, Write as _},
    os::unix::fs::DirBuilderExt as _,
    path::Path,
};

use serde::{Deserialize, Serialize};
use veil_env::files::{Existing, FileError, Readers, TemporaryFile};
use veil_types::{RequestId, codec};

use super::QueuedChange;
use crate::{QUEUE_FORMAT, UserError};

/// The name of the file.
const NAME: &str = "changes";
/// The version of its format, in its first byte.
const VERSION: u8 = QUEUE_FORMAT.written as u8;
/// Maximum number of changes that wait.
pub const MAX_WAITING: usize = 1_000;
/// Maximum size of the file, bytes. The longest change takes about 1,000.
const MAX_BYTES: u64 = 2 << 20;

/// A change that waits for the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Waiting {
    /// The number with which the change can be cancelled. It is unique for each user.
    pub number: u64,
    /// When the user wanted it, milliseconds since the Unix epoch.
    pub since_ms: u64,
    /// The request that may have done it already.
    pub(super) attempt: Option<RequestId>,
    /// The requested change.
    pub change: QueuedChange,
}

/// The content of the file.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Content {
    /// The number of the last change that was ever added.
    pub last: u64,
    /// In the order in which they were added.
    pub waiting: Vec<Waiting>,
}

impl Content {
    /// Adds a change at the end.
    pub fn add(&mut self, change: QueuedChange, since_ms: u64, attempt: Option<RequestId>) -> u64 {
        self.last += 1;
        self.waiting.push(Waiting { number: self.last, since_ms, attempt, change });
        self.last
    }
}

/// Reads the file in this folder. Without one, nothing waits.
pub(super) fn read(folder: &Path) -> Result<Content, UserError> {
    let path = folder.join(NAME);
    let mut bytes = Vec::new();
    match File::open(&path).and_then(|file| file.take(MAX_BYTES).read_to_end(&mut bytes)) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Content::default()),
        read => read.map_err(FileError::at(&path))?,
    };
    let checked = QUEUE_FORMAT.refuse_newer(bytes.first().copied().unwrap_or_default().into());
    checked.map_err(|newer| FileError::at(&path)(newer.into()))?;
    let content = bytes.split_first().filter(|(version, _)| **version == VERSION);
    let content = content.and_then(|(_, content)| codec::decode(content).ok());
    content.ok_or(UserError::QueueUnreadable { path })
}

/// Changes the file while no other program does.
pub(super) fn change<T>(folder: &Path, change: impl FnOnce(&mut Content) -> T) -> Result<T, UserError> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder).map_err(FileError::at(folder))?;
    let lock = File::open(folder).and_then(|folder| folder.lock().map(|()| folder));
    let _lock = lock.map_err(FileError::at(folder))?;
    let mut content = read(folder)?;
    let changed = change(&mut content);
    write(&folder.join(NAME), &content)?;
    Ok(changed)
}

fn write(path: &Path, content: &Content) -> Result<(), FileError> {
    let write = || -> io::Result<()> {
        let mut file = TemporaryFile::new(path, Readers::Owner)?;
        file.file().write_all(&[VERSION])?;
        file.file().write_all(&codec::encode(content).map_err(io::Error::other)?)?;
        file.persist(Existing::Replaced).map(drop)
    };
    write().map_err(FileError::at(path))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use veil_directory::{AnswerRequest, AskForViews, SetGrant, SetGroupGrant};
    use veil_types::ImageId;

    use super::*;

    #[test]
    fn golden_bytes_of_the_file() {
        let folder = tempfile::tempdir().unwrap();
        let (anna, ben) = ("anna".parse().unwrap(), "ben".parse().unwrap());
        let image = ImageId(9);
        let changes = [
            QueuedChange::Grant(SetGrant { owner: anna, image, viewer: ben, views: 3 }),
            QueuedChange::GroupGrant(SetGroupGrant {
                owner: "anna".parse().unwrap(),
                image,
                group: "family".parse().unwrap(),
                views: 0,
            }),
            QueuedChange::Ask(AskForViews {
                user: "anna".parse().unwrap(),
                image,
                views: 1,
                note: "hi".to_owned(),
            }),
            QueuedChange::Answer(AnswerRequest {
                owner: "anna".parse().unwrap(),
                image,
                user: "ben".parse().unwrap(),
                views: None,
            }),
        ];
        change(folder.path(), |content| {
            for (at, change) in changes.into_iter().enumerate() {
                content.add(change, 100, (at == 0).then_some(RequestId(7)));
            }
        })
        .unwrap();
        let golden = [
            &b"\x01\x04\x04"[..],
            b"\x01\x64\x01\x07\x00\x04anna\x09\x03ben\x03",
            b"\x02\x64\x00\x01\x04anna\x09\x06family\x00",
            b"\x03\x64\x00\x02\x04anna\x09\x01\x02hi",
            b"\x04\x64\x00\x03\x04anna\x09\x03ben\x00",
        ];
        assert_eq!(fs::read(folder.path().join(NAME)).unwrap(), golden.concat());
        assert_eq!(read(folder.path()).unwrap().waiting.len(), 4);
    }

    #[test]
    fn a_damaged_file_is_left_alone() {
        let folder = tempfile::tempdir().unwrap();
        for content in [&b""[..], b"\x00", b"\x01", b"\x01\x05\x01\x01"] {
            fs::write(folder.path().join(NAME), content).unwrap();
            let error = change(folder.path(), |_| ()).unwrap_err();
            assert!(matches!(error, UserError::QueueUnreadable { .. }), "{error}");
            assert_eq!(fs::read(folder.path().join(NAME)).unwrap(), content);
        }
    }
}

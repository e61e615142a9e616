//! Reads a snapshot of version 4. **Frozen**.
//!
//! `VEILSNAP`, 4 and the BLAKE3 hash of the rest are followed by the last applied entry, the membership and the directory.

use veil_directory::legacy::FirstDirectory;
use veil_env::disk::SnapshotFile;
use veil_types::codec;

use super::log6::{LogId, Membership};
use crate::raft::error::OpenError;

const HEADER: usize = 8 + 1 + 32;
/// The maximum length of the content, bytes.
const LARGEST: u64 = 1 << 30;
/// No membership is longer, bytes.
const LARGEST_MEMBERSHIP: usize = 1 << 20;

/// The state of the machine.
#[derive(Debug, Default)]
pub struct Snapshot {
    pub applied: Option<LogId>,
    /// With the entry that has set it.
    pub membership: (Option<LogId>, Membership),
    pub directory: FirstDirectory,
}

impl Snapshot {
    pub fn read(file: &dyn SnapshotFile) -> Result<Self, OpenError> {
        let damaged = |reason: String| OpenError::Damaged(format!("the snapshot cannot be read: {reason}"));
        let length = file.length().map_err(OpenError::Snapshot)?;
        if !(HEADER as u64..=HEADER as u64 + LARGEST).contains(&length) {
            return Err(damaged(format!("it has {length} bytes")));
        }
        let mut bytes = vec![0; length as usize];
        file.read_at(&mut bytes, 0).map_err(OpenError::Snapshot)?;
        let (header, content) = bytes.split_at(HEADER);
        if header != [&b"VEILSNAP\x04"[..], blake3::hash(content).as_bytes()].concat() {
            return Err(damaged("its header or its checksum does not match".to_owned()));
        }
        let length = content.len().min(LARGEST_MEMBERSHIP);
        let mut rest = &content[..length];
        let (applied, membership) =
            codec::decode_first(&mut rest).map_err(|error| damaged(error.to_string()))?;
        let directory = FirstDirectory::decode(&content[length - rest.len()..]);
        Ok(Self { applied, membership, directory: directory.map_err(|error| damaged(error.to_string()))? })
    }
}

//! The file format of dumps.

use std::collections::{HashMap, HashSet};

use serde::{Deserialize, Serialize};
use veil_types::UnreadableVersion;

use crate::{
    DUMP_FORMAT, Directory, GroupRecord, Hex, ImageRecord, InboxRecord, MAX_ASKS_OF_ONE, MAX_NOTICES,
    MAX_NOTICES_OF_ONE, MAX_RECORDS, MAX_WEIGHT, Notice, Record, Refusal, RegistrationPolicy, SettingsRecord,
    UserRecord,
    extension::dump::{ExtensionRecord, RestoreExtensions},
    legacy::dump_as_version_2,
};

/// A dumped directory. In JSON, the fields are in this order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Backup {
    /// The version of the format.
    pub version: u32,
    /// When the dump began, in milliseconds since the Unix epoch.
    pub taken_ms: u64,
    /// The settings of the cluster.
    pub settings: SettingsRecord,
    /// The registration policy, if it was ever set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub registration: Option<RegistrationPolicy>,
    /// Sorted by name.
    pub users: Vec<UserRecord>,
    /// Sorted by name.
    pub groups: Vec<GroupRecord>,
    /// Sorted by id.
    pub images: Vec<ImageLine>,
    /// Sorted by the names of their users.
    pub inboxes: Vec<InboxRecord>,
    /// All other records.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub extensions: Vec<ExtensionRecord>,
    /// Whether the directory stayed unchanged while it was read, so that all records are consistent.
    pub consistent: bool,
}

/// An image as stored in the file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ImageLine {
    /// The record without the hash of the body.
    #[serde(flatten)]
    pub image: ImageRecord,
    /// The hash of the body, if the permission blocks of the image contain it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body: Option<Hex>,
}

impl From<ImageLine> for Record {
    fn from(ImageLine { image, body }: ImageLine) -> Self {
        match body {
            Some(body) => Self::Sealed(image, body),
            None => Self::Image(image),
        }
    }
}

/// Why a file is not a valid dump.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// It is not JSON, or has another structure.
    #[error("not a dump of a directory: {0}")]
    Malformed(#[from] serde_json::Error),
    /// It has a version that this program cannot read.
    #[error("{}", UnreadableVersion { format: DUMP_FORMAT, found: *found })]
    Version {
        /// The version of the file.
        found: u32,
    },
}

impl Backup {
    /// Parses a file.
    ///
    /// # Errors
    /// If it is not a dump, or of a version that this program cannot read.
    pub fn parse(json: &[u8]) -> Result<Self, BackupError> {
        #[derive(Deserialize)]
        struct Head {
            version: u32,
        }
        // The rest of the file may have an unknown structure.
        let Head { version } = serde_json::from_slice(json)?;
        DUMP_FORMAT.check(version).map_err(|_| BackupError::Version { found: version })?;
        if version == 1 {
            return Ok(serde_json::from_slice(&dump_as_version_2(json)?)?);
        }
        Ok(serde_json::from_slice(json)?)
    }

    /// Splits the records into commands, and checks that an empty directory accepts them in this order, so that errors are
    /// found before the first one is loaded.
    ///
    /// # Errors
    /// The [`Refusal`] with which loading would fail.
    pub fn into_portions(self) -> Result<(Vec<Vec<Record>>, Vec<RestoreExtensions>), Refusal> {
        let settings = std::iter::once(Record::Settings(self.settings));
        let records = settings
            .chain(self.registration.map(Record::Registration))
            .chain(self.users.into_iter().map(Record::User))
            .chain(self.groups.into_iter().map(Record::Group))
            .chain(self.images.into_iter().map(Record::from))
            .chain(self.inboxes.into_iter().map(Record::Inbox));
        let mut portions: Vec<Vec<Record>> = Vec::new();
        let mut weight = 0;
        for record in records {
            weight += record.weight();
            match portions.last_mut() {
                Some(last) if last.len() < MAX_RECORDS && weight <= MAX_WEIGHT => last.push(record),
                _ => {
                    weight = record.weight();
                    portions.push(vec![record]);
                }
            }
        }
        let mut directory = Directory::of_portions(&portions)?;
        for record in &self.extensions {
            directory.put_extension(record.clone())?;
        }
        let extensions = self.extensions.chunks(MAX_RECORDS);
        Ok((portions, extensions.map(|records| RestoreExtensions { records: records.to_vec() }).collect()))
    }

    /// Drops what exceeds the limits for inboxes and for the requests of one user, which no directory would load. Returns
    /// the number of notices and of requests that were dropped. The latest notices stay, and their reader is told how many
    /// were dropped. The first release allowed more of both, and a directory that was upgraded from it still has them.
    pub fn fit_limits(&mut self) -> (usize, usize) {
        let (mut counts, mut dropped_asks) = (HashMap::new(), HashSet::new());
        for line in &mut self.images {
            let (image, owner) = (line.image.image, &line.image.owner);
            line.image.requests.retain(|ask| {
                let count = counts.entry((owner.clone(), ask.user.clone())).or_insert(0);
                *count += 1;
                *count <= MAX_ASKS_OF_ONE || !dropped_asks.insert((image, ask.user.clone()))
            });
        }
        let mut dropped_notices = 0;
        for inbox in &mut self.inboxes {
            let (mut kept, mut of_sender) = (Vec::new(), HashMap::new());
            for record in std::mem::take(&mut inbox.notices).into_iter().rev() {
                let notice = &record.posted.notice;
                let count = of_sender.entry(notice.sender().cloned()).or_insert(0);
                let is_void = matches!(notice, Notice::Requested { image, user, .. }
                    if dropped_asks.contains(&(*image, user.clone())));
                let is_surplus = notice.sender().is_some() && *count >= MAX_NOTICES_OF_ONE;
                if is_void || is_surplus || kept.len() as u64 >= MAX_NOTICES {
                    inbox.dropped = inbox.dropped.saturating_add(1);
                    inbox.last_dropped = inbox.last_dropped.max(record.number);
                    dropped_notices += 1;
                } else {
                    *count += 1;
                    kept.push(record);
                }
            }
            inbox.notices = kept.into_iter().rev().collect();
        }
        (dropped_notices, dropped_asks.len())
    }
}

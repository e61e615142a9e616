//! The directory as a sequence of records in sections. Snapshots contain it, and the hash is computed from it.
//!
//! Data that follows from other fields is not exported: [`Import`] rebuilds it. A new section is one more line below.
//! If the records of a section change, they become a new section, and the old one can still be read. A section is only
//! written from the [cluster version](crate::CLUSTER_VERSIONS) on that has introduced it.

use std::sync::Arc;

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use veil_crypto::identity::{InvitationId, KeyNumber, PublicKey, SessionId, WrappedKey};
use veil_types::{
    GroupName, ImageId, Interner, Media, RequestId, UserName,
    codec::{self, CodecError},
    mutant::{Mutant, is_planted},
};

use super::{Directory, answers::Remembered, forgotten::Forgotten, quotas::Quotas};
use crate::{
    About, Ask, Grants, Group, Image, Mailbox, NewerCluster, OpenInvitation, Posted, RegistrationPolicy,
    Session, User, View,
    model::{
        album::AlbumId,
        device::{DeviceId, DeviceRecord},
        ended_grant::{EndedGrant, Grantee},
        restored::{BackedUp, Restored},
    },
};

/// Receives the exported records.
pub trait Export {
    /// The error that stops the export.
    type Error;

    /// Receives the next record. Sections come in the order of their numbers.
    ///
    /// # Errors
    /// An error stops the export.
    fn record<T: Serialize>(&mut self, section: u8, record: &T) -> Result<(), Self::Error>;
}

/// Why records are not those of a directory.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    /// There is no section with this number.
    #[error("unknown section {0}")]
    UnknownSection(u8),
    /// The sections are not in order.
    #[error("section {section} comes after section {after}")]
    OutOfOrder {
        /// The number of the section.
        section: u8,
        /// The number of the previous section.
        after: u8,
    },
    /// The bytes do not contain records of this section.
    #[error("a record of {section}: {source}")]
    Malformed {
        /// The name of the section.
        section: &'static str,
        /// The error of the codec.
        source: CodecError,
    },
    /// The records are those of a later cluster version.
    #[error(transparent)]
    Newer(#[from] NewerCluster),
}

/// A directory that is being read, record by record.
#[derive(Debug, Default)]
pub struct Import {
    directory: Directory,
    last: u8,
    /// Lets equal names share one text.
    names: Interner,
}

/// The sections: number, name, type of the records, where to get them, and where to put them.
macro_rules! sections {
    ($($number:literal $name:literal: $record:ty,
       |$from:ident| $records:expr, |$into:ident, $taken:pat_param| $insert:expr;)*) => {
        impl Directory {
            /// Exports all records, section by section, in the same order on every node.
            ///
            /// # Errors
            /// The first error of `export`.
            pub fn export<E: Export>(&self, to: &mut E) -> Result<(), E::Error> {
                $({
                    let $from = self;
                    for record in $records {
                        to.record($number, &record)?;
                    }
                })*
                Ok(())
            }
        }

        impl Import {
            /// Imports the records of a section that `bytes` contains.
            pub fn take(&mut self, section: u8, bytes: &[u8]) -> Result<(), ImportError> {
                if section < self.last {
                    return Err(ImportError::OutOfOrder { section, after: self.last });
                }
                self.last = section;
                if is_forgotten(section) {
                    return Ok(());
                }
                match section {
                    $($number => {
                        let $into = &mut self.directory;
                        let records = self.names.share(|| records::<$record>($name, bytes))?;
                        insert_packed(records, |$taken| {
                            $insert;
                        });
                    })*
                    _ => return Err(ImportError::UnknownSection(section)),
                }
                // The sections of later versions follow that of the version.
                Ok(NewerCluster::check(self.directory.cluster_version)?)
            }
        }
    };
}

sections! {
    1 "settings": (u64, KeyNumber), |from| [(from.clock_ms, from.wrapping_key)],
        |into, (clock_ms, key)| (into.clock_ms, into.wrapping_key) = (clock_ms, key);
    2 "users": (UserName, User), |from| &from.users, |into, (name, user)| into.users.insert(name, user);
    3 "images as earlier versions kept them": (ImageId, EarlierImage),
        |_from| std::iter::empty::<(ImageId, EarlierImage)>(),
        |into, (id, image)| into.images.insert(id, Arc::new(image.into()));
    4 "sessions": (SessionId, Session), |from| &from.sessions,
        |into, (id, session)| into.sessions.insert(id, session);
    5 "answers": (RequestId, Remembered), |from| from.answers.iter(),
        |into, (id, answer)| into.answers.insert(id, answer);
    6 "groups": (GroupName, Group), |from| &from.groups, |into, (name, group)| into.groups.insert(name, group);
    7 "views": ((ImageId, u64), View), |from| &from.views, |into, (id, view)| into.views.insert(id, view);
    8 "asks": ((UserName, ImageId, UserName), Ask), |from| &from.asks, |into, (id, ask)| into.asks.insert(id, ask);
    9 "mailboxes": (UserName, Mailbox), |from| &from.mailboxes,
        |into, (name, mailbox)| into.mailboxes.insert(name, mailbox);
    10 "notices": ((UserName, u64), Posted), |from| &from.notices,
        |into, (id, posted)| into.notices.insert(id, posted);
    11 "quotas": Quotas, |from| from.quotas.iter(), |into, quotas| into.quotas = Some(quotas);
    12 "blocked": (UserName, UserName), |from| &from.blocked, |into, pair| into.blocked.insert(pair);
    13 "forgotten": Forgotten, |from| from.answers.forgotten(),
        |into, forgotten| into.answers.set_forgotten(forgotten);
    14 "images": (ImageId, Image), |from| from.images.iter().map(|(id, image)| (id, image.as_ref())),
        |into, (id, image)| into.images.insert(id, Arc::new(image));
    15 "registration": RegistrationPolicy, |from| from.registration.iter(),
        |into, policy| into.registration = Some(policy);
    16 "invitations": (InvitationId, OpenInvitation), |from| &from.invitations,
        |into, (id, invitation)| into.invitations.insert(id, invitation);
    17 "keepers": (UserName, UserName), |from| &from.keepers, |into, pair| into.keepers.insert(pair);
    18 "groups of keepers": (GroupName, UserName), |from| &from.keeper_groups,
        |into, pair| into.keeper_groups.insert(pair);
    19 "cluster version": u16, |from| Some(from.cluster_version).into_iter().filter(|version| *version > 1),
        |into, version| into.cluster_version = version;
    20 "restores": Restored, |from| &from.restores, |into, restored| into.restores.insert(restored);
    21 "albums": ((UserName, String), AlbumId), |from| &from.albums, |into, (name, id)| into.albums.insert(name, id);
    22 "ended grants": ((ImageId, Grantee), EndedGrant), |from| &from.ended_grants,
        |into, (grant, ended)| into.ended_grants.insert(grant, ended);
    23 "first names": (ImageId, String), |from| &from.first_names,
        |into, (id, name)| into.first_names.insert(id, name);
    26 "devices": ((UserName, DeviceId), DeviceRecord), |from| &from.devices,
        |into, (id, device)| into.devices.insert(id, device);
    27 "devices of sessions": (SessionId, DeviceId), |from| &from.session_devices,
        |into, (session, device)| into.session_devices.insert(session, device);
    28 "recovery keys": (UserName, PublicKey), |from| &from.recovery_keys,
        |into, (user, key)| into.recovery_keys.insert(user, key);
    29 "gaps": Restored, |from| &from.gaps, |into, gap| into.gaps.insert(gap);
    30 "last backup": BackedUp, |from| from.backed_up.iter(), |into, last| into.backed_up = Some(last);
    31 "holds": (UserName, Vec<DeviceId>), |from| from.holds.iter().map(|(owner, hold)| (owner, &hold.awaited)),
        |into, (owner, awaited)| into.holds.entry(owner).or_default().awaited = awaited;
    32 "renewed grants": (UserName, (ImageId, Grantee)),
        |from| from.holds.iter().flat_map(|(owner, hold)| hold.renewed.iter().map(move |grant| (owner, grant))),
        |into, (owner, (image, grantee))| into.renew_grant(&owner, image, grantee);
    33 "last deletions": (KeyNumber, u64), |from| &from.last_deletions,
        |into, (key, at_ms)| into.last_deletions.insert(key, at_ms);
    34 "deletions with bars": (ImageId, u64), |from| &from.deleted_with_bars,
        |into, (id, at_ms)| into.date_bars(id, at_ms);
}

/// Whether a planted bug leaves this section out.
fn is_forgotten(section: u8) -> bool {
    match section {
        5 => is_planted(Mutant::SnapshotForgetsRequests),
        6 => is_planted(Mutant::SnapshotForgetsGroups),
        9 | 10 => is_planted(Mutant::SnapshotForgetsInboxes),
        _ => false,
    }
}

/// An image from before permission blocks contained the hash of the body.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct EarlierImage {
    owner: UserName,
    key: WrappedKey,
    media: Media,
    length: u64,
    digest: [u8; 32],
    revision: u64,
    grants: Grants<UserName>,
    owner_key: PublicKey,
    group_grants: Grants<GroupName>,
    about: Option<Box<About>>,
}

impl From<EarlierImage> for Image {
    fn from(earlier: EarlierImage) -> Self {
        let EarlierImage { owner, key, media, length, digest, revision, grants, owner_key, .. } = earlier;
        let EarlierImage { group_grants, about, .. } = earlier;
        let body = None;
        Self { owner, key, media, length, digest, revision, grants, owner_key, group_grants, about, body }
    }
}

impl Import {
    /// Completes the directory after the last record.
    pub fn finish(self) -> Directory {
        let mut directory = self.directory;
        let sessions = std::mem::take(&mut directory.sessions);
        directory.index = directory.make_index();
        for (id, session) in sessions {
            directory.insert_session(id, session);
        }
        directory
    }
}

fn records<T: DeserializeOwned>(section: &'static str, mut bytes: &[u8]) -> Result<Vec<T>, ImportError> {
    let mut records = Vec::new();
    while !bytes.is_empty() {
        let record = codec::decode_first(&mut bytes);
        records.push(record.map_err(|source| ImportError::Malformed { section, source })?);
    }
    Ok(records)
}

/// The number of bytes that are hashed at once.
const HASHED_AT_ONCE: usize = 64 << 10;

/// Hashes exported records.
#[derive(Default)]
struct Hashing {
    hasher: blake3::Hasher,
    bytes: Vec<u8>,
}

impl Export for Hashing {
    type Error = CodecError;

    fn record<T: Serialize>(&mut self, section: u8, record: &T) -> Result<(), CodecError> {
        self.bytes.push(section);
        codec::encode_into(record, &mut self.bytes)?;
        if self.bytes.len() >= HASHED_AT_ONCE {
            self.hasher.update(&self.bytes);
            self.bytes.clear();
        }
        Ok(())
    }
}

impl Directory {
    /// The BLAKE3 hash of the whole state. It is equal on all nodes that have applied the same log.
    ///
    /// # Errors
    /// If a record is too large to be encoded.
    pub fn hash(&self) -> Result<[u8; 32], CodecError> {
        let mut hashing = Hashing::default();
        self.export(&mut hashing)?;
        hashing.hasher.update(&hashing.bytes);
        Ok(hashing.hasher.finalize().into())
    }
}

/// Entries are inserted in runs of this length.
const RUN: usize = 8_192;

/// Inserts sorted entries: of each run every other entry first, then those between. A tree that only grows at its end
/// has half-empty nodes, and the second round fills them.
pub fn insert_packed<T>(entries: impl IntoIterator<Item = T>, mut insert: impl FnMut(T)) {
    let mut entries = entries.into_iter();
    let mut between = Vec::with_capacity(RUN / 2);
    while let Some(entry) = entries.next() {
        insert(entry);
        between.extend(entries.next());
        if between.len() == RUN / 2 {
            between.drain(..).for_each(&mut insert);
        }
    }
    between.into_iter().for_each(insert);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_entry_is_inserted_once() {
        for count in [0, 1, 2, 3, RUN - 1, RUN, RUN + 1, 3 * RUN + 5] {
            let mut inserted = Vec::new();
            insert_packed(0..count, |entry| inserted.push(entry));
            assert_eq!(inserted.len(), count);
            inserted.sort_unstable();
            assert!(inserted.into_iter().eq(0..count));
        }
    }
}

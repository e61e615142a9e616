//! The records of a dump that [`Record`] has no variant for. They are loaded after all others.

use std::ops::Bound::{self, Excluded, Unbounded};

use serde::{Deserialize, Serialize};
use veil_crypto::identity::{InvitationId, PublicKey};
use veil_types::{GroupName, ImageId, RequestId, UserName, codec::untrusted};

pub use crate::model::restored::Restored;
use crate::{
    Applied, Directory, Effect, MAX_DEVICE_LEN, MAX_RECORDS, OpenInvitation, Permission, Quota, Refusal,
    Usage, UserRequest, at_most, check_title,
    command::Execute,
    model::{
        album::AlbumId,
        device::{DeviceId, DeviceRecord},
        ended_grant::{EndedGrant, Ending, Grantee},
    },
    question::{Context, Question, QuestionError},
};

/// The maximum size of the titles and descriptions in a page, bytes.
const MAX_TEXT_BYTES: u64 = 256 << 10;

/// A record of a dump. Each is small, so that a page of them is too. The order defines the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum ExtensionRecord {
    /// The directory was restored from a backup.
    Restored(Restored),
    /// An owner and one of their keepers.
    Keeper(UserName, UserName),
    /// A group, and a member whose images the others keep.
    KeeperGroup(GroupName, UserName),
    /// An open invitation.
    Invitation(InvitationId, OpenInvitation),
    /// A device of a user.
    Device(UserName, DeviceId, DeviceRecord),
    /// The public key of a user's recovery code.
    RecoveryKey(UserName, PublicKey),
    /// The owner, name and id of an album.
    Album(UserName, String, AlbumId),
    /// A grant without views left.
    EndedGrant(ImageId, Grantee, EndedGrant),
    /// The name under which a renamed photo was sealed.
    FirstName(ImageId, String),
}

/// A page of records that is being filled, one kind after the other.
struct Page {
    /// The last record of the previous page, until its kind is reached.
    after: Option<ExtensionRecord>,
    records: Vec<ExtensionRecord>,
}

impl Page {
    /// Adds the next kind. `key` gives the key of a record of this kind, and `records` lists those in a range of keys.
    fn add<K, I: Iterator<Item = ExtensionRecord>>(
        &mut self,
        key: impl FnOnce(ExtensionRecord) -> Option<K>,
        records: impl FnOnce((Bound<K>, Bound<K>)) -> I,
    ) {
        let start = match self.after.clone().map(key) {
            None => Unbounded,
            Some(Some(key)) => Excluded(key),
            Some(None) => return,
        };
        self.after = None;
        let room = MAX_RECORDS - self.records.len();
        self.records.extend(records((start, Unbounded)).take(room));
    }
}

impl Directory {
    /// The page of records after this one.
    pub(crate) fn dump_extensions(&self, after: Option<ExtensionRecord>) -> Vec<ExtensionRecord> {
        use ExtensionRecord as R;
        let mut page = Page { after, records: Vec::new() };
        page.add(
            |last| if let R::Restored(restored) = last { Some(restored) } else { None },
            |range| self.restores.range(range).copied().map(R::Restored),
        );
        page.add(
            |last| if let R::Keeper(owner, keeper) = last { Some((owner, keeper)) } else { None },
            |range| self.keepers.range(range).cloned().map(|(owner, keeper)| R::Keeper(owner, keeper)),
        );
        page.add(
            |last| if let R::KeeperGroup(group, owner) = last { Some((group, owner)) } else { None },
            |range| {
                self.keeper_groups.range(range).cloned().map(|(group, owner)| R::KeeperGroup(group, owner))
            },
        );
        page.add(
            |last| if let R::Invitation(id, _) = last { Some(id) } else { None },
            |range| self.invitations.range(range).map(|(id, open)| R::Invitation(*id, open.clone())),
        );
        page.add(
            |last| if let R::Device(user, id, _) = last { Some((user, id)) } else { None },
            |range| {
                self.devices
                    .range(range)
                    .map(|((user, id), device)| R::Device(user.clone(), *id, device.clone()))
            },
        );
        page.add(
            |last| if let R::RecoveryKey(user, _) = last { Some(user) } else { None },
            |range| self.recovery_keys.range(range).map(|(user, key)| R::RecoveryKey(user.clone(), *key)),
        );
        page.add(
            |last| if let R::Album(owner, name, _) = last { Some((owner, name)) } else { None },
            |range| {
                self.albums.range(range).map(|((owner, name), id)| R::Album(owner.clone(), name.clone(), *id))
            },
        );
        page.add(
            |last| if let R::EndedGrant(image, grantee, _) = last { Some((image, grantee)) } else { None },
            |range| {
                let ended = self.ended_grants.range(range);
                ended.map(|((image, grantee), ended)| R::EndedGrant(*image, grantee.clone(), ended.clone()))
            },
        );
        page.add(
            |last| if let R::FirstName(image, _) = last { Some(image) } else { None },
            |range| self.first_names.range(range).map(|(image, name)| R::FirstName(*image, name.clone())),
        );
        // Earlier descriptions can be long.
        let mut bytes = 0;
        page.records.retain(|record| {
            if let R::EndedGrant(_, _, EndedGrant { known: Some(known), .. }) = record {
                bytes += Usage::of_about(known).bytes;
            }
            bytes <= MAX_TEXT_BYTES
        });
        page.records
    }

    /// Adds a record, and returns whether it is new. The quotas of single users do not apply.
    pub(crate) fn put_extension(&mut self, record: ExtensionRecord) -> Result<bool, Refusal> {
        Ok(match record {
            ExtensionRecord::Device(user, id, device) => {
                at_most("length of a device's name", device.name.len() as u64, MAX_DEVICE_LEN as u64)?;
                let user = self.known_name(&user)?;
                !self.devices.contains_key(&(user.clone(), id)) && self.put_device(&user, id, device)
            }
            ExtensionRecord::RecoveryKey(user, key) => {
                let user = self.known_name(&user)?;
                !self.recovery_keys.contains_key(&user) && self.set_recovery_key(&user, Some(key)).is_none()
            }
            ExtensionRecord::Restored(restored) => {
                // The end of a load, or the beginning of another one.
                if let Some(loading) =
                    self.loading().filter(|it| it.taken_ms == restored.taken_ms || restored.at_ms == 0)
                {
                    self.restores.remove(&loading);
                    if restored.at_ms != 0 {
                        self.end_load();
                    }
                }
                self.restores.insert(restored).is_none()
            }
            ExtensionRecord::Keeper(owner, keeper) => {
                let is_new =
                    self.keepers.insert((self.known_name(&owner)?, self.known_name(&keeper)?)).is_none();
                self.index.accounts.charge(&owner, Usage::of_keepers(is_new.into()));
                is_new
            }
            ExtensionRecord::KeeperGroup(group, owner) => {
                if !self.known_group(&group)?.members.contains_key(&owner) {
                    return Err(Refusal::NotMember { group, user: owner });
                }
                let is_new = self.keeper_groups.insert((group, self.known_name(&owner)?)).is_none();
                self.index.accounts.charge(&owner, Usage::of_keepers(is_new.into()));
                is_new
            }
            ExtensionRecord::Invitation(id, _) if self.invitations.contains_key(&id) => false,
            ExtensionRecord::Invitation(id, open) => {
                self.known_user(&open.inviter)?;
                self.insert_invitation(id, open);
                true
            }
            // These three are skipped if their photos changed while the dump was taken.
            ExtensionRecord::Album(owner, name, id) => {
                self.album_id(&owner, &name).is_some() && self.put_album(&owner, &name, id)
            }
            ExtensionRecord::EndedGrant(
                id,
                Grantee::User(user),
                EndedGrant { ending: Some(Ending::Revoked), known: None },
            ) if self.cluster_version >= 6
                && self.image(id).is_none_or(|image| image.grants.get(&user).is_none()) =>
            {
                let is_new = !self.is_revoked(id, &user);
                self.end_grant(id, Grantee::User(self.known_name(&user)?), Ending::Revoked);
                if is_new && self.image(id).is_none() {
                    self.date_bars(id, self.clock_ms);
                }
                is_new
            }
            ExtensionRecord::EndedGrant(id, grantee, ended) => {
                let Some(image) = self.images.get(&id) else { return Ok(false) };
                let has_ended = image.grant_of(&grantee).is_some_and(|grant| grant.left == 0);
                if !has_ended || self.ended_grants.contains_key(&(id, grantee.clone())) {
                    return Ok(false);
                }
                if let Some(known) = &ended.known {
                    known.check()?;
                    self.index.accounts.charge(&image.owner, Usage::of_about(known));
                }
                self.ended_grants.insert((id, grantee), ended).is_none()
            }
            ExtensionRecord::FirstName(id, _) if self.first_names.contains_key(&id) => false,
            ExtensionRecord::FirstName(id, name) => {
                check_title(&name)?;
                let Some(image) = self.images.get(&id) else { return Ok(false) };
                self.index.accounts.charge(&image.owner, Usage::of_name(&name));
                self.first_names.insert(id, name).is_none()
            }
        })
    }
}

/// Asks for a page of records. Only operators may do this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DumpExtensions {
    /// The last record of the previous page.
    pub after: Option<ExtensionRecord>,
}

impl UserRequest for DumpExtensions {
    const NAME: &'static str = "dump_extensions";
    /// The last log index that was applied, and the page, which is empty at the end.
    type Reply = (u64, Vec<ExtensionRecord>);
}

impl Question for DumpExtensions {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn answer(self, directory: &Directory, context: &Context) -> Result<Self::Reply, QuestionError> {
        Ok((context.applied, directory.dump_extensions(self.after)))
    }
}

/// Loads records, all or none. It is idempotent, and only operators may do it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreExtensions {
    /// In the order of the dump.
    #[serde(deserialize_with = "untrusted::list::<_, _, MAX_RECORDS>")]
    pub records: Vec<ExtensionRecord>,
}

impl UserRequest for RestoreExtensions {
    const NAME: &'static str = "restore_extensions";
    /// The number of records that did not exist yet.
    type Reply = u64;

    fn content_version(&self) -> u16 {
        let is_cleared = |record: &ExtensionRecord| matches!(record, ExtensionRecord::EndedGrant(.., ended) if ended.ending == Some(Ending::Cleared));
        if self.records.iter().any(is_cleared) { 6 } else { 1 }
    }
}

impl Execute for RestoreExtensions {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let mut after = directory.clone();
        let mut count = 0;
        for record in self.records {
            count += u64::from(after.put_extension(record)?);
        }
        // A quota that was lowered must not keep a recovery from being recorded.
        if directory.cluster_version < 4 || after.index.accounts.bytes() > directory.index.accounts.bytes() {
            Quota::Bytes.check(None, after.index.accounts.bytes(), after.quotas().bytes)?;
        }
        *directory = after;
        Ok(Effect::Restored { count })
    }
}

/// Asks when the directory was restored from backups. Any user may do this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restores;

impl UserRequest for Restores {
    const NAME: &'static str = "restores";
    /// The latest first.
    type Reply = Vec<Restored>;
}

impl Question for Restores {
    fn permission(&self) -> Permission<'_> {
        Permission::AnyUser
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        // A device would take the images that are still to come for lost or withdrawn.
        if directory.loading().is_some() {
            return Err(unfinished_load().into());
        }
        Ok(directory.restores.iter().rev().take(MAX_RECORDS).copied().collect())
    }
}

/// The refusal of [`Restores`] while a dump is being loaded.
pub fn unfinished_load() -> Refusal {
    let reason = "the operator has not finished `veil directory load`".to_owned();
    Refusal::BadRecord { record: "request".to_owned(), reason }
}

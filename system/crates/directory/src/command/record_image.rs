//! Recording sealed images.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use veil_crypto::{
    ContentKey,
    identity::{PublicKey, WrappedKey},
    seal::{BodyHash, MAX_ORIGINAL_BYTES},
};
use veil_types::{GroupName, ImageId, Media, RequestId, UserName, codec::untrusted};

use super::Execute;
use crate::{
    About, Applied, Directory, Effect, Grant, Grants, Image, MAX_GRANTS, MAX_GROUP_GRANTS, MAX_GROUP_IMAGES,
    MAX_MEMBERS, MAX_VIEWS, Notice, Permission, Refusal, Usage, UserRequest, at_least, at_most,
};

/// Longer lists of grants are not even decoded. Up to this length, the error can state how many there are.
const GRANTS_READ: usize = 4 * MAX_GRANTS;

/// The record of an image that its owner has sealed on their own device. The picture is not sent: it can be sealed
/// again from the content key, the owner's public key and the original.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct SealedByOwner {
    pub owner: UserName,
    /// The owner's public key, to which the body is bound.
    pub owner_key: PublicKey,
    /// The content key.
    pub key: ContentKey,
    /// The file format of the original.
    pub media: Media,
    /// The length of the original, in bytes; at most [`MAX_ORIGINAL_BYTES`].
    pub length: u64,
    /// The BLAKE3 hash of the original.
    pub digest: [u8; 32],
    /// The hash of the body.
    pub body: BodyHash,
    /// The number of views for each user.
    #[serde(deserialize_with = "untrusted::map::<_, _, _, GRANTS_READ>")]
    pub grants: BTreeMap<UserName, u32>,
    /// The number of views for each group. The owner must be a member of these groups.
    #[serde(deserialize_with = "untrusted::map::<_, _, _, GRANTS_READ>")]
    pub group_grants: BTreeMap<GroupName, u32>,
    /// The title; may be empty.
    pub title: String,
}

impl UserRequest for SealedByOwner {
    const NAME: &'static str = "record_image";
    /// The content key and the owner's public key as recorded. They differ from those sent if an earlier attempt was
    /// recorded.
    type Reply = (ContentKey, PublicKey);
}

impl SealedByOwner {
    /// Completes the command with the wrapped content key.
    ///
    /// # Errors
    /// If the length of the original exceeds the limit, or for a grant of 0 views.
    pub fn wrapped(self, key: WrappedKey) -> Result<RecordImage, Refusal> {
        let Self { owner, owner_key, key: _, media, length, digest, body, grants, group_grants, title } =
            self;
        at_most("bytes of the original", length, MAX_ORIGINAL_BYTES)?;
        check_first_views(&grants, &group_grants)?;
        Ok(RecordImage { owner, owner_key, key, media, length, digest, body, grants, group_grants, title })
    }
}

/// Refuses to seal an image with a grant of 0 views: it would let users read the title who never had any views. This is
/// checked before the command is written to the log, because the logs of earlier versions contain such grants.
///
/// # Errors
/// If there is such a grant.
pub fn check_first_views(
    grants: &BTreeMap<UserName, u32>,
    group_grants: &BTreeMap<GroupName, u32>,
) -> Result<(), Refusal> {
    let mut granted = grants.values().chain(group_grants.values());
    granted.try_for_each(|views| at_least("views of a grant", u64::from(*views), 1))
}

/// Records a sealed image, and notifies the users who may view it. Any user may do this for their own images. It is
/// proposed by the worker that has sealed the image, or by the leader for an [owner](SealedByOwner) who has done so.
///
/// If several workers seal the same image, each one proposes its own content key. The first one is recorded, and the
/// others are told that key. The content key, the owner's public key and the original determine every bit of the body,
/// so all workers then produce the recorded one.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct RecordImage {
    pub owner: UserName,
    /// The owner's public key, to which the body is bound.
    pub owner_key: PublicKey,
    /// The content key, wrapped.
    pub key: WrappedKey,
    /// The file format of the original.
    pub media: Media,
    /// The length of the original, in bytes.
    pub length: u64,
    /// The BLAKE3 hash of the original.
    pub digest: [u8; 32],
    /// The hash of the body.
    pub body: BodyHash,
    /// The number of views for each user.
    pub grants: BTreeMap<UserName, u32>,
    /// The number of views for each group. The owner must be a member of these groups.
    pub group_grants: BTreeMap<GroupName, u32>,
    /// The title; may be empty.
    pub title: String,
}

impl Execute for RecordImage {
    fn permission(&self) -> Permission<'_> {
        // The same holds for every grant to a group.
        let members = self.group_grants.keys().map(|group| Permission::Member(&self.owner, group));
        Permission::All([Permission::User(&self.owner)].into_iter().chain(members).collect())
    }

    fn execute(self, directory: &mut Directory, request: RequestId) -> Applied {
        let RecordImage { owner, owner_key, key, media, length, digest, body, grants, group_grants, title } =
            self;
        directory.not_older(&key)?;
        let in_use = directory.known_user(&owner)?.key;
        if owner_key != in_use {
            // The body is bound to an earlier key of the owner.
            return Err(Refusal::OtherOwnerKey { in_use });
        }
        let told = (owner.clone(), grants.clone(), group_grants.clone());
        let body = Some(body);
        let new = New { owner, owner_key, key, media, length, digest, body, grants, group_grants, title };
        let recorded = directory.put_new(request, new)?;
        let (image, (owner, grants, group_grants)) = (ImageId(request.0), told);
        for (viewer, views_left) in
            grants.into_iter().filter(|(viewer, views)| *views > 0 && *viewer != owner)
        {
            directory.notify(&viewer, Notice::Granted { image, owner: owner.clone(), views_left });
        }
        for (group, views) in group_grants.into_iter().filter(|(_, views)| *views > 0) {
            directory.notify_group(&group, &owner, image, views);
        }
        Ok(recorded)
    }
}

/// The image to be recorded.
pub(crate) struct New {
    pub(crate) owner: UserName,
    pub(crate) owner_key: PublicKey,
    pub(crate) key: WrappedKey,
    pub(crate) media: Media,
    pub(crate) length: u64,
    pub(crate) digest: [u8; 32],
    pub(crate) body: Option<BodyHash>,
    pub(crate) grants: BTreeMap<UserName, u32>,
    pub(crate) group_grants: BTreeMap<GroupName, u32>,
    pub(crate) title: String,
}

impl Directory {
    /// Refuses a content key that is wrapped with an older key-encryption key than the one in use.
    pub(crate) fn not_older(&self, key: &WrappedKey) -> Result<(), Refusal> {
        match key.under < self.wrapping_key {
            true => Err(Refusal::OlderKey { in_use: self.wrapping_key }),
            false => Ok(()),
        }
    }

    /// Inserts a new image.
    pub(crate) fn put_new(&mut self, request: RequestId, new: New) -> Applied {
        let New { owner, owner_key, key, media, length, digest, body, grants, group_grants, title } = new;
        let owner = self.known_name(&owner)?;
        let about = About { title, description: String::new() };
        about.check()?;
        let grants = self.first_grants(&owner, grants)?;
        let group_grants = self.first_group_grants(group_grants)?;
        let id = ImageId(request.0);
        if self.images.contains_key(&id) {
            // Its answer was forgotten, or the image comes from a backup.
            return Err(Refusal::RequestReused { request });
        }
        let image = Image {
            owner,
            key: key.clone(),
            media,
            length,
            digest,
            revision: 0,
            grants,
            owner_key,
            group_grants,
            about: about.boxed(),
            body,
        };
        self.make_room(&image, Usage::of_image(&image), request)?;
        self.work.touch(1 + image.grants.len() + image.group_grants.len());
        self.index.add_image(id, &image);
        if self.holds.contains_key(&image.owner) {
            image.all_grants().for_each(|(grantee, _)| self.renew_grant(&image.owner, id, grantee));
        }
        self.images.insert(id, Arc::new(image));
        Ok(Effect::Recorded { key, owner_key })
    }

    fn first_grants(
        &self,
        owner: &UserName,
        grants: BTreeMap<UserName, u32>,
    ) -> Result<Grants<UserName>, Refusal> {
        at_most("number of grants", grants.len() as u64, MAX_GRANTS as u64)?;
        let grants = grants.into_iter().map(|(viewer, left)| {
            let viewer = self.known_name(&viewer)?;
            at_most("views of a grant", u64::from(left), u64::from(MAX_VIEWS))?;
            self.not_shut_out(owner, &viewer)?;
            self.may_grant(owner, &viewer)?;
            Ok((viewer, Grant { left, used: 0 }))
        });
        grants.collect()
    }

    /// The groups together may not have more members than a single group, because all members are notified at once.
    fn first_group_grants(&self, grants: BTreeMap<GroupName, u32>) -> Result<Grants<GroupName>, Refusal> {
        let (groups, limit) = (grants.len() as u64, MAX_GROUP_GRANTS as u64);
        at_most("number of groups that the image is granted to", groups, limit)?;
        let mut members = 0;
        let grants = grants.into_iter().map(|(group, left)| {
            at_most("views of a grant", u64::from(left), u64::from(MAX_VIEWS))?;
            members += self.known_group(&group)?.members.len();
            let images = self.index.group_size(&group) + 1;
            at_most("number of images that are granted to the group", images, MAX_GROUP_IMAGES as u64)?;
            Ok((self.known_group_name(&group)?, Grant { left, used: 0 }))
        });
        let grants: Grants<_> = grants.collect::<Result<_, Refusal>>()?;
        let field = "number of members of the groups that the image is granted to when it is sealed";
        at_most(field, members as u64, MAX_MEMBERS as u64)?;
        Ok(grants)
    }
}

/// Records a sealed image, as earlier versions have written it to the log. Its permission blocks do not contain the
/// hash of the body.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct RecordEarlier {
    pub owner: UserName,
    /// The content key, wrapped.
    pub key: WrappedKey,
    /// The file format of the original.
    pub media: Media,
    /// The length of the original, in bytes.
    pub length: u64,
    /// The BLAKE3 hash of the original.
    pub digest: [u8; 32],
    /// The number of views for each user.
    pub grants: BTreeMap<UserName, u32>,
}

impl Execute for RecordEarlier {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.owner)
    }

    // Earlier versions notified nobody.
    fn execute(self, directory: &mut Directory, request: RequestId) -> Applied {
        let RecordEarlier { owner, key, media, length, digest, grants } = self;
        directory.not_older(&key)?;
        let owner_key = directory.known_user(&owner)?.key;
        let (group_grants, title, body) = (BTreeMap::new(), String::new(), None);
        let new = New { owner, owner_key, key, media, length, digest, body, grants, group_grants, title };
        directory.put_new(request, new)
    }
}

//! Receipts, with which an owner registers images again that a restored backup lacks.

use serde::{Deserialize, Serialize};
use veil_crypto::{
    identity::{PublicKey, WrappedKey},
    seal::BodyHash,
};
use veil_types::{ImageId, Media, RequestId, UserName, codec::untrusted};

use crate::{
    Applied, Directory, Effect, MAX_RECORDS, Permission, Refusal, UserRequest,
    command::{Execute, New},
    question::{Context, Question, QuestionError},
};

/// The record of an [image](crate::Image), without its grants. Its key is wrapped, so a lost device opens nothing with it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Receipt {
    /// The id of the image.
    pub image: ImageId,
    /// The content key, wrapped.
    pub key: WrappedKey,
    /// The title; may be empty.
    pub title: String,
    owner_key: PublicKey,
    media: Media,
    length: u64,
    digest: [u8; 32],
    body: Option<BodyHash>,
}

impl Receipt {
    /// `None` unless this user owns the image.
    pub(super) fn of(directory: &Directory, owner: &UserName, id: ImageId) -> Option<Self> {
        let image = directory.images.get(&id).filter(|image| image.owner == *owner)?;
        Some(Self {
            image: id,
            key: image.key.clone(),
            title: image.about.as_ref().map(|about| about.title.clone()).unwrap_or_default(),
            owner_key: image.owner_key,
            media: image.media,
            length: image.length,
            digest: image.digest,
            body: image.body,
        })
    }

    /// Adds its image to the directory, without grants.
    pub(super) fn register(self, directory: &mut Directory, owner: UserName) -> Applied {
        let Self { image, key, title, owner_key, media, length, digest, body } = self;
        if directory.index.withdrawn.contains_key(&image) {
            return Err(Refusal::UnknownImage { image });
        }
        directory.not_older(&key)?;
        let (grants, group_grants) = Default::default();
        let new = New { owner, owner_key, key, media, length, digest, body, grants, group_grants, title };
        directory.put_new(RequestId(image.0), new).map(|_| Effect::Done)
    }
}

/// Asks for the receipts of a user's own images.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipts {
    /// The user who asks.
    pub owner: UserName,
    /// Unknown images and those of others are left out of the reply.
    #[serde(deserialize_with = "untrusted::list::<_, _, MAX_RECORDS>")]
    pub images: Vec<ImageId>,
}

impl UserRequest for Receipts {
    const NAME: &'static str = "receipts";
    type Reply = Vec<Receipt>;
}

impl Question for Receipts {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.owner)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(self.images.iter().filter_map(|image| Receipt::of(directory, &self.owner, *image)).collect())
    }
}

/// Registers an image that a restore has lost, without viewers: nobody knows how many views they had used. The leader first
/// checks that the key was wrapped for this image, and only its owner was ever given that.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Reregister {
    /// The user who asks.
    pub owner: UserName,
    /// What the cluster had recorded.
    pub receipt: Receipt,
}

impl UserRequest for Reregister {
    const NAME: &'static str = "reregister";
    type Reply = ();
}

impl Execute for Reregister {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.owner)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let image = self.receipt.image;
        if !directory.restores.iter().any(|restored| restored.may_have_lost(RequestId(image.0).unix_ms())) {
            return Err(Refusal::UnknownImage { image });
        }
        self.receipt.register(directory, self.owner)
    }
}

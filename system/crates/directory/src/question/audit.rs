//! Questions of operators about the whole directory.

use serde::{Deserialize, Serialize};
use veil_types::{ImageId, UserName};

use super::{Context, Question, QuestionError};
use crate::{Directory, DumpCursor, PAGE_LIMIT, Permission, Record, UserRequest};

/// Lists all users.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Users {
    /// The last user of the previous page.
    pub after: Option<UserName>,
}

impl UserRequest for Users {
    const NAME: &'static str = "users";
    type Reply = Vec<UserName>;
}

impl Question for Users {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.users(self.after.as_ref(), PAGE_LIMIT))
    }
}

/// Lists all images with their grants, but without their keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Images {
    /// The last image of the previous page.
    pub after: Option<ImageId>,
}

impl UserRequest for Images {
    const NAME: &'static str = "images";
    type Reply = Vec<ImageSummary>;
}

impl Question for Images {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        let page = directory.images(self.after, PAGE_LIMIT);
        Ok(page.into_iter().map(|(id, image)| ImageSummary::new(id, image)).collect())
    }
}

/// An image without its content key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct ImageSummary {
    pub image: ImageId,
    pub owner: UserName,
    /// The BLAKE3 hash of the original.
    pub digest: [u8; 32],
    /// Each viewer with the number of views left and used.
    pub grants: Vec<(UserName, u32, u64)>,
}

impl ImageSummary {
    /// The summary of an image of the directory.
    pub fn new(image: ImageId, record: &crate::Image) -> Self {
        let grants = record.grants.iter().map(|(viewer, grant)| (viewer.clone(), grant.left, grant.used));
        Self { image, owner: record.owner.clone(), digest: record.digest, grants: grants.collect() }
    }
}

/// Asks for the hash of the whole directory, which takes long to compute.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hash;

impl UserRequest for Hash {
    const NAME: &'static str = "hash";
    /// The last applied log index, and the BLAKE3 hash of the directory at that index.
    type Reply = (u64, [u8; 32]);
}

impl Question for Hash {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn answer(self, directory: &Directory, context: &Context) -> Result<Self::Reply, QuestionError> {
        Ok((context.applied, directory.hash()?))
    }
}

/// Asks for a page of a backup, which contains everything except sessions, invitations, keepers and remembered answers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dump {
    /// The start of the page.
    pub from: DumpCursor,
}

impl UserRequest for Dump {
    const NAME: &'static str = "dump";
    /// The last applied log index, and the records. There are none if no more of this kind exist.
    type Reply = (u64, Vec<Record>);
}

impl Question for Dump {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn answer(self, directory: &Directory, context: &Context) -> Result<Self::Reply, QuestionError> {
        Ok((context.applied, directory.dump(&self.from)?))
    }
}

/// Asks for the quotas, and how much of them is used.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits;

impl UserRequest for Limits {
    const NAME: &'static str = "limits";
    type Reply = crate::QuotaStatus;
}

impl Question for Limits {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.limits())
    }
}

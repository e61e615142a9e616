//! Questions about images.

use serde::{Deserialize, Serialize};
use veil_crypto::seal::{self, SignedBlock, Subject};
use veil_types::{ImageId, UserName};

use super::{Context, Question, QuestionError};
use crate::{
    Directory, ImageDetails, ListCursor, ListPage, Listing, PAGE_LIMIT, Permission, Refusal, UserRequest,
    View,
};

/// Lists the images that a user owns or may view.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct List {
    pub user: UserName,
    /// The end of the previous page.
    pub after: Option<ListCursor>,
}

impl UserRequest for List {
    const NAME: &'static str = "list";
    type Reply = ListPage;
}

impl Question for List {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.list(&self.user, self.after, PAGE_LIMIT))
    }
}

/// Lists the images that a user owns.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct Owned {
    pub user: UserName,
    /// The last image of the previous page.
    pub after: Option<ImageId>,
}

impl UserRequest for Owned {
    const NAME: &'static str = "owned";
    type Reply = Vec<Listing>;
}

impl Question for Owned {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.owned(&self.user, self.after, PAGE_LIMIT))
    }
}

/// Asks for the details of an image. Only for its owner and users who were ever granted views.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct Details {
    pub user: UserName,
    pub image: ImageId,
}

impl UserRequest for Details {
    const NAME: &'static str = "image";
    type Reply = ImageDetails;
}

impl Question for Details {
    fn permission(&self) -> Permission<'_> {
        Permission::Involved(&self.user, self.image)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        let details = directory.details(&self.user, self.image);
        Ok(details.ok_or(Refusal::UnknownImage { image: self.image })?)
    }
}

/// Lists the latest views of an image, newest first. Only the owner may ask.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct Views {
    pub user: UserName,
    pub image: ImageId,
    /// The number of the last view of the previous page.
    pub after: Option<u64>,
}

impl UserRequest for Views {
    const NAME: &'static str = "views";
    /// The views with their numbers.
    type Reply = Vec<(u64, View)>;
}

impl Question for Views {
    fn permission(&self) -> Permission<'_> {
        Permission::Owner(&self.user, self.image)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.views(self.image, self.after, PAGE_LIMIT))
    }
}

/// Asks for the current permission block of an image, signed by the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Block {
    /// The image of the block.
    pub image: ImageId,
}

impl UserRequest for Block {
    const NAME: &'static str = "block";
    type Reply = SignedBlock;
}

impl Question for Block {
    fn permission(&self) -> Permission<'_> {
        Permission::AnyHolder(self.image)
    }

    fn answer(self, directory: &Directory, context: &Context) -> Result<Self::Reply, QuestionError> {
        let Self { image } = self;
        let record = directory.image(image).ok_or(Refusal::UnknownImage { image })?;
        let crate::Image { owner, key, media, length, digest, revision, grants, owner_key, body, .. } =
            record;
        let key = context.keys.ring().unwrap(image, key)?;
        let subject = Subject {
            image,
            owner,
            owner_key: *owner_key,
            media: *media,
            original_len: *length,
            digest,
            key: &key,
            body: *body,
        };
        let grants = grants.iter().map(|(viewer, grant)| (viewer, grant.left));
        Ok(subject.block(grants, *revision, context.now_ms, &context.keys)?)
    }
}

/// Asks for a ticket, with which the user can fetch the sealed image from any peer that holds it. Only for the owner,
/// users with views left, and the owner's keepers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct Ticket {
    pub user: UserName,
    pub image: ImageId,
}

impl UserRequest for Ticket {
    const NAME: &'static str = "ticket";
    type Reply = SignedTicket;
}

impl Question for Ticket {
    fn permission(&self) -> Permission<'_> {
        Permission::Holder(&self.user, self.image)
    }

    fn answer(self, directory: &Directory, context: &Context) -> Result<Self::Reply, QuestionError> {
        let Self { user, image } = self;
        let record = directory.image(image).ok_or(Refusal::UnknownImage { image })?;
        let ticket = seal::Ticket {
            image,
            may_view: record.owner == user
                || (directory.viewer(&user, image).is_ok()
                    && directory.grant_to_use(image, record, &user).is_some()),
            fetcher_key: directory.known_user(&user)?.key,
            fetcher: user,
            owner: record.owner.clone(),
            owner_key: directory.known_user(&record.owner)?.key,
            sealing_key: record.owner_key,
            expires_ms: context.now_ms + seal::Ticket::LIFETIME_MS,
        };
        Ok(SignedTicket(ticket.sign(&context.keys)?))
    }
}

/// An encoded [`seal::Ticket`] with its signature.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignedTicket(pub Vec<u8>);

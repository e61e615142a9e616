//! Requests for views of an image.

use serde::{Deserialize, Serialize};
use veil_types::{ImageId, RequestId, UserName};

use super::{Execute, set_grant::SetGrant};
use crate::{
    Applied, Ask, Directory, Effect, MAX_ASKS, MAX_ASKS_OF_ONE, Notice, Permission, Refusal, Usage,
    UserRequest, at_least, at_most,
};

/// Asks the owner of an image for views. Any other user may do this. An open request of the same user for the same
/// image is replaced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct AskForViews {
    pub user: UserName,
    pub image: ImageId,
    /// The number of views.
    pub views: u32,
    /// A message to the owner; may be empty.
    pub note: String,
}

impl UserRequest for AskForViews {
    const NAME: &'static str = "ask_for_views";
    type Reply = ();
}

impl Execute for AskForViews {
    fn permission(&self) -> Permission<'_> {
        Permission::NotOwner(&self.user, self.image)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let AskForViews { user, image: id, views, note } = self;
        directory.known_user(&user)?;
        let id = directory.redirect_request(&user, id, &note).unwrap_or(id);
        let image = directory.images.get(&id).ok_or(Refusal::UnknownImage { image: id })?;
        let owner = image.owner.clone();
        let known = directory.knows(&owner, &user);
        let ask = Ask { views, note: note.clone(), asked_ms: directory.clock_ms, known };
        ask.check()?;
        directory.not_blocked(&owner, &user)?;
        let key = (owner.clone(), id, user.clone());
        let replaced = directory.asks.get(&key).map(Usage::of_ask);
        directory.room_for(&user, Usage::of_ask(&ask).minus(replaced.unwrap_or_default()))?;
        if replaced.is_none() {
            let of_one = directory.index.asks.count(&owner, &user) + 1;
            at_most("number of your requests that wait for the owner", of_one, MAX_ASKS_OF_ONE as u64)?;
        }
        directory.insert_ask(key, ask);
        if directory.index.asks.len(&owner) > MAX_ASKS as u64
            && let Some(loudest) = directory.index.asks.loudest(&owner)
        {
            let image = ImageId(loudest.at.1);
            directory.settle_ask(&owner, image, &loudest.sender);
            if (image, &loudest.sender) == (id, &user) {
                let (value, limit) = (MAX_ASKS as u64 + 1, MAX_ASKS as u64);
                at_most("number of requests that wait for the owner", value, limit)?;
            }
        }
        directory.notify(&owner, Notice::Requested { image: id, user, views, note });
        Ok(Effect::Done)
    }
}

/// Answers a request for views. Only the owner of the image may do this, and may grant any number.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct AnswerRequest {
    pub owner: UserName,
    pub image: ImageId,
    /// The user who sent the request.
    pub user: UserName,
    /// The views that the user has left from now on. `None` refuses, and leaves the number unchanged.
    pub views: Option<u32>,
}

impl UserRequest for AnswerRequest {
    const NAME: &'static str = "answer_request";
    /// The views that the user has left, if any were granted.
    type Reply = Option<u32>;
}

impl Execute for AnswerRequest {
    fn permission(&self) -> Permission<'_> {
        Permission::Owner(&self.owner, self.image)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let AnswerRequest { owner, image, user, views } = self;
        if !directory.asks.contains_key(&(owner.clone(), image, user.clone())) {
            return Err(Refusal::NoRequest { image, user });
        }
        match views {
            Some(views) => {
                at_least("views granted", u64::from(views), 1)?;
                directory.grant_and_tell(SetGrant { owner, image, viewer: user, views })
            }
            None => {
                directory.settle_ask(&owner, image, &user);
                directory.notify(&user, Notice::Refused { image, owner });
                Ok(Effect::Done)
            }
        }
    }
}

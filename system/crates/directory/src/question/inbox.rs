//! Questions about notices and requests that wait for a user.

use serde::{Deserialize, Serialize};
use veil_types::{ImageId, UserName};

use super::{Context, Question, QuestionError};
use crate::{Ask, Directory, InboxPage, PAGE_LIMIT, Permission, UserRequest};

/// Lists the open requests for views of an owner's images, sorted by image and user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct Requests {
    pub user: UserName,
    /// The last request of the previous page.
    pub after: Option<(ImageId, UserName)>,
}

impl UserRequest for Requests {
    const NAME: &'static str = "requests";
    type Reply = Vec<(ImageId, UserName, Ask)>;
}

impl Question for Requests {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.requests(&self.user, self.after.as_ref(), PAGE_LIMIT))
    }
}

/// Lists the notices that a user has not acknowledged, in order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct Inbox {
    pub user: UserName,
    /// The number of the last notice of the previous page.
    pub after: Option<u64>,
}

impl UserRequest for Inbox {
    const NAME: &'static str = "inbox";
    type Reply = InboxPage;
}

impl Question for Inbox {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.inbox(&self.user, self.after, PAGE_LIMIT))
    }
}

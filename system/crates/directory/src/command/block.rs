//! Blocking and unblocking users.

use serde::{Deserialize, Serialize};
use veil_types::{ImageId, RequestId, UserName};

use super::Execute;
use crate::{
    Applied, Directory, Effect, MAX_ASKS_OF_ONE, MAX_BLOCKED, Permission, Refusal, Usage, UserRequest,
    at_most,
};

/// Blocks a user, who can then no longer ask for views or grant anything new. Their earlier grants and notices are hidden.
/// From cluster version 6 on, they cannot view the user's images either. Any user may do this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct Block {
    pub user: UserName,
    pub blocked: UserName,
}

impl UserRequest for Block {
    const NAME: &'static str = "block_user";
    type Reply = ();
}

impl Execute for Block {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let Block { user, blocked } = self;
        directory.known_user(&blocked)?;
        if user == blocked {
            return Err(Refusal::OwnSelf);
        }
        if directory.has_blocked(&user, &blocked) {
            return Ok(Effect::Done);
        }
        let count = u64::from(directory.index.accounts.of(&user).blocked) + 1;
        at_most("number of users that you block", count, MAX_BLOCKED as u64)?;
        directory.room_for(&user, Usage::of_block())?;
        for _ in 0..MAX_ASKS_OF_ONE {
            let Some(asked) = directory.index.asks.oldest(&user, &blocked) else { break };
            let (_, image) = asked.at;
            directory.settle_ask(&user, ImageId(image), &blocked);
        }
        directory.insert_block(user, blocked);
        Ok(Effect::Done)
    }
}

/// Unblocks a user. Earlier grants are shown again, and work again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct Unblock {
    pub user: UserName,
    pub blocked: UserName,
}

impl UserRequest for Unblock {
    const NAME: &'static str = "unblock_user";
    type Reply = ();
}

impl Execute for Unblock {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let Unblock { user, blocked } = self;
        if directory.blocked.remove(&(user.clone(), blocked)).is_some() {
            directory.index.accounts.release(&user, Usage::of_block());
        }
        Ok(Effect::Done)
    }
}

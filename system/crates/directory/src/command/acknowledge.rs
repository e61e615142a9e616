use serde::{Deserialize, Serialize};
use veil_types::{
    RequestId, UserName,
    mutant::{Mutant, is_planted},
};

use super::Execute;
use crate::{Applied, Directory, Effect, Permission, UserRequest};

/// Removes notices from an inbox, up to a number. Only its user may do this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct Acknowledge {
    pub user: UserName,
    /// The number of the last notice that was read.
    pub upto: u64,
}

impl UserRequest for Acknowledge {
    const NAME: &'static str = "acknowledge";
    type Reply = ();
}

impl Execute for Acknowledge {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let Acknowledge { user, upto } = self;
        let Some(mailbox) = directory.mailboxes.get_mut(&user) else { return Ok(Effect::Done) };
        if !is_planted(Mutant::ReturningNotices) {
            mailbox.read = mailbox.read.max(upto.min(mailbox.last));
        }
        // Notices that were dropped later were never read.
        if mailbox.last_dropped <= mailbox.read {
            mailbox.dropped = 0;
        }
        directory.work.touch(1);
        if directory.first_read(&user).is_some() {
            directory.index.read.insert(user);
        }
        Ok(Effect::Done)
    }
}

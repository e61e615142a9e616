//! Groups, and requests to join them.

use veil_types::{GroupName, UserName};

use super::Directory;
use crate::{Group, Refusal, Topic};

impl Directory {
    pub(crate) fn known_group(&self, group: &GroupName) -> Result<&Group, Refusal> {
        let known = self.groups.get(group).filter(|known| !known.has_ended());
        known.ok_or_else(|| Refusal::UnknownGroup { group: group.clone() })
    }

    /// The name of a group as stored in the directory, see [`Self::known_name`].
    pub(crate) fn known_group_name(&self, group: &GroupName) -> Result<GroupName, Refusal> {
        let known = self.groups.get_key_value(group).filter(|(_, known)| !known.has_ended());
        known.map(|(name, _)| name.clone()).ok_or_else(|| Refusal::UnknownGroup { group: group.clone() })
    }

    pub(crate) fn known_group_mut(&mut self, group: &GroupName) -> Result<&mut Group, Refusal> {
        let known = self.groups.get_mut(group).filter(|known| !known.has_ended());
        known.ok_or_else(|| Refusal::UnknownGroup { group: group.clone() })
    }

    /// Deletes a request to join, and the notices about it in the admins' inboxes.
    pub(crate) fn forget_join(&mut self, group: &GroupName, user: &UserName) {
        let request = self.groups.get_mut(group).and_then(|record| record.requests.remove(user));
        let Some(request) = request else { return };
        self.work.touch(1);
        self.index.remove_join(group, user, request);
        let admins: Vec<UserName> = self.index.admins(group).cloned().collect();
        for admin in admins {
            self.forget_notice(&admin, Topic::Join(group.clone(), user.clone()));
        }
    }
}

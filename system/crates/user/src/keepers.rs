//! Both sides of keeping: whom a user has named in the directory, and for whom this device has agreed to keep.

use std::collections::BTreeSet;

use veil_client::ClientError;
use veil_directory::{SetKeeperGroups, SetKeepers};
use veil_env::files::secret;
use veil_types::UserName;

use crate::{Home, LoggedIn, UserError, UserOrGroup};

/// The extension of the file with the owners, one on each line.
pub(crate) const KEEP_FOR: &str = "keep-for";

impl LoggedIn {
    /// The user's keepers: first users, then groups.
    pub async fn keepers(&self) -> Result<Vec<UserOrGroup>, ClientError> {
        let users = self.client.keepers(self.user.clone()).timeout(self.timeout).await?;
        let groups = self.client.keeper_groups(self.user.clone()).timeout(self.timeout).await?;
        let users = users.into_iter().map(UserOrGroup::User);
        Ok(users.chain(groups.into_iter().map(UserOrGroup::Group)).collect())
    }

    /// Adds or removes a keeper, and returns all.
    pub async fn set_keeper(
        &self,
        keeper: &UserOrGroup,
        keeps: bool,
    ) -> Result<Vec<UserOrGroup>, ClientError> {
        let mut all = self.keepers().await?;
        if all.contains(keeper) == keeps {
            return Ok(all);
        }
        all.retain(|other| other != keeper);
        all.extend(keeps.then(|| keeper.clone()));
        let (user, mut keepers, mut groups) = (self.user.clone(), Vec::new(), Vec::new());
        for one in &all {
            match one {
                UserOrGroup::User(name) => keepers.push(name.clone()),
                UserOrGroup::Group(name) => groups.push(name.clone()),
            }
        }
        match keeper {
            UserOrGroup::User(_) => {
                self.client.set_keepers(SetKeepers { user, keepers }).timeout(self.timeout).await?;
            }
            UserOrGroup::Group(_) => {
                self.client.set_keeper_groups(SetKeeperGroups { user, groups }).timeout(self.timeout).await?;
            }
        }
        Ok(all)
    }
}

impl Home {
    /// The owners whose images the user's peer keeps, besides those that it was started with.
    pub fn keeps_for(&self, user: &UserName) -> Result<BTreeSet<UserName>, UserError> {
        let text = secret::read_if_there(&self.file(user, KEEP_FOR))?.unwrap_or_default();
        Ok(text.split_whitespace().filter_map(|name| name.parse().ok()).collect())
    }

    /// Adds or removes such an owner.
    pub fn set_keeps_for(&self, user: &UserName, owner: &UserName, keeps: bool) -> Result<(), UserError> {
        let _lock = self.lock_users()?;
        let before = self.keeps_for(user)?;
        let owners = before.iter().filter(|other| *other != owner).chain(keeps.then_some(owner));
        let lines: Vec<_> = owners.map(UserName::as_str).collect();
        Ok(secret::update(&self.file(user, KEEP_FOR), &lines.join("\n"), secret::PRIVATE)?)
    }
}

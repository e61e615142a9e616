//! Which of a user's images were seen at their keepers and other devices.
//!
//! The leader only knows what peers hold while they are online, so this device remembers its last sighting of each.
//! Viewers do not count: they may delete a file, and no longer serve it once their views are gone.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, DirBuilder},
    os::unix::fs::DirBuilderExt as _,
};

use serde::{Deserialize, Serialize};
use veil_client::ClientError;
use veil_directory::extension::second_copies::InBackup;
use veil_env::{FileError, files::secret, system_clock};
use veil_types::{ImageId, UserName};
use veil_wire::client::{MAX_OFFERS, inventory::Summary, rendezvous::CopyState};

use crate::{LoggedIn, UserError, UserOrGroup, lists::all};

/// How many keepers are looked for. Groups can be large.
const MAX_LOCATED: usize = 32;
/// The precision of the time of a sighting, milliseconds. The file is not written more often without a change.
const PRECISION_MS: u64 = 60_000;

/// What one holder had when it was last seen online.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sighting {
    /// When, milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The images. Some may be withdrawn, or be of other users.
    pub images: BTreeSet<ImageId>,
    /// Whether it has more images than it can announce, so that older ones cannot be confirmed.
    pub is_partial: bool,
    /// The versions of the inventories that it comes from. Without any, it comes from what a peer announces.
    #[serde(default)]
    inventories: Vec<u128>,
}

impl Sighting {
    /// The sighting that follows `before`. What a holder would announce, and does not, is gone.
    fn after(before: Option<&Self>, mut images: BTreeSet<ImageId>, is_partial: bool, now_ms: u64) -> Self {
        if let Some(before) = before.filter(|_| is_partial) {
            let oldest = images.first().copied().unwrap_or(ImageId(u128::MAX));
            images.extend(before.images.range(..oldest));
        }
        Self { at_ms: now_ms - now_ms % PRECISION_MS, images, is_partial, inventories: Vec::new() }
    }

    /// Whether the holder has verified the files. One that has not agreed to keep them does not.
    pub fn is_verified(&self) -> bool {
        !self.inventories.is_empty()
    }
}

/// The last sightings of those who hold copies for a user.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Copies {
    /// Current keepers, including members of groups.
    pub keepers: BTreeMap<UserName, Sighting>,
    /// The user's other devices that are not locked out, by id.
    pub devices: BTreeMap<String, Sighting>,
    /// Whether the copies would still open after the loss of the cluster. `None` until the cluster was asked.
    #[serde(default)]
    pub in_backup: Option<bool>,
}

impl Copies {
    /// How many of them were seen with an image.
    pub fn count(&self, image: ImageId) -> usize {
        self.keepers.values().chain(self.devices.values()).filter(|seen| seen.images.contains(&image)).count()
    }
}

impl LoggedIn {
    /// The sightings so far. Without their file, no copy is known.
    pub fn known_copies(&self) -> Copies {
        serde_json::from_slice(&fs::read(self.hints().join("copies")).unwrap_or_default()).unwrap_or_default()
    }

    /// Updates the sightings of those who are online.
    pub async fn look_for_copies(&self) -> Result<Copies, ClientError> {
        let before = self.known_copies();
        let inventories = self.inventories().await?;
        let keepers = self.at_keepers(&before, &inventories).await?;
        let in_backup =
            Some(self.client.query(InBackup { user: self.user.clone() }).timeout(self.timeout).await?);
        let copies = Copies { keepers, devices: self.at_devices(&before, &inventories).await?, in_backup };
        if copies != before
            && let Err(error) = self.store_copies(&copies)
        {
            tracing::debug!("cannot save who has copies: {error}");
        }
        Ok(copies)
    }

    fn store_copies(&self, copies: &Copies) -> Result<(), UserError> {
        let folder = self.hints();
        let made = DirBuilder::new().recursive(true).mode(0o700).create(&folder);
        let text = made.and_then(|()| Ok(serde_json::to_string(copies)?)).map_err(FileError::at(&folder))?;
        Ok(secret::replace(&folder.join("copies"), &text, secret::PRIVATE)?)
    }

    pub(crate) async fn inventories(&self) -> Result<Vec<Summary>, ClientError> {
        self.client.inventories().timeout(self.timeout).await
    }

    /// The sighting from the inventories of one holder's peers. While there is no whole one, the `last` stays if it is verified.
    async fn verified(
        &self,
        theirs: Vec<&Summary>,
        last: Option<&Sighting>,
    ) -> Result<Option<Sighting>, ClientError> {
        let last = last.filter(|last| last.is_verified());
        let versions: Option<Vec<u128>> = theirs.iter().map(|one| one.version).collect();
        let Some(inventories) = versions.filter(|all| !all.is_empty()) else { return Ok(last.cloned()) };
        let mut seen =
            Sighting { inventories, ..Sighting::after(None, BTreeSet::new(), false, system_clock()()) };
        if let Some(last) = last.filter(|last| last.inventories == seen.inventories) {
            return Ok(Some(Sighting { at_ms: seen.at_ms, ..last.clone() }));
        }
        for one in &theirs {
            let page = async |after: Option<&ImageId>| {
                self.client.intact_copies(one.session, after.copied()).timeout(self.timeout).await
            };
            seen.images.extend(all(page).await?);
        }
        // A new leader would have answered that there are no more.
        let now = self.inventories().await?;
        let is_whole =
            |one: &&Summary| now.iter().any(|now| now.session == one.session && now.version.is_some());
        Ok(if theirs.iter().all(is_whole) { Some(seen) } else { last.cloned() })
    }

    async fn at_keepers(
        &self,
        before: &Copies,
        inventories: &[Summary],
    ) -> Result<BTreeMap<UserName, Sighting>, ClientError> {
        let mut keepers = Vec::new();
        for keeper in self.keepers().await? {
            match keeper {
                UserOrGroup::User(user) => keepers.push(user),
                UserOrGroup::Group(group) => {
                    keepers.extend(self.group_members(&group).await?.into_iter().map(|(user, _)| user));
                }
            }
        }
        keepers.retain(|keeper| *keeper != self.user);
        keepers.sort_by_key(|keeper| inventories.iter().all(|one| one.user != *keeper));
        keepers.truncate(MAX_LOCATED);
        let mut found = BTreeMap::new();
        for keeper in keepers {
            let (peers, _) = self.client.locate(keeper.clone()).timeout(self.timeout).await?;
            let last = before.keepers.get(&keeper);
            let online =
                inventories.iter().filter(|one| peers.iter().any(|peer| peer.session == one.session));
            let (online, now_ms) = (Vec::from_iter(online), system_clock()());
            // It may have lost its disk, and not have agreed to keep again.
            let has_stopped = |last: &Sighting| {
                online.is_empty()
                    && (now_ms.abs_diff(last.at_ms) > 2 * PRECISION_MS
                        || peers.iter().all(|peer| peer.offers.is_empty()))
            };
            let current = last.filter(|last| !has_stopped(last));
            let verified = self.verified(online, current).await?;
            if verified.is_some() || peers.is_empty() {
                found.extend(verified.or_else(|| last.cloned()).map(|seen| (keeper, seen)));
                continue;
            }
            let offers: BTreeSet<_> = peers.into_iter().flat_map(|peer| peer.offers).collect();
            let missed = last.and_then(|last| last.images.difference(&offers).next().copied());
            let is_partial = offers.len() >= MAX_OFFERS || self.is_crowded_out(&keeper, missed).await;
            found.insert(keeper, Sighting::after(last, offers, is_partial, system_clock()()));
        }
        Ok(found)
    }

    /// Whether a keeper's newer images, which may be those of other owners, leave no room to announce this one.
    async fn is_crowded_out(&self, keeper: &UserName, image: Option<ImageId>) -> bool {
        let Some(image) = image else { return false };
        let (page, _) = self.client.recipients(vec![image]).timeout(self.timeout).await.unwrap_or_default();
        page.iter().flatten().any(|one| one.user == *keeper && one.state == CopyState::Unknown)
    }

    async fn at_devices(
        &self,
        before: &Copies,
        inventories: &[Summary],
    ) -> Result<BTreeMap<String, Sighting>, ClientError> {
        let devices = self.devices().await?;
        if devices.others().next().is_none() {
            return Ok(BTreeMap::new());
        }
        let (peers, _) = self.client.locate(self.user.clone()).timeout(self.timeout).await?;
        let mut found = BTreeMap::new();
        for device in devices.others() {
            let id = device.id.to_string();
            let last = before.devices.get(&id);
            let peer = peers.iter().find(|peer| device.sessions.contains(&peer.session));
            let online =
                inventories.iter().filter(|one| peer.is_some_and(|peer| peer.session == one.session));
            let announced = peer.map(|peer| {
                let offers = peer.offers.iter().copied().collect();
                Sighting::after(last, offers, peer.offers.len() >= MAX_OFFERS, system_clock()())
            });
            let seen = self.verified(online.collect(), last).await?.or(announced);
            found.extend(seen.or_else(|| last.cloned()).map(|seen| (id, seen)));
        }
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_that_is_not_announced_counts_only_if_it_is_too_old_for_that() {
        let images = |ids: &[u128]| ids.iter().copied().map(ImageId).collect::<BTreeSet<_>>();
        let before = Sighting { images: images(&[1, 3, 4]), ..Sighting::default() };
        assert_eq!(Sighting::after(Some(&before), images(&[3, 5]), false, 0).images, images(&[3, 5]));
        assert_eq!(Sighting::after(Some(&before), images(&[3, 5]), true, 0).images, images(&[1, 3, 5]));
    }
}

//! The grants that stay closed after a restore, until their owner's devices have repeated what it has lost.

use imbl::OrdSet;
use veil_types::{ImageId, RequestId, UserName};

use super::Directory;
use crate::{
    Image, Refusal,
    model::{device::DeviceId, ended_grant::Grantee, restored::Restored},
};

/// What keeps an owner's photos closed.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Hold {
    /// The devices that have yet to catch up. If the directory knew of none, any device will do.
    pub(crate) awaited: Vec<DeviceId>,
    /// The grants that the owner has made since the restore, which are not held.
    pub(crate) renewed: OrdSet<(ImageId, Grantee)>,
}

/// What a hold awaits while a dump is being loaded. No device has this id.
const END_OF_LOAD: DeviceId = DeviceId::BOUNDS.0;

impl Directory {
    /// Holds an owner's grants until the dump that is being loaded is complete.
    pub(crate) fn hold_while_loading(&mut self, owner: &UserName) {
        if self.cluster_version >= 6 && self.loading().is_some() {
            self.holds
                .entry(owner.clone())
                .or_insert_with(|| Hold { awaited: vec![END_OF_LOAD], renewed: OrdSet::new() });
        }
    }

    /// Holds the images of a load that an earlier version has not finished, but not those that were sealed since.
    pub(crate) fn hold_unfinished_load(&mut self) {
        let Some(Restored { taken_ms, .. }) = self.loading() else { return };
        // By id, so the older ones come first.
        for (id, image) in self.images.clone() {
            match RequestId(id.0).unix_ms() <= taken_ms {
                true => self.hold_while_loading(&image.owner),
                false => {
                    image.all_grants().for_each(|(grantee, _)| self.renew_grant(&image.owner, id, grantee));
                }
            }
        }
    }

    /// Ends the holds that have only waited for the load.
    pub(crate) fn end_load(&mut self) {
        self.holds =
            self.holds.clone().into_iter().filter(|(_, hold)| hold.awaited != [END_OF_LOAD]).collect();
    }

    /// Holds all grants that have views left.
    pub(crate) fn hold_views(&mut self) {
        let shared = self.images.values().filter(|image| image.all_grants().any(|(_, grant)| grant.left > 0));
        for owner in OrdSet::<UserName>::from_iter(shared.map(|image| image.owner.clone())) {
            // A device that has not enrolled could not prove that it is the one that is awaited.
            let enrolled = self.devices_of(&owner).filter(|(_, device)| device.delta.is_some());
            let awaited = enrolled.map(|(id, _)| id).collect();
            self.holds.insert(owner, Hold { awaited, renewed: OrdSet::new() });
        }
    }

    /// The restore whose dump is being loaded.
    pub(crate) fn loading(&self) -> Option<Restored> {
        self.restores.get_min().copied().filter(|restored| restored.at_ms == 0)
    }

    /// The viewer's own grant comes first, then those of their groups, in the order of the groups' names. `None` if none
    /// has views left that a restore does not hold.
    pub(crate) fn grant_to_use(&self, id: ImageId, image: &Image, viewer: &UserName) -> Option<Grantee> {
        let own =
            image.grants.get(viewer).filter(|grant| grant.left > 0).map(|_| Grantee::User(viewer.clone()));
        let groups = image.group_grants.iter();
        let groups = groups.filter(|(group, grant)| grant.left > 0 && self.index.is_member(viewer, group));
        let mut grantees = own.into_iter().chain(groups.map(|(group, _)| Grantee::Group(group.clone())));
        grantees.find(|grantee| !self.is_held(&image.owner, id, grantee.clone()))
    }

    /// Whether a grant is held.
    pub(crate) fn is_held(&self, owner: &UserName, image: ImageId, grantee: Grantee) -> bool {
        self.holds.get(owner).is_some_and(|hold| !hold.renewed.contains(&(image, grantee)))
    }

    /// Notes that the owner has made a grant, which outweighs any revocation that was lost.
    pub(crate) fn renew_grant(&mut self, owner: &UserName, image: ImageId, grantee: Grantee) {
        if let Some(hold) = self.holds.get_mut(owner) {
            hold.renewed.insert((image, grantee));
        }
    }

    /// Forgets the renewal of a grant that is deleted.
    pub(crate) fn forget_renewal(&mut self, owner: &UserName, image: ImageId, grantee: Grantee) {
        if let Some(hold) = self.holds.get_mut(owner) {
            hold.renewed.remove(&(image, grantee));
        }
    }
}

/// The refusal of a view whose grants are all held.
pub(crate) fn held(owner: &UserName) -> Refusal {
    let reason = format!(
        "the cluster was restored, and the photo stays closed until {owner} has logged in on all their devices, or \
         shares it again"
    );
    Refusal::BadRecord { record: "view".to_owned(), reason }
}

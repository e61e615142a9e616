//! Passes signals between peers, and tells owners who lacks their images.

use std::collections::{BTreeMap, BTreeSet};

use tokio::{sync::oneshot, time::timeout};
use veil_directory::{Directory, Permission, Refusal};
use veil_types::{ImageId, UserName};
use veil_wire::client::{
    Answer, MAX_OFFERS, Reply, ServiceError,
    extension::pack,
    rendezvous::{
        CallBack, CopyState, MAX_OBSTACLES_OF_OWNER, Obstacle, Poll, Recipient, RendezvousRequest, Signal,
        SignalKind,
    },
    with_seen,
};

use super::{ClientService, admission::Principal};
use crate::{mailboxes::POLL, presence::check};

/// A reply ends with the image at which this many users were considered.
const PAGE_WEIGHT: usize = 5_000;

impl ClientService {
    pub(super) async fn rendezvous(&self, principal: &Principal, request: RendezvousRequest) -> Answer {
        let epoch = self.primary.tenure().await?.epoch;
        let user = self.authorise(principal.actor, &Permission::AnyUser).await?;
        let user = user.ok_or(ServiceError::Declined(Refusal::NoSession))?;
        let packed = match request {
            RendezvousRequest::AwaitSignals(poll) => pack(&self.await_signals(principal, user, poll).await?),
            // Boxed, so that the many polls that wait stay small.
            RendezvousRequest::CallBack(call) => {
                pack(&Box::pin(self.call_back(principal, &user, call)).await?)
            }
            RendezvousRequest::Recipients(images) => {
                self.within_timeout(self.consensus.read_barrier()).await?;
                self.presence.lock().enter(epoch, self.began.elapsed());
                let is_settled = self.presence.lock().is_settled(self.began.elapsed());
                pack(&(self.recipients(&user, &images), is_settled))
            }
        };
        packed.map_err(|error| ServiceError::Internal(error.to_string()))
    }

    async fn await_signals(
        &self,
        principal: &Principal,
        user: UserName,
        mut poll: Poll,
    ) -> Result<Vec<Signal>, ServiceError> {
        poll.address = completed(&poll.address, principal)?;
        let instance = poll.instance;
        let (reply, mut signals) = oneshot::channel();
        let changed = self.mailboxes.lock().poll(&user, poll, reply, self.began.elapsed())?;
        let owners: BTreeSet<UserName> = {
            let directory = self.consensus.directory();
            changed
                .into_iter()
                .filter_map(|image| directory.owner_for_holder(&user, image).cloned())
                .collect()
        };
        for owner in owners {
            self.mailboxes.lock().notify(&owner, self.began.elapsed());
        }
        if let Ok(signals) = timeout(POLL, &mut signals).await {
            return Ok(signals.unwrap_or_default());
        }
        self.mailboxes.lock().end_poll(&(user, instance), self.began.elapsed());
        Ok(Vec::new())
    }

    /// Only the peers that the user is told to fetch from can be called, and none across a block.
    async fn call_back(
        &self,
        principal: &Principal,
        user: &UserName,
        call: CallBack,
    ) -> Result<bool, ServiceError> {
        let signal =
            Signal { id: call.token, kind: SignalKind::CallBack(completed(&call.address, principal)?) };
        let Reply::Holders { holders, .. } = self.holders(principal, call.image).await? else {
            return Ok(false);
        };
        {
            let directory = self.consensus.directory();
            let owner = directory.owner_for_holder(user, call.image);
            if directory.has_blocked(&call.holder, user)
                || directory.has_blocked(user, &call.holder)
                || owner.is_some_and(|owner| directory.has_blocked(user, owner))
            {
                return Ok(false);
            }
        }
        if !holders.iter().any(|peer| peer.user == call.holder && peer.address == call.tried) {
            return Ok(false);
        }
        self.mailboxes.lock().call(user, (&call.holder, &call.tried), &signal, self.began.elapsed())
    }

    /// The recipients of the first of these images. Images of others have none.
    fn recipients(&self, owner: &UserName, images: &[ImageId]) -> Vec<Vec<Recipient>> {
        // A copy, so that Raft does not wait for a long answer.
        let directory = self.consensus.directory().clone();
        let keeps = directory.keepers_of(owner);
        let named_keepers = directory.keepers(owner);
        let mut devices = BTreeMap::new();
        let mut weight = 0;
        let mut page = Vec::new();
        for &image in images {
            let is_own = directory.image(image).is_some_and(|record| record.owner == *owner);
            let users = if is_own { directory.possible_holders(image) } else { Vec::new() };
            weight += users.len();
            let mut is_kept = false;
            for (user, _) in &users {
                let theirs = devices
                    .entry(user.clone())
                    .or_insert_with(|| self.devices(&directory, user, owner, images));
                is_kept |= theirs.offers.contains(&image) && keeps(user);
            }
            let recipient = |(user, _): (UserName, _)| {
                let state = devices.get(&user)?.state(image, is_kept);
                let is_viewer = directory.awaits_first_view(&user, image);
                let counts = is_viewer
                    || named_keepers.contains(&user)
                    // Not every device of the owner, or member of a group of keepers, is meant to have a copy.
                    || matches!(state, CopyState::Obstructed(_)) && (user == *owner || keeps(&user));
                counts.then_some(Recipient { user, is_viewer, state })
            };
            page.push(users.into_iter().filter_map(recipient).collect());
            if weight >= PAGE_WEIGHT {
                break;
            }
        }
        page
    }

    fn devices(
        &self,
        directory: &Directory,
        user: &UserName,
        owner: &UserName,
        images: &[ImageId],
    ) -> Devices {
        let now = self.began.elapsed();
        let mut peers = self.presence.lock().of(user, now, |_| true);
        let is_holder = user == owner || directory.keeps(user, owner);
        let mut oldest_offer = None;
        for peer in peers.iter_mut().filter(|peer| peer.offers.len() >= MAX_OFFERS) {
            match self
                .inventories
                .lock()
                .get(owner, peer.session, now)
                .filter(|one| is_holder && one.is_complete)
            {
                Some(inventory) => {
                    peer.offers.extend(images.iter().filter(|image| inventory.intact.contains(image)));
                }
                None => oldest_offer = oldest_offer.max(peer.offers.first().copied()),
            }
            peer.offers.sort();
        }
        let mut offers: BTreeSet<ImageId> = peers.iter().flat_map(|peer| &peer.offers).copied().collect();
        if user == owner {
            offers.retain(|image| peers.iter().all(|peer| peer.offers.binary_search(image).is_ok()));
        }
        let mut obstacles = self.mailboxes.lock().obstacles(user, now);
        obstacles.retain(|(image, _)| {
            !offers.contains(image) && directory.owner_for_holder(user, *image) == Some(owner)
        });
        Devices {
            is_online: !peers.is_empty(),
            oldest_offer,
            has_blocked: directory.has_blocked(user, owner),
            offers,
            obstacles,
        }
    }
}

/// Checks the addresses of a peer, and adds the one from which it connects.
fn completed(address: &str, principal: &Principal) -> Result<String, ServiceError> {
    check(address, 0).map_err(ServiceError::Presence)?;
    Ok(with_seen(address, principal.ip()))
}

/// What the peers of one user say about the images of one owner.
struct Devices {
    is_online: bool,
    /// Where their offers end, if they have more images than they can announce.
    oldest_offer: Option<ImageId>,
    has_blocked: bool,
    offers: BTreeSet<ImageId>,
    obstacles: Vec<(ImageId, Obstacle)>,
}

impl Devices {
    fn state(&self, image: ImageId, is_kept: bool) -> CopyState {
        let obstacles = &self.obstacles;
        let exact = obstacles.iter().find(|(other, _)| *other == image);
        let is_known = self.oldest_offer.is_none_or(|oldest| image > oldest);
        let general = obstacles.first().filter(|_| is_known && obstacles.len() >= MAX_OBSTACLES_OF_OWNER);
        match exact.or(general) {
            _ if self.offers.contains(&image) => CopyState::Held,
            _ if !self.is_online && is_kept => CopyState::Kept,
            _ if !self.is_online => CopyState::Offline,
            _ if self.has_blocked => CopyState::Obstructed(Obstacle::NotAccepted),
            Some((_, obstacle)) => CopyState::Obstructed(*obstacle),
            None if !is_known => CopyState::Unknown,
            None => CopyState::Pending,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_full_report_explains_other_images_and_only_those_that_would_be_offered() {
        let states = |reported: u128| {
            let devices = Devices {
                is_online: true,
                oldest_offer: Some(ImageId(5)),
                has_blocked: false,
                offers: [ImageId(5)].into(),
                obstacles: (0..reported).map(|number| (ImageId(7 + number), Obstacle::Quota)).collect(),
            };
            [4, 5, 6, 7].map(|image| devices.state(ImageId(image), false))
        };
        let quota = CopyState::Obstructed(Obstacle::Quota);
        assert_eq!(states(3), [CopyState::Unknown, CopyState::Held, CopyState::Pending, quota]);
        assert_eq!(states(4), [CopyState::Unknown, CopyState::Held, quota, quota]);
    }
}

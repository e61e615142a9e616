//! Requests about who is online.

use std::time::Duration;

use rand::seq::SliceRandom as _;
use veil_crypto::identity::SessionId;
use veil_directory::{Actor, Identity, Permission, Refusal};
use veil_types::{ImageId, UserName};
use veil_wire::client::{Answer, Holder, OnlinePeer, Reply, ServiceError};

use super::{ClientService, admission::Principal};
use crate::{
    coordinator::primary::PrimaryTenure,
    presence::{Offer, Presence},
};

/// Maximum number of peers that are named for one image.
const MAX_HOLDERS: usize = 32;
/// Maximum number of peers of one viewer among them. Users who offer images that they do not have should not displace
/// those who have them.
const MAX_HOLDERS_OF_VIEWER: usize = 2;

impl ClientService {
    pub(super) async fn announce(
        &self,
        principal: &Principal,
        address: String,
        offers: Vec<ImageId>,
    ) -> Answer {
        let Asking { user, session, epoch } = self.asking(principal).await?;
        let (mut presence, now) = (self.presence.lock(), self.began.elapsed());
        presence.enter(epoch, now);
        let (peer, ip) = ((address, offers), principal.ip());
        let announced = presence.announce(session, user, peer, principal.connection, ip, now);
        announced.map_err(ServiceError::Presence)?;
        Ok(Reply::Heard { known: true, interval_ms: presence.interval().as_millis() as u64 })
    }

    pub(super) async fn heartbeat(&self, principal: &Principal) -> Answer {
        self.at_presence(principal, |presence, session, now| {
            let known = presence.beat(session, principal.connection, principal.ip(), now);
            Reply::Heard { known, interval_ms: presence.interval().as_millis() as u64 }
        })
        .await
    }

    pub(super) async fn leave(&self, principal: &Principal) -> Answer {
        self.at_presence(principal, |presence, session, _| {
            presence.remove(session);
            Reply::Heard { known: false, interval_ms: presence.interval().as_millis() as u64 }
        })
        .await
    }

    pub(super) async fn online(&self, principal: &Principal, after: Option<(UserName, SessionId)>) -> Answer {
        self.list(principal, |presence, now| presence.online(after.as_ref(), now, self.living())).await
    }

    pub(super) async fn locate(&self, principal: &Principal, user: &UserName) -> Answer {
        self.list(principal, |presence, now| presence.of(user, now, self.living())).await
    }

    /// Lists peers. Of the images that they offer, only those are listed that the requesting user owns or was ever
    /// granted. Otherwise everybody could find out who views whose images.
    async fn list(
        &self,
        principal: &Principal,
        list: impl FnOnce(&mut Presence, Duration) -> Vec<OnlinePeer>,
    ) -> Answer {
        let Asking { user, session, epoch } = self.reading(principal).await?;
        let (mut peers, settled) = {
            let (mut presence, now) = (self.presence.lock(), self.began.elapsed());
            presence.enter(epoch, now);
            (list(&mut presence, now), presence.is_settled(now))
        };
        let (directory, identity) = (self.consensus.directory().clone(), Identity::User(user, session));
        for peer in &mut peers {
            peer.offers
                .retain(|image| directory.authorise(&identity, &Permission::AnyInvolved(*image)).is_ok());
        }
        Ok(Reply::Online { peers, settled })
    }

    /// Lists peers from which the requesting user can fetch an image, the owner's first. Only users who may have the
    /// image are listed, whatever others offer.
    pub(super) async fn holders(&self, principal: &Principal, image: ImageId) -> Answer {
        let Asking { user, session, epoch } = self.reading(principal).await?;
        self.authorise(principal.actor, &Permission::Holder(&user, image)).await?;
        let (owner, users) = {
            let directory = self.consensus.directory();
            let owner = directory.image(image).map(|image| image.owner.clone());
            let mut users = directory.possible_holders(image);
            let identity = Identity::User(user.clone(), session);
            if directory.authorise(&identity, &Permission::Viewer(&user, image)).is_err() {
                // A keeper is not told who the viewers are.
                match &owner {
                    Some(owner) => {
                        let keeps = directory.keepers_of(owner);
                        users.retain(|(name, _)| name == owner || keeps(name));
                    }
                    None => users.clear(),
                }
            }
            (owner, users)
        };
        let keepers =
            owner.as_ref().map(|owner| self.consensus.directory().keepers(owner)).unwrap_or_default();
        let lives = self.living();
        // A peer offers only its newest images.
        let verified = owner.as_ref().map_or_else(Vec::new, |owner| {
            let inventories = self.inventories.lock();
            let having =
                inventories.of(owner, self.began.elapsed()).filter(|(_, one)| one.intact.contains(&image));
            having.map(|(session, _)| session).collect()
        });
        let (mut presence, now) = (self.presence.lock(), self.began.elapsed());
        presence.enter(epoch, now);
        let (mut holders, mut viewers) = (Vec::new(), Vec::new());
        for (user, key) in users {
            let owns = owner.as_ref() == Some(&user);
            let keeps = keepers.contains(&user);
            let peers = presence.peers_with(image, &user).filter(|peer| peer.session != session);
            let peers = peers.map(|peer| Offer {
                offers: peer.offers || (peer.is_full && verified.contains(&peer.session)),
                ..peer
            });
            let peers =
                peers.filter(|peer| (peer.offers || owns || keeps && peer.is_full) && lives(peer.session));
            let peers = peers.map(|Offer { address, offers, .. }| {
                let (user, address) = (user.clone(), address.to_owned());
                Holder { user, key, address, offers }
            });
            match owns {
                true => holders.extend(peers),
                false => viewers.extend(peers.take(MAX_HOLDERS_OF_VIEWER)),
            }
        }
        holders.sort_by_key(|holder| !holder.offers);
        // Each request returns another selection.
        self.admission.entropy.draw(|random| viewers.shuffle(random));
        holders.extend(viewers);
        holders.truncate(MAX_HOLDERS);
        Ok(Reply::Holders { holders, settled: presence.is_settled(now) })
    }

    /// Changes the entry of the user's own peer.
    async fn at_presence(
        &self,
        principal: &Principal,
        ask: impl FnOnce(&mut Presence, SessionId, Duration) -> Reply,
    ) -> Answer {
        let Asking { session, epoch, .. } = self.asking(principal).await?;
        let (mut presence, now) = (self.presence.lock(), self.began.elapsed());
        presence.enter(epoch, now);
        Ok(ask(&mut presence, session, now))
    }

    /// Like [`asking`](Self::asking), for a request that reads. A former leader that does not know its successor yet
    /// must not answer, because the session or the user's permissions may have ended since.
    pub(super) async fn reading(&self, principal: &Principal) -> Result<Asking, ServiceError> {
        self.primary.tenure().await?;
        self.within_timeout(self.consensus.read_barrier()).await?;
        self.asking(principal).await
    }

    /// The user and session of a request, if this node is the primary.
    async fn asking(&self, principal: &Principal) -> Result<Asking, ServiceError> {
        let PrimaryTenure { epoch, .. } = self.primary.tenure().await?;
        let user = self.authorise(principal.actor, &Permission::AnyUser).await?;
        let (user, session) =
            user.zip(principal.session()).ok_or(ServiceError::Declined(Refusal::NoSession))?;
        Ok(Asking { user, session, epoch })
    }

    /// Returns a test whether a session is still valid. Peers with ended sessions are no longer online.
    pub(super) fn living(&self) -> impl Fn(SessionId) -> bool + use<> {
        let (directory, now_ms) = (self.consensus.directory().clone(), self.consensus.time().now_ms);
        move |session| directory.identify(Actor::Session(session), now_ms).is_ok()
    }
}

/// A user who sends a request to the primary.
pub(super) struct Asking {
    pub(super) user: UserName,
    pub(super) session: SessionId,
    epoch: u64,
}

//! Finds out who is online, and which of the user's images they have.

use std::collections::{BTreeMap, BTreeSet};

use veil_peer::Delivery;
use veil_types::{ImageId, UserName};
use veil_user::LoggedIn;

/// The other users who are online.
#[derive(Default)]
pub struct Present {
    /// Each with those of the user's images whose files they have.
    files: BTreeMap<UserName, BTreeSet<ImageId>>,
    /// Whether all others are certainly offline. Just after an election, this is not known.
    is_complete: bool,
}

impl Present {
    /// Asks the cluster. While it does not answer, nothing is known about any user.
    pub async fn of(me: &LoggedIn) -> Self {
        let Ok((peers, is_complete)) = me.online().await else { return Self::default() };
        let mut files = BTreeMap::<UserName, BTreeSet<ImageId>>::new();
        for peer in peers.into_iter().filter(|peer| peer.user != me.user) {
            files.entry(peer.user).or_default().extend(peer.offers);
        }
        Self { files, is_complete }
    }

    /// Their names.
    pub fn users(&self) -> impl Iterator<Item = &UserName> {
        self.files.keys()
    }

    /// Whether a user is online.
    pub fn has(&self, user: &UserName) -> bool {
        self.files.contains_key(user)
    }

    /// Whether a user is certainly offline.
    pub fn misses(&self, user: &UserName) -> bool {
        self.is_complete && !self.has(user)
    }

    /// The progress of the delivery of images to a viewer, if it is worth mentioning.
    pub fn delivery(&self, user: &UserName, mut images: impl Iterator<Item = ImageId>) -> Option<Delivery> {
        match self.files.get(user) {
            Some(files) => images.all(|image| files.contains(&image)).then_some(Delivery::Arrived),
            None => self.is_complete.then_some(Delivery::Offline),
        }
    }
}

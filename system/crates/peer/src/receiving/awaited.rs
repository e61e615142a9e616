//! The images that are fetched or waited for, and how long to wait before the next attempt.
//!
//! Usually, an image is missing because its owner is offline, and the cluster does not report when the owner returns.
//! So the peer often asks for one image of each owner. Once that one can be fetched, the others follow.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    mem::replace,
    ops::Bound::{Excluded, Unbounded},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{sync::Notify, time::timeout};
use veil_types::{ImageId, UserName};

/// The longest pause between two attempts. All peers with missing images ask the leader at this interval.
pub const LONGEST_PAUSE: Duration = Duration::from_secs(300);
/// The same for the newest image of an owner, if nobody who has it is online.
const SHORT_PAUSE: Duration = Duration::from_secs(15);
/// The number of owners to which this applies: those with the newest images.
const OWNERS: usize = 4;

/// The images that the peer waits for.
#[derive(Default)]
pub struct Awaited(Mutex<BTreeMap<ImageId, AwaitedImage>>);

struct AwaitedImage {
    owner: UserName,
    /// Whether nobody who has it could be reached at the last attempt.
    is_missed: bool,
    /// Ends the pause.
    hurry: Arc<Notify>,
}

impl Awaited {
    /// Adds an image. Returns whether it is new.
    pub fn add(&self, image: ImageId, owner: &UserName) -> bool {
        match self.0.lock().entry(image) {
            Entry::Occupied(_) => false,
            Entry::Vacant(new) => {
                new.insert(AwaitedImage { owner: owner.clone(), is_missed: false, hurry: Arc::default() });
                true
            }
        }
    }

    /// Nobody waits for the image any more.
    pub fn remove(&self, image: ImageId) {
        self.0.lock().remove(&image);
    }

    /// Who owns an image. `None` if nobody waits for it.
    pub fn owner(&self, image: ImageId) -> Option<UserName> {
        self.0.lock().get(&image).map(|found| found.owner.clone())
    }

    /// Makes the next attempt begin at once. Returns whether the image is awaited.
    pub fn hurry(&self, image: ImageId) -> bool {
        self.0.lock().get(&image).inspect(|found| found.hurry.notify_one()).is_some()
    }

    /// The same for all images.
    pub fn hurry_all(&self) {
        self.0.lock().values().for_each(|found| found.hurry.notify_one());
    }

    /// Records whether no peer with an image is online. If there is one again, the owner's other images are tried at
    /// once as well.
    pub fn note(&self, image: ImageId, is_missed: bool) {
        let mut images = self.0.lock();
        let Some(noted) = images.get_mut(&image) else { return };
        if replace(&mut noted.is_missed, is_missed) && !is_missed {
            let owner = noted.owner.clone();
            for other in images.values_mut().filter(|other| other.is_missed && other.owner == owner) {
                // Otherwise each of them would wake all the others again.
                other.is_missed = false;
                other.hurry.notify_one();
            }
        }
    }

    /// Waits before the next attempt, but no longer than `pause`, and less if there is a reason to try earlier.
    pub async fn pause(&self, image: ImageId, pause: Duration) {
        let hurry = self.0.lock().get(&image).map(|found| found.hurry.clone()).unwrap_or_default();
        // After the pause, continue without a reason.
        let _ = timeout(pause.min(self.longest_pause(image)), hurry.notified()).await;
    }

    fn longest_pause(&self, image: ImageId) -> Duration {
        let images = self.0.lock();
        let Some(AwaitedImage { owner, is_missed: true, .. }) = images.get(&image) else {
            return LONGEST_PAUSE;
        };
        let mut owners = BTreeSet::new();
        // Ids begin with the time.
        for (_, newer) in images.range((Excluded(image), Unbounded)).filter(|(_, newer)| newer.is_missed) {
            owners.insert(&newer.owner);
            if newer.owner == *owner || owners.len() == OWNERS {
                return LONGEST_PAUSE;
            }
        }
        SHORT_PAUSE
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    fn name(number: u128) -> UserName {
        format!("user-{number}").parse().unwrap()
    }

    /// Images whose owners have these numbers. Nobody who has them is online.
    fn missed(owners: &[u128]) -> Awaited {
        let awaited = Awaited::default();
        for (image, owner) in (0..).map(ImageId).zip(owners) {
            assert!(awaited.add(image, &name(*owner)) && !awaited.add(image, &name(*owner)));
            awaited.note(image, true);
        }
        awaited
    }

    #[test]
    fn the_newest_images_of_the_last_owners_are_asked_for_often() {
        let awaited = missed(&[1, 2, 2, 3, 4, 5, 5]);
        let often: Vec<_> =
            (0..7).filter(|image| awaited.longest_pause(ImageId(*image)) == SHORT_PAUSE).collect();
        assert_eq!(often, [2, 3, 4, 6]);
    }

    #[tokio::test(start_paused = true)]
    async fn when_an_owner_is_back_all_their_images_are_tried() {
        let awaited = missed(&[1, 1, 1, 2, 2]);
        let began = Instant::now();
        let wait = async |image| {
            awaited.pause(ImageId(image), LONGEST_PAUSE).await;
            began.elapsed().as_secs()
        };
        let newest = async {
            let waited = wait(2).await;
            awaited.note(ImageId(2), false);
            waited
        };
        assert_eq!(tokio::join!(wait(0), wait(1), newest, wait(3)), (15, 15, 15, 300));
    }

    #[tokio::test(start_paused = true)]
    async fn a_reason_to_hurry_counts_also_if_it_comes_during_an_attempt() {
        let awaited = missed(&[1]);
        let began = Instant::now();
        assert!(awaited.hurry(ImageId(0)) && !awaited.hurry(ImageId(1)));
        awaited.pause(ImageId(0), LONGEST_PAUSE).await;
        assert_eq!(began.elapsed(), Duration::ZERO);
        awaited.remove(ImageId(0));
        assert!(!awaited.hurry(ImageId(0)));
    }
}

//! Selects the images that a peer announces to the cluster.

use std::sync::atomic::{AtomicBool, Ordering};

use veil_types::ImageId;
use veil_wire::client::MAX_OFFERS;

use crate::{Event, OnEvent};

/// Selects the images, and tells the user once if they are not all.
pub struct Announced {
    on_event: OnEvent,
    told: AtomicBool,
}

impl Announced {
    pub fn new(on_event: OnEvent) -> Self {
        Self { on_event, told: AtomicBool::new(false) }
    }

    /// Leaves only the first of these images, as many as the cluster takes.
    pub fn first_of(&self, mut offers: Vec<ImageId>) -> Vec<ImageId> {
        let (images, limit) = (offers.len(), MAX_OFFERS);
        if images > limit && !self.told.swap(true, Ordering::Relaxed) {
            self.on_event.call(Event::NotAllAnnounced { images, limit });
        }
        offers.truncate(limit);
        offers
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use super::*;

    #[test]
    fn the_user_is_told_once_that_not_all_images_are_announced() {
        let (tell, told) = channel();
        let announced = Announced::new(OnEvent::new(move |event| drop(tell.send(event))));
        let offers = |count: usize| (0..count as u128).map(ImageId).collect::<Vec<_>>();
        assert_eq!(announced.first_of(offers(MAX_OFFERS)), offers(MAX_OFFERS));
        assert!(told.try_recv().is_err());
        assert_eq!(announced.first_of(offers(MAX_OFFERS + 1)), offers(MAX_OFFERS));
        assert_eq!(told.try_recv(), Ok(Event::NotAllAnnounced { images: MAX_OFFERS + 1, limit: MAX_OFFERS }));
        announced.first_of(offers(MAX_OFFERS + 2));
        assert!(told.try_recv().is_err());
    }
}

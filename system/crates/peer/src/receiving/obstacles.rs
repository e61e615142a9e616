//! Why images do not arrive here. Their owners learn it through the leader.

use std::{collections::BTreeMap, io::ErrorKind};

use parking_lot::Mutex;
use tokio::sync::Notify;
use veil_types::{ImageId, UserName};
use veil_wire::client::rendezvous::{MAX_OBSTACLES, MAX_OBSTACLES_OF_OWNER, Obstacle};

use crate::{
    DownloadError, Subject,
    transfer::{Failure, FetchError, LinkError, PartialError, SourceError},
};

/// How many images are remembered: the newest.
const REMEMBERED: usize = 10_000;

/// The obstacle of each image, with its owner.
#[derive(Default)]
pub struct Obstacles {
    all: Mutex<BTreeMap<ImageId, (UserName, Obstacle)>>,
    changed: Notify,
}

impl Obstacles {
    pub fn set(&self, subject: &Subject, obstacle: Obstacle) {
        let mut all = self.all.lock();
        all.insert(subject.image, (subject.owner.clone(), obstacle));
        if all.len() > REMEMBERED {
            all.pop_first();
        }
        self.changed.notify_one();
    }

    pub fn clear(&self, image: ImageId) {
        if self.all.lock().remove(&image).is_some() {
            self.changed.notify_one();
        }
    }

    pub fn retain(&self, keep: impl Fn(ImageId) -> bool) {
        self.all.lock().retain(|image, _| keep(*image));
        self.changed.notify_one();
    }

    /// Waits until the report may be another one.
    pub async fn changed(&self) {
        self.changed.notified().await;
    }

    /// The newest few of each owner.
    pub fn report(&self) -> Vec<(ImageId, Obstacle)> {
        let mut counts = BTreeMap::<UserName, usize>::new();
        let all = self.all.lock();
        let newest = all.iter().rev().filter(|(_, (owner, _))| {
            let count = counts.entry(owner.clone()).or_default();
            *count += 1;
            *count <= MAX_OBSTACLES_OF_OWNER
        });
        newest.take(MAX_OBSTACLES).map(|(image, (_, obstacle))| (*image, *obstacle)).collect()
    }
}

/// The obstacle that a failed download shows, if any.
pub fn obstacle_in(error: &DownloadError) -> Option<Obstacle> {
    let is_unreached = |failure: &Failure| match &failure.error {
        SourceError::Link(LinkError::Io(error)) => error.kind() == ErrorKind::HostUnreachable,
        _ => false,
    };
    let is_broken = |failure: &Failure| failure.error.is_break();
    match error {
        DownloadError::User(_)
        | DownloadError::Ticket(_)
        | DownloadError::File { reason: PartialError::InUse, .. } => None,
        DownloadError::Transfer(FetchError::NoSource { failures, .. })
            if failures.iter().any(is_unreached) =>
        {
            Some(Obstacle::Unreachable)
        }
        DownloadError::Transfer(FetchError::NoSource { failures, .. }) if failures.iter().any(is_broken) => {
            Some(Obstacle::Connection)
        }
        DownloadError::NobodyOnline { .. }
        | DownloadError::AllBanned { .. }
        | DownloadError::Transfer(_)
        | DownloadError::File { reason: PartialError::NotSealed(_), .. } => Some(Obstacle::NoSource),
        DownloadError::File { .. } => Some(Obstacle::Storage),
    }
}

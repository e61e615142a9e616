//! Reads the user's own files and those that the user keeps, at a bounded rate, so that damage is found before they are needed.
//!
//! Files that have changed come first. The others take turns, in a round at each start and then every hour.

use std::{
    collections::{BTreeSet, VecDeque},
    fs,
    path::PathBuf,
    time::Duration,
};

use tokio::time::{Instant, sleep_until};
use veil_types::ImageId;

use super::survey::{Listed, Surveyor};
use crate::{
    PeerError,
    library::verify::set_aside,
    live_library::{off_thread, verify::Condition},
};

/// Bytes a second.
const RATE: f64 = (32 << 20) as f64;
const ROUND: Duration = Duration::from_secs(3_600);
const BYTES_PER_ROUND: u64 = 1 << 30;
/// How long files are read before the results are reported.
const STEP: Duration = Duration::from_secs(2);

pub struct Scrubber<'a> {
    surveyor: &'a Surveyor,
    /// The file that outlasts a restart, and its lines: the `cursor`, and the images that are in doubt.
    path: PathBuf,
    stored: Vec<ImageId>,
    /// The image after which the next round begins.
    cursor: ImageId,
    next_round: Instant,
    /// What is left of this round.
    turns: VecDeque<ImageId>,
    bytes_left: u64,
    /// Images that are here, and could not be given back.
    pub unusable: BTreeSet<ImageId>,
}

impl<'a> Scrubber<'a> {
    pub fn new(surveyor: &'a Surveyor) -> Self {
        let path = surveyor.library.library().hidden().join("verified");
        let stored = Vec::from_iter(
            fs::read_to_string(&path).unwrap_or_default().lines().filter_map(|line| line.parse().ok()),
        );
        let (cursor, unusable) =
            (stored.first().copied().unwrap_or(ImageId(0)), stored.iter().skip(1).copied().collect());
        Self {
            surveyor,
            path,
            stored,
            cursor,
            next_round: Instant::now(),
            turns: VecDeque::new(),
            bytes_left: 0,
            unusable,
        }
    }

    /// Verifies files for a moment. Returns whether more are due.
    pub async fn step(&mut self, listed: &Listed) -> Result<bool, PeerError> {
        let (library, end) = (&self.surveyor.library, Instant::now() + STEP);
        let is_listed = |image: &ImageId| listed.values().any(|images| images.contains(image));
        if self.next_round <= Instant::now() {
            self.turns = library.images().into_iter().filter(is_listed).collect();
            self.turns.rotate_left(self.turns.partition_point(|image| *image <= self.cursor));
            (self.next_round, self.bytes_left) = (Instant::now() + ROUND, BYTES_PER_ROUND);
            library.doubt(std::mem::take(&mut self.unusable));
        }
        let mut first = library.unverified();
        first.retain(is_listed);
        let mut has_removed = false;
        while Instant::now() < end {
            let turn = (first.is_empty() && self.bytes_left > 0).then(|| self.turns.pop_front()).flatten();
            let Some(image) = turn.or_else(|| first.pop_last()) else { break };
            let (begun, library) = (Instant::now(), library.clone());
            let (condition, bytes) = off_thread(move || library.verify(image)).await?;
            if turn.is_some() {
                (self.cursor, self.bytes_left) = (image, self.bytes_left.saturating_sub(bytes));
            }
            has_removed |= self.note(image, condition).await;
            sleep_until(begun + Duration::from_secs_f64(bytes as f64 / RATE)).await;
        }
        let lines = Vec::from_iter([self.cursor].into_iter().chain(&first | &self.unusable));
        if lines != self.stored
            && fs::write(&self.path, String::from_iter(lines.iter().map(|image| image.to_string() + "\n")))
                .is_ok()
        {
            self.stored = lines;
        }
        if has_removed {
            library.look().await?;
        }
        Ok(Instant::now() >= end)
    }

    /// Returns whether the file is gone, so that its image is fetched again.
    async fn note(&mut self, image: ImageId, condition: Condition) -> bool {
        let is_gone =
            condition == Condition::Gone || (condition == Condition::Unusable && self.give_up(image).await);
        match is_gone || condition == Condition::Intact {
            true => self.unusable.remove(&image),
            false => self.unusable.insert(image),
        };
        is_gone
    }

    /// Sets a kept file aside that cannot be sent. It may still open, so only while somebody offers a better one.
    async fn give_up(&self, image: ImageId) -> bool {
        let Surveyor { me, library, .. } = self.surveyor;
        let Some(item) = library.find(image).filter(|item| item.owner != me.user) else { return false };
        let (holders, _) = me.client.holders(image).timeout(me.timeout).await.unwrap_or_default();
        holders.iter().any(|holder| holder.offers) && set_aside(&item.path, &"it cannot be passed on").is_ok()
    }
}

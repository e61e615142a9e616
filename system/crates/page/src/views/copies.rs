//! Says which of the user's photos would survive the loss of one disk.

use std::{collections::BTreeMap, path::PathBuf};

use maud::{Html, html};
use veil_env::system_clock;
use veil_types::ImageId;
use veil_user::{LoggedIn, copies::Copies};

use super::{gallery::Section, parts::time};
use crate::{
    app::App,
    words::{filled, listed, text},
};

/// From this age, the time of a sighting is shown, milliseconds.
const STALE_MS: u64 = 24 * 3_600_000;

/// The current sightings, or the last ones while the cluster does not answer.
pub async fn sightings(app: &App, me: &LoggedIn) -> Copies {
    if !app.news.is_away()
        && let Ok(copies) = me.look_for_copies().await
    {
        return copies;
    }
    me.known_copies()
}

/// The second copies of a section's photos.
pub struct SecondCopies<'a> {
    copies: &'a Copies,
    /// The photos that are in two places, sorted.
    copied: Vec<ImageId>,
    photos: usize,
}

impl<'a> SecondCopies<'a> {
    /// `files` are those on this device. Of any other photo, a keeper has only the first copy.
    pub fn of(section: &Section, copies: &'a Copies, files: &BTreeMap<ImageId, PathBuf>) -> Self {
        let mut copied = section.images();
        copied.retain(|image| copies.count(*image) + usize::from(files.contains_key(image)) >= 2);
        copied.sort();
        Self { copies, copied, photos: section.photos.len() }
    }

    /// Marks a photo without one, unless the heading says that of all.
    pub fn badge(&self, image: ImageId) -> Option<String> {
        (!self.copied.is_empty() && self.copied.binary_search(&image).is_err())
            .then(|| text("copies.badge").to_owned())
    }

    /// A few words for the heading.
    pub fn summary(&self) -> Html {
        let keepers = self.copies.keepers.iter().map(|(keeper, seen)| (keeper.as_str(), seen));
        let devices = self.copies.devices.values().map(|seen| (text("copies.device"), seen));
        let mut holders: Vec<_> = keepers.chain(devices).collect();
        let is_unchecked = holders.iter().any(|(_, seen)| seen.is_partial);
        holders.retain(|(_, seen)| self.copied.iter().any(|image| seen.images.contains(image)));
        let is_verified =
            |image| holders.iter().any(|(_, seen)| seen.is_verified() && seen.images.contains(image));
        let are_verified = self.copied.iter().all(is_verified);
        let oldest_ms = holders.iter().map(|(_, seen)| seen.at_ms).min();
        holders.dedup_by_key(|(name, _)| *name);
        let (whom, count) = (listed(holders.iter().map(|(name, _)| name)), self.copied.len());
        let key = match count {
            0 => "copies.none",
            _ if count == self.photos => "copies.all",
            _ => "copies.some",
        };
        html! {
            a.copies href="people#keepers" {
                (filled(key, &[("whom", &whom), ("count", &count), ("all", &self.photos)]))
                @if !are_verified { " · " (text("copies.unverified")) }
                @if count > 0 && self.copies.in_backup == Some(false) { " · " (text("copies.no_backup")) }
                @if is_unchecked { " · " (text("copies.unchecked")) }
                @if let Some(at_ms) = oldest_ms.filter(|at_ms| system_clock()().abs_diff(*at_ms) > STALE_MS) {
                    " · " (text("copies.last_seen")) " " (time(at_ms))
                }
            }
        }
    }
}

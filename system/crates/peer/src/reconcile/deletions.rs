//! Proves that an owner has deleted an image that this peer keeps.
//!
//! The directory has no tombstones, and also lacks images after a restore or a rollback of its log. But within one history,
//! only a deletion removes an image. So a keeper records the images that it has seen listed, and then writes a *mark* to the
//! directory: it renews its session. A directory that has the mark once had those images.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use veil_client::ClientError;
use veil_directory::{
    REQUEST_WINDOW_MS, Refusal, Renew,
    extension::dump::{Restored, Restores},
};
use veil_env::files::secret::{self, PRIVATE};
use veil_types::{ImageId, RequestId};
use veil_user::{LoggedIn, SESSION_LIFETIME};

use crate::{Library, live_library::off_thread};

/// A renewal this soon after a mark is a further mark, which was not stored because the peer ended. Milliseconds.
const NEXT_MARK_MS: u64 = 3_600_000;

/// The file `.veil/kept`: a line with the mark, and one for each image. Without it, nothing is proven.
#[derive(Debug, Clone, Default, PartialEq)]
struct Seen {
    session: String,
    expires_ms: u64,
    images: BTreeSet<ImageId>,
}

impl Seen {
    fn read(path: &Path) -> Self {
        fs::read_to_string(path).ok().and_then(|text| Self::parse(&text)).unwrap_or_default()
    }

    fn parse(text: &str) -> Option<Self> {
        let mut words = text.split_whitespace();
        Some(Self {
            session: words.next()?.to_owned(),
            expires_ms: words.next()?.parse().ok()?,
            images: words.map(|word| word.parse().ok()).collect::<Option<_>>()?,
        })
    }

    fn to_text(&self) -> String {
        let images = Vec::from_iter(self.images.iter().map(ImageId::to_string));
        format!("{} {}\n{}\n", self.session, self.expires_ms, images.join("\n"))
    }

    /// Whether a directory whose sessions expire at these times has the mark. A restore ends all sessions.
    fn is_marked(&self, sessions: &BTreeMap<String, u64>) -> bool {
        let later_ms =
            sessions.get(&self.session).and_then(|expires_ms| expires_ms.checked_sub(self.expires_ms));
        later_ms.is_some_and(|later_ms| later_ms < NEXT_MARK_MS)
    }

    /// Leaves the images that a directory without the mark must have had: it still lists one that was registered after them,
    /// and no restore may have lost them.
    fn narrow(&mut self, listed: &BTreeSet<ImageId>, restores: &[Restored]) {
        let newest_ms =
            self.images.intersection(listed).last().map_or(0, |image| RequestId(image.0).unix_ms());
        self.images.retain(|image| {
            let sealed_ms = RequestId(image.0).unix_ms();
            // The time in either id may be off by one window.
            sealed_ms + 2 * REQUEST_WINDOW_MS < newest_ms
                && !restores.iter().any(|restored| restored.may_have_lost(sealed_ms))
        });
    }
}

/// The evidence about the images that a library keeps for others.
pub struct Deletions {
    path: PathBuf,
    seen: Seen,
    /// Images that exist, but are no longer kept here. They are not asked for again until the lists change.
    dismissed: BTreeSet<ImageId>,
}

impl Deletions {
    pub fn of(library: &Library) -> Self {
        let path = library.hidden().join("kept");
        Self { seen: Seen::read(&path), path, dismissed: BTreeSet::new() }
    }

    /// Records all images that are `listed` now, and returns the deleted ones among those that the library holds.
    pub async fn prove(
        &mut self,
        me: &LoggedIn,
        listed: &BTreeSet<ImageId>,
        is_held: impl Fn(ImageId) -> bool,
    ) -> Result<Vec<ImageId>, ClientError> {
        if !self.dismissed.is_disjoint(listed) {
            self.dismissed.clear();
        }
        let unlisted = &(&self.seen.images - listed) - &self.dismissed;
        let mut unknown = Vec::new();
        for image in unlisted {
            if !is_held(image) {
                self.seen.images.remove(&image);
                continue;
            }
            // Lists may be stale, and are empty for a former keeper.
            match me.client.ticket(me.user.clone(), image).await {
                Err(ClientError::Refused(Refusal::UnknownImage { .. })) => unknown.push(image),
                Err(ClientError::Refused(Refusal::NoGrant { .. } | Refusal::QuotaUsedUp { .. })) => {
                    self.dismissed.insert(image);
                }
                ticket => drop(ticket?),
            }
        }
        // Afterwards, so that the mark vouches for those answers.
        self.record(me, listed, true).await?;
        unknown.retain(|image| self.seen.images.contains(image));
        Ok(unknown)
    }

    /// Those of the `unknown` images that were deleted. The directory must have been asked about them since this evidence
    /// was read. Nothing is recorded, because a peer may be running.
    pub async fn proven(
        mut self,
        me: &LoggedIn,
        listed: &BTreeSet<ImageId>,
        unknown: &BTreeSet<ImageId>,
    ) -> Result<BTreeSet<ImageId>, ClientError> {
        let is_marked = self.seen.is_marked(&sessions(me).await?);
        // A mark that the peer has made since then could be taken for this one.
        if !is_marked || Seen::read(&self.path) != self.seen {
            self.seen.narrow(listed, &me.client.query(Restores).await?);
        }
        Ok(unknown & &self.seen.images)
    }

    /// Records that these images were listed, and forgets those that this directory may never have had. Only a
    /// whole list shows which those are.
    pub async fn record(
        &mut self,
        me: &LoggedIn,
        listed: &BTreeSet<ImageId>,
        is_whole: bool,
    ) -> Result<(), ClientError> {
        if listed.is_empty() && self.seen.images.is_empty() {
            return Ok(());
        }
        let session = me.session.token.id();
        if !self.seen.is_marked(&sessions(me).await?) {
            if !is_whole && !self.seen.images.is_empty() {
                return Ok(());
            }
            self.seen.narrow(listed, &me.client.query(Restores).await?);
            // Before the renewal, which could be taken for the old mark.
            if !self.store().await {
                return Ok(());
            }
        } else if listed.is_subset(&self.seen.images) && self.seen.session == session.to_string() {
            return Ok(());
        }
        let lifetime_ms = SESSION_LIFETIME.as_millis() as u64;
        self.seen.expires_ms = me.client.renew(Renew { user: me.user.clone(), session, lifetime_ms }).await?;
        self.seen.session = session.to_string();
        self.seen.images.extend(listed);
        self.dismissed.clear();
        self.store().await;
        Ok(())
    }

    /// Returns whether it has succeeded.
    async fn store(&self) -> bool {
        let (path, text) = (self.path.clone(), self.seen.to_text());
        let stored = off_thread(move || Ok(secret::replace(&path, &text, PRIVATE)?)).await.flatten();
        stored.inspect_err(|error| tracing::warn!("cannot record which images are kept: {error}")).is_ok()
    }
}

/// When each of the user's sessions expires.
async fn sessions(me: &LoggedIn) -> Result<BTreeMap<String, u64>, ClientError> {
    let sessions = me.client.sessions(me.user.clone()).await?.into_iter();
    Ok(sessions.map(|(id, session)| (id.to_string(), me.before_renewals(session.expires_ms))).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: u64 = 3_600_000;

    fn sealed_at(hours: &[u64]) -> BTreeSet<ImageId> {
        hours.iter().map(|hour| ImageId(RequestId::new(hour * HOUR_MS, 0).0)).collect()
    }

    #[test]
    fn the_format_stays_as_it_is() {
        let text = "ab 7\n00000000000000000000000000000009\n";
        let seen = Seen { session: "ab".to_owned(), expires_ms: 7, images: [ImageId(9)].into() };
        assert_eq!(seen.to_text(), text);
        assert_eq!(Seen::parse(text), Some(seen));
        assert_eq!(Seen::parse("ab 7\ndamaged"), None);
    }

    #[test]
    fn the_record_of_a_release_is_read() {
        let folder = tempfile::tempdir().unwrap();
        test_support::stored::unpack("23d34971", folder.path());
        let library = Library::at(folder.path().join("home-of-albums/library/carl"));
        let held = BTreeSet::from_iter(library.items().unwrap().iter().map(|item| item.image));
        assert_eq!(held.len(), 3);
        assert_eq!(Deletions::of(&library).seen.images, held);
    }

    #[test]
    fn a_directory_that_was_restored_or_rolled_back_lacks_the_mark() {
        let seen = Seen::parse("ab 7").unwrap();
        for (session, expires_ms, expected) in
            [("ab", 7, true), ("cd", 7, false), ("ab", 6, false), ("ab", 99 * HOUR_MS, false)]
        {
            assert_eq!(seen.is_marked(&[(session.to_owned(), expires_ms)].into()), expected);
        }
    }

    #[test]
    fn without_the_mark_only_a_later_image_vouches_for_one_that_no_restore_has_lost() {
        let restored = Restored { taken_ms: 2 * HOUR_MS, at_ms: 9 * HOUR_MS };
        for (listed, restores, expected) in [
            (vec![], vec![], vec![]),
            (vec![8], vec![], vec![]),
            (vec![5, 8], vec![], vec![1, 3]),
            (vec![5], vec![restored], vec![1]),
        ] {
            let mut seen = Seen { images: sealed_at(&[1, 3, 5, 7]), ..Seen::default() };
            seen.narrow(&sealed_at(&listed), &restores);
            assert_eq!(seen.images, sealed_at(&expected));
        }
    }
}

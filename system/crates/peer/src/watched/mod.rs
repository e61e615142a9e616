//! A watched folder: each photo that comes into it is sealed once, and granted by a rule.
//!
//! The [`ledger`] remembers a photo by its name and by its hash, so that neither a copy, nor another name, nor a change of
//! the file makes it a second image. Sealing and granting are one change of the directory.

mod ledger;
mod look;
mod notices;
mod photo;

use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use bytes::Bytes;
use stego::Cover;
use tokio::time::{Instant, sleep, timeout};
use veil_client::Sealed;
use veil_directory::title_of;
use veil_env::{FileError, os_error::with_causes};
use veil_types::{GroupName, ImageId, UserName};
use veil_user::{LoggedIn, NotSealed, NotedSeal};
use veil_wire::client::NewImage;

use self::{
    ledger::{Begun, Entry, Fate, Ledger, PhotoHash},
    look::{Found, Look, Memory, QUIET, before, list},
    notices::Notices,
    photo::{Examined, NotNow, Photo, examine},
};
use crate::{
    Audience, Event, OnEvent, PeerError,
    live_library::{LiveLibrary, off_thread},
};

/// How often the folder is checked without a notice from the system.
const LOOK: Duration = Duration::from_secs(30);
/// The pause after a failure.
const RETRY: Duration = Duration::from_secs(10);

/// Which folder is watched, and who may view the photos that come into it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WatchRule {
    /// Where new photos appear.
    pub folder: PathBuf,
    /// Views of each photo, by user.
    pub grants: BTreeMap<UserName, u32>,
    /// Views of each photo that the members of a group share.
    pub group_grants: BTreeMap<GroupName, u32>,
    /// Whether viewers see thumbnails before they use a view. Otherwise, only the user does.
    pub shows_thumbnails: bool,
    /// Whether metadata such as the place is removed before a photo is sealed. Its image has no title then.
    pub strips_metadata: bool,
}

/// Seals the photos that come into a folder.
pub struct WatchedFolder {
    rule: WatchRule,
    me: LoggedIn,
    live_library: LiveLibrary,
    ledger: Arc<Ledger>,
    cover: Arc<Cover>,
    on_event: OnEvent,
}

/// A problem as text for the user. The peer tries again.
type Problem = String;

impl WatchedFolder {
    /// Prepares to watch a folder.
    ///
    /// # Errors
    /// If it is no folder or is the library, or if the ledger cannot be opened.
    pub async fn new(
        rule: WatchRule,
        me: LoggedIn,
        live_library: LiveLibrary,
        on_event: OnEvent,
    ) -> Result<Self, PeerError> {
        off_thread(move || {
            let folder = rule.folder.canonicalize().map_err(FileError::at(&rule.folder))?;
            list(&folder).map_err(FileError::at(&folder))?;
            let library = live_library.library();
            if library.folder().canonicalize().is_ok_and(|library| library == folder) {
                return Err(PeerError::WatchedLibrary { folder });
            }
            let ledger = Ledger::open(&library.hidden());
            let ledger = ledger.map_err(|error| PeerError::Broken {
                reason: format!(
                    "the list of sealed photos cannot be opened: {}: {error}",
                    veil_types::shown(&library.hidden().join(ledger::NAME))
                ),
            })?;
            let (ledger, cover) = (Arc::new(ledger), Arc::new(Cover::standard()));
            Ok(Self { rule: WatchRule { folder, ..rule }, me, live_library, ledger, cover, on_event })
        })
        .await?
    }

    /// Seals new photos as long as the peer runs.
    pub async fn run(self) {
        let mut notices = Notices::of(&self.rule.folder);
        let mut memory = None;
        let mut told = None;
        loop {
            match self.seal_new(&mut memory).await {
                Ok(settling) => {
                    told = None;
                    if settling {
                        sleep(QUIET).await;
                    } else if timeout(LOOK, notices.next()).await.is_err() {
                        notices.renew();
                    }
                }
                Err(NotNow::Away) => sleep(RETRY).await,
                Err(NotNow::Photo(reason) | NotNow::All(reason)) => {
                    if told.as_ref() != Some(&reason) {
                        let folder = self.rule.folder.clone();
                        self.on_event.call(Event::SealingFails { folder, reason: reason.clone() });
                    }
                    told = Some(reason);
                    sleep(RETRY).await;
                }
            }
        }
    }

    /// Seals all photos that are new and complete. Returns whether others are still being written.
    async fn seal_new(&self, memory: &mut Option<Memory>) -> Result<bool, NotNow> {
        let memory = match memory {
            Some(memory) => memory,
            None => memory.insert(self.remember().await?),
        };
        let Look { ready, renamed, mut settling } = memory.look(self.list().await?, Instant::now());
        for (path, entry) in renamed {
            self.note_file(memory, path, entry).await?;
        }
        let mut failed = None;
        for found in ready {
            match self.seal_if_photo(memory.fate(&found.path), &found).await {
                Ok(Some(fate)) => {
                    let entry = Entry { stamp: found.stamp, fate };
                    self.note_file(memory, found.path, entry).await?;
                }
                Ok(None) => settling = true,
                Err(problem @ NotNow::Photo(_)) => failed = Some(problem),
                Err(problem) => return Err(problem),
            }
        }
        failed.map_or(Ok(settling), Err)
    }

    /// What is known of the folder. If it was never watched, everything in it counts as having been there before.
    async fn remember(&self) -> Result<Memory, Problem> {
        let folder = self.rule.folder.clone();
        let known = self.in_ledger(move |ledger| ledger.entries(&folder)).await?;
        let known = match known {
            Some(known) => known,
            None => {
                let first = self.list().await?;
                sleep(QUIET).await;
                let (folder, before) = (self.rule.folder.clone(), before(&first, &self.list().await?));
                self.in_ledger(move |ledger| ledger.add_folder(&folder, &before).map(|()| before)).await?
            }
        };
        let before = known.values().filter(|entry| entry.fate == Fate::Before).count();
        self.on_event.call(Event::Watching { folder: self.rule.folder.clone(), before });
        Ok(Memory::new(known))
    }

    async fn list(&self) -> Result<Vec<Found>, Problem> {
        let folder = self.rule.folder.clone();
        blocking(move || list(&folder).map_err(|error| with_causes(&FileError::at(&folder)(error)))).await
    }

    async fn in_ledger<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Ledger) -> Result<T, redb::Error> + Send + 'static,
    ) -> Result<T, Problem> {
        let ledger = self.ledger.clone();
        let done = blocking(move || work(&ledger).map_err(|error| error.to_string())).await;
        done.map_err(|error| format!("the list of sealed photos cannot be used: {error}"))
    }

    async fn note_file(&self, memory: &mut Memory, path: PathBuf, entry: Entry) -> Result<(), Problem> {
        let noted = path.clone();
        self.in_ledger(move |ledger| ledger.note_file(&noted, entry)).await?;
        memory.note(path, entry);
        Ok(())
    }

    /// Seals a file if it is a photo that was not sealed before. `None` if it is being changed.
    async fn seal_if_photo(&self, last: Option<Fate>, found: &Found) -> Result<Option<Fate>, NotNow> {
        let (examining, strips_metadata) = (found.clone(), self.rule.strips_metadata);
        let examined = blocking(move || {
            let examined = examine(&examining);
            let examined = examined.map_err(|error| with_causes(&FileError::at(&examining.path)(error)))?;
            Ok(if strips_metadata { examined.without_metadata() } else { examined })
        });
        let photo = match examined.await.map_err(NotNow::Photo)? {
            Examined::Changing => return Ok(None),
            Examined::Other(reason) => return Ok(Some(self.leave_out(found, reason))),
            Examined::Photo(photo) => photo,
        };
        let hash = photo.hash;
        let begun = self.in_ledger(move |ledger| ledger.photo(&hash)).await?;
        match begun {
            Some(Begun { done: true, .. }) => Ok(Some(Fate::Sealed)),
            None if last == Some(Fate::Sealed) => {
                let reason = "it has changed since it was sealed. A copy with another name is sealed";
                self.leave_out(found, reason.to_owned());
                Ok(Some(Fate::Sealed))
            }
            begun => self.seal(found, photo, begun).await.map(|()| Some(Fate::Sealed)),
        }
    }

    fn leave_out(&self, found: &Found, reason: String) -> Fate {
        self.on_event.call(Event::LeftOut { path: found.path.clone(), reason });
        Fate::LeftOut
    }

    async fn seal(&self, found: &Found, photo: Photo, begun: Option<Begun>) -> Result<(), NotNow> {
        let Photo { original, hash } = photo;
        // Cameras write the time into the file name.
        let name = found.path.file_name().filter(|_| !self.rule.strips_metadata);
        let title = name.map(|name| title_of(&name.to_string_lossy())).unwrap_or_default();
        let image = NewImage {
            owner: self.me.user.clone(),
            grants: self.rule.grants.clone(),
            group_grants: self.rule.group_grants.clone(),
            title: title.clone(),
        };
        let mut noted = match begun {
            Some(Begun { request, .. }) => NotedSeal { request, again: true },
            None => self.note_new(hash).await?,
        };
        let sealed = loop {
            let image_id = ImageId(noted.request.0);
            if noted.again && self.live_library.find(image_id).is_some() {
                // The peer was killed after it had saved the file.
                break None;
            }
            let sealing =
                self.me.seal_noted(noted, image.clone(), original.clone(), self.cover.clone()).await;
            match sealing {
                Ok(sealed) => break Some(sealed),
                // Nothing was sealed under the earlier request, so try once more with a new one.
                Err(NotSealed::Nothing(_)) if noted.again => noted = self.note_new(hash).await?,
                Err(error) => return Err(NotNow::of(error, found)),
            }
        };
        if let Some(Sealed { image, png }) = sealed {
            let (library, title) = (self.live_library.library().clone(), title.clone());
            let put = move || library.put(image, &title, &png).map_err(|error| with_causes(&error));
            blocking(put).await?;
        }
        let (request, image) = (noted.request, ImageId(noted.request.0));
        self.make_thumbnail(image, original).await;
        let done = self.in_ledger(move |ledger| ledger.note_photo(&hash, Begun { request, done: true }));
        done.await?;
        self.on_event.call(Event::Sealed { path: found.path.clone(), image, title });
        Ok(())
    }

    /// Makes the thumbnail. The image is sealed even if this fails.
    async fn make_thumbnail(&self, image: ImageId, original: Bytes) {
        let (library, me) = (self.live_library.library().clone(), self.me.clone());
        let shows_thumbnails = self.rule.shows_thumbnails;
        let make = move || match shows_thumbnails {
            true => {
                let key = me.home.own_key(&me.user)?;
                library.make_thumbnail(image, &original, Audience::Viewers(&key))
            }
            false => library.make_thumbnail(image, &original, Audience::Owner),
        };
        let made = blocking(move || make().map_err(|error| with_causes(&error))).await;
        if let Err(error) = made {
            veil_env::warn!("image {image} has no thumbnail: {error}");
        }
    }

    /// Generates a request id, and records it before it is used.
    async fn note_new(&self, hash: PhotoHash) -> Result<NotedSeal, NotNow> {
        let request = self.me.client.request_id();
        let noted = self.in_ledger(move |ledger| ledger.note_photo(&hash, Begun { request, done: false }));
        noted.await?;
        Ok(NotedSeal { request, again: false })
    }
}

/// Does work that reads or writes files.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    off_thread(work).await.map_err(|error| error.to_string())?
}

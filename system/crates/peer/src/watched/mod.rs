//! A watched folder: each photo that comes into it is sealed once, and granted by a rule.
//!
//! The [`ledger`] remembers a photo by its name and by its hash, so that neither a copy, nor another name, nor a change of
//! the file makes it a second image. Sealing and granting are one change of the directory.

mod ledger;
mod look;
mod photo;

use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use bytes::Bytes;
use stego::Cover;
use tokio::time::{Instant, sleep, timeout};
use veil_client::Sealed;
use veil_env::{FileError, os_error::with_causes, system_clock};
use veil_types::{GroupName, ImageId, RequestId, UserName, shown};
use veil_user::{LoggedIn, NotSealed, NotedSeal, Photo, Removal, Sealer};

use self::{
    ledger::{Begun, Entry, Fate, FolderId, Ledger, PhotoHash, Root},
    look::{Found, Look, Memory, QUIET, before, folder_id, list},
    photo::{Examined, NotNow, examine},
};
use crate::{
    Audience, Batch, BatchError, Event, Extras, OnEvent, PeerError, ThumbnailFor,
    live_library::{LiveLibrary, off_thread},
    notices::Notices,
};

/// How often the folder is checked without a notice from the system.
const LOOK: Duration = Duration::from_secs(30);
/// The pause after a failure.
const RETRY: Duration = Duration::from_secs(10);

/// How far a camera's clock can be ahead of UTC, seconds.
const MAX_ZONE_S: i128 = 14 * 3_600;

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
    /// What is removed before a photo is sealed. Without metadata, its image has no title.
    pub removal: Removal,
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
                    shown(&library.hidden().join(ledger::NAME))
                ),
            })?;
            let (ledger, cover) = (Arc::new(ledger), Arc::new(Cover::standard()));
            Ok(Self { rule: WatchRule { folder, ..rule }, me, live_library, ledger, cover, on_event })
        })
        .await?
    }

    /// Seals new photos in this session.
    pub async fn run(&mut self, me: LoggedIn) {
        self.me = me;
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
    async fn seal_new(&self, known: &mut Option<(Memory, Root)>) -> Result<bool, NotNow> {
        let (memory, root) = match known {
            Some(known) => known,
            None => known.insert(self.remember().await?),
        };
        let Some((folder, found)) = self.list().await? else { return Ok(true) };
        if folder != root.folder {
            *root = self.adopt(memory, Root { folder, ..*root }, &found).await?;
        }
        let (gone, vanishing) = memory.vanished(&found, Instant::now());
        if !gone.is_empty() {
            self.in_ledger(move |ledger| ledger.note_gone(&gone)).await?;
        }
        let Look { ready, renamed, mut settling } = memory.look(found, Instant::now());
        if !renamed.is_empty() {
            self.note_files(memory, renamed).await?;
        }
        let mut failed = None;
        for found in ready {
            match self.seal_if_photo(memory.last(&found.path), &found).await {
                Ok(Some(fate)) => {
                    self.note_files(memory, vec![(found.path, Entry { stamp: found.stamp, fate })]).await?;
                }
                Ok(None) => settling = true,
                Err(problem @ NotNow::Photo(_)) => failed = Some(problem),
                Err(problem) => return Err(problem),
            }
        }
        failed.map_or(Ok(settling || vanishing), Err)
    }

    /// What is known of the folder. If it was never watched, everything in it counts as having been there before.
    async fn remember(&self) -> Result<(Memory, Root), Problem> {
        let (folder, since_ns) = (self.rule.folder.clone(), i128::from(system_clock()()) * 1_000_000);
        let read = move |ledger: &Ledger| Ok((ledger.entries(&folder)?, ledger.root(&folder)?));
        let (known, (root, gone)) = self.in_ledger(read).await?;
        let (known, root) = match (known, root) {
            (Some(known), Some(root)) => (known, root),
            (known, _) => {
                let replaced = || "the folder is being replaced".to_owned();
                let (id, first) = self.list().await?.ok_or_else(replaced)?;
                let known = match known {
                    Some(known) => known,
                    None => {
                        sleep(QUIET).await;
                        before(&first, &self.list().await?.ok_or_else(replaced)?.1)
                    }
                };
                let (folder, root) = (self.rule.folder.clone(), Root { folder: id, since_ns });
                self.in_ledger(move |ledger| ledger.add_folder(&folder, root, &known).map(|()| (known, root)))
                    .await?
            }
        };
        let before =
            known.iter().filter(|(path, entry)| entry.fate == Fate::Before && !gone.contains(*path)).count();
        self.on_event.call(Event::Watching { folder: self.rule.folder.clone(), before });
        Ok((Memory::new(known, gone), root))
    }

    /// Goes on with another folder under the same path. If that is a drive, its old photos have not just arrived.
    async fn adopt(&self, memory: &mut Memory, root: Root, found: &[Found]) -> Result<Root, Problem> {
        let (folder, before) = (self.rule.folder.clone(), memory.before(found, root.since_ns));
        let before =
            self.in_ledger(move |ledger| ledger.add_folder(&folder, root, &before).map(|()| before)).await?;
        if !before.is_empty() {
            self.on_event.call(Event::Watching { folder: self.rule.folder.clone(), before: before.len() });
        }
        before.into_iter().for_each(|(path, entry)| memory.note(path, entry));
        Ok(root)
    }

    /// The folder and its entries. `None` if it was replaced meanwhile.
    async fn list(&self) -> Result<Option<(FolderId, Vec<Found>)>, Problem> {
        let folder = self.rule.folder.clone();
        blocking(move || {
            let listed = folder_id(&folder).and_then(|id| {
                let found = list(&folder)?;
                Ok((folder_id(&folder)? == id).then_some((id, found)))
            });
            listed.map_err(|error| with_causes(&FileError::at(&folder)(error)))
        })
        .await
    }

    async fn in_ledger<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Ledger) -> Result<T, redb::Error> + Send + 'static,
    ) -> Result<T, Problem> {
        let ledger = self.ledger.clone();
        let done = blocking(move || work(&ledger).map_err(|error| error.to_string())).await;
        done.map_err(|error| format!("the list of sealed photos cannot be used: {error}"))
    }

    async fn note_files(&self, memory: &mut Memory, files: Vec<(PathBuf, Entry)>) -> Result<(), Problem> {
        let files = self.in_ledger(move |ledger| ledger.note_files(&files).map(|()| files)).await?;
        files.into_iter().for_each(|(path, entry)| memory.note(path, entry));
        Ok(())
    }

    /// Seals a file if it is a new photo. `last` is what had its name without a break. `None` if it is being changed.
    async fn seal_if_photo(&self, last: Option<Entry>, found: &Found) -> Result<Option<Fate>, NotNow> {
        let (examining, removal) = (found.clone(), self.rule.removal);
        let examined = blocking(move || {
            examine(&examining, removal).map_err(|error| with_causes(&FileError::at(&examining.path)(error)))
        });
        let last = last.filter(|last| last.fate != Fate::LeftOut);
        let (photo, hash, taken) = match examined.await.map_err(NotNow::Photo)? {
            Examined::Changing => return Ok(None),
            Examined::Other(reason) => {
                self.leave_out(found, reason);
                // It may be half saved. That does not make it new.
                return Ok(Some(last.map_or(Fate::LeftOut, |last| last.fate)));
            }
            Examined::Photo { photo, hash, taken } => (photo, hash, taken),
        };
        // An edited photo was taken before its file was last written.
        let is_later = |last: &Entry| {
            taken
                .is_some_and(|taken| i128::from(taken) - MAX_ZONE_S > last.stamp.changed_ns() / 1_000_000_000)
        };
        match (self.in_ledger(move |ledger| ledger.photo(&hash)).await?, last) {
            (Some(Begun { done: true, .. }), _) => Ok(Some(Fate::Sealed)),
            (None, Some(last)) if !is_later(&last) => {
                let since =
                    if last.fate == Fate::Sealed { "it was sealed" } else { "the folder was first watched" };
                self.leave_out(
                    found,
                    format!("it has changed since {since}. A copy with another name is sealed"),
                );
                Ok(Some(last.fate))
            }
            (begun, _) => self.seal(found, (photo, hash), begun).await.map(|()| Some(Fate::Sealed)),
        }
    }

    fn leave_out(&self, found: &Found, reason: String) {
        self.on_event.call(Event::LeftOut { path: found.path.clone(), reason });
    }

    async fn seal(
        &self,
        found: &Found,
        (photo, hash): (Photo, PhotoHash),
        begun: Option<Begun>,
    ) -> Result<(), NotNow> {
        let original = photo.bytes().clone();
        let title = photo.title(&found.path.file_name().unwrap_or_default().to_string_lossy());
        let not_now = |error: BatchError| match error {
            BatchError::User(error) => NotNow::of(NotSealed::Unknown(error), found),
            error => NotNow::All(with_causes(&error)),
        };
        let plan = self.batch().plan(&self.me, &photo, &title).await.map_err(not_now)?;
        for whom in &plan.withheld {
            tracing::warn!(
                "{}: {whom} gets no new views, because that could undo a revocation",
                shown(&found.path)
            );
        }
        if begun.is_none()
            && let Some(Sealed { image, .. }) = plan.reuse(&self.me, &title).await.map_err(not_now)?
        {
            let done = Begun { request: RequestId(image.0), done: true };
            self.in_ledger(move |ledger| ledger.note_photo(&hash, done)).await?;
            self.report_sealed(found, &plan.sealed_before, image, title);
            return Ok(());
        }
        let _space =
            self.live_library.library().room_to_seal(&original).map_err(|error| with_causes(&error))?;
        let image = plan.batch.new_image(&self.me, &title);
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
            let sealing = self.me.seal_noted(noted, image.clone(), &photo, self.cover.clone()).await;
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
        self.report_sealed(found, &photo, image, title);
        Ok(())
    }

    fn batch(&self) -> Batch {
        let thumbnail = if self.rule.shows_thumbnails { ThumbnailFor::Viewers } else { ThumbnailFor::Owner };
        let extras = Extras { thumbnail, original: false };
        Batch::new(
            self.rule.grants.clone(),
            self.rule.group_grants.clone(),
            Sealer::Device(self.cover.clone()),
            extras,
        )
    }

    fn report_sealed(&self, found: &Found, photo: &Photo, image: ImageId, title: String) {
        self.me.note_sealed(photo, &title, image);
        self.on_event.call(Event::Sealed { path: found.path.clone(), image, title });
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
            tracing::warn!("image {image} has no thumbnail: {error}");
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

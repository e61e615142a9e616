//! Seals many photos in the same way, each only once, and puts them into the library.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, LazyLock},
};

use bytes::Bytes;
use stego::Cover;
use tokio::sync::{Semaphore, SemaphorePermit};
use veil_client::{ClientError, Sealed};
use veil_crypto::seal::SealError;
use veil_directory::{ImageDetails, Refusal, SetGrant, SetGroupGrant};
use veil_env::os_error::with_causes;
use veil_types::{GroupName, ImageId, UserName};
use veil_user::{
    LoggedIn, Photo, PhotoHistory, Reading, Sealer, Sharing, UserError, UserOrGroup, split_title,
};
use veil_wire::client::NewImage;

use crate::{Extras, Library, NotStored, PeerError, ThumbnailFor, live_library::off_thread, store_sealed};

/// How many bytes of photos a process seals at a time. Sealing takes about six times as much memory.
const MAX_BYTES: u32 = 64 << 20;

/// How photos are sealed. Several can be sealed at a time.
#[derive(Clone)]
pub struct Batch {
    grants: BTreeMap<UserName, u32>,
    group_grants: BTreeMap<GroupName, u32>,
    sealer: Sealer,
    extras: Extras,
}

/// A photo that is sealed, and in the library.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Outcome {
    /// The id of its image.
    pub image: ImageId,
    /// `false` if it was sealed before.
    pub is_new: bool,
    /// Why it has no thumbnail.
    pub no_thumbnail: Option<String>,
    /// The viewers who get no views, because the photo was taken back from them.
    pub withheld: Vec<UserOrGroup>,
}

/// What a batch does with one photo.
pub struct Plan {
    /// The batch without the viewers in `withheld`.
    pub batch: Batch,
    /// The viewers from whom the photo was taken back. Only a grant gives it back.
    pub withheld: Vec<UserOrGroup>,
    /// The photo as the earlier images have it. It is not for a new image.
    pub sealed_before: Photo,
    /// The images that may stand for the photo, the best first.
    earlier: Vec<ImageId>,
}

impl Plan {
    /// [Completes](Batch::complete) an earlier image of the photo, if one [may be reused](Batch::may_reuse).
    pub async fn reuse(&self, me: &LoggedIn, title: &str) -> Result<Option<Sealed>, BatchError> {
        for &image in &self.earlier {
            if self.batch.may_reuse(me, image, title).await? {
                return self.batch.complete(me, image, &self.sealed_before, None).await;
            }
        }
        Ok(None)
    }
}

/// Why a photo of a batch is not sealed, or not in the library. Another attempt makes no second image.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BatchError {
    /// The cluster refused or did not answer, or a file cannot be used.
    #[error("{0}")]
    User(#[from] UserError),
    /// It is sealed, but not in the library.
    #[error(transparent)]
    NotStored(#[from] NotStored),
    /// A part of the program has failed.
    #[error(transparent)]
    Peer(#[from] PeerError),
}

impl From<ClientError> for BatchError {
    fn from(error: ClientError) -> Self {
        Self::User(error.into())
    }
}

/// What has become of the files of a batch. It is displayed as one line.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Counts {
    /// Photos that have become new images.
    pub sealed: usize,
    /// Photos that an earlier batch has sealed.
    pub sealed_before: usize,
    /// Files that are no photos.
    pub skipped: usize,
    /// Photos that are not sealed, or not stored.
    pub failed: usize,
    /// Of the sealed ones, those whose viewers learn where they were taken.
    pub with_location: usize,
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} sealed", self.sealed)?;
        let others = [
            (self.sealed_before, "sealed before"),
            (self.with_location, "with a location"),
            (self.skipped, "skipped"),
            (self.failed, "failed"),
        ];
        others
            .iter()
            .filter(|(count, _)| *count > 0)
            .try_for_each(|(count, what)| write!(f, ", {count} {what}"))
    }
}

impl Batch {
    /// Photos get these grants, and `extras` are kept beside them.
    pub fn new(
        grants: BTreeMap<UserName, u32>,
        group_grants: BTreeMap<GroupName, u32>,
        sealer: Sealer,
        extras: Extras,
    ) -> Self {
        Self { grants, group_grants, sealer, extras }
    }

    /// Seals a photo into the library. If any device of the user has sealed it under this name before, and that image
    /// [may be reused](Self::may_reuse), it is [completed](Self::complete) instead.
    ///
    /// # Errors
    /// If the library is not there, the cluster refuses or does not answer, or a file cannot be written.
    pub async fn seal(&self, me: &LoggedIn, photo: &Photo, title: &str) -> Result<Outcome, BatchError> {
        let _room = Self::room(photo.bytes().len() as u64).await;
        let library = Library::of(&me.home, &me.user)?;
        let (request, withheld, _space) = loop {
            let before = me.sealed_before(photo, title);
            let plan = self.plan(me, photo, title).await?;
            if let Some(Sealed { image, .. }) = plan.reuse(me, title).await? {
                return Ok(Outcome { image, is_new: false, no_thumbnail: None, withheld: plan.withheld });
            }
            let space = library.room_to_seal(photo.bytes())?;
            let request = me.begin_photo(plan.batch.new_image(me, title), photo).await?;
            // This may have waited for another call with the same photo.
            if me.sealed_before(photo, title) == before {
                break (request, plan.withheld, space);
            }
            request.cancel();
        };
        let sealed = request.seal(self.sealer()).await?;
        let no_thumbnail = self.store(me, &sealed.answer, photo, title).await?;
        Ok(Outcome { image: sealed.settle()?.image, is_new: true, no_thumbnail, withheld })
    }

    /// Looks up what has happened to a photo before.
    pub async fn plan(&self, me: &LoggedIn, photo: &Photo, title: &str) -> Result<Plan, BatchError> {
        let users = self.grants.keys().cloned().map(UserOrGroup::User);
        let viewers = users.chain(self.group_grants.keys().cloned().map(UserOrGroup::Group)).collect();
        let PhotoHistory { images: earlier, similar, taken_back } =
            me.photo_history(photo, title, viewers).await?;
        let mut batch = self.clone();
        let mut withheld = Vec::from_iter(taken_back);
        withheld.retain(|whom| match whom {
            UserOrGroup::User(user) => batch.grants.remove(user).is_some(),
            UserOrGroup::Group(group) => batch.group_grants.remove(group).is_some(),
        });
        // An image that has the location stands for its photo, too, but only if it gets no new viewer.
        if earlier.is_empty()
            && !similar.is_empty()
            && let Some(located) = photo.with_location()
        {
            let images = me.photo_history(&located, title, Vec::new()).await?.images;
            for Sharing { details, .. } in me.sharing(&images).await? {
                if batch.has_no_new_viewer(&details) && batch.may_reuse(me, details.image, title).await? {
                    let batch = Self::new(BTreeMap::new(), BTreeMap::new(), batch.sealer, batch.extras);
                    return Ok(Plan {
                        batch,
                        withheld,
                        sealed_before: located,
                        earlier: vec![details.image],
                    });
                }
            }
        }
        Ok(Plan { batch, withheld, sealed_before: photo.clone(), earlier })
    }

    fn has_no_new_viewer(&self, details: &ImageDetails) -> bool {
        self.grants.keys().all(|new| details.grants.iter().any(|(old, _)| old == new))
            && self.group_grants.keys().all(|new| details.group_grants.iter().any(|(old, _)| old == new))
    }

    /// Whether an image can stand for a photo that is to have this title. One that is not in the title's album can only if it
    /// gets no new viewer, preview or original: taking the album back would miss it, and its own viewers would be affected.
    ///
    /// # Errors
    /// If the library is not there, or the cluster refuses or does not answer.
    pub async fn may_reuse(&self, me: &LoggedIn, image: ImageId, title: &str) -> Result<bool, BatchError> {
        let details = match me.client.image(me.user.clone(), image).timeout(me.timeout).await {
            Err(ClientError::Refused(Refusal::UnknownImage { .. })) => return Ok(false),
            details => details?,
        };
        let mut extras = self.extras;
        if extras.thumbnail == ThumbnailFor::Owner {
            extras.thumbnail = ThumbnailFor::Nobody;
        }
        Ok(split_title(&details.title).0 == split_title(title).0
            || (self.has_no_new_viewer(&details)
                && Library::of(&me.home, &me.user)?.has_extras(image, extras)))
    }

    /// Waits until there is memory for sealing a photo of this size.
    pub async fn room(bytes: u64) -> Option<SemaphorePermit<'static>> {
        static ROOM: Semaphore = Semaphore::const_new(MAX_BYTES as usize);
        ROOM.acquire_many(bytes.min(MAX_BYTES.into()) as u32).await.ok()
    }

    /// What the cluster records of a photo.
    pub fn new_image(&self, me: &LoggedIn, title: &str) -> NewImage {
        let (grants, group_grants) = (self.grants.clone(), self.group_grants.clone());
        NewImage { owner: me.user.clone(), grants, group_grants, title: title.to_owned() }
    }

    /// Who seals the photos.
    pub fn sealer(&self) -> Sealer {
        self.sealer.clone()
    }

    /// Remembers a photo that was sealed, and puts it into the library. Returns why it has no thumbnail.
    ///
    /// # Errors
    /// If the file is not stored, which viewers need, or the original, which the user may rely on.
    pub async fn store(
        &self,
        me: &LoggedIn,
        sealed: &Sealed,
        photo: &Photo,
        title: &str,
    ) -> Result<Option<String>, BatchError> {
        let (me, sealed, photo, title) = (me.clone(), sealed.clone(), photo.clone(), title.to_owned());
        let extras = self.extras;
        let problems = off_thread(move || {
            me.note_sealed(&photo, &title, sealed.image);
            store_sealed(&me, &sealed, &title, photo.located_file().unwrap_or(photo.bytes()), extras)
        });
        let mut no_thumbnail = None;
        for problem in problems.await? {
            match problem {
                NotStored::Thumbnail(UserError::Seal(SealError::Original(reason))) => {
                    no_thumbnail = Some(format!(
                        "the image has no thumbnail, and its viewers may see nothing: {reason}; save the photo as a JPEG, and share that"
                    ));
                }
                NotStored::Thumbnail(_) => no_thumbnail = Some(with_causes(&problem)),
                NotStored::File(_) | NotStored::Original(_) => return Err(problem.into()),
            }
        }
        Ok(no_thumbnail)
    }

    /// Does what is left to do for a photo that was sealed as `image` before: gives it the grants that it never had, and puts it
    /// into the library if it is not intact there. `file` is an intact copy, if the caller has one. Returns the sealed file,
    /// or `None` if the image was withdrawn.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer, or a file cannot be used.
    pub async fn complete(
        &self,
        me: &LoggedIn,
        image: ImageId,
        photo: &Photo,
        file: Option<Bytes>,
    ) -> Result<Option<Sealed>, BatchError> {
        static STANDARD: LazyLock<Arc<Cover>> = LazyLock::new(|| Arc::new(Cover::standard()));

        let details = match me.client.image(me.user.clone(), image).timeout(me.timeout).await {
            Err(ClientError::Refused(Refusal::UnknownImage { .. })) => return Ok(None),
            details => details?,
        };
        let library = Library::of(&me.home, &me.user)?;
        let stored = library.intact(me, image, &details.title).await?;
        let png = match (file, stored.clone()) {
            (Some(file), _) => file,
            (None, Some(path)) => {
                let timeout = me.timeout;
                let read = off_thread(move || Reading::open(&path, timeout)?.bytes()).await?;
                read.map_err(UserError::from)?.into()
            }
            (None, None) => {
                let cover = match &self.sealer {
                    Sealer::Device(cover) | Sealer::DeviceOrNode(cover) => cover.clone(),
                    Sealer::Node => STANDARD.clone(),
                };
                me.seal_again(image, photo, cover).await?.png
            }
        };
        let sealed = Sealed { image, png };
        if stored.is_none() || !library.has_extras(image, self.extras) {
            let _space = library.room_to_seal(photo.bytes())?;
            self.store(me, &sealed, photo, &details.title).await?;
        }
        self.grant_missing(me, &details).await?;
        Ok(Some(sealed))
    }

    /// Views that were used or revoked do not come back.
    async fn grant_missing(&self, me: &LoggedIn, details: &ImageDetails) -> Result<(), ClientError> {
        let image = details.image;
        for (viewer, &views) in &self.grants {
            if details.grants.iter().all(|(granted, _)| granted != viewer) {
                let grant = SetGrant { owner: me.user.clone(), image, viewer: viewer.clone(), views };
                me.client.set_grant(grant).timeout(me.timeout).await?;
            }
        }
        for (group, &views) in &self.group_grants {
            if details.group_grants.iter().all(|(granted, _)| granted != group) {
                let grant = SetGroupGrant { owner: me.user.clone(), image, group: group.clone(), views };
                me.client.set_group_grant(grant).timeout(me.timeout).await?;
            }
        }
        Ok(())
    }
}

//! Opens sealed images, which uses views, and keeps the permissions in the user's copies current.

use std::path::Path;

use veil_client::{ClientError, Opened};
use veil_crypto::{
    ContentKey,
    identity::FinderKey,
    seal::{Original, PermissionBlock, SealError, SealedFile},
};
use veil_directory::Refusal;
use veil_env::files::interrupt::undisturbed;

use crate::{
    CopyError, LoggedIn, SealedCopy, UserError,
    device::pending::{Answered, Intent, Pending},
};

/// A view that was prepared. The cluster has not been asked yet.
struct ViewRequest<'a> {
    me: &'a LoggedIn,
    file: &'a SealedFile,
    finder: FinderKey,
    pending: Pending,
}

/// What a user gets to see.
#[derive(Debug)]
pub enum Sight {
    /// The image was opened.
    Original(Viewed),
    /// The cluster refused, for this reason. The sealed file shows its cover.
    Cover(Refusal),
}

/// Where the content key of a view came from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeySource {
    /// The owner's device, without the cluster.
    Device,
    /// The cluster, which has counted the view unless it was the owner's.
    Cluster,
}

/// An opened image.
#[derive(Debug)]
pub struct Viewed {
    /// The original photo.
    pub original: Vec<u8>,
    /// Number of views left; `None` for the owner, whose views are not counted.
    pub views_left: Option<u32>,
    /// `None` if the cluster was not asked.
    answered: Option<Answered<Opened>>,
}

impl LoggedIn {
    /// Opens a sealed image: an own one with the key on this device, any other one with a view. If another program of this user
    /// is viewing the same image, this waits for it. `still_wanted` is called after that, and cancels the view if it fails.
    ///
    /// Until [`Viewed::settle`] is called, a repeated call returns the same view without using another one.
    ///
    /// # Errors
    /// If the file is damaged or not signed by the cluster, the cluster does not answer, or the user is logged out.
    pub async fn view<E: From<UserError>>(
        &self,
        file: &SealedFile,
        still_wanted: impl FnOnce() -> Result<(), E>,
    ) -> Result<Sight, E> {
        if let Some(viewed) = self.view_own(file)? {
            return Ok(Sight::Original(viewed));
        }
        let view = self.begin_view(file).await?;
        let view = ViewRequest { pending: view.pending.unless(still_wanted())?, ..view };
        match view.open().await {
            Err(UserError::Client(ClientError::Refused(refusal))) if refusal != Refusal::NoSession => {
                Ok(Sight::Cover(refusal))
            }
            viewed => Ok(Sight::Original(viewed?)),
        }
    }

    /// [Refreshes](Self::refresh) a copy that was just viewed. After a view that did not need the cluster, this does not wait for
    /// one that is away.
    ///
    /// # Errors
    /// If the cluster does not answer, or the copy cannot be changed.
    pub async fn refresh_after_view(
        &self,
        path: &Path,
        old: &PermissionBlock,
        key: KeySource,
    ) -> Result<(), UserError> {
        if key == KeySource::Cluster || !self.is_cluster_away().await {
            self.refresh(path, old).await?;
        }
        Ok(())
    }

    /// Opens one of the user's own images without the cluster. `None` if it is somebody else's, or its key is not on
    /// this device.
    ///
    /// # Errors
    /// If the file is damaged, or the key cannot be read.
    fn view_own(&self, file: &SealedFile) -> Result<Option<Viewed>, UserError> {
        let about = file.block.unverified();
        let key = match about.owner == self.user {
            true => self.content_key(about.image)?,
            false => None,
        };
        let Some(key) = key else { return Ok(None) };
        match open(file, &key) {
            // The cluster may have the right key.
            Err(SealError::WrongKey) => Ok(None),
            opened => Ok(Some(Viewed { original: opened?, views_left: None, answered: None })),
        }
    }

    /// Checks the signature of the permission block, and waits for other programs that view the same image.
    async fn begin_view<'a>(&'a self, file: &'a SealedFile) -> Result<ViewRequest<'a>, UserError> {
        let keys = self.client.keys().timeout(self.timeout).await?;
        let image = file.block.verify(&keys.cluster)?.image.0.to_be_bytes();
        let pending = self.note(Intent { user: &self.user, kind: "view", content: &image }).await?;
        Ok(ViewRequest { me: self, file, finder: keys.finder, pending })
    }

    /// Writes the current permission block into the user's copy, and returns whether it was newer than `old`.
    ///
    /// # Errors
    /// If the cluster does not answer, or the copy cannot be changed.
    pub async fn refresh(&self, path: &Path, old: &PermissionBlock) -> Result<bool, UserError> {
        let new = self.client.block(old.image).timeout(self.timeout).await?;
        if new.verify(&old.cluster)?.revision <= old.revision {
            return Ok(false);
        }
        let mut copy = SealedCopy::open(path, self.timeout)?;
        match undisturbed(|| copy.replace_block(&new)) {
            // Another program has written a newer one in the meantime.
            Err(CopyError::Seal(SealError::OlderBlock { .. })) => Ok(false),
            replaced => Ok(replaced.map(|()| true)?),
        }
    }
}

impl ViewRequest<'_> {
    /// Uses a view and opens the image.
    async fn open(self) -> Result<Viewed, UserError> {
        let Self { me, file, finder, pending } = self;
        let image = file.block.unverified().image;
        let answered = pending.ask(&me.client, async |turn| {
            // An earlier attempt may have used the last view.
            if !turn.again {
                me.ensure_views_left(file.block.unverified(), &finder).await?;
            }
            let client = turn.client(&me.client);
            client.open_view(me.user.clone(), image).request(turn.request).timeout(me.timeout).await
        });
        let answered = answered.await?;
        let Opened { key, views_left, .. } = &answered.answer;
        let (original, views_left) = (open(file, key)?, *views_left);
        if file.block.unverified().owner == me.user {
            me.keep_content_key(image, key);
        }
        Ok(Viewed { original, views_left, answered: Some(answered) })
    }
}

/// Decrypts and checks the original.
fn open(file: &SealedFile, key: &ContentKey) -> Result<Vec<u8>, SealError> {
    let original = file.open(key)?;
    // Owners can seal on their own devices, and a modified client can seal anything.
    match Original::check(&original)?.media == file.block.unverified().media {
        true => Ok(original),
        false => Err(SealError::OtherImage { field: "format" }),
    }
}

impl Viewed {
    /// Whether the cluster was asked.
    pub fn key_source(&self) -> KeySource {
        if self.answered.is_some() { KeySource::Cluster } else { KeySource::Device }
    }

    /// Records that the picture was saved. The next request uses another view.
    ///
    /// # Errors
    /// If this cannot be recorded.
    pub fn settle(self) -> Result<(), UserError> {
        self.answered.map_or(Ok(()), |answered| answered.settle().map(drop))
    }
}

impl LoggedIn {
    /// If the file shows no views left, asks the cluster whether the owner has granted more, before a view is
    /// requested.
    async fn ensure_views_left(
        &self,
        block: &PermissionBlock,
        finder: &FinderKey,
    ) -> Result<(), ClientError> {
        if block.grants.views_left(finder, block.image, block.revision) != Some(0) {
            return Ok(());
        }
        let details = self.client.image(self.user.clone(), block.image).timeout(self.timeout).await?;
        // For users other than the owner, this contains their own grant and those of their groups.
        let grants = details.grants.iter().map(|(_, grant)| grant.left);
        let left =
            grants.chain(details.group_grants.iter().map(|(_, grant)| grant.left)).any(|left| left > 0);
        match left || details.owner == self.user {
            true => Ok(()),
            false => Err(Refusal::QuotaUsedUp { image: block.image, viewer: self.user.clone() }.into()),
        }
    }
}

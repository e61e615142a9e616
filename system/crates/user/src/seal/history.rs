//! Asks the directory what any device of the user has made of a photo.

use std::collections::BTreeSet;

use futures_util::future::try_join;
use veil_client::ClientError;
use veil_directory::extension::{
    access::{SealedAs, SealedFrom},
    album::Ending,
};
use veil_types::ImageId;

use crate::{LoggedIn, Photo, UserOrGroup, seal::device_sealer::on_a_thread, split_title};

/// What has happened to a photo that is about to be sealed.
#[derive(Debug)]
pub struct PhotoHistory {
    /// Its images under the same name, those in the same album first.
    pub images: Vec<ImageId>,
    /// From whom it was taken back: under any name, with or without metadata, and not shared again since.
    pub taken_back: BTreeSet<UserOrGroup>,
}

impl LoggedIn {
    /// The history of a photo that is to have this title. Before cluster version 3, only what this device has sealed.
    #[doc(hidden)]
    pub async fn photo_history(&self, photo: &Photo, title: &str) -> Result<PhotoHistory, ClientError> {
        let copy = photo.clone();
        let other = on_a_thread(move || copy.other_digest()).await;
        let (mut same, similar) =
            try_join(self.sealed_from(Some(photo.digest())), self.sealed_from(other)).await?;
        let noted = self.sealed_before(photo, title);
        let hint = noted.filter(|_| same.is_empty());
        let all: Vec<_> = same.iter().chain(&similar).map(|sealed| sealed.image).chain(hint).collect();
        let grants = self.photo_grants(&all).await?;
        let shared: BTreeSet<_> =
            grants.iter().filter(|grant| grant.left > 0).map(|grant| &grant.whom).collect();
        let revoked = grants.iter().filter(|grant| grant.ending == Some(Ending::Revoked));
        let taken_back =
            revoked.map(|grant| &grant.whom).filter(|whom| !shared.contains(whom)).cloned().collect();

        let (album, name) = split_title(title);
        // Whether a file's name becomes the title is a setting, so no name matches any.
        let is_alike = |known: &str| known == name || known.is_empty() || name.is_empty();
        // Only this device knows the first name of a photo that was renamed before cluster version 3.
        same.retain(|sealed| {
            is_alike(split_title(&sealed.title).1)
                || sealed.first_name.as_deref().is_some_and(is_alike)
                || noted == Some(sealed.image)
        });
        same.sort_by_key(|sealed| (split_title(&sealed.title).0 != album, sealed.title != title));
        Ok(PhotoHistory { images: same.iter().map(|sealed| sealed.image).chain(hint).collect(), taken_back })
    }

    async fn sealed_from(&self, digest: Option<[u8; 32]>) -> Result<Vec<SealedAs>, ClientError> {
        let Some(digest) = digest else { return Ok(Vec::new()) };
        match self.client.query(SealedFrom { owner: self.user.clone(), digest }).timeout(self.timeout).await {
            Err(error) if error.needs_upgrade() => Ok(Vec::new()),
            found => found,
        }
    }
}

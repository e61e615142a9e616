//! Asks the directory what any device of the user has made of a photo.

use std::collections::BTreeSet;

use futures_util::future::try_join;
use veil_client::ClientError;
use veil_directory::{
    Refusal,
    extension::{
        access::{SealedAs, SealedFrom},
        album::Ending,
    },
};
use veil_types::ImageId;

use crate::{
    LoggedIn, Photo, UserOrGroup, album::access::PhotoGrant, seal::device_sealer::on_a_thread, split_title,
};

/// What has happened to a photo that is about to be sealed.
#[derive(Debug)]
pub struct PhotoHistory {
    /// Its images under the same name, those in the same album first.
    pub images: Vec<ImageId>,
    /// Its images with the opposite choice about metadata, under any name.
    pub similar: Vec<ImageId>,
    /// The viewers through whom it would return to somebody from whom it was taken back, under any name, with or
    /// without metadata.
    pub taken_back: BTreeSet<UserOrGroup>,
}

impl LoggedIn {
    /// The history of a photo that is to have this title and these viewers.
    pub async fn photo_history(
        &self,
        photo: &Photo,
        title: &str,
        viewers: Vec<UserOrGroup>,
    ) -> Result<PhotoHistory, ClientError> {
        if !viewers.is_empty() {
            self.ensure_revocations_hold().await?;
        }
        let (mut same, similar) = self.images_of(photo).await?;
        let noted = self.sealed_before(photo, title);
        let hint = noted.filter(|_| same.is_empty());
        let all: Vec<_> = same.iter().chain(&similar).map(|sealed| sealed.image).chain(hint).collect();
        let grants = self.remembered_grants(&all).await?;
        let mut new = viewers.clone();
        new.retain(|whom| grants.iter().all(|grant| grant.whom != *whom));
        let mut taken_back = self.taken_back(&grants, viewers).await?;
        if !new.is_empty() && self.has_recovered(&all).await? {
            taken_back.extend(new);
        }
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
        let images = same.iter().map(|sealed| sealed.image).chain(hint).collect();
        Ok(PhotoHistory { images, similar: similar.iter().map(|sealed| sealed.image).collect(), taken_back })
    }

    /// The user's images of a photo: as it is, and with the opposite choice about metadata.
    pub async fn images_of(&self, photo: &Photo) -> Result<(Vec<SealedAs>, Vec<SealedAs>), ClientError> {
        let copy = photo.clone();
        let other = on_a_thread(move || copy.other_digest()).await;
        try_join(self.sealed_from(Some(photo.digest())), self.sealed_from(other)).await
    }

    async fn taken_back(
        &self,
        grants: &[PhotoGrant],
        viewers: Vec<UserOrGroup>,
    ) -> Result<BTreeSet<UserOrGroup>, ClientError> {
        let mut lost = BTreeSet::new();
        for grant in grants {
            if grant.ending == Some(Ending::Revoked) {
                lost.extend(self.with_members(&grant.whom).await?);
            }
        }
        let mut taken_back = BTreeSet::new();
        for whom in viewers {
            let is_shared =
                grants.iter().any(|grant| grant.whom == whom && grant.ending != Some(Ending::Revoked));
            let is_revoked =
                grants.iter().any(|grant| grant.whom == whom && grant.ending == Some(Ending::Revoked));
            if is_revoked
                || (!is_shared && !lost.is_empty() && !self.with_members(&whom).await?.is_disjoint(&lost))
            {
                taken_back.insert(whom);
            }
        }
        Ok(taken_back)
    }

    /// A user, or a group and those of its other members that the owner can see.
    async fn with_members(&self, whom: &UserOrGroup) -> Result<BTreeSet<UserOrGroup>, ClientError> {
        let mut all = BTreeSet::from([whom.clone()]);
        if let UserOrGroup::Group(group) = whom {
            match self.group_members(group).await {
                Err(ClientError::Refused(Refusal::NotMember { .. } | Refusal::UnknownGroup { .. })) => {}
                members => all.extend(members?.into_iter().map(|(user, _)| UserOrGroup::User(user))),
            }
        }
        all.remove(&UserOrGroup::User(self.user.clone()));
        Ok(all)
    }

    async fn sealed_from(&self, digest: Option<[u8; 32]>) -> Result<Vec<SealedAs>, ClientError> {
        let Some(digest) = digest else { return Ok(Vec::new()) };
        self.client.query(SealedFrom { owner: self.user.clone(), digest }).timeout(self.timeout).await
    }
}

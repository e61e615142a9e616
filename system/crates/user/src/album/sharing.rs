//! Shares albums, or any other set of photos.
//!
//! Each photo has its own request, so a change is not atomic. It succeeds only if it was made for all photos, and can be
//! repeated.

use std::collections::BTreeSet;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use veil_client::ClientError;
use veil_directory::{AnswerRequest, AskForViews, Describe, Refusal, SetGrant, SetGroupGrant, check_title};
use veil_types::{ImageId, UserName};

use super::{Album, AlbumName, Sharing, WHOLE_ALBUM, split_note, split_title};
use crate::{LoggedIn, QueuedChange, UserOrGroup, queue::AT_A_TIME};

/// What approving a request does.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Approval {
    /// The changes. The last one answers the request.
    pub changes: Vec<QueuedChange>,
    /// Number of photos of the album that are left out, because the owner took them back.
    pub taken_back: usize,
    /// Number of photos that get views again, although the owner may have taken them back without this device knowing.
    pub uncertain: usize,
}

/// Methods fail if the cluster refuses or does not answer. The changes that they return are for
/// [`submit_all`](Self::submit_all).
impl LoggedIn {
    /// The albums that the user owns, or was granted photos of.
    pub async fn albums(&self) -> Result<Vec<Album>, ClientError> {
        Ok(Album::all(self.client.whole_list(self.user.clone()).timeout(self.timeout).await?))
    }

    /// What the user may know about these images, in the same order. Those that were withdrawn are left out.
    pub async fn sharing(&self, images: &[ImageId]) -> Result<Vec<Sharing>, ClientError> {
        let each = stream::iter(images).map(async |image| match self.sharing_of(*image).await {
            Err(ClientError::Refused(Refusal::UnknownImage { .. })) => Ok(None),
            sharing => sharing.map(Some),
        });
        let all: Vec<Option<Sharing>> = each.buffered(AT_A_TIME).try_collect().await?;
        Ok(all.into_iter().flatten().collect())
    }

    async fn sharing_of(&self, image: ImageId) -> Result<Sharing, ClientError> {
        let details = self.client.image(self.user.clone(), image).timeout(self.timeout).await?;
        let mut sharing = Sharing { details, views: Vec::new() };
        if sharing.details.owner == self.user && sharing.grants().any(|(_, grant)| grant.used > 0) {
            let views = self.client.views(self.user.clone(), image, None).timeout(self.timeout).await?;
            sharing.views.extend(views.into_iter().map(|(_, view)| view));
        }
        Ok(sharing)
    }

    /// The change that sets the views that somebody has left of one of the user's images.
    pub fn grant(&self, image: ImageId, whom: &UserOrGroup, views: u32) -> QueuedChange {
        let owner = self.user.clone();
        match whom.clone() {
            UserOrGroup::User(viewer) => QueuedChange::Grant(SetGrant { owner, image, viewer, views }),
            UserOrGroup::Group(group) => {
                QueuedChange::GroupGrant(SetGroupGrant { owner, image, group, views })
            }
        }
    }

    /// The changes that take these images back from somebody, or else from everybody.
    pub async fn revocations(
        &self,
        images: &[ImageId],
        from: Option<&UserOrGroup>,
    ) -> Result<Vec<QueuedChange>, ClientError> {
        let mut changes = Vec::new();
        for photo in self.sharing(images).await? {
            // Also those without views left: a grant may be on its way, or wait in the queue.
            let meant = photo.grants().filter(|(whom, _)| from.is_none_or(|from| from == whom));
            changes.extend(meant.map(|(whom, _)| self.grant(photo.details.image, &whom, 0)));
        }
        Ok(changes)
    }

    /// The one request that asks for views of each photo of an album. It is made for the first photo.
    pub fn album_request(&self, album: &Album, views: u32, note: &str) -> Option<QueuedChange> {
        let (image, note) =
            (album.photos.first()?.image, format!("{WHOLE_ALBUM} {note}").trim_end().to_owned());
        Some(QueuedChange::Ask(AskForViews { user: self.user.clone(), image, views, note }))
    }

    /// The changes of an [approval](Self::approval).
    pub async fn approvals(
        &self,
        image: ImageId,
        user: &UserName,
        views: Option<u32>,
    ) -> Result<Vec<QueuedChange>, ClientError> {
        Ok(self.approval(image, user, views).await?.changes)
    }

    /// What approves the request of `user` for `image`, with `views` or else what was asked for. A request for an album
    /// covers those of its photos that the user was granted, unless they were taken back. Nobody is left with fewer views.
    pub async fn approval(
        &self,
        image: ImageId,
        user: &UserName,
        views: Option<u32>,
    ) -> Result<Approval, ClientError> {
        let mut requests = self.view_requests().await?.into_iter();
        let found = requests.find(|(of, by, _)| (*of, by) == (image, user));
        let (_, _, ask) = found.ok_or_else(|| Refusal::NoRequest { image, user: user.clone() })?;
        let album = match split_note(&ask.note) {
            (true, _) => Album::with(image, self.own_images().await?),
            (false, _) => None,
        };
        let (is_album, views) = (album.is_some(), views.unwrap_or(ask.views));
        let photos = self.sharing(&album.map_or_else(|| vec![image], |album| album.images())).await?;
        let (viewer, names) = (UserOrGroup::User(user.clone()), self.names_of(user, &photos).await?);
        let (mut approval, mut answer) = (Approval::default(), None);
        for photo in &photos {
            let id = photo.details.image;
            let own = photo.grants().find(|(whom, _)| *whom == viewer);
            let left = own.as_ref().map_or(0, |(_, grant)| grant.left);
            // The grants of groups only count if the user has none.
            let grants: Vec<_> = match own {
                Some(own) => vec![own],
                None => photo.grants().filter(|(whom, _)| names.contains(whom)).collect(),
            };
            let has_run_out =
                is_album && !grants.is_empty() && grants.iter().all(|(_, grant)| grant.left == 0);
            let is_taken_back =
                has_run_out && grants.iter().all(|(whom, grant)| self.queue().is_revoked(id, whom, *grant));
            approval.taken_back += usize::from(is_taken_back);
            approval.uncertain += usize::from(has_run_out && !is_taken_back);
            if id == image {
                let (owner, user) = (self.user.clone(), user.clone());
                let views = (!is_taken_back).then_some(views.max(left));
                answer = Some(QueuedChange::Answer(AnswerRequest { owner, image, user, views }));
            } else if left < views && !grants.is_empty() && !is_taken_back {
                approval.changes.push(self.grant(id, &viewer, views));
            }
        }
        // Last, so that an approval that is interrupted can be repeated.
        approval.changes.extend(answer);
        Ok(approval)
    }

    /// A user, and those of their groups to which one of these photos was granted.
    async fn names_of(
        &self,
        user: &UserName,
        photos: &[Sharing],
    ) -> Result<BTreeSet<UserOrGroup>, ClientError> {
        let granted = photos.iter().flat_map(|photo| &photo.details.group_grants);
        let mut names = BTreeSet::from([UserOrGroup::User(user.clone())]);
        for group in granted.map(|(group, _)| group).collect::<BTreeSet<_>>() {
            let is_member = match self.group_members(group).await {
                // The owner has left the group.
                Err(ClientError::Refused(Refusal::NotMember { .. } | Refusal::UnknownGroup { .. })) => false,
                members => members?.iter().any(|(member, _)| member == user),
            };
            names.extend(is_member.then(|| UserOrGroup::Group(group.clone())));
        }
        Ok(names)
    }

    /// Moves some of the user's images into an album, or out of theirs. Their grants stay as they are. If a title would
    /// become too long, none is changed.
    pub async fn move_to_album(
        &self,
        images: &[ImageId],
        album: Option<&AlbumName>,
    ) -> Result<(), ClientError> {
        let mut changes = Vec::new();
        for Sharing { details, .. } in self.sharing(images).await? {
            let (_, name) = split_title(&details.title);
            let title = album.map_or_else(|| name.to_owned(), |album| album.title(name));
            check_title(&title)?;
            let (owner, image, description) = (self.user.clone(), details.image, details.description);
            changes.push(Describe { owner, image, title, description });
        }
        let each = stream::iter(changes)
            .map(async |change| self.client.describe(change).timeout(self.timeout).await);
        each.buffer_unordered(AT_A_TIME).try_collect().await
    }
}

//! Shares albums, or any other set of photos.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use veil_client::ClientError;
use veil_directory::{
    AnswerRequest, AskForViews, Refusal, SetGrant, SetGroupGrant,
    extension::album::{
        AlbumId, Ending, FindAlbum, MAX_PHOTOS_AT_ONCE, MovePhotos, RenameAlbum, WHOLE_ALBUM,
    },
};
use veil_types::{ImageId, UserName};

use super::{Album, AlbumName, Sharing, access::PhotoGrant, split_note};
use crate::{LoggedIn, QueuedChange, UserOrGroup, journal::Noted, queue::AT_A_TIME};

/// What approving a request does.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Approval {
    /// The changes. The last one answers the request.
    pub changes: Vec<QueuedChange>,
    /// Number of photos of the album that are left out, because the owner took them back.
    pub taken_back: usize,
    /// Number of photos that are left out, because the owner may have taken them back before cluster version 3.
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
        // Also those without views left: a grant may be on its way, or wait in the queue.
        let grants = self.photo_grants(images).await?;
        let mut wanted = match from {
            Some(from) => images.iter().map(|image| (*image, from.clone())).collect(),
            None => self.journalled_grants(images),
        };
        let revoke = |(image, whom): &(ImageId, UserOrGroup)| match self.grant(*image, whom, 0) {
            QueuedChange::Grant(set) if from.is_none() => QueuedChange::End(set),
            change => change,
        };
        self.note_wanted(&Vec::from_iter(wanted.iter().map(revoke)));
        let meant = grants.into_iter().filter(|grant| from.is_none_or(|from| *from == grant.whom));
        let mut meant = Vec::from_iter(meant.map(|grant| (grant.image, grant.whom)));
        if let Some(whom @ UserOrGroup::User(user)) = from {
            let mut through_groups = self.access(images).await?.revocable(user);
            for (image, _) in &meant {
                through_groups.remove(image);
            }
            meant.extend(through_groups.into_iter().map(|image| (image, whom.clone())));
        }
        // The directory does not know of a first grant that is still queued.
        for waiting in self.queue().waiting().unwrap_or_default() {
            if let Some((image, whom, 1..)) = waiting.change.views_set()
                && images.contains(&image)
                && from.is_none_or(|from| *from == whom)
                && !meant.contains(&(image, whom.clone()))
            {
                meant.push((image, whom));
            }
        }
        for one in &meant {
            wanted.remove(one);
        }
        self.note_ineffective(wanted.iter().filter_map(|one| revoke(one).as_revocation()));
        Ok(meant.iter().map(revoke).collect())
    }

    /// The one request that asks for views of each photo of an album. It names the first photo, and stays with the album
    /// if that leaves.
    pub fn album_request(&self, album: &Album, views: u32, note: &str) -> Option<QueuedChange> {
        let (image, note) =
            (album.photos.first()?.image, format!("{WHOLE_ALBUM} {note}").trim_end().to_owned());
        Some(QueuedChange::Ask(AskForViews { user: self.user.clone(), image, views, note }))
    }

    /// What approves the request of `user` for `image`, with `views` or else what was asked for. A request for an album
    /// covers those of its photos that the user was granted, unless they were taken back. Nobody is left with fewer views.
    pub async fn approval(
        &self,
        image: ImageId,
        user: &UserName,
        views: Option<u32>,
    ) -> Result<Approval, ClientError> {
        self.ensure_revocations_hold().await?;
        let mut requests = self.view_requests().await?.into_iter();
        let found = requests.find(|(of, by, _)| (*of, by) == (image, user));
        let (_, _, ask) = found.ok_or_else(|| Refusal::NoRequest { image, user: user.clone() })?;
        let album = match split_note(&ask.note) {
            (true, _) => Album::with(image, self.own_images().await?),
            (false, _) => None,
        };
        let (is_album, views) = (album.is_some(), views.unwrap_or(ask.views));
        let all = self.remembered_grants(&album.map_or_else(|| vec![image], |album| album.images())).await?;
        let viewer = UserOrGroup::User(user.clone());
        let names = self.names_of(user, &all).await?;
        let mut photos = BTreeMap::from([(image, Vec::new())]);
        for grant in all.iter().filter(|grant| names.contains(&grant.whom)) {
            photos.entry(grant.image).or_default().push(grant);
        }
        let is_revoked = |grant: &&PhotoGrant| grant.ending == Some(Ending::Revoked);
        let mut approval = Approval::default();
        let mut answer = None;
        for (id, grants) in photos {
            let own = grants.iter().copied().find(|grant| grant.whom == viewer);
            let left = own.map_or(0, |grant| grant.left);
            // The grants of groups only count if the user has none.
            let grants = own.map_or(grants, |own| vec![own]);
            let is_taken_back = is_album
                && grants.iter().all(is_revoked)
                && (!grants.is_empty() || self.has_recovered(&[id]).await?);
            let has_run_out = is_album && grants.iter().all(|grant| grant.left == 0);
            let is_uncertain =
                has_run_out && !is_taken_back && grants.iter().any(|grant| grant.ending.is_none());
            approval.taken_back += usize::from(is_taken_back);
            approval.uncertain += usize::from(is_uncertain);
            let is_left_out = is_taken_back || is_uncertain;
            if id == image {
                let (owner, user) = (self.user.clone(), user.clone());
                let views = (!is_left_out).then_some(views.max(left));
                answer = Some(QueuedChange::Answer(AnswerRequest { owner, image, user, views }));
            } else if left < views && !is_left_out {
                approval.changes.push(self.grant(id, &viewer, views));
            }
        }
        // Last, so that an approval that is interrupted can be repeated.
        approval.changes.extend(answer);
        Ok(approval)
    }

    /// A user, and those of their groups that have one of these grants.
    async fn names_of(
        &self,
        user: &UserName,
        grants: &[PhotoGrant],
    ) -> Result<BTreeSet<UserOrGroup>, ClientError> {
        let mut names = BTreeSet::from([UserOrGroup::User(user.clone())]);
        for whom in grants.iter().map(|grant| &grant.whom).collect::<BTreeSet<_>>() {
            let UserOrGroup::Group(group) = whom else { continue };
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
    /// become too long, none is changed; above 10,000 images, that holds for each 10,000.
    pub async fn move_to_album(
        &self,
        images: &[ImageId],
        album: Option<&AlbumName>,
    ) -> Result<(), ClientError> {
        for some in images.chunks(MAX_PHOTOS_AT_ONCE) {
            let name = album.map(ToString::to_string);
            let command = MovePhotos { owner: self.user.clone(), images: some.to_vec(), album: name };
            self.client.execute(command).timeout(self.timeout).await?;
        }
        Ok(())
    }

    /// The id of one of the user's albums.
    pub async fn album_id(&self, album: &Album) -> Result<AlbumId, ClientError> {
        let question = FindAlbum { owner: self.user.clone(), name: album.name.clone() };
        self.client.query(question).timeout(self.timeout).await
    }

    /// Gives one of the user's albums a name that none of the others has.
    pub async fn rename_album(&self, album: &Album, name: &AlbumName) -> Result<(), ClientError> {
        let (id, name) = (self.album_id(album).await?, name.to_string());
        let command = RenameAlbum { owner: self.user.clone(), album: id, name: name.clone() };
        self.client.execute(command).timeout(self.timeout).await?;
        // A backup may not know the id, so a rename is repeated as a move.
        let moved = MovePhotos { owner: self.user.clone(), images: album.images(), album: Some(name) };
        self.journal().record(Noted::Extension(moved.into()));
        Ok(())
    }
}

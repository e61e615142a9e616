//! Keeps albums, and the requests for them, in step with the titles of their photos.

use std::{collections::BTreeSet, sync::Arc};

use veil_types::{ImageId, RequestId, UserName};

use super::{Directory, index::Index, usage::Usage};
use crate::{
    About, Image, Notice, Refusal,
    model::{
        album::{AlbumId, WHOLE_ALBUM, key_of, split_title},
        ended_grant::Grantee,
    },
};

/// How many requests one command moves to other photos of their albums.
const MAX_MOVED_REQUESTS: usize = 400;
/// How many photos one command examines to find those.
const MAX_EXAMINED: usize = 50_000;

impl Directory {
    /// The photos of an album, sorted by id.
    pub(crate) fn album_photos(
        &self,
        owner: &UserName,
        name: &str,
    ) -> impl Iterator<Item = ImageId> + use<'_> {
        Index::images_with(&self.index.by_album, key_of(owner, name))
    }

    /// An album from before cluster version 3 has no record until it is renamed. Its id is its key in the index.
    pub(crate) fn album_id(&self, owner: &UserName, name: &str) -> Option<AlbumId> {
        self.album_photos(owner, name).next()?;
        let recorded = self.albums.get(&(owner.clone(), name.to_owned()));
        Some(recorded.copied().unwrap_or_else(|| AlbumId(key_of(owner, name))))
    }

    pub(crate) fn album_name(&self, owner: &UserName, id: AlbumId) -> Option<&str> {
        let own = self.albums.range((owner.clone(), String::new())..);
        let recorded = own.take_while(|((of, _), _)| of == owner).find(|(_, found)| **found == id);
        let unrecorded = || self.images.get(&Index::images_with(&self.index.by_album, id.0).next()?)?.album();
        let name = recorded.map(|((_, name), _)| name.as_str()).or_else(unrecorded)?;
        (self.album_id(owner, name) == Some(id)).then_some(name)
    }

    /// Returns whether the record is new.
    pub(crate) fn put_album(&mut self, owner: &UserName, name: &str, id: AlbumId) -> bool {
        let is_new = self.albums.insert((owner.clone(), name.to_owned()), id).is_none();
        if is_new {
            self.index.accounts.charge(owner, Usage::of_name(name));
        }
        is_new
    }

    /// Checks that the owner has room for `more`, and creates the album of an image that is about to be its first.
    pub(crate) fn make_room(
        &mut self,
        image: &Image,
        more: Usage,
        request: RequestId,
    ) -> Result<(), Refusal> {
        let owner = &image.owner;
        let new = image.album().filter(|name| self.has_albums() && self.album_id(owner, name).is_none());
        self.room_for(owner, more.plus(new.map(Usage::of_name).unwrap_or_default()))?;
        if let Some(name) = new {
            // No name has a line break, so this is not the id of an album without a record.
            let id = AlbumId(key_of(owner, format!("{request}\n{}", self.clock_ms)));
            self.put_album(owner, name, id);
        }
        Ok(())
    }

    /// Deletes the album that an image was in, if it is empty now.
    fn prune_album(&mut self, image: &Image) {
        if let Some(name) = image.album()
            && self.album_id(&image.owner, name).is_none()
            && self.albums.remove(&(image.owner.clone(), name.to_owned())).is_some()
        {
            self.index.accounts.release(&image.owner, Usage::of_name(name));
        }
    }

    /// Sets the title and description, and returns the image as it was. Grantees without views left keep what they knew,
    /// unless they are `informed`.
    pub(crate) fn set_about(
        &mut self,
        id: ImageId,
        about: About,
        informed: &BTreeSet<Grantee>,
        request: RequestId,
    ) -> Result<Arc<Image>, Refusal> {
        about.check()?;
        let old = self.images.get(&id).cloned().ok_or(Refusal::UnknownImage { image: id })?;
        let new = Image { about: about.boxed(), ..Image::clone(&old) };
        let keeps_past = self.has_albums() && new.about != old.about;
        let known = old.about.clone().unwrap_or_default();
        let former: Vec<Grantee> = old
            .all_grants()
            .filter(|(grantee, grant)| keeps_past && grant.left == 0 && !informed.contains(grantee))
            .map(|(grantee, _)| grantee)
            .filter(|grantee| self.earlier_about(id, grantee.clone()).is_none())
            .collect();
        let first_name = Some(split_title(old.title()).1).filter(|name| {
            keeps_past && *name != split_title(new.title()).1 && !self.first_names.contains_key(&id)
        });
        let before = Usage::of_image(&old);
        let after = Usage::of_image(&new)
            .plus(Usage::bytes(Usage::of_about(&known).bytes * former.len() as u64))
            .plus(first_name.map(Usage::of_name).unwrap_or_default());
        self.make_room(&new, after.minus(before), request)?;
        self.work.touch(1 + former.len());
        self.index.accounts.release(&old.owner, before);
        self.index.accounts.charge(&old.owner, after);
        for grantee in former {
            self.ended_grants.entry((id, grantee)).or_default().known = Some(known.clone());
        }
        self.first_names.extend(first_name.map(|name| (id, name.to_owned())));
        self.index.leave_album(id, &old);
        self.index.enter_album(id, &new);
        self.images.insert(id, Arc::new(new));
        self.prune_album(&old);
        Ok(old)
    }

    /// Deletes what was kept beside an image that is withdrawn.
    pub(crate) fn forget_past(&mut self, id: ImageId, image: &Image) {
        for (grantee, _) in image.all_grants() {
            self.forget_ending(&image.owner, id, grantee);
        }
        if let Some(name) = self.first_names.remove(&id) {
            self.index.accounts.release(&image.owner, Usage::of_name(&name));
        }
        self.prune_album(image);
    }

    /// A request for an album is stored with one of its photos, where clients of all versions look for it. This moves
    /// requests on from photos that have left their albums. `changed` has the images as they were.
    pub(crate) fn keep_album_requests(&mut self, changed: &[(ImageId, Arc<Image>)]) {
        if !self.has_albums() {
            return;
        }
        let mut stranded = Vec::new();
        for (id, old) in changed {
            let now = self.images.get(id).and_then(|image| image.album());
            let Some(album) = old.album().filter(|album| now != Some(*album)) else { continue };
            let asks = self.asks_for(&old.owner, *id).filter(|(_, ask)| ask.note.starts_with(WHOLE_ALBUM));
            stranded.extend(asks.map(|(user, ask)| (&old.owner, album, *id, user.clone(), ask.clone())));
        }
        stranded.sort_by_key(|(.., ask)| !ask.known);
        let mut budget = MAX_EXAMINED;
        for (owner, album, from, user, ask) in stranded.into_iter().take(MAX_MOVED_REQUESTS) {
            let Some(image) = self.photo_for_request(owner, album, &user, &mut budget) else { continue };
            self.settle_ask(owner, from, &user);
            self.insert_ask((owner.clone(), image, user.clone()), ask.clone());
            self.notify(owner, Notice::Requested { image, user, views: ask.views, note: ask.note });
        }
    }

    /// The photo for a request for an album, if the user does not know that the one that they name has left it.
    pub(crate) fn redirect_request(&self, user: &UserName, id: ImageId, note: &str) -> Option<ImageId> {
        let image = self.images.get(&id).filter(|_| note.starts_with(WHOLE_ALBUM))?;
        let meant = split_title(&self.about_for(user, id, image)?.title).0;
        let meant = meant.filter(|meant| image.album() != Some(*meant))?;
        self.photo_for_request(&image.owner, meant, user, &mut { MAX_EXAMINED })
    }

    /// A photo of an album that a user was granted, and has not asked for by itself.
    fn photo_for_request(
        &self,
        owner: &UserName,
        album: &str,
        user: &UserName,
        budget: &mut usize,
    ) -> Option<ImageId> {
        self.album_photos(owner, album).take(*budget).find(|id| {
            *budget -= 1;
            let ask = || self.asks.get(&(owner.clone(), *id, user.clone()));
            self.involved(user, *id).is_ok() && ask().is_none_or(|ask| ask.note.starts_with(WHOLE_ALBUM))
        })
    }

    /// Counts the records of albums, ended grants and first names.
    pub(super) fn charge_albums(&self, index: &mut Index) {
        for (owner, name) in self.albums.keys() {
            index.accounts.charge(owner, Usage::of_name(name));
        }
        let names = self.first_names.iter().map(|(id, name)| (id, Usage::of_name(name)));
        let ended = self.ended_grants.iter();
        let known = ended.filter_map(|((id, _), ended)| Some((id, Usage::of_about(ended.known.as_ref()?))));
        for (id, usage) in names.chain(known) {
            if let Some(image) = self.images.get(id) {
                index.accounts.charge(&image.owner, usage);
            }
        }
    }
}

//! Atomic changes of an album, or of any other set of one owner's photos.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use veil_types::{ImageId, RequestId, UserName, codec::untrusted};

pub use crate::model::{
    album::{AlbumId, MAX_ALBUM_NAME_LEN, WHOLE_ALBUM, is_album_name, join_title, split_title},
    ended_grant::{EndedGrant, Ending, Grantee},
};
use crate::{
    AnswerRequest, Applied, Directory, Effect, MAX_GRANTS, MAX_GROUP_GRANTS, MAX_NOTICES_OF_ONE, Notice,
    Permission, Refusal, SetGrant, SetGroupGrant, UserRequest, at_most,
    command::Execute,
    question::{Context, Question, QuestionError},
};

/// The maximum number of grants that one command sets: photos times users and groups.
pub const MAX_GRANTS_AT_ONCE: usize = 50_000;
/// The maximum number of those users and groups.
pub const MAX_GRANTEES: usize = MAX_GRANTS + MAX_GROUP_GRANTS;
/// The maximum number of photos that one command moves or renames.
pub const MAX_PHOTOS_AT_ONCE: usize = 10_000;
/// The number of notices that the readers of one command share. Each gets at least one.
const NOTICES_AT_ONCE: usize = 10_000;

/// The views that one user or group has left of each of some photos.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    /// Whose views are set.
    pub grantee: Grantee,
    /// 0 revokes, and skips photos that were withdrawn or never granted.
    pub views: u32,
    /// The photos.
    #[serde(deserialize_with = "untrusted::list::<_, _, MAX_GRANTS_AT_ONCE>")]
    pub images: Vec<ImageId>,
}

/// Does many [`SetGrant`] and [`SetGroupGrant`], all or none. It names the photos, so that it shares none that another
/// device has added to the album since the owner looked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetGrants {
    /// The user who asks.
    pub owner: UserName,
    /// The grants.
    #[serde(deserialize_with = "untrusted::list::<_, _, MAX_GRANTEES>")]
    pub shares: Vec<Share>,
    /// The request that this approves, which must be open. Without views, its own photo gets none.
    pub answer: Option<AnswerRequest>,
}

impl UserRequest for SetGrants {
    const NAME: &'static str = "set_grants";
    type Reply = ();
}

impl Execute for SetGrants {
    fn permission(&self) -> Permission<'_> {
        let members = self.shares.iter().filter_map(|share| match &share.grantee {
            Grantee::Group(group) if share.views > 0 => Some(Permission::Member(&self.owner, group)),
            _ => None,
        });
        let answer = self.answer.iter().map(Execute::permission);
        Permission::All([Permission::User(&self.owner)].into_iter().chain(members).chain(answer).collect())
    }

    fn execute(self, directory: &mut Directory, request: RequestId) -> Applied {
        self.execute_by(Directory::set_share, directory, request)
    }
}

impl SetGrants {
    fn execute_by(
        self,
        set: fn(&mut Directory, &UserName, Share) -> Result<Share, Refusal>,
        directory: &mut Directory,
        request: RequestId,
    ) -> Applied {
        let Self { owner, shares, answer } = self;
        let grants = shares.iter().map(|share| share.images.len() as u64).sum();
        at_most("number of grants in one change", grants, MAX_GRANTS_AT_ONCE as u64)?;
        directory.atomically(|directory| {
            match answer {
                // The other photos are granted, so the user is not told of a refusal.
                Some(AnswerRequest { image, user, views: None, .. }) => {
                    let was_open = directory.settle_ask(&owner, image, &user);
                    was_open.then_some(()).ok_or(Refusal::NoRequest { image, user })?;
                }
                Some(answer) => {
                    answer.execute(directory, request)?;
                }
                None => {}
            }
            let changed = shares.into_iter().map(|share| set(directory, &owner, share));
            let changed = changed.collect::<Result<Vec<_>, _>>()?;
            directory.announce(&owner, &changed);
            Ok(())
        })
    }
}

/// Takes photos back from everybody. Unlike [`SetGrants`], it keeps no further user from the later views of their groups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndGrants(pub SetGrants);

impl UserRequest for EndGrants {
    const NAME: &'static str = "end_grants";
    type Reply = ();
}

impl Execute for EndGrants {
    fn permission(&self) -> Permission<'_> {
        self.0.permission()
    }

    fn execute(self, directory: &mut Directory, request: RequestId) -> Applied {
        self.0.execute_by(Directory::end_share, directory, request)
    }
}

/// Moves photos into an album or out of theirs, all or none. Their grants stay. Moving a whole album to an unused name
/// renames it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovePhotos {
    /// The user who asks.
    pub owner: UserName,
    /// Those that were withdrawn are skipped.
    #[serde(deserialize_with = "untrusted::list::<_, _, MAX_PHOTOS_AT_ONCE>")]
    pub images: Vec<ImageId>,
    /// The name of the album, which need not exist.
    pub album: Option<String>,
}

impl UserRequest for MovePhotos {
    const NAME: &'static str = "move_photos";
    type Reply = ();
}

impl Execute for MovePhotos {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.owner)
    }

    fn execute(self, directory: &mut Directory, request: RequestId) -> Applied {
        let images = self.images.into_iter().filter(|id| directory.images.contains_key(id)).collect();
        directory.move_photos(&self.owner, &images, self.album.as_deref(), request)
    }
}

/// Renames an album. Its id, viewers and requests stay.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RenameAlbum {
    /// The user who asks.
    pub owner: UserName,
    /// One of their albums.
    pub album: AlbumId,
    /// A name that none of their other albums has.
    pub name: String,
}

impl UserRequest for RenameAlbum {
    const NAME: &'static str = "rename_album";
    type Reply = ();
}

impl Execute for RenameAlbum {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.owner)
    }

    fn execute(self, directory: &mut Directory, request: RequestId) -> Applied {
        let Self { owner, album, name } = self;
        let old = directory.album_name(&owner, album).ok_or_else(unknown_album)?;
        if directory.album_id(&owner, &name).is_some_and(|other| other != album) {
            return Err(album_name_taken());
        }
        let images = directory.album_photos(&owner, old).collect();
        directory.move_photos(&owner, &images, Some(&name), request)
    }
}

/// Asks for the id of one of the user's albums.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindAlbum {
    /// The user who asks.
    pub owner: UserName,
    /// Its current name.
    pub name: String,
}

impl UserRequest for FindAlbum {
    const NAME: &'static str = "find_album";
    type Reply = AlbumId;
}

impl Question for FindAlbum {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.owner)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.album_id(&self.owner, &self.name).ok_or_else(unknown_album)?)
    }
}

fn refusal(record: &str, reason: impl Into<String>) -> Refusal {
    Refusal::BadRecord { record: record.to_owned(), reason: reason.into() }
}

fn unknown_album() -> Refusal {
    refusal("album", "you have no such album; list your albums again")
}

/// The refusal of a new name that another album has.
fn album_name_taken() -> Refusal {
    refusal("album name", "another album of yours has it; choose another name, or move the photos there")
}

impl Directory {
    pub(crate) fn atomically(&mut self, change: impl FnOnce(&mut Self) -> Result<(), Refusal>) -> Applied {
        let mut after = self.clone();
        change(&mut after)?;
        *self = after;
        Ok(Effect::Done)
    }

    /// Returns the part that is news to the grantee.
    pub(crate) fn set_share(&mut self, owner: &UserName, share: Share) -> Result<Share, Refusal> {
        let Share { grantee, views, images } = share;
        let mut changed = Vec::new();
        for image in images {
            match self.owner(owner, image) {
                Err(Refusal::UnknownImage { .. }) if views == 0 => continue,
                owned => owned?,
            }
            let owner = owner.clone();
            let is_news = match grantee.clone() {
                Grantee::User(viewer)
                    if views == 0
                        && !self.image(image).is_some_and(|it| self.is_revocable(image, it, &viewer)) =>
                {
                    false
                }
                Grantee::Group(group) if views == 0 && self.group(&group).is_none() => false,
                Grantee::Group(group) => {
                    self.give_group_views(&SetGroupGrant { owner, image, group, views })?.1
                }
                Grantee::User(viewer) => self.grant_silently(SetGrant { owner, image, viewer, views })?,
            };
            changed.extend(is_news.then_some(image));
        }
        Ok(Share { grantee, views, images: changed })
    }

    /// Sets a share like [`set_share`](Self::set_share), but bars nobody who was not barred before.
    pub(crate) fn end_share(&mut self, owner: &UserName, share: Share) -> Result<Share, Refusal> {
        let mut spared = share.images.clone();
        spared.retain(|id| {
            self.bars_users() && matches!(&share.grantee, Grantee::User(user) if !self.is_revoked(*id, user))
        });
        let changed = self.set_share(owner, share)?;
        for id in spared.into_iter().filter(|_| changed.views == 0) {
            match self.image(id).and_then(|image| image.grant_of(&changed.grantee)) {
                Some(_) => self.end_grant(id, changed.grantee.clone(), Ending::Cleared),
                None => self.forget_ending(owner, id, changed.grantee.clone()),
            }
        }
        Ok(changed)
    }

    /// Notifies the grantees of the last photos, and counts the notices about the others as dropped.
    fn announce(&mut self, owner: &UserName, shares: &[Share]) {
        let readers_of = |share: &Share| match &share.grantee {
            Grantee::User(user) => vec![user.clone()],
            Grantee::Group(group) => self.member_names(group),
        };
        let readers: Vec<_> = shares.iter().map(readers_of).collect();
        let each = NOTICES_AT_ONCE / readers.iter().flatten().count().max(1);
        let each = each.clamp(1, MAX_NOTICES_OF_ONE as usize);
        for (Share { grantee, views, images }, readers) in shares.iter().zip(readers) {
            let skipped = images.len().saturating_sub(each);
            for reader in readers.iter().filter(|reader| *reader != owner) {
                self.skip_notices(reader, owner, skipped as u64);
            }
            for &image in &images[skipped..] {
                match grantee {
                    Grantee::User(user) if user == owner => {}
                    Grantee::User(user) => {
                        self.notify(
                            user,
                            Notice::Granted { image, owner: owner.clone(), views_left: *views },
                        );
                    }
                    Grantee::Group(group) => self.notify_group(group, owner, image, *views),
                }
            }
        }
    }

    fn move_photos(
        &mut self,
        owner: &UserName,
        images: &BTreeSet<ImageId>,
        to: Option<&str>,
        request: RequestId,
    ) -> Applied {
        if !to.is_none_or(is_album_name) {
            let expected = format!("expected 1 to {MAX_ALBUM_NAME_LEN} visible characters, without ›");
            return Err(refusal("album name", expected));
        }
        at_most("number of photos in one change", images.len() as u64, MAX_PHOTOS_AT_ONCE as u64)?;
        images.iter().try_for_each(|image| self.owner(owner, *image))?;
        let grants = || images.iter().filter_map(|id| self.image(*id)).flat_map(|image| image.all_grants());
        let ended = grants().filter(|(_, grant)| grant.left == 0).count() as u64;
        at_most("number of grants without views left in one change", ended, MAX_GRANTS_AT_ONCE as u64)?;
        let renamed = to.filter(|to| self.album_id(owner, to).is_none()).zip(self.whole_album(owner, images));
        // Whoever can open one photo learns the new name anyway, and would otherwise see two albums.
        let informed = grants().filter(|(_, grant)| renamed.is_some() && grant.left > 0);
        let informed = informed.map(|(grantee, _)| grantee).collect();
        self.atomically(|directory| {
            let mut changed = Vec::new();
            for &id in images {
                let mut about =
                    *directory.image(id).and_then(|image| image.about.clone()).unwrap_or_default();
                about.title = join_title(to, split_title(&about.title).1);
                changed.push((id, directory.set_about(id, about, &informed, request)?));
            }
            if let Some((name, id)) = renamed {
                directory.put_album(owner, name, id);
            }
            directory.keep_album_requests(&changed);
            Ok(())
        })
    }

    /// The album that has exactly these photos.
    fn whole_album(&self, owner: &UserName, images: &BTreeSet<ImageId>) -> Option<AlbumId> {
        let name = self.image(*images.first()?)?.album()?;
        self.album_id(owner, name).filter(|_| self.album_photos(owner, name).eq(images.iter().copied()))
    }
}

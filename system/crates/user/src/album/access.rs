//! Finds out who can open photos. Every confirmation of a change, on the command line and on the page, comes from here.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use veil_client::ClientError;
use veil_directory::{
    AnswerRequest, Refusal,
    extension::{
        access::{Closed, Closures, Duplicates, GrantState, GrantStates, GroupViewers, MAX_IMAGES_ASKED},
        album::Ending,
    },
};
use veil_types::{GroupName, ImageId, UserName, count_of};

use crate::{LoggedIn, QueuedChange, UserOrGroup, queue::AT_A_TIME};

/// How many members of a group are named, beside those whom a change was about.
const NAMED: usize = 10;

/// A grant of one photo.
pub(crate) struct PhotoGrant {
    pub(crate) image: ImageId,
    pub(crate) whom: UserOrGroup,
    pub(crate) left: u32,
    /// `None` if views are left, or nobody has recorded why none are.
    pub(crate) ending: Option<Ending>,
}

/// The grants with views left of one user or group.
#[derive(Debug, Default)]
struct Route {
    images: BTreeSet<ImageId>,
    /// Without the owner.
    users: BTreeSet<UserName>,
}

/// Who can open some of an owner's photos, and through which grants.
#[derive(Debug, Default)]
pub struct Access {
    routes: BTreeMap<UserOrGroup, Route>,
    /// `None` before cluster version 6, when a revocation or a block left a user's other views.
    barred: Option<Barred>,
    /// The photos with a grant that a restore holds. It counts as a route, because it will work without the owner's doing.
    held: BTreeSet<ImageId>,
}

/// The users who cannot use the views of any grant.
#[derive(Debug, Default)]
struct Barred {
    blocked: BTreeSet<UserName>,
    revoked: BTreeMap<UserName, BTreeSet<ImageId>>,
}

impl Access {
    /// The users who can open at least one photo.
    pub fn users(&self) -> BTreeSet<&UserName> {
        self.routes.values().flat_map(|route| self.users_of(route)).collect()
    }

    /// How many photos a group can open, or a user, in any way.
    pub fn photos_of(&self, whom: &UserOrGroup) -> usize {
        match whom {
            UserOrGroup::User(user) => self.open_to(user).len(),
            UserOrGroup::Group(_) => self.routes.get(whom).map_or(0, |route| route.images.len()),
        }
    }

    /// The photos that a user can open.
    fn open_to(&self, user: &UserName) -> BTreeSet<ImageId> {
        let theirs = self.routes.values().filter(|route| route.users.contains(user));
        theirs
            .flat_map(|route| &route.images)
            .copied()
            .filter(|image| !self.is_barred(user, *image))
            .collect()
    }

    /// The photos that revoking a user's views would close to them, although they may have no grant of their own.
    pub(crate) fn revocable(&self, user: &UserName) -> BTreeSet<ImageId> {
        let Some(Barred { revoked, .. }) = &self.barred else { return BTreeSet::new() };
        let theirs = self.routes.values().filter(|route| route.users.contains(user));
        let is_revoked = |image: &ImageId| revoked.get(user).is_some_and(|images| images.contains(image));
        theirs.flat_map(|route| &route.images).copied().filter(|image| !is_revoked(image)).collect()
    }

    fn is_barred(&self, user: &UserName, image: ImageId) -> bool {
        self.barred.as_ref().is_some_and(|Barred { blocked, revoked }| {
            blocked.contains(user) || revoked.get(user).is_some_and(|images| images.contains(&image))
        })
    }

    /// The users who can open a photo through this route.
    fn users_of<'a>(&self, route: &'a Route) -> Vec<&'a UserName> {
        let can_open = |user: &&UserName| route.images.iter().any(|image| !self.is_barred(user, *image));
        route.users.iter().filter(can_open).collect()
    }
}

/// Whose access a confirmation names.
#[derive(Debug)]
pub enum Focus {
    /// Everybody's, after photos were moved, or taken back from these.
    Everybody(BTreeSet<UserOrGroup>),
    /// That of one user, who was refused, blocked or removed from a group.
    User(UserName),
    /// That of one user, who has joined a group or was unblocked.
    Member(UserName),
    /// What these can open in other ways than through the grants that were just set.
    Granted(BTreeSet<UserOrGroup>),
}

impl Default for Focus {
    fn default() -> Self {
        Self::Everybody(BTreeSet::new())
    }
}

/// The access after a change. It is displayed as the clauses that its confirmation needs, if any.
#[derive(Debug)]
pub struct Remaining {
    /// The change was made, so it is confirmed even if the cluster stops answering.
    access: Result<Access, ClientError>,
    focus: Focus,
    /// The access to other images of the photos that were taken back.
    duplicates: Access,
}

impl Remaining {
    /// See [`Access::users`]. `None` if the cluster has not answered.
    pub fn users(&self) -> Option<BTreeSet<&UserName>> {
        self.access.as_ref().ok().map(Access::users)
    }

    /// Whether it is certain that this user or group, or else anybody, can open none of the photos.
    pub fn excludes(&self, whom: Option<&UserOrGroup>) -> bool {
        self.access
            .as_ref()
            .is_ok_and(|access| whom.map_or(access.routes.is_empty(), |whom| access.photos_of(whom) == 0))
    }

    /// The same without the mention of a hold, for a caller that is about to end it.
    pub(crate) fn without_hold(mut self) -> Self {
        if let Ok(access) = &mut self.access {
            access.held.clear();
        }
        self
    }

    /// The users of a route who are in focus, in words, and the number of photos that any of them can open through it.
    fn subject(&self, access: &Access, through: &UserOrGroup, route: &Route) -> Option<(String, usize)> {
        let mut users = access.users_of(route);
        match &self.focus {
            Focus::Everybody(first) => {
                users.sort_by_key(|user| !first.contains(&UserOrGroup::User((*user).clone())));
            }
            Focus::User(one) | Focus::Member(one) => users.retain(|user| *user == one),
            Focus::Granted(granted) if granted.contains(through) => return None,
            Focus::Granted(granted) => {
                let routes = || granted.iter().filter_map(|whom| access.routes.get(whom));
                users.retain(|user| routes().any(|route| route.users.contains(*user)));
            }
        }
        let is_open = |image: &&ImageId| users.iter().any(|user| !access.is_barred(user, **image));
        let has_future = matches!((&self.focus, through), (Focus::Everybody(_), UserOrGroup::Group(_)));
        match users.is_empty() {
            true => has_future.then(|| ("future members".to_owned(), route.images.len())),
            false => Some((named(&users), route.images.iter().filter(is_open).count())),
        }
    }
}

fn named(users: &[&UserName]) -> String {
    let first = users.iter().take(NAMED).map(|user| user.as_str()).collect::<Vec<_>>().join(", ");
    match users.len() {
        0..=NAMED => first,
        count => format!("{first} and {} more", count - NAMED),
    }
}

fn photos(count: usize) -> String {
    count_of(u32::try_from(count).unwrap_or(u32::MAX), "photo")
}

impl fmt::Display for Remaining {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let access = match &self.access {
            Ok(access) => access,
            Err(error) => {
                return write!(f, "other grants may still give access, and could not be checked: {error}");
            }
        };
        let adverb = match self.focus {
            Focus::Everybody(_) | Focus::User(_) => "still",
            Focus::Member(_) => "now",
            Focus::Granted(_) => "also",
        };
        let clauses = access.routes.iter().filter_map(|(through, route)| {
            let (who, count) = self.subject(access, through, route)?;
            let photos = photos(count);
            Some(match through {
                UserOrGroup::User(_) => format!("{who} can {adverb} open {photos} with their own views"),
                UserOrGroup::Group(group) => {
                    format!("{who} can {adverb} open {photos} through group {group}")
                }
            })
        });
        let mut clauses: Vec<String> = clauses.collect();
        if let Focus::Everybody(revoked) = &self.focus {
            for whom in revoked {
                let count = u32::try_from(self.duplicates.photos_of(whom)).unwrap_or(u32::MAX);
                if count > 0 {
                    let copies = count_of(count, "duplicate");
                    clauses.push(format!("{whom} can still open {copies} that you sealed separately"));
                }
            }
        }
        if let Focus::Granted(granted) = &self.focus {
            for (whom, route) in granted.iter().filter_map(|whom| access.routes.get_key_value(whom)) {
                let is_barred =
                    |user: &&UserName| route.images.iter().any(|image| access.is_barred(user, *image));
                let barred = Vec::from_iter(route.users.iter().filter(is_barred));
                if !barred.is_empty() {
                    clauses.push(format!(
                        "the views of {whom} are not for {}, whom you have revoked or blocked",
                        named(&barred)
                    ));
                }
            }
        }
        if !access.held.is_empty() {
            clauses.push(format!("the restore still holds earlier grants of {}", photos(access.held.len())));
        }
        f.write_str(&clauses.join("; "))
    }
}

impl LoggedIn {
    /// The grants of these images that the user may know.
    pub(crate) async fn photo_grants(&self, images: &[ImageId]) -> Result<Vec<PhotoGrant>, ClientError> {
        let pages = stream::iter(0..images.len().div_ceil(MAX_IMAGES_ASKED)).map(|page| {
            let images =
                images.iter().skip(page * MAX_IMAGES_ASKED).take(MAX_IMAGES_ASKED).copied().collect();
            self.client
                .query(GrantStates { user: self.user.clone(), images })
                .timeout(self.timeout)
                .into_future()
        });
        let states: Vec<_> = pages.buffered(AT_A_TIME).try_concat().await?;
        let queue = self.queue();
        let ending_of = queue.endings();
        let mut grants = Vec::new();
        for (image, states) in states {
            for GrantState { grantee, grant, ending } in states {
                let whom = UserOrGroup::of(grantee);
                let ending = ending_of(image, &whom, grant, ending);
                grants.push(PhotoGrant { image, whom, left: grant.left, ending });
            }
        }
        Ok(grants)
    }

    /// Who can open these images of the user now.
    pub async fn access(&self, images: &[ImageId]) -> Result<Access, ClientError> {
        let mut routes = BTreeMap::<_, Route>::new();
        for grant in self.photo_grants(images).await?.into_iter().filter(|grant| grant.left > 0) {
            routes.entry(grant.whom).or_default().images.insert(grant.image);
        }
        routes.remove(&UserOrGroup::User(self.user.clone()));
        for (through, route) in &mut routes {
            let users = match through {
                UserOrGroup::User(user) => vec![user.clone()],
                UserOrGroup::Group(group) => self.group_viewers(group, &route.images).await?,
            };
            route.users = users.into_iter().filter(|user| *user != self.user).collect();
        }
        let mut access = Access { routes, ..Access::default() };
        let shared =
            BTreeSet::from_iter(access.routes.values().flat_map(|route| route.images.iter().copied()));
        let shared = Vec::from_iter(shared);
        let pages = stream::iter(0..shared.len().div_ceil(MAX_IMAGES_ASKED)).map(|page| {
            let images =
                shared.iter().skip(page * MAX_IMAGES_ASKED).take(MAX_IMAGES_ASKED).copied().collect();
            self.client
                .query(Closures { owner: self.user.clone(), images })
                .timeout(self.timeout)
                .into_future()
        });
        let pages: Vec<Closed> = match pages.buffered(AT_A_TIME).try_collect().await {
            Err(error) if error.needs_upgrade() => Vec::new(),
            pages => pages?,
        };
        for Closed { blocked, revoked, held } in pages {
            let barred = access.barred.get_or_insert_default();
            barred.blocked.extend(blocked);
            for (image, user) in revoked {
                barred.revoked.entry(user).or_default().insert(image);
            }
            access.held.extend(held);
        }
        Ok(access)
    }

    async fn group_viewers(
        &self,
        group: &GroupName,
        images: &BTreeSet<ImageId>,
    ) -> Result<Vec<UserName>, ClientError> {
        match self.group_members(group).await {
            Err(ClientError::Refused(Refusal::NotMember { .. })) => {}
            members => return Ok(members?.into_iter().map(|(user, _)| user).collect()),
        }
        for &image in images {
            let question = GroupViewers { owner: self.user.clone(), image, group: group.clone() };
            match self.client.query(question).timeout(self.timeout).await {
                // The last view of this photo has just been used.
                Ok(users) if users.is_empty() => {}
                users => return users,
            }
        }
        Ok(Vec::new())
    }

    /// The access to these images of the user, after a change.
    pub async fn remaining(&self, images: &[ImageId], focus: Focus) -> Remaining {
        let mut duplicates = Access::default();
        let mut access = self.access(images).await;
        if access.is_ok() && matches!(&focus, Focus::Everybody(revoked) if !revoked.is_empty()) {
            match self.access_to_duplicates(images).await {
                Ok(found) => duplicates = found,
                Err(error) => access = Err(error),
            }
        }
        Remaining { access, focus, duplicates }
    }

    async fn access_to_duplicates(&self, images: &[ImageId]) -> Result<Access, ClientError> {
        let mut others = BTreeSet::<ImageId>::new();
        for some in images.chunks(MAX_IMAGES_ASKED) {
            let question = Duplicates { owner: self.user.clone(), images: some.to_vec() };
            others.extend(self.client.query(question).timeout(self.timeout).await?);
        }
        for image in images {
            others.remove(image);
        }
        self.access(&Vec::from_iter(others)).await
    }

    /// The same for the user's images of which a group has views left, or else for all of them.
    pub async fn remaining_of_all(&self, group: Option<&GroupName>, focus: Focus) -> Remaining {
        let access = async {
            let images: Vec<_> = self.own_images().await?.iter().map(|line| line.image).collect();
            let mut access = self.access(&images).await?;
            let routes = &mut access.routes;
            if let Some(group) = group {
                let shared = routes.get(&UserOrGroup::Group(group.clone()));
                let shared = shared.map(|route| route.images.clone()).unwrap_or_default();
                routes.retain(|_, route| {
                    route.images.retain(|image| shared.contains(image));
                    !route.images.is_empty()
                });
            }
            Ok(access)
        };
        Remaining { access: access.await, focus, duplicates: Access::default() }
    }

    /// The same for the images of changes that were made, and `others` that the user meant. `None` if no own image is
    /// concerned.
    pub async fn remaining_after(&self, changes: &[QueuedChange], others: &[ImageId]) -> Option<Remaining> {
        let set = || changes.iter().filter_map(QueuedChange::views_set);
        let mut images: BTreeSet<_> = set().map(|(image, ..)| image).chain(others.iter().copied()).collect();
        let whom = set().map(|(_, whom, _)| whom).collect();
        let focus = match changes {
            [QueuedChange::Answer(AnswerRequest { image, user, views: None, .. })] => {
                images.insert(*image);
                Focus::User(user.clone())
            }
            _ if set().any(|(.., views)| views > 0) => Focus::Granted(whom),
            _ => Focus::Everybody(whom),
        };
        if images.is_empty() {
            return None;
        }
        Some(self.remaining(&Vec::from_iter(images), focus).await)
    }

    /// Why the user has no views left of these images of others, as far as that is known.
    pub async fn endings(&self, images: &[ImageId]) -> BTreeMap<ImageId, Ending> {
        let grants = self.photo_grants(images).await.unwrap_or_default();
        let ending = |grants: &[PhotoGrant]| {
            let revoked = grants.iter().find(|grant| grant.ending == Some(Ending::Revoked));
            let decisive = revoked.or_else(|| grants.iter().min_by_key(|grant| grant.ending.is_some()))?;
            Some((decisive.image, decisive.ending?))
        };
        grants.chunk_by(|one, next| one.image == next.image).filter_map(ending).collect()
    }

    /// A refusal in words. The cluster sends the same one for revoked views as for used ones, as programs expect.
    pub async fn explain(&self, refusal: &Refusal) -> String {
        let Refusal::QuotaUsedUp { image, viewer } = refusal else { return refusal.to_string() };
        match self.endings(&[*image]).await.get(image) {
            Some(Ending::UsedUp) => format!("{viewer} has used up all views of image {image}"),
            Some(Ending::Revoked | Ending::Cleared) => format!(
                "the owner has revoked {viewer}'s views of image {image}: `veil request` asks for new ones"
            ),
            None => refusal.to_string(),
        }
    }
}

//! Checks permissions. This is the only place that does.

use veil_types::{GroupName, ImageId, UserName};

use crate::{Actor, Directory, Identity, Membership, Permission, Refusal, Role};

impl Directory {
    /// Finds the principal of a request. `now_ms` is the time for the expiry of sessions, in milliseconds since the
    /// Unix epoch.
    ///
    /// # Errors
    /// [`Refusal::NoSession`] if the session has ended or never existed.
    pub fn identify(&self, actor: Actor, now_ms: u64) -> Result<Identity, Refusal> {
        match actor {
            Actor::Unauthenticated => Ok(Identity::Unauthenticated),
            Actor::Operator => Ok(Identity::Operator),
            Actor::Node => Ok(Identity::Node),
            Actor::Session(id) => match self.sessions.get(&id) {
                Some(session) if session.lives_at(now_ms) => Ok(Identity::User(session.user.clone(), id)),
                _ => Err(Refusal::NoSession),
            },
        }
    }

    /// Checks that a principal has a permission.
    ///
    /// # Errors
    /// The reason for a refusal.
    pub fn authorise(&self, identity: &Identity, permission: &Permission<'_>) -> Result<(), Refusal> {
        match *permission {
            Permission::Anybody => Ok(()),
            Permission::Newcomer(invitation) => operator(identity).or_else(|_| self.admits(invitation)),
            Permission::AnyUser => any_user(identity),
            Permission::User(name) => user(identity, name),
            Permission::Owner(name, image) => {
                user(identity, name)?;
                self.owner(name, image)
            }
            Permission::NotOwner(name, image) => {
                user(identity, name)?;
                match self.owner(name, image) {
                    Ok(()) => Err(Refusal::OwnImage { image }),
                    Err(Refusal::NotOwner { .. }) => Ok(()),
                    Err(refusal) => Err(refusal),
                }
            }
            Permission::Involved(name, image) => {
                user(identity, name)?;
                self.involved(name, image)
            }
            Permission::Viewer(name, image) => {
                user(identity, name)?;
                self.viewer(name, image)
            }
            Permission::AnyInvolved(image) => match identity {
                Identity::User(name, _) => self.involved(name, image),
                Identity::Operator | Identity::Node => Ok(()),
                Identity::Unauthenticated => Err(Refusal::NoSession),
            },
            Permission::Holder(name, image) => {
                user(identity, name)?;
                self.viewer(name, image).or_else(|refusal| self.keeper(name, image).ok_or(refusal))
            }
            Permission::AnyHolder(image) => match identity {
                Identity::User(name, _) => {
                    self.involved(name, image).or_else(|refusal| self.keeper(name, image).ok_or(refusal))
                }
                Identity::Operator | Identity::Node => Ok(()),
                Identity::Unauthenticated => Err(Refusal::NoSession),
            },
            Permission::Member(name, group) => {
                user(identity, name)?;
                self.member(name, group)
            }
            Permission::Admin(name, group) => {
                user(identity, name)?;
                self.admin(name, group)
            }
            Permission::Operator => operator(identity),
            Permission::Node => node(identity),
            Permission::All(ref permissions) => {
                permissions.iter().try_for_each(|permission| self.authorise(identity, permission))
            }
        }
    }

    /// Only the owner of the image.
    pub(crate) fn owner(&self, name: &UserName, image: ImageId) -> Result<(), Refusal> {
        match self.images.get(&image) {
            None => Err(Refusal::UnknownImage { image }),
            Some(record) if record.owner == *name => Ok(()),
            Some(_) => Err(Refusal::NotOwner { image, user: name.clone() }),
        }
    }

    /// The owner of the image, and users who were ever granted views of it, directly or through a group.
    pub(crate) fn involved(&self, name: &UserName, image: ImageId) -> Result<(), Refusal> {
        match self.images.get(&image) {
            None => Err(Refusal::UnknownImage { image }),
            Some(record) if record.owner == *name || self.views_left(image, record, name).is_some() => Ok(()),
            Some(_) => Err(Refusal::NoGrant { image, viewer: name.clone() }),
        }
    }

    /// The owner of the image, and users who have views left, directly or through a group.
    pub(crate) fn viewer(&self, name: &UserName, image: ImageId) -> Result<(), Refusal> {
        let record = self.images.get(&image).ok_or(Refusal::UnknownImage { image })?;
        match self.views_left(image, record, name) {
            _ if record.owner == *name => Ok(()),
            None => Err(Refusal::NoGrant { image, viewer: name.clone() }),
            Some(0) => Err(Refusal::QuotaUsedUp { image, viewer: name.clone() }),
            Some(_) => Ok(()),
        }
    }

    /// Only keepers of the image's owner.
    fn keeper(&self, name: &UserName, image: ImageId) -> Option<()> {
        self.keeps(name, &self.images.get(&image)?.owner).then_some(())
    }

    /// Only members of the group.
    fn member(&self, name: &UserName, group: &GroupName) -> Result<(), Refusal> {
        match self.known_group(group)?.members.contains_key(name) {
            true => Ok(()),
            false => Err(Refusal::NotMember { group: group.clone(), user: name.clone() }),
        }
    }

    /// Only admins of the group.
    fn admin(&self, name: &UserName, group: &GroupName) -> Result<(), Refusal> {
        match self.known_group(group)?.members.get(name) {
            Some(Membership { role: Role::Admin, .. }) => Ok(()),
            _ => Err(Refusal::NotAdmin { group: group.clone(), user: name.clone() }),
        }
    }
}

/// Any user.
fn any_user(identity: &Identity) -> Result<(), Refusal> {
    match identity {
        Identity::User(..) => Ok(()),
        Identity::Unauthenticated | Identity::Operator | Identity::Node => Err(Refusal::NoSession),
    }
}

/// Only the user with this name.
fn user(identity: &Identity, name: &UserName) -> Result<(), Refusal> {
    match identity {
        Identity::User(found, _) if found == name => Ok(()),
        Identity::User(found, _) => Err(Refusal::NotYou { user: name.clone(), you: found.clone() }),
        Identity::Unauthenticated | Identity::Operator | Identity::Node => Err(Refusal::NoSession),
    }
}

fn operator(identity: &Identity) -> Result<(), Refusal> {
    match identity {
        Identity::Operator | Identity::Node => Ok(()),
        Identity::User(..) | Identity::Unauthenticated => Err(Refusal::OperatorsOnly),
    }
}

fn node(identity: &Identity) -> Result<(), Refusal> {
    match identity {
        Identity::Node => Ok(()),
        Identity::User(..) | Identity::Unauthenticated | Identity::Operator => Err(Refusal::NodesOnly),
    }
}

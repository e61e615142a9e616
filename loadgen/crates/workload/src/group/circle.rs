//! A group, as its members know it, and the choice of their next actions.
//!
//! The possible members of a group, and the images that are shared in it, are selected before the group is created.
//! None of these users has views of these images directly, and no image is shared in two groups. So only members use
//! the group's views, and the history shows who has used them.

use std::sync::Arc;

use loadgen_record::{Outcome, Reply};
use rand::{Rng, RngExt, seq::IteratorRandom};
use veil_directory::{AnswerJoin, AskToJoin, CreateGroup, LeaveGroup, Refusal, RemoveMember, SetGroupGrant};
use veil_types::{GroupName, ImageId, UserName};

use super::Action;
use crate::{
    WorkloadState,
    published::{NO_IMAGE, Published},
};

/// Images that are shared in a group.
const IMAGES: usize = 4;
/// The number of permanent members.
const STAYING: usize = 4;
/// The number of other members, who join and leave.
const PASSING: usize = 3;
/// The maximum number of attempts to find each of them, because a small population may have no suitable users.
const TRIES: usize = 16;
/// Views that a group has left from now on; 0 revokes the grant.
const VIEWS: std::ops::RangeInclusive<u32> = 0..=20;
/// One in this many requests to join is refused.
const REFUSED_ONE_IN: u32 = 5;

/// A group, as its members know it.
#[derive(Debug)]
pub(super) struct Circle {
    name: GroupName,
    is_founded: bool,
    /// The founder, who is the only admin, comes first.
    people: Vec<Person>,
    images: Vec<Shared>,
}

/// A user who is or may become a member.
#[derive(Debug)]
struct Person {
    user: UserName,
    /// Whether the user is a permanent member, who never leaves and is never removed.
    stays: bool,
    /// The last known state. Permanent members who have joined are certainly still members.
    standing: Standing,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Standing {
    Outside,
    Asking,
    Inside,
}

impl Person {
    /// Whether the user is certainly a member.
    fn is_member(&self) -> bool {
        self.stays && self.standing == Standing::Inside
    }

    fn is(&mut self, standing: Standing) {
        // Ignore later answers, which belong to earlier requests.
        if !self.is_member() {
            self.standing = standing;
        }
    }
}

#[derive(Debug)]
struct Shared {
    published: Arc<Published>,
    /// Whether the group ever had views of the image.
    is_open: bool,
}

impl Circle {
    /// Selects the users and images of a new group. Skips images for which `is_taken` is true.
    pub(super) fn gather(
        name: GroupName,
        state: &WorkloadState,
        is_taken: impl Fn(ImageId) -> bool,
        rng: &mut impl Rng,
    ) -> Self {
        let mut images: Vec<Arc<Published>> = Vec::new();
        let mut people: Vec<UserName> = Vec::new();
        for _ in 0..TRIES * IMAGES {
            let (image, _) = state.any_view(rng);
            let is_free = image.image != NO_IMAGE
                && !is_taken(image.image)
                && images.iter().all(|other| other.image != image.image && !other.has_viewer(&image.owner))
                && !people.iter().any(|user| image.has_viewer(user));
            if is_free {
                if !people.contains(&image.owner) {
                    people.push(image.owner.clone());
                }
                images.push(image);
                if images.len() == IMAGES {
                    break;
                }
            }
        }
        // Includes owners of images. Without any, all users are candidates, so there is always somebody.
        let mut join = |most: usize| {
            for _ in 0..TRIES * most {
                let user = state.any_user(rng);
                let is_free = !people.contains(&user) && !images.iter().any(|image| image.has_viewer(&user));
                if is_free && people.len() < most {
                    people.push(user);
                }
            }
            people.len()
        };
        let staying = join(STAYING);
        join(STAYING + PASSING);
        let person = |(at, user)| Person { user, stays: at < staying, standing: Standing::Outside };
        Self {
            name,
            is_founded: false,
            people: people.into_iter().enumerate().map(person).collect(),
            images: images.into_iter().map(|published| Shared { published, is_open: false }).collect(),
        }
    }

    pub(super) fn name(&self) -> &GroupName {
        &self.name
    }

    pub(super) fn shares(&self, image: ImageId) -> bool {
        self.images.iter().any(|shared| shared.published.image == image)
    }

    /// The next action of one of them.
    pub(super) fn next(&self, rng: &mut impl Rng) -> Action {
        let group = self.name.clone();
        if !self.is_founded {
            return Action::Found(CreateGroup { user: self.founder(), group });
        }
        let next = match rng.random_range(0..100) {
            0..40 => self.let_in(rng),
            40..48 => self.part(rng),
            48..60 => self.share(rng),
            60..72 => None,
            _ => self.view(rng),
        };
        next.unwrap_or_else(|| self.list(rng))
    }

    fn founder(&self) -> UserName {
        self.people[0].user.clone()
    }

    /// A user who is not a member asks to join, or gets an answer. If all are members, one of them views an image.
    fn let_in(&self, rng: &mut impl Rng) -> Option<Action> {
        let (group, outside) = (self.name.clone(), |person: &&Person| person.standing != Standing::Inside);
        let Some(person) = self.people.iter().filter(outside).choose(rng) else { return self.view(rng) };
        let user = person.user.clone();
        Some(match person.standing {
            Standing::Asking => {
                let accept = person.stays || !rng.random_ratio(1, REFUSED_ONE_IN);
                Action::Answer(AnswerJoin { admin: self.founder(), group, user, accept })
            }
            Standing::Outside | Standing::Inside => Action::Ask(AskToJoin { user, group }),
        })
    }

    /// A temporary member leaves or is removed, or a request to join is withdrawn.
    fn part(&self, rng: &mut impl Rng) -> Option<Action> {
        let may_go = |person: &&Person| !person.stays && person.standing != Standing::Outside;
        let person = self.people.iter().filter(may_go).choose(rng)?;
        let (user, group) = (person.user.clone(), self.name.clone());
        Some(match person.standing == Standing::Inside && rng.random() {
            true => Action::Remove(RemoveMember { admin: self.founder(), group, member: user }),
            false => Action::Leave(LeaveGroup { user, group }),
        })
    }

    /// An owner sets the views that the group has left.
    fn share(&self, rng: &mut impl Rng) -> Option<Action> {
        let is_in =
            |shared: &&Shared| self.people.iter().any(|p| p.is_member() && p.user == shared.published.owner);
        let Shared { published, is_open } = self.images.iter().filter(is_in).choose(rng)?;
        let (owner, image, group) = (published.owner.clone(), published.image, self.name.clone());
        // Revoking a grant that does not exist has no effect.
        let views = rng.random_range(VIEWS).max(u32::from(!is_open));
        Some(Action::Share(SetGroupGrant { owner, image, group, views }))
    }

    /// A member looks at an image of another one.
    fn view(&self, rng: &mut impl Rng) -> Option<Action> {
        let published = &self.images.iter().filter(|shared| shared.is_open).choose(rng)?.published;
        let may = |person: &&Person| person.is_member() && person.user != published.owner;
        let viewer = self.people.iter().filter(may).choose(rng)?.user.clone();
        Some(Action::View { viewer, published: published.clone(), group: self.name.clone() })
    }

    /// One of the users lists the members. The user need not be a member.
    fn list(&self, rng: &mut impl Rng) -> Action {
        let person = &self.people[rng.random_range(0..self.people.len())];
        Action::List { user: person.user.clone(), group: self.name.clone(), is_member: person.is_member() }
    }

    /// Notes the result of an action.
    pub(super) fn told(&mut self, action: &Action, outcome: &Outcome) {
        let Outcome::Ok(reply) = outcome else { return };
        let (user, standing) = match (action, reply) {
            (Action::Found(_), _) => {
                self.is_founded = true;
                (self.founder(), Standing::Inside)
            }
            (Action::Ask(ask), Reply::Declined(Refusal::AlreadyMember { .. })) => {
                (ask.user.clone(), Standing::Inside)
            }
            (Action::Ask(ask), _) => (ask.user.clone(), Standing::Asking),
            (Action::Answer(AnswerJoin { user, accept: true, .. }), Reply::Done) => {
                (user.clone(), Standing::Inside)
            }
            (Action::Answer(answer), _) => (answer.user.clone(), Standing::Outside),
            (Action::Leave(leave), _) => (leave.user.clone(), Standing::Outside),
            (Action::Remove(remove), _) => (remove.member.clone(), Standing::Outside),
            (Action::Share(SetGroupGrant { image, .. }), _) => {
                if let Some(shared) = self.images.iter_mut().find(|known| known.published.image == *image) {
                    shared.is_open = true;
                }
                return;
            }
            (Action::List { .. } | Action::View { .. }, _) => return,
        };
        if let Some(person) = self.people.iter_mut().find(|person| person.user == user) {
            person.is(standing);
        }
    }
}

#[cfg(test)]
mod tests;

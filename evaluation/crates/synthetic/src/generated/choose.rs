//! What users ask for next.

use std::collections::BTreeMap;

use loadgen_record::Call;
use veil_directory::{MAX_VIEWS, PAGE_LIMIT};
use veil_types::{GroupName, ImageId, UserName};

use super::{GeneratedDirectory, User, number};

/// Images beyond these are not sealed, but viewed.
const MAX_IMAGES: usize = 30_000;

impl GeneratedDirectory {
    fn any_user(&mut self) -> usize {
        self.below(self.users.len() as u64) as usize
    }

    fn any_name(&mut self) -> String {
        let user = self.any_user();
        self.users[user].name.clone()
    }

    fn any_image(&mut self) -> Option<(ImageId, String)> {
        // Mostly one of the last.
        let of = if self.below(4) > 0 { self.images.len().min(50) } else { self.images.len() } as u64;
        let back = self.below(of) as usize + 1;
        let (image, owner) = *self.images.get(self.images.len().checked_sub(back)?)?;
        Some((image, self.users[owner].name.clone()))
    }

    /// A user who was given views of an image, if there is one.
    fn any_viewer(&mut self, image: ImageId) -> Option<String> {
        let draw = self.below(u64::MAX) as usize;
        let grants = &self.directory.image(image)?.grants;
        grants.keys().nth(draw % grants.len().max(1)).map(UserName::to_string)
    }

    pub(super) fn choose(&mut self) -> Call {
        let image = self.any_image();
        let kind = self.below(100);
        let Some((image, owner)) = image.filter(|_| kind >= 8 || self.images.len() >= MAX_IMAGES) else {
            let owner = self.any_name();
            let mut grants = BTreeMap::new();
            for _ in 0..=self.below(3) {
                grants.insert(self.any_name(), 1 + self.below(8) as u32);
            }
            grants.remove(&owner);
            let digest = [self.below(256) as u8; 32];
            return Call::Seal { owner, grants: grants.into_iter().collect(), digest };
        };
        match kind {
            0..48 => {
                let viewer = self.any_viewer(image).unwrap_or(owner);
                match self.next % 16 {
                    0 => Call::Fetch { viewer, image },
                    8 => Call::Thumbnail { viewer, image },
                    _ => Call::View { viewer, image },
                }
            }
            48..56 => {
                let viewer = match (self.below(3), self.any_viewer(image)) {
                    (1.., Some(viewer)) => viewer,
                    _ => self.any_name(),
                };
                match (viewer == owner, self.below(50)) {
                    (true, _) => Call::Discover { user: owner },
                    (false, 0) => Call::Grant { owner, image, viewer, views: MAX_VIEWS + 1 },
                    (false, 1..6) => Call::Revoke { owner, image, viewer },
                    (false, _) => Call::Grant { owner, image, viewer, views: self.below(9) as u32 },
                }
            }
            56..66 => Call::Discover { user: self.any_name() },
            66..70 => Call::DiscoverStale { user: self.any_name() },
            70..73 => {
                let user = self.any_name();
                if user != owner {
                    self.asked.push_back((image, number(&owner), user.clone()));
                }
                // Users cannot ask for 0 views, or for views of their own images.
                Call::AskForViews { user, image, views: self.below(6) as u32 }
            }
            73..76 => match self.asked.pop_front() {
                Some((image, owner, user)) => {
                    let owner = self.users[owner].name.clone();
                    let views = (self.below(3) > 0).then(|| 1 + self.below(5) as u32);
                    Call::AnswerRequest { owner, image, user, views }
                }
                None => Call::Discover { user: owner },
            },
            76..84 => self.in_group(image, owner),
            84..88 => self.of_group_image(),
            88..94 => {
                let user = self.any_user();
                let User { name, read, .. } = &self.users[user];
                match (*read, op_is_even(self.next)) {
                    (upto @ 1.., true) => Call::Acknowledge { user: name.clone(), upto },
                    _ => Call::ReadInbox { user: name.clone() },
                }
            }
            _ => self.with_session(),
        }
    }

    fn in_group(&mut self, image: ImageId, owner: String) -> Call {
        let at = self.below(self.groups.len() as u64) as usize;
        let (group, founder) = self.groups[at].clone();
        let admin = self.users[founder].name.clone();
        let name: GroupName = group.parse().unwrap();
        let draw = self.below(1 << 20) as usize;
        let members = self.directory.members(&name, None, PAGE_LIMIT);
        let Some((member, _)) = members.get(draw % members.len().max(1)) else {
            return Call::CreateGroup { user: admin, group };
        };
        let member = member.to_string();
        if self.plan.founders_leave && self.below(20) == 0 {
            return Call::LeaveGroup { user: admin, group };
        }
        let asking = self.directory.join_requests(&name, None, 1).first().map(|(user, _)| user.to_string());
        match (self.below(12), asking) {
            (0..4, Some(user)) => Call::AnswerJoin { admin, group, user, accept: !draw.is_multiple_of(4) },
            (0..5, _) => Call::AskToJoin { user: self.any_name(), group },
            (5, _) if member != admin => Call::LeaveGroup { user: member, group },
            (6, _) if member != admin => Call::RemoveMember { admin, group, member },
            (7..10, _) => Call::ListMembers { user: member, group },
            _ => {
                self.shared.push((image, at));
                Call::GrantToGroup { owner, image, group, views: self.below(9) as u32 }
            }
        }
    }

    fn of_group_image(&mut self) -> Call {
        let draw = self.below(1 << 20) as usize;
        let Some((image, group)) = self.shared.get(draw % self.shared.len().max(1)).copied() else {
            return Call::ReadInbox { user: self.any_name() };
        };
        let group = self.groups[group].0.clone();
        let members = self.directory.members(&group.parse().unwrap(), None, PAGE_LIMIT);
        let Some((viewer, _)) = members.get(draw % members.len().max(1)).cloned() else {
            return Call::AskToJoin { user: self.any_name(), group };
        };
        match self.directory.image(image) {
            // Of their own they have none.
            Some(known) if known.owner != viewer && known.grants.get(&viewer).is_none() => {
                Call::ViewInGroup { viewer: viewer.to_string(), image, group }
            }
            _ => Call::ListMembers { user: viewer.to_string(), group },
        }
    }

    fn with_session(&mut self) -> Call {
        let (at, kind, old) = (self.any_user(), self.below(8), self.below(3) as u32);
        let user = &mut self.users[at];
        let name = user.name.clone();
        let session = user.sessions.saturating_sub(1 + old);
        match kind {
            0..2 => {
                user.sessions += 1;
                // Sometimes an old key, which no longer works.
                Call::LogIn { user: name, session: user.sessions - 1, key: user.key.saturating_sub(old / 2) }
            }
            2 => Call::EndSession { user: name, session },
            3 => {
                user.keys += 1;
                Call::ChangeKey { user: name, key: user.key, new: user.keys }
            }
            _ => Call::UseSession { user: name, session },
        }
    }
}

fn op_is_even(op: u64) -> bool {
    op.is_multiple_of(2)
}

//! Assigns each exchange to the objects that it concerns.

use loadgen_record::read::{Call, Exchange, Observed, Reply};
use veil_directory::Refusal;
use veil_types::ImageId;

use super::{Histories, existence::Traces};

impl<'a> Histories<'a> {
    /// Adds an exchange that took effect or may have, or a view that was refused because none were left. Returns
    /// whether it counts as an operation on an object.
    pub(super) fn add(&mut self, place: u32, exchange: &Exchange<'a>) -> bool {
        let done = exchange.is_done();
        match exchange.call {
            Call::Register { user } => self.users.entry(user).or_default().created.push(place),
            Call::Seal { owner, grants, digest } => {
                let Observed::Done(Reply::Sealed { image, .. }) = exchange.shown else {
                    self.unnamed.entry((owner, digest)).or_default().push(place);
                    return true;
                };
                self.images.entry(image).or_default().created.push(place);
                self.needs_user(owner, exchange, "seals an image");
                for (viewer, _) in grants.iter() {
                    self.grants.entry((image, viewer)).or_default();
                    self.needs_user(viewer, exchange, "seals an image for them");
                }
            }
            Call::Grant { owner, image, viewer, .. } => {
                self.grants.entry((image, viewer)).or_default().exchanges.push(place);
                if done {
                    self.needs_user(owner, exchange, "sets views");
                    self.needs_user(viewer, exchange, "sets their views");
                    self.needs_image(image, exchange, "sets views of it");
                }
            }
            Call::View { viewer, image } => {
                self.grants.entry((image, viewer)).or_default().exchanges.push(place);
                if done || exchange.shown == Observed::UsedUp {
                    self.needs_user(viewer, exchange, "views an image");
                    self.needs_image(image, exchange, "views it");
                }
            }
            Call::Fetch { viewer, image } | Call::Thumbnail { viewer, image } if done => {
                self.grants.entry((image, viewer)).or_default().exchanges.push(place);
            }
            Call::AskForViews { user, image, .. } => {
                self.grants.entry((image, user)).or_default().exchanges.push(place);
                if done {
                    self.needs_image(image, exchange, "asks for views of it");
                }
            }
            Call::AnswerRequest { image, user, .. } => {
                self.grants.entry((image, user)).or_default().exchanges.push(place);
                if done {
                    self.needs_image(image, exchange, "answers a request for views of it");
                }
            }
            Call::GrantToGroup { owner, image, group, views } => {
                self.group_grants.entry((image, group)).or_default().exchanges.push(place);
                if done {
                    self.needs_image(image, exchange, "shares it with a group");
                    self.needs_group(group, exchange, "shares an image with it");
                    if views > 0 {
                        self.parts.touch(group, owner, place);
                    }
                }
            }
            Call::ViewInGroup { viewer, image, group } => {
                self.group_grants.entry((image, group)).or_default().exchanges.push(place);
                if done {
                    self.needs_image(image, exchange, "views it");
                    self.parts.touch(group, viewer, place);
                }
            }
            Call::CreateGroup { user, group } => {
                self.groups.entry(group).or_default().created.push(place);
                self.parts.touch(group, user, place);
            }
            Call::AskToJoin { user, group } | Call::LeaveGroup { user, group } => {
                self.parts.touch(group, user, place);
                if done {
                    self.needs_group(group, exchange, "joins or leaves it");
                }
            }
            Call::AnswerJoin { admin, group, user: other, .. }
            | Call::RemoveMember { admin, group, member: other } => {
                self.parts.touch(group, other, place);
                if done {
                    self.needs_group(group, exchange, "administers it");
                    if admin != other {
                        self.parts.touch(group, admin, place);
                    }
                }
            }
            Call::ListMembers { user, group } => {
                if !done {
                    return false;
                }
                self.needs_group(group, exchange, "lists its members");
                self.parts.touch(group, user, place);
                self.parts.list(group, place);
            }
            Call::LogIn { user, .. }
            | Call::EndSession { user, .. }
            | Call::UseSession { user, .. }
            | Call::ChangeKey { user, .. } => {
                self.sessions.entry(user).or_default().push(place);
                // Another check examines them.
                return false;
            }
            // The others change no user, image, group or grant.
            _ => return false,
        }
        true
    }

    /// A user whose request was carried out must be registered.
    pub(super) fn add_principal(&mut self, exchange: &Exchange<'a>) {
        // Registrations need no user, and `add` has recorded the viewers.
        let is_told = matches!(exchange.call, Call::Register { .. } | Call::View { .. });
        if !is_told && matches!(exchange.shown, Observed::Done(_) | Observed::UsedUp) {
            self.needs_user(exchange.call.principal(), exchange, "does what users may do");
        }
    }

    /// Adds a refusal, which shows the state of the directory, whatever was requested. Returns whether it counts as an
    /// operation on an object.
    pub(super) fn add_refusal(&mut self, place: u32, exchange: &Exchange<'a>, refusal: &'a Refusal) -> bool {
        if let Call::DiscoverStale { .. } = exchange.call {
            // A stale answer shows the state at an unknown earlier time.
            return false;
        }
        let what = "asks for something that needs it";
        match refusal {
            Refusal::UnknownUser { user } => {
                self.users.entry(user.as_str()).or_default().miss(exchange, "needs them");
            }
            Refusal::NameTaken { user } => self.needs_user(user.as_str(), exchange, "wants the name"),
            Refusal::UnknownImage { image } => self.images.entry(*image).or_default().miss(exchange, what),
            Refusal::UnknownGroup { group } => {
                self.groups.entry(group.as_str()).or_default().miss(exchange, what);
            }
            Refusal::GroupTaken { group } => self.needs_group(group.as_str(), exchange, "wants the name"),
            Refusal::NoGrant { image, viewer } | Refusal::QuotaUsedUp { image, viewer } => {
                match (exchange.call, refusal) {
                    // Either the grant or the membership may be missing.
                    (Call::ViewInGroup { .. }, Refusal::NoGrant { .. }) => return false,
                    (Call::ViewInGroup { group, .. }, _) => {
                        self.group_grants.entry((*image, group)).or_default().exchanges.push(place);
                    }
                    _ => self.grants.entry((*image, viewer.as_str())).or_default().exchanges.push(place),
                }
            }
            Refusal::NoRequest { image, user } => {
                self.grants.entry((*image, user.as_str())).or_default().exchanges.push(place);
            }
            Refusal::NotMember { group, user }
            | Refusal::AlreadyMember { group, user }
            | Refusal::NoJoinRequest { group, user } => {
                self.parts.touch(group.as_str(), user.as_str(), place);
            }
            Refusal::NoSession | Refusal::UnknownSession | Refusal::SessionTaken => {
                if let Call::LogIn { user, .. }
                | Call::EndSession { user, .. }
                | Call::UseSession { user, .. } = exchange.call
                {
                    self.sessions.entry(user).or_default().push(place);
                }
                return false;
            }
            _ => return false,
        }
        true
    }

    /// Adds the objects that nodes hold and that belong to this run.
    pub(super) fn add_nodes(&mut self) {
        for node in &self.nodes {
            for grant in node.grants.keys().chain(&node.requests) {
                if self.own || self.images.get(&grant.0).is_some_and(Traces::is_created) {
                    self.grants.entry(*grant).or_default();
                }
            }
            for group in node.groups.values().filter(|_| self.own) {
                self.groups.entry(&group.group).or_default();
                for user in group.members.iter().chain(&group.asking) {
                    self.parts.entry(&group.group, user);
                }
                for (image, _, _) in &group.grants {
                    self.group_grants.entry((*image, &group.group)).or_default();
                }
            }
        }
    }

    fn needs_user(&mut self, user: &'a str, exchange: &Exchange<'_>, what: &'static str) {
        self.users.entry(user).or_default().need(exchange, what);
    }

    fn needs_image(&mut self, image: ImageId, exchange: &Exchange<'_>, what: &'static str) {
        self.images.entry(image).or_default().need(exchange, what);
    }

    fn needs_group(&mut self, group: &'a str, exchange: &Exchange<'_>, what: &'static str) {
        self.groups.entry(group).or_default().need(exchange, what);
    }
}

//! The rules of the first release, with its limits.

use std::collections::BTreeMap;

use veil_types::{GroupName, ImageId, RequestId, UserName, codec};

use super::{
    commands::{
        Action, Actor, Answer, Effect, FirstCommand, Refusal, about, at_most, check_ask, check_views,
        not_zero,
    },
    state::{
        Ask, FirstDirectory, Grant, Group, Image, Membership, Notice, Posted, Role, Session, SessionId,
        Subject, User, View,
    },
};

/// How long answers are remembered, milliseconds.
const WINDOW_MS: u64 = 300_000;
/// The longest lifetime of a session, milliseconds.
const MAX_SESSION_MS: u64 = 30 * 24 * 3_600_000;

impl FirstDirectory {
    /// Applies a command. Nobody waits for its answer any more, but a retry gets it.
    pub fn apply(&mut self, command: FirstCommand) {
        let FirstCommand { request, at_ms, actor, action, mut content } = command;
        self.clock_ms = self.clock_ms.max(at_ms);
        self.forget_expired();
        let you = match actor {
            Actor::Session(id) => match self.sessions.get(&id) {
                Some(session) if session.expires_ms > self.clock_ms => Some(session.user.clone()),
                _ => return,
            },
            _ => None,
        };
        if self.answers.contains_key(&request) || request.unix_ms().abs_diff(self.clock_ms) > WINDOW_MS {
            return;
        }
        let answer =
            self.authorise(actor, you.as_ref(), &action).and_then(|()| self.execute(request, action));
        if !matches!(answer, Err(Refusal::OlderKey { .. })) {
            content.extend(you.iter().flat_map(|name| name.as_str().bytes()));
            let mut fingerprint = [0; 8];
            fingerprint.copy_from_slice(&blake3::hash(&content).as_bytes()[..8]);
            // An answer is smaller than its command, which was decoded.
            self.answers.insert(request, (fingerprint, codec::encode(&answer).unwrap_or_default()));
        }
    }

    fn forget_expired(&mut self) {
        while let Some(&(request, _)) = self.answers.get_min()
            && request.unix_ms() < self.clock_ms.saturating_sub(WINDOW_MS)
        {
            self.answers.remove(&request);
        }
        let expired = self.index.expiries.iter().take(16).filter(|(at_ms, _)| *at_ms <= self.clock_ms);
        for id in expired.map(|(_, id)| *id).collect::<Vec<_>>() {
            self.forget_session(id);
        }
    }

    fn authorise(&self, actor: Actor, you: Option<&UserName>, action: &Action) -> Result<(), Refusal> {
        let is = |user: &UserName| match you {
            Some(you) if you == user => Ok(()),
            Some(you) => Err(Refusal::NotYou { user: user.clone(), you: you.clone() }),
            None => Err(Refusal::NoSession),
        };
        let owns = |user: &UserName, image: ImageId| {
            is(user)?;
            ensure(self.image(image)?.owner == *user, Refusal::NotOwner { image, user: user.clone() })
        };
        let role = |user: &UserName, group: &GroupName| -> Result<Option<Role>, Refusal> {
            Ok(self.group(group)?.members.get(user).map(|member| member.role))
        };
        match action {
            Action::Register { .. } => Ok(()),
            Action::LogIn { .. } | Action::SetPassword { .. } | Action::SetKey { .. } => {
                ensure(actor == Actor::Node, Refusal::NodesOnly)
            }
            Action::Rewrap { .. } | Action::Restore { .. } => {
                ensure(matches!(actor, Actor::Operator | Actor::Node), Refusal::OperatorsOnly)
            }
            Action::Renew { user, .. }
            | Action::EndSession { user, .. }
            | Action::EndSessions { user, .. }
            | Action::RecordImage { owner: user, .. }
            | Action::OpenView { viewer: user, .. }
            | Action::CreateGroup { user, .. }
            | Action::AskToJoin { user, .. }
            | Action::LeaveGroup { user, .. }
            | Action::Acknowledge { user, .. } => is(user),
            Action::SetGrant { owner, image, .. }
            | Action::Describe { owner, image, .. }
            | Action::Withdraw { owner, image }
            | Action::AnswerRequest { owner, image, .. }
            | Action::SetGroupGrant { owner, image, views: 0, .. } => owns(owner, *image),
            Action::SetGroupGrant { owner, image, group, .. } => {
                owns(owner, *image)?;
                let refusal = Refusal::NotMember { group: group.clone(), user: owner.clone() };
                ensure(role(owner, group)?.is_some(), refusal)
            }
            Action::AnswerJoin { admin, group, .. }
            | Action::RemoveMember { admin, group, .. }
            | Action::SetRole { admin, group, .. } => {
                is(admin)?;
                let refusal = Refusal::NotAdmin { group: group.clone(), user: admin.clone() };
                ensure(role(admin, group)? == Some(Role::Admin), refusal)
            }
            Action::AskForViews { user, image, .. } => {
                is(user)?;
                ensure(self.image(*image)?.owner != *user, Refusal::OwnImage { image: *image })
            }
        }
    }

    fn execute(&mut self, request: RequestId, action: Action) -> Answer {
        let now_ms = self.clock_ms;
        match action {
            Action::Register { user, key, password } => {
                ensure(!self.users.contains_key(&user), Refusal::NameTaken { user: user.clone() })?;
                self.users.insert(user, User { registered_ms: now_ms, key, password, credentials: 0 });
                return Ok(Effect::Registered);
            }
            Action::RecordImage { owner, key, media, length, digest, grants } => {
                ensure(key.under >= self.wrapping_key, Refusal::OlderKey { in_use: self.wrapping_key })?;
                let owner_key = self.user(&owner)?.key;
                at_most("number of grants", grants.len(), 48)?;
                for (viewer, views) in &grants {
                    self.user(viewer)?;
                    check_views(*views)?;
                }
                let id = ImageId(request.0);
                ensure(!self.images.contains_key(&id), Refusal::RequestReused { request })?;
                let grants =
                    grants.into_iter().map(|(viewer, left)| (viewer, Grant { left, used: 0 })).collect();
                let (revision, group_grants, about) = (0, BTreeMap::new(), None);
                let image = Image {
                    owner,
                    key,
                    media,
                    length,
                    digest,
                    revision,
                    grants,
                    owner_key,
                    group_grants,
                    about,
                };
                self.insert_image(id, image);
                return Ok(Effect::Recorded { key, owner_key });
            }
            Action::OpenView { viewer, image } => return self.open_view(viewer, image),
            Action::SetGrant { image, viewer, views, .. } => return self.set_grant(image, &viewer, views),
            Action::LogIn { user, session, device, lifetime_ms, credentials } => {
                at_most("lifetime of a session in ms", lifetime_ms, MAX_SESSION_MS)?;
                at_most("length of a device's name", device.len(), 64)?;
                self.proven(&user, credentials)?;
                ensure(!self.sessions.contains_key(&session), Refusal::SessionTaken)?;
                let theirs = self.sessions_of(&user);
                if let Some((_, first)) = theirs.iter().min().filter(|_| theirs.len() >= 32) {
                    self.forget_session(*first);
                }
                let expires_ms = now_ms.saturating_add(lifetime_ms);
                self.insert_session(session, Session { user, device, began_ms: now_ms, expires_ms });
                return Ok(Effect::LoggedIn { expires_ms });
            }
            Action::Renew { user, session, lifetime_ms } => {
                at_most("lifetime of a session in ms", lifetime_ms, MAX_SESSION_MS)?;
                let expires_ms = now_ms.saturating_add(lifetime_ms);
                let renewed = Session { expires_ms, ..self.end_session(&user, session)? };
                self.insert_session(session, renewed);
                return Ok(Effect::LoggedIn { expires_ms });
            }
            Action::EndSession { user, session } => {
                self.end_session(&user, session)?;
                return Ok(Effect::SessionsEnded { count: 1 });
            }
            Action::EndSessions { user, keep } => return Ok(self.end_sessions(&user, keep)),
            Action::SetPassword { user, password, credentials, keep } => {
                let proven = self.proven(&user, credentials)?;
                (proven.password, proven.credentials) = (Some(password), credentials + 1);
                return Ok(self.end_sessions(&user, keep));
            }
            Action::SetKey { user, key, credentials, keep } => {
                let proven = self.proven(&user, credentials)?;
                (proven.key, proven.credentials) = (key, credentials + 1);
                return Ok(self.end_sessions(&user, keep));
            }
            Action::Rewrap { under, keys } => {
                at_most("number of rewrapped keys", keys.len(), 1_000)?;
                self.wrapping_key = self.wrapping_key.max(under);
                let mut count = 0;
                for (id, key) in keys {
                    if let Some(image) = self.images.get_mut(&id).filter(|image| image.key.under < key.under)
                    {
                        image.key = key;
                        count += 1;
                    }
                }
                return Ok(Effect::Rewrapped { count });
            }
            Action::CreateGroup { user, group } => {
                self.user(&user)?;
                ensure(!self.groups.contains_key(&group), Refusal::GroupTaken { group: group.clone() })?;
                self.room_for_group(&user)?;
                let members = [(user, Membership { role: Role::Admin, joined_ms: now_ms })].into();
                self.insert_group(group, Group { founded_ms: now_ms, members, requests: BTreeMap::new() });
            }
            Action::AskToJoin { user, group } => self.ask_to_join(user, group)?,
            Action::AnswerJoin { group, user, accept, .. } => self.answer_join(group, user, accept)?,
            Action::LeaveGroup { user, group } => match self.group_mut(&group)?.requests.remove(&user) {
                Some(_) => self.forget_join_notices(&group, &user)?,
                None => self.remove_member(&group, &user)?,
            },
            Action::RemoveMember { admin, group, member } => {
                self.remove_member(&group, &member)?;
                if member != admin {
                    self.notify(&member, Notice::Removed { group });
                }
            }
            Action::SetRole { admin, group, member, role } => self.set_role(&admin, group, member, role)?,
            Action::SetGroupGrant { image, group, views, .. } => {
                return self.set_group_grant(image, group, views);
            }
            Action::Describe { image, title, description, .. } => {
                self.image_mut(image)?.about = about(title, description)?;
            }
            Action::Withdraw { owner, image } => self.withdraw(&owner, image)?,
            Action::AskForViews { user, image, views, note } => {
                check_ask(views, &note)?;
                self.user(&user)?;
                let owner = self.image(image)?.owner.clone();
                let key = (owner.clone(), image, user.clone());
                if !self.asks.contains_key(&key) {
                    self.room_for_ask(&owner)?;
                }
                self.asks.insert(key, Ask { views, note: note.clone(), asked_ms: now_ms, known: false });
                self.notify(&owner, Notice::Requested { image, user, views, note });
            }
            Action::AnswerRequest { owner, image, user, views } => {
                let asked = self.asks.contains_key(&(owner.clone(), image, user.clone()));
                ensure(asked, Refusal::NoRequest { image, user: user.clone() })?;
                if let Some(views) = views {
                    not_zero("views granted", views)?;
                    return self.set_grant(image, &user, views);
                }
                self.settle_ask(&owner, image, &user);
                self.notify(&user, Notice::Refused { image, owner });
            }
            Action::Acknowledge { user, upto } => {
                let read = self.notices.range((user.clone(), 0)..=(user.clone(), upto));
                for subject in read.map(|(_, posted)| posted.notice.subject()).collect::<Vec<_>>() {
                    self.forget_notice(&user, subject);
                }
                if let Some(mailbox) =
                    self.mailboxes.get_mut(&user).filter(|found| found.last_dropped <= upto)
                {
                    mailbox.dropped = 0;
                }
            }
            Action::Restore { records } => return self.restore(records),
        }
        Ok(Effect::Done)
    }

    pub(super) fn user(&self, user: &UserName) -> Result<&User, Refusal> {
        self.users.get(user).ok_or_else(|| Refusal::UnknownUser { user: user.clone() })
    }

    fn proven(&mut self, user: &UserName, credentials: u64) -> Result<&mut User, Refusal> {
        self.user(user)?;
        let proven = self.users.get_mut(user).filter(|known| known.credentials == credentials);
        proven.ok_or_else(|| Refusal::CredentialsChanged { user: user.clone() })
    }

    /// With the times at which they expire.
    fn sessions_of(&self, user: &UserName) -> Vec<(u64, SessionId)> {
        let ids = self.index.sessions_of.range((user.clone(), [0; 32])..=(user.clone(), [0xff; 32]));
        ids.filter_map(|(_, id)| Some((self.sessions.get(id)?.expires_ms, *id))).collect()
    }

    fn forget_session(&mut self, id: SessionId) -> Option<Session> {
        let session = self.sessions.remove(&id)?;
        self.index.expiries.remove(&(session.expires_ms, id));
        self.index.sessions_of.remove(&(session.user.clone(), id));
        Some(session)
    }

    fn end_session(&mut self, user: &UserName, id: SessionId) -> Result<Session, Refusal> {
        ensure(self.index.sessions_of.contains(&(user.clone(), id)), Refusal::UnknownSession)?;
        self.forget_session(id).ok_or(Refusal::UnknownSession)
    }

    fn end_sessions(&mut self, user: &UserName, keep: Option<SessionId>) -> Effect {
        let ended = self.sessions_of(user).into_iter().filter(|(_, id)| Some(*id) != keep);
        Effect::SessionsEnded { count: ended.filter_map(|(_, id)| self.forget_session(id)).count() as u64 }
    }

    fn image(&self, image: ImageId) -> Result<&Image, Refusal> {
        self.images.get(&image).ok_or(Refusal::UnknownImage { image })
    }

    fn image_mut(&mut self, image: ImageId) -> Result<&mut Image, Refusal> {
        self.images.get_mut(&image).ok_or(Refusal::UnknownImage { image })
    }

    fn open_view(&mut self, viewer: UserName, id: ImageId) -> Answer {
        self.user(&viewer)?;
        let image = self.images.get_mut(&id).ok_or(Refusal::UnknownImage { image: id })?;
        let key = image.key;
        if image.owner == viewer {
            return Ok(Effect::Opened { image: id, key, views_left: None, revision: image.revision });
        }
        // The viewer's own views first, then those of their groups, by name.
        let is_member = |group: &GroupName| self.index.groups_of.contains(&(viewer.clone(), group.clone()));
        let shared =
            image.group_grants.iter_mut().filter(|(group, _)| is_member(group)).map(|(_, grant)| grant);
        let mut grants: Vec<_> = image.grants.get_mut(&viewer).into_iter().chain(shared).collect();
        ensure(!grants.is_empty(), Refusal::NoGrant { image: id, viewer: viewer.clone() })?;
        let Some(grant) = grants.iter_mut().find(|grant| grant.left > 0) else {
            return Err(Refusal::QuotaUsedUp { image: id, viewer });
        };
        grant.left -= 1;
        grant.used += 1;
        let views_left = Some(grants.iter().map(|grant| grant.left).fold(0, u32::saturating_add));
        image.revision += 1;
        let revision = image.revision;
        let numbers = self.view_numbers(id);
        if numbers.len() >= 100 {
            self.views.remove(&(id, numbers[0]));
        }
        let number = numbers.last().map_or(0, |last| last + 1);
        self.views.insert((id, number), View { viewer, at_ms: self.clock_ms });
        Ok(Effect::Opened { image: id, key, views_left, revision })
    }

    fn view_numbers(&self, image: ImageId) -> Vec<u64> {
        self.views.range((image, 0)..=(image, u64::MAX)).map(|((_, number), _)| *number).collect()
    }

    fn set_grant(&mut self, id: ImageId, viewer: &UserName, views: u32) -> Answer {
        check_views(views)?;
        self.user(viewer)?;
        let image = self.image_mut(id)?;
        if !image.grants.contains_key(viewer) {
            at_most("number of grants", image.grants.len() + 1, 48)?;
        }
        image.grants.entry(viewer.clone()).or_default().left = views;
        image.revision += 1;
        let (owner, revision) = (image.owner.clone(), image.revision);
        if views > 0 {
            self.settle_ask(&owner, id, viewer);
        }
        if *viewer != owner {
            self.notify(viewer, Notice::Granted { image: id, owner, views_left: views });
        }
        Ok(Effect::Granted { views_left: views, revision })
    }

    fn set_group_grant(&mut self, id: ImageId, group: GroupName, views: u32) -> Answer {
        check_views(views)?;
        self.group(&group)?;
        let image = self.image(id)?;
        if !image.group_grants.contains_key(&group) {
            if views == 0 {
                return Ok(Effect::Granted { views_left: 0, revision: image.revision });
            }
            at_most("number of groups that the image is granted to", image.group_grants.len() + 1, 16)?;
            self.room_for_image(&group)?;
            self.index.group_images.insert((group.clone(), id));
        }
        let image = self.image_mut(id)?;
        image.group_grants.entry(group).or_default().left = views;
        image.revision += 1;
        Ok(Effect::Granted { views_left: views, revision: image.revision })
    }

    fn withdraw(&mut self, owner: &UserName, id: ImageId) -> Result<(), Refusal> {
        let image = self.images.remove(&id).ok_or(Refusal::UnknownImage { image: id })?;
        for group in image.group_grants.into_keys() {
            self.index.group_images.remove(&(group, id));
        }
        for number in self.view_numbers(id) {
            self.views.remove(&(id, number));
        }
        let asked: Vec<_> = self.asks_for(owner, id).map(|(user, _)| user.clone()).collect();
        for user in &asked {
            self.settle_ask(owner, id, user);
        }
        let viewers = image.grants.iter().filter(|(_, grant)| grant.left > 0).map(|(viewer, _)| viewer);
        for user in viewers.chain(&asked) {
            self.notify(user, Notice::Withdrawn { image: id, owner: owner.clone() });
        }
        Ok(())
    }

    pub(super) fn asks_for(&self, owner: &UserName, id: ImageId) -> impl Iterator<Item = (&UserName, &Ask)> {
        let (first, last) = UserName::bounds();
        let asks = self.asks.range((owner.clone(), id, first)..=(owner.clone(), id, last));
        asks.map(|((_, _, user), ask)| (user, ask))
    }

    pub(super) fn room_for_ask(&self, owner: &UserName) -> Result<(), Refusal> {
        let from = self.asks.range((owner.clone(), ImageId(0), UserName::bounds().0)..);
        let waiting = from.take_while(|((of, ..), _)| of == owner).count();
        at_most("number of requests that wait for the owner", waiting + 1, 1_000)
    }

    fn settle_ask(&mut self, owner: &UserName, image: ImageId, user: &UserName) {
        if self.asks.remove(&(owner.clone(), image, user.clone())).is_some() {
            self.forget_notice(owner, Subject::Ask(image, user.clone()));
        }
    }

    pub(super) fn group(&self, group: &GroupName) -> Result<&Group, Refusal> {
        self.groups.get(group).ok_or_else(|| Refusal::UnknownGroup { group: group.clone() })
    }

    fn group_mut(&mut self, group: &GroupName) -> Result<&mut Group, Refusal> {
        self.groups.get_mut(group).ok_or_else(|| Refusal::UnknownGroup { group: group.clone() })
    }

    fn images_of(&self, group: &GroupName) -> Vec<ImageId> {
        let all = (group.clone(), ImageId(0))..=(group.clone(), ImageId(u128::MAX));
        self.index.group_images.range(all).map(|(_, id)| *id).collect()
    }

    pub(super) fn room_for_image(&self, group: &GroupName) -> Result<(), Refusal> {
        at_most("number of images that are granted to the group", self.images_of(group).len() + 1, 10_000)
    }

    pub(super) fn room_for_group(&self, user: &UserName) -> Result<(), Refusal> {
        let (first, last) = GroupName::bounds();
        let groups = self.index.groups_of.range((user.clone(), first)..=(user.clone(), last));
        at_most("number of groups of a user", groups.count() + 1, 100)
    }

    fn ask_to_join(&mut self, user: UserName, group: GroupName) -> Result<(), Refusal> {
        self.user(&user)?;
        let now_ms = self.clock_ms;
        let record = self.group_mut(&group)?;
        if record.members.contains_key(&user) {
            return Err(Refusal::AlreadyMember { group, user });
        }
        if !record.requests.contains_key(&user) {
            at_most("number of requests to join", record.requests.len() + 1, 1_000)?;
            record.requests.insert(user.clone(), now_ms);
            for admin in record.admins() {
                self.notify(&admin, Notice::JoinRequested { group: group.clone(), user: user.clone() });
            }
        }
        Ok(())
    }

    fn answer_join(&mut self, group: GroupName, user: UserName, accept: bool) -> Result<(), Refusal> {
        let record = self.group(&group)?;
        if !record.requests.contains_key(&user) {
            return Err(Refusal::NoJoinRequest { group, user });
        }
        if accept {
            at_most("number of members", record.members.len() + 1, 1_000)?;
            self.room_for_group(&user)?;
            let membership = Membership { role: Role::Member, joined_ms: self.clock_ms };
            self.group_mut(&group)?.members.insert(user.clone(), membership);
            self.index.groups_of.insert((user.clone(), group.clone()));
        }
        self.group_mut(&group)?.requests.remove(&user);
        self.forget_join_notices(&group, &user)?;
        self.notify(&user, if accept { Notice::Joined { group } } else { Notice::JoinRefused { group } });
        Ok(())
    }

    fn forget_join_notices(&mut self, group: &GroupName, user: &UserName) -> Result<(), Refusal> {
        for admin in self.group(group)?.admins() {
            self.forget_notice(&admin, Subject::Join(group.clone(), user.clone()));
        }
        Ok(())
    }

    /// The eldest member follows the last admin, and the group ends with its last member.
    fn remove_member(&mut self, group: &GroupName, user: &UserName) -> Result<(), Refusal> {
        self.index.groups_of.remove(&(user.clone(), group.clone()));
        let record = self.group_mut(group)?;
        let was_member = record.members.remove(user).is_some();
        ensure(was_member, Refusal::NotMember { group: group.clone(), user: user.clone() })?;
        if !record.admins().is_empty() {
            return Ok(());
        }
        if let Some((eldest, membership)) =
            record.members.iter_mut().min_by_key(|(_, member)| member.joined_ms)
        {
            membership.role = Role::Admin;
            let eldest = eldest.clone();
            self.notify(&eldest, Notice::NowAdmin { group: group.clone() });
            return Ok(());
        }
        for id in self.images_of(group) {
            let image = self.image_mut(id)?;
            image.group_grants.remove(group);
            image.revision += 1;
            self.index.group_images.remove(&(group.clone(), id));
        }
        for waiting in self.groups.remove(group).into_iter().flat_map(|ended| ended.requests.into_keys()) {
            self.notify(&waiting, Notice::JoinRefused { group: group.clone() });
        }
        Ok(())
    }

    fn set_role(
        &mut self,
        admin: &UserName,
        group: GroupName,
        user: UserName,
        role: Role,
    ) -> Result<(), Refusal> {
        let record = self.group_mut(&group)?;
        let admins = record.admins().len();
        let Some(membership) = record.members.get_mut(&user) else {
            return Err(Refusal::NotMember { group, user });
        };
        match (membership.role, role) {
            (Role::Admin, Role::Member) if admins == 1 => return Err(Refusal::LastAdmin { group, user }),
            (Role::Member, Role::Admin) => {
                at_most("number of admins", admins + 1, 16)?;
                membership.role = role;
                if user != *admin {
                    self.notify(&user, Notice::NowAdmin { group });
                }
            }
            _ => membership.role = role,
        }
        Ok(())
    }

    fn notify(&mut self, user: &UserName, notice: Notice) {
        self.forget_notice(user, notice.subject());
        let mailbox = self.mailboxes.entry(user.clone()).or_default();
        mailbox.last += 1;
        let (number, is_full) = (mailbox.last, mailbox.held >= 10_000);
        self.insert_notice((user.clone(), number), Posted { at_ms: self.clock_ms, notice, known: false });
        if is_full && let Some((&(_, oldest), posted)) = self.notices.get_next(&(user.clone(), 0)) {
            self.forget_notice(user, posted.notice.subject());
            let mailbox = self.mailboxes.entry(user.clone()).or_default();
            (mailbox.dropped, mailbox.last_dropped) = (mailbox.dropped + 1, oldest);
        }
    }

    fn forget_notice(&mut self, user: &UserName, subject: Subject) {
        if let Some(number) = self.index.subjects.remove(&(user.clone(), subject)) {
            self.notices.remove(&(user.clone(), number));
            self.mailboxes.entry(user.clone()).or_default().held -= 1;
        }
    }
}

fn ensure(holds: bool, refusal: Refusal) -> Result<(), Refusal> {
    if holds { Ok(()) } else { Err(refusal) }
}

//! The answers of the directory.

use std::collections::BTreeMap;

use loadgen_record::{Call, Listing, Outcome, Reply};
use veil_crypto::{
    identity::{PublicKey, SessionId, SessionToken, WrappedKey},
    seal::BodyHash,
};
use veil_directory::{
    Acknowledge, Action, Actor, AnswerJoin, AnswerRequest, Applied, AskForViews, AskToJoin, Command,
    CreateGroup, Effect, EndSession, LeaveGroup, LogIn, MAX_SESSION_MS, OpenView, PAGE_LIMIT, Query,
    RecordImage, Refusal, Register, RemoveMember, SetGrant, SetGroupGrant, SetKey, question,
};
use veil_types::{GroupName, ImageId, Media, RequestId, UserName, codec};

use super::{GeneratedDirectory, User, number};

const START_MS: u64 = 1_700_000_000_000;
/// So much of a list is recorded, at most.
const NAMED: usize = 128;
/// Some lists are cut off at this length.
const FEW_NAMED: usize = 6;
/// The number of the session that everybody has from the beginning.
const MAIN: u32 = u32::MAX;

impl GeneratedDirectory {
    fn apply(&mut self, actor: Actor, action: Action) -> (ImageId, Applied) {
        self.requests += 1;
        let at_ms = START_MS + self.requests;
        let request = RequestId::new(at_ms, self.requests.into());
        (ImageId(request.0), self.directory.apply(Command { request, at_ms, actor, action }))
    }

    fn change(&mut self, user: &str, action: Action) -> Outcome {
        let (_, answer) = self.apply(Actor::Session(session(user, MAIN)), action);
        outcome(answer)
    }

    /// Whether a user may send this request.
    fn ask(&self, user: &str, number: u32, query: &Query) -> Result<(), Refusal> {
        let identity =
            self.directory.identify(Actor::Session(session(user, number)), START_MS + self.requests)?;
        self.directory.authorise(&identity, &query.permission())
    }

    pub(super) fn carry_out(&mut self, call: &Call, begin_ns: i64) -> Outcome {
        match call {
            Call::Register { user } => {
                let register = Register { user: name(user), key: public_key(0), password: None };
                let (_, answer) = self.apply(Actor::Unauthenticated, Action::Register(register));
                if answer.is_ok() {
                    self.log_in(user, MAIN, 0);
                    let user = User { name: user.clone(), key: 0, keys: 0, sessions: 0, read: 0 };
                    self.users.push(user);
                }
                outcome(answer)
            }
            Call::Seal { owner, grants, digest } => {
                let at = number(owner);
                // Sometimes a node has told them of a key that was theirs.
                let key = self.users[at].key;
                let key = if self.below(20) == 0 { key.saturating_sub(1) } else { key };
                let record = RecordImage {
                    owner: name(owner),
                    owner_key: public_key(key),
                    key: codec::decode::<WrappedKey>(&[vec![1], vec![0; 60]].concat()).unwrap(),
                    media: Media::Png,
                    length: 1_000,
                    digest: *digest,
                    body: BodyHash([0; 16]),
                    grants: grants.iter().map(|(viewer, views)| (name(viewer), *views)).collect(),
                    group_grants: BTreeMap::new(),
                    title: String::new(),
                };
                let actor = Actor::Session(session(owner, MAIN));
                match self.apply(actor, Action::RecordImage(record)) {
                    (image, Ok(_)) => {
                        self.images.push((image, at));
                        Outcome::Ok(Reply::Sealed { image, intact: None })
                    }
                    (_, refused) => outcome(refused),
                }
            }
            Call::Discover { user } | Call::DiscoverStale { user } => self.list(call, user, begin_ns),
            Call::View { viewer, image } | Call::ViewInGroup { viewer, image, .. } => {
                let open = OpenView { viewer: name(viewer), image: *image };
                self.change(viewer, Action::OpenView(open))
            }
            Call::Grant { owner, image, viewer, views } => {
                let set = SetGrant { owner: name(owner), image: *image, viewer: name(viewer), views: *views };
                self.change(owner, Action::SetGrant(set))
            }
            Call::Revoke { owner, image, viewer } => {
                let set = SetGrant { owner: name(owner), image: *image, viewer: name(viewer), views: 0 };
                self.change(owner, Action::SetGrant(set))
            }
            Call::AskForViews { user, image, views } => {
                let note = String::new();
                let ask = AskForViews { user: name(user), image: *image, views: *views, note };
                self.change(user, Action::AskForViews(ask))
            }
            Call::AnswerRequest { owner, image, user, views } => {
                let answer =
                    AnswerRequest { owner: name(owner), image: *image, user: name(user), views: *views };
                self.change(owner, Action::AnswerRequest(answer))
            }
            Call::CreateGroup { user, group } => {
                if self.groups.iter().all(|(known, _)| known != group) {
                    self.groups.push((group.clone(), number(user)));
                }
                let create = CreateGroup { user: name(user), group: group.parse().unwrap() };
                self.change(user, Action::CreateGroup(create))
            }
            Call::AskToJoin { user, group } => {
                let ask = AskToJoin { user: name(user), group: group.parse().unwrap() };
                self.change(user, Action::AskToJoin(ask))
            }
            Call::AnswerJoin { admin, group, user, accept } => {
                let (group, user, accept) = (group.parse().unwrap(), name(user), *accept);
                let answer = AnswerJoin { admin: name(admin), group, user, accept };
                self.change(admin, Action::AnswerJoin(answer))
            }
            Call::LeaveGroup { user, group } => {
                let leave = LeaveGroup { user: name(user), group: group.parse().unwrap() };
                self.change(user, Action::LeaveGroup(leave))
            }
            Call::RemoveMember { admin, group, member } => {
                let remove =
                    RemoveMember { admin: name(admin), group: group.parse().unwrap(), member: name(member) };
                self.change(admin, Action::RemoveMember(remove))
            }
            Call::ListMembers { user, group } => {
                let group: GroupName = group.parse().unwrap();
                let query =
                    question::GroupMembers { user: name(user), group: group.clone(), after: None }.into();
                if let Err(refusal) = self.ask(user, MAIN, &query) {
                    return Outcome::Refused(refusal);
                }
                let members = self.directory.members(&group, None, PAGE_LIMIT);
                let named = self.named();
                let whole = members.len() <= named;
                let members = members.into_iter().take(named).map(|(member, _)| member.to_string());
                Outcome::Ok(Reply::Members { members: members.collect(), whole })
            }
            Call::GrantToGroup { owner, image, group, views } => {
                let (group, views) = (group.parse().unwrap(), *views);
                let set = SetGroupGrant { owner: name(owner), image: *image, group, views };
                self.change(owner, Action::SetGroupGrant(set))
            }
            Call::ReadInbox { user } => self.read_inbox(user),
            Call::Acknowledge { user, upto } => {
                self.change(user, Action::Acknowledge(Acknowledge { user: name(user), upto: *upto }))
            }
            Call::LogIn { user, session, key } => self.log_in(user, *session, *key),
            Call::EndSession { user, session: ended } => {
                let end = EndSession { user: name(user), session: session(user, *ended) };
                self.change(user, Action::EndSession(end))
            }
            Call::UseSession { user, session } => {
                match self.ask(user, *session, &question::MyGroups { user: name(user) }.into()) {
                    Ok(()) => Outcome::Ok(Reply::Done),
                    Err(refusal) => Outcome::Ok(Reply::Declined(refusal)),
                }
            }
            Call::ChangeKey { user, key, new } => self.change_key(user, *key, *new),
            Call::Fetch { viewer, image } => {
                self.with_ticket(viewer, *image, Reply::Fetched { sources: 1, intact: Some(true) })
            }
            Call::Thumbnail { viewer, image } => {
                self.with_ticket(viewer, *image, Reply::Thumbnail { intact: true })
            }
            _ => unreachable!("users do not choose {call:?}"),
        }
    }

    /// The answer of a peer to a user with a ticket.
    fn with_ticket(&self, viewer: &str, image: ImageId, reply: Reply) -> Outcome {
        let query = question::Ticket { user: name(viewer), image }.into();
        let asked = self.ask(viewer, MAIN, &query);
        Outcome::Ok(asked.map_or_else(Reply::Declined, |()| reply))
    }

    fn list(&mut self, call: &Call, user: &str, begin_ns: i64) -> Outcome {
        let (stale, named) = (matches!(call, Call::DiscoverStale { .. }), self.named());
        let (earlier, at_ns) = &self.earlier;
        let directory = if stale { earlier } else { &self.directory };
        let page = directory.list(&name(user), None, PAGE_LIMIT);
        let lines = page.lines.iter().take(named).map(|line| (line.image, line.views_left)).collect();
        let age_ns = if stale { begin_ns.saturating_sub(*at_ns).max(0) as u64 } else { 0 };
        let whole = page.next.is_none() && page.lines.len() <= named;
        let is_known = !stale || !age_ns.is_multiple_of(7);
        Outcome::Ok(Reply::Images(Listing { lines, whole, age_ns: is_known.then_some(age_ns) }))
    }

    fn read_inbox(&mut self, user: &str) -> Outcome {
        let page = self.directory.inbox(&name(user), None, PAGE_LIMIT);
        let named = self.named();
        let whole = page.notices.len() <= named;
        let notices = page.notices.into_iter().take(named).map(|(number, posted)| (number, posted.notice));
        let notices: Vec<_> = notices.collect();
        if let Some((last, _)) = notices.last() {
            self.users[number(user)].read = *last;
        }
        Outcome::Ok(Reply::Inbox { notices, whole, dropped: page.dropped })
    }

    /// How much of an answer is recorded.
    fn named(&mut self) -> usize {
        if self.below(4) == 0 { FEW_NAMED } else { NAMED }
    }

    /// A node checks the proof.
    fn is_proven(&self, user: &str, key: u32) -> Option<u64> {
        let known = self.directory.user(&name(user))?;
        (known.key == public_key(key)).then_some(known.credentials)
    }

    fn log_in(&mut self, user: &str, number: u32, key: u32) -> Outcome {
        let Some(credentials) = self.is_proven(user, key) else { return Outcome::Ok(Reply::NotProven) };
        let (user, session, device) = (name(user), session(user, number), String::new());
        // The one that everybody has outlives the others.
        let lifetime_ms = if number == MAIN { MAX_SESSION_MS } else { MAX_SESSION_MS / 2 };
        let log_in = LogIn { user, session, device, lifetime_ms, credentials };
        outcome(self.apply(Actor::Node, Action::LogIn(log_in)).1)
    }

    fn change_key(&mut self, user: &str, key: u32, new: u32) -> Outcome {
        let Some(credentials) = self.is_proven(user, key) else { return Outcome::Ok(Reply::NotProven) };
        let keep = Some(session(user, MAIN));
        let set = SetKey { user: name(user), key: public_key(new), credentials, keep };
        self.users[number(user)].key = new;
        outcome(self.apply(Actor::Node, Action::SetKey(set)).1)
    }
}

fn name(user: &str) -> UserName {
    user.parse().unwrap()
}

fn public_key(number: u32) -> PublicKey {
    let mut bytes = [0; 32];
    bytes[..4].copy_from_slice(&number.to_be_bytes());
    PublicKey::from_bytes(bytes)
}

fn session(user: &str, number: u32) -> SessionId {
    let mut bytes = [0; 32];
    bytes[..user.len()].copy_from_slice(user.as_bytes());
    bytes[28..].copy_from_slice(&number.to_be_bytes());
    SessionToken::from_bytes(bytes).id()
}

/// As the load generator records it.
fn outcome(answer: Applied) -> Outcome {
    match answer {
        Ok(Effect::Opened { views_left, .. }) => {
            Outcome::Ok(Reply::Viewed { views_left: views_left.unwrap_or(u32::MAX), intact: None })
        }
        Ok(Effect::Granted { views_left, .. }) => Outcome::Ok(Reply::Granted { views_left }),
        Ok(Effect::Registered) => Outcome::Ok(Reply::Registered),
        Ok(_) => Outcome::Ok(Reply::Done),
        Err(Refusal::QuotaUsedUp { .. }) => Outcome::Ok(Reply::Refused),
        Err(refusal) => Outcome::Refused(refusal),
    }
}

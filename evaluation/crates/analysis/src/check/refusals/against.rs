//! Decides whether a refusal was wrong.
//!
//! One match without a default contains every reason that the directory can give. Whoever adds a reason has to say here
//! when it is
//! wrong, or which other check decides that.

use loadgen_record::read::{Call, escape::line};
use veil_directory::{MAX_SESSIONS, REQUEST_WINDOW_MS, Refusal};
use veil_types::ImageId;

use super::{
    Refused, Why,
    known::{Known, Name},
};

impl<'a> Known<'a> {
    /// Why a refusal was wrong, in words.
    pub(super) fn contradicts(&self, refused: &Refused<'a>) -> Option<String> {
        let refusal = match refused.why {
            Why::UsedUp(image, viewer) => return self.has_views_left(refused, image, viewer),
            Why::Other(refusal) => refusal,
        };
        let (sent_ns, done_ns) = (refused.exchange.sent_ns, refused.done_ns);
        let call = refused.exchange.call;
        let part = |group: &'a str, user: &'a str| self.parts.get(&(group, user)).filter(|_| self.whole);
        let (is_wrong, but) = match refusal {
            Refusal::UnknownUser { user } => (
                self.users.get(user.as_str()).is_some_and(|at_ns| *at_ns < sent_ns),
                "they had registered before",
            ),
            Refusal::UnknownImage { image } => (
                self.images.get(image).is_some_and(|(_, at_ns)| *at_ns < sent_ns),
                "it had been sealed before",
            ),
            Refusal::NotOwner { image, user } => (self.owns(user.as_str(), *image), "they have sealed it"),
            Refusal::NoGrant { image, viewer } if self.owns(viewer.as_str(), *image) => {
                (true, "it is their own")
            }
            Refusal::NoGrant { image, viewer } => {
                let granted = self.grants.get(&(*image, viewer.as_str()));
                let granted = granted.is_some_and(|grant| grant.is_granted(sent_ns));
                (granted || self.has_through_group(refused, *image), "they had been granted views before")
            }
            Refusal::QuotaUsedUp { image, viewer } => {
                return self.has_views_left(refused, *image, viewer.as_str());
            }
            Refusal::OwnImage { image } => (
                self.images.get(image).is_some_and(|(owner, _)| *owner != refused.principal()),
                "somebody else has sealed it",
            ),
            Refusal::NotYou { .. } => (true, "they asked for themselves"),
            Refusal::RequestReused { .. } => (true, "every request has an id of its own"),

            // Limits, with the value that is compared with each.
            Refusal::TooMuch { value, limit, .. } | Refusal::QuotaReached { value, limit, .. } => {
                (value <= limit, "that is within the limit")
            }
            Refusal::TooLittle { value, least, .. } => (value >= least, "that is enough"),
            Refusal::AnswersFull { value, limit } => (value < limit, "that is within the limit"),
            Refusal::RequestOutOfTime { off_ms, .. } => {
                (*off_ms <= REQUEST_WINDOW_MS, "that is within the limit")
            }

            // Simulated users never request anything that could be refused for these reasons.
            Refusal::OperatorsOnly | Refusal::NodesOnly => (true, "every user may ask for that"),
            Refusal::LastAdmin { .. } => (true, "nobody wanted to make an admin a plain member"),
            Refusal::OwnSelf => (true, "nobody wanted to block anybody"),
            Refusal::Unseen { .. } => (true, "nobody has written such a thing"),
            Refusal::OtherRecord { .. } | Refusal::BadRecord { .. } => (true, "nobody restores anything"),
            Refusal::RegistrationClosed | Refusal::InvitationNeeded | Refusal::InvitationOver => {
                (true, "everybody may register")
            }
            Refusal::Blocked { .. } => (self.own && self.whole, "nobody has blocked anybody"),

            Refusal::NotMember { group, user } => {
                let is_in = part(group.as_str(), user.as_str())?.is_member(sent_ns, done_ns);
                return is_in.then(|| format!("{} is a member", line(user.as_str())));
            }
            Refusal::NotAdmin { group, user } => {
                let has_founded = part(group.as_str(), user.as_str())?.is_founder(sent_ns, done_ns);
                return has_founded.then(|| format!("{} has founded it", line(user.as_str())));
            }
            Refusal::AlreadyMember { group, user } => {
                let may_be_in = part(group.as_str(), user.as_str())?.may_have_come(done_ns);
                (self.own && !may_be_in, "nobody has let them in")
            }
            Refusal::UnknownGroup { group } => {
                // The founder of a group is a member.
                let founder = self.names.get(&Name::Group(group.as_str()))?.first()?.2;
                (part(group.as_str(), founder)?.is_founder(sent_ns, done_ns), "its founder is in it")
            }
            Refusal::NameTaken { user } => {
                (self.is_free(refused, Name::User(user.as_str())), "nobody else wanted the name")
            }
            Refusal::GroupTaken { group } => {
                (self.is_free(refused, Name::Group(group.as_str())), "nobody else wanted the name")
            }

            Refusal::CredentialsChanged { user } => {
                let changes = &self.accounts.get(user.as_str())?.key_changes;
                (self.whole && !changes.may_touch(sent_ns, done_ns), "nobody changed them then")
            }
            Refusal::SealedByNodesOnly => (true, "nodes seal for simulated users"),
            // Users who seal request the key first, perhaps from a node that is behind.
            Refusal::OtherOwnerKey { .. } => {
                let changes = &self.accounts.get(refused.principal())?.key_changes;
                let is_first = self.own && self.whole && !changes.may_touch(i64::MIN, done_ns);
                (is_first, "they never had another one")
            }
            Refusal::NoSession => (
                self.whole && self.has_main_session(refused),
                "the session in which every user asks was never ended",
            ),
            // The check `sessions` judges refusals about sessions.
            Refusal::UnknownSession => (!is_about_sessions(call), "they asked for no session"),
            Refusal::SessionTaken => (!matches!(call, Call::LogIn { .. }), "they wanted to begin no session"),

            // Judging these takes a search for an order: `linearizable` does it.
            Refusal::NoRequest { .. } | Refusal::NoJoinRequest { .. } => (false, ""),
            // The history does not contain what operators do, when a group has ended, or the clocks of nodes. And the
            // last of these refusals
            // does not show the answer.
            Refusal::OlderKey { .. }
            | Refusal::GroupEnding { .. }
            | Refusal::RequestForgotten { .. }
            | Refusal::AnsweredBefore { .. } => (false, ""),
        };
        is_wrong.then(|| but.to_owned())
    }

    /// Whether a user has sealed an image. Owners never change.
    fn owns(&self, user: &str, image: ImageId) -> bool {
        self.images.get(&image).is_some_and(|(owner, _)| *owner == user)
    }

    fn has_views_left(&self, refused: &Refused<'a>, image: ImageId, viewer: &'a str) -> Option<String> {
        if self.owns(viewer, image) {
            return Some("it is their own".to_owned());
        }
        let left = self.grants.get(&(image, viewer))?.at_least(refused.exchange.sent_ns, refused.done_ns)?;
        (left > 0 && self.whole).then(|| format!("at least {left} were left"))
    }

    /// Whether only the refused user can have taken a name.
    fn is_free(&self, refused: &Refused<'a>, name: Name<'a>) -> bool {
        let others = self.names.get(&name).into_iter().flatten();
        let mut others = others.take_while(|(_, other_ns, _)| *other_ns <= refused.done_ns);
        self.own && self.whole && others.all(|(op, _, _)| *op == refused.exchange.op)
    }

    /// Whether a member requested an image of which the group had been granted views.
    fn has_through_group(&self, refused: &Refused<'a>, image: ImageId) -> bool {
        let Call::ViewInGroup { viewer, group, .. } = refused.exchange.call else { return false };
        let (sent_ns, done_ns) = (refused.exchange.sent_ns, refused.done_ns);
        let granted = self.group_grants.get(&(image, group)).is_some_and(|at_ns| *at_ns < sent_ns);
        let part = self.parts.get(&(group, viewer));
        granted && self.whole && part.is_some_and(|part| part.is_member(sent_ns, done_ns))
    }

    /// Whether the refused request was sent in the session that a user has from the beginning. It only ends if there
    /// are too many.
    fn has_main_session(&self, refused: &Refused<'a>) -> bool {
        if is_about_sessions(refused.exchange.call) {
            return false;
        }
        let Some(account) = self.accounts.get(refused.principal()) else { return true };
        let begun = account.begun_ns.partition_point(|sent_ns| *sent_ns <= refused.done_ns);
        let ended = account.ended_ns.partition_point(|done_ns| *done_ns < refused.exchange.sent_ns);
        begun.saturating_sub(ended) + 1 < MAX_SESSIONS
    }
}

fn is_about_sessions(call: Call<'_>) -> bool {
    matches!(
        call,
        Call::LogIn { .. } | Call::UseSession { .. } | Call::EndSession { .. } | Call::ChangeKey { .. }
    )
}

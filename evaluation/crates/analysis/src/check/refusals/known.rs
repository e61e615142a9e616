//! What had certainly happened before a refusal, and what cannot have happened.

use loadgen_record::read::{Call, Exchange, Observed, Reply, hash::HashMap};
use veil_directory::Refusal;
use veil_types::ImageId;

use super::{Refused, Why};
use crate::check::{
    Evidence,
    histories::GrantKey,
    left::{Left, LeftBuilder},
    part::{self, Membership, MembershipBuilder, Part},
    spans::{Span, Spans},
};

/// Registrations and new groups that may have taken effect, by name: their numbers, when they were sent, and by whom.
type Names<'a> = HashMap<Name<'a>, Vec<(u64, i64, &'a str)>>;

/// What is known about everything that refusals name. Nothing else is collected.
pub(super) struct Known<'a> {
    /// Whether this run is the only user of the cluster.
    pub own: bool,
    pub whole: bool,
    /// When a user was certainly registered.
    pub users: HashMap<&'a str, i64>,
    /// Who sealed an image, and when this was certain.
    pub images: HashMap<ImageId, (&'a str, i64)>,
    pub grants: HashMap<GrantKey<'a>, Left>,
    /// When a group was certainly granted views of an image.
    pub group_grants: HashMap<GrantKey<'a>, i64>,
    pub parts: HashMap<Part<'a>, Membership>,
    pub names: Names<'a>,
    pub accounts: HashMap<&'a str, Account>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Name<'a> {
    User(&'a str),
    Group(&'a str),
}

/// When the key and the sessions of a user have changed.
#[derive(Default)]
pub(super) struct Account {
    pub key_changes: Spans,
    /// When sessions began, or may have, in order.
    pub begun_ns: Vec<i64>,
    /// When others had certainly ended, in order.
    pub ended_ns: Vec<i64>,
}

/// Collects the same while the history is read.
#[derive(Default)]
struct KnownBuilder<'a> {
    grants: HashMap<GrantKey<'a>, LeftBuilder>,
    parts: HashMap<Part<'a>, MembershipBuilder>,
    accounts: HashMap<&'a str, [Vec<Span>; 3]>,
    names: Names<'a>,
}

impl<'a> Known<'a> {
    pub(super) fn of(evidence: &Evidence<'a>, refused: impl Iterator<Item = Refused<'a>>) -> Self {
        let mut builder = KnownBuilder::default();
        for refused in refused {
            builder.expect(&refused);
        }
        let mut known = Self {
            own: evidence.own,
            whole: evidence.whole,
            users: HashMap::default(),
            images: HashMap::default(),
            grants: HashMap::default(),
            group_grants: HashMap::default(),
            parts: HashMap::default(),
            names: HashMap::default(),
            accounts: HashMap::default(),
        };
        for exchange in evidence.history.exchanges.iter() {
            let Some(span) = Span::of(&exchange) else { continue };
            if span.is_certain() {
                known.add(exchange, span, evidence);
            }
            builder.add(exchange, span);
        }
        known.grants = builder.grants.into_iter().map(|(grant, changes)| (grant, changes.finish())).collect();
        known.parts = builder.parts.into_iter().map(|(part, changes)| (part, changes.finish())).collect();
        let accounts = builder.accounts.into_iter().map(|(user, [key_changes, log_ins, ends])| {
            let mut begun_ns: Vec<i64> = log_ins.iter().map(|span| span.sent_ns).collect();
            let mut ended_ns: Vec<i64> = ends.iter().map(|span| span.done_ns).collect();
            begun_ns.sort_unstable();
            ended_ns.sort_unstable();
            (user, Account { key_changes: Spans::of(key_changes), begun_ns, ended_ns })
        });
        known.accounts = accounts.collect();
        known.names = builder.names;
        known
    }

    /// Something that has certainly happened, and lasts.
    fn add(&mut self, exchange: Exchange<'a>, Span { done_ns, .. }: Span, evidence: &Evidence<'a>) {
        let first = |at_ns: &mut i64| *at_ns = done_ns.min(*at_ns);
        match (exchange.call, exchange.shown) {
            (Call::Register { user }, _) => first(self.users.entry(user).or_insert(done_ns)),
            (Call::Seal { owner, .. }, Observed::Done(Reply::Sealed { image, .. })) => {
                first(&mut self.images.entry(image).or_insert((owner, done_ns)).1);
            }
            // When the last member leaves, the group loses its grants.
            (Call::GrantToGroup { image, group, views: 1.., .. }, _)
                if evidence.histories().is_steady(group) =>
            {
                first(self.group_grants.entry((image, group)).or_insert(done_ns));
            }
            _ => {}
        }
    }
}

impl<'a> KnownBuilder<'a> {
    /// Notes a refusal, so that everything related to its reason is collected.
    fn expect(&mut self, refused: &Refused<'a>) {
        match refused.why {
            Why::UsedUp(image, viewer) => {
                self.grants.entry((image, viewer)).or_default();
            }
            Why::Other(Refusal::NoGrant { image, viewer }) => {
                self.grants.entry((*image, viewer.as_str())).or_default();
                if let Call::ViewInGroup { viewer, group, .. } = refused.exchange.call {
                    self.parts.entry((group, viewer)).or_default();
                }
            }
            Why::Other(
                Refusal::NotMember { group, user }
                | Refusal::NotAdmin { group, user }
                | Refusal::AlreadyMember { group, user },
            ) => {
                self.parts.entry((group.as_str(), user.as_str())).or_default();
            }
            // The founder of a group is known when it is created.
            Why::Other(Refusal::UnknownGroup { group } | Refusal::GroupTaken { group }) => {
                self.names.entry(Name::Group(group.as_str())).or_default();
            }
            Why::Other(Refusal::NameTaken { user }) => {
                self.names.entry(Name::User(user.as_str())).or_default();
            }
            Why::Other(Refusal::CredentialsChanged { user }) => {
                self.accounts.entry(user.as_str()).or_default();
            }
            Why::Other(Refusal::NoSession | Refusal::OtherOwnerKey { .. }) => {
                self.accounts.entry(refused.principal()).or_default();
            }
            Why::Other(_) => {}
        }
    }

    /// Something that has happened, or may have.
    fn add(&mut self, exchange: Exchange<'a>, span: Span) {
        self.add_call(exchange, span);
        if let Some((part, change)) = part::change(exchange.call)
            && let Some(changes) = self.parts.get_mut(&part)
        {
            changes.add(change, span);
        }
    }

    fn add_call(&mut self, exchange: Exchange<'a>, span: Span) {
        match exchange.call {
            Call::Seal { grants, .. } => {
                if let Observed::Done(Reply::Sealed { image, .. }) = exchange.shown {
                    for (viewer, views) in grants.iter() {
                        self.set(image, viewer, views, span);
                    }
                }
            }
            Call::Grant { image, viewer, views, .. } => self.set(image, viewer, views, span),
            Call::AnswerRequest { image, user, views: Some(views), .. } => {
                self.set(image, user, views, span);
            }
            Call::View { viewer, image } | Call::ViewInGroup { viewer, image, .. } => {
                if let Some(grant) = self.grants.get_mut(&(image, viewer)) {
                    grant.take(span);
                }
            }
            Call::Register { user } => self.name(Name::User(user), exchange),
            Call::CreateGroup { user, group } if self.names.contains_key(&Name::Group(group)) => {
                self.name(Name::Group(group), exchange);
                self.parts.entry((group, user)).or_default();
            }
            Call::ChangeKey { user, .. } => self.account(user, 0, span),
            Call::LogIn { user, .. } => self.account(user, 1, span),
            Call::EndSession { user, .. } => self.account(user, 2, span),
            _ => {}
        }
    }

    fn set(&mut self, image: ImageId, viewer: &'a str, views: u32, span: Span) {
        if let Some(grant) = self.grants.get_mut(&(image, viewer)) {
            grant.set(views, span);
        }
    }

    fn name(&mut self, name: Name<'a>, exchange: Exchange<'a>) {
        if let Some(names) = self.names.get_mut(&name) {
            names.push((exchange.op, exchange.sent_ns, exchange.call.principal()));
        }
    }

    fn account(&mut self, user: &'a str, which: usize, span: Span) {
        if let Some(spans) = self.accounts.get_mut(user) {
            spans[which].push(span);
        }
    }
}

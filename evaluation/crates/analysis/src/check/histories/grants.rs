//! The history of each grant: the views that a user or a group has of an image.

use loadgen_record::read::{Call, Exchange, Observed, Reply};
use veil_directory::Refusal;
use veil_types::ImageId;

use super::{GrantKey, Histories, in_order, operation, sorted};
use crate::check::{
    models::views::{self, Views},
    wgl::{Answer, Operation, Source},
};

/// Everything that concerns one grant.
#[derive(Debug, Default)]
pub(super) struct Touches {
    /// The indices of the exchanges.
    pub exchanges: Vec<u32>,
    /// Listings that name the image.
    pub lines: Vec<Line>,
    /// A grant is never removed. So among the up-to-date listings without the image, the one that was requested last is
    /// the strictest.
    pub not_listed: Option<u32>,
    /// The same for stale listings. They are compared by the earliest state that they may reflect.
    pub not_listed_stale: Option<u32>,
}

/// A line of a listing.
#[derive(Debug, Clone, Copy)]
pub(super) struct Line {
    /// The index of the listing.
    pub listing: u32,
    pub left: u32,
}

/// Which reads the order of operations must explain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reads {
    /// Only those of the current state.
    Exact,
    /// Stale ones as well.
    Stale,
}

impl<'a> Histories<'a> {
    /// The history of every grant, except where the initial views are unknown, or where it is unclear whose views were
    /// used.
    pub(crate) fn grants(&self) -> impl Iterator<Item = (GrantKey<'a>, Vec<Operation<Views>>)> {
        let known = self.grants.keys().copied().filter(|grant| self.is_clear(*grant));
        in_order(known).map(|grant| (grant, self.grant(grant, Reads::Exact)))
    }

    /// The same grants, but only those that stale listings say something about.
    pub(crate) fn stale_grants(&self) -> impl Iterator<Item = GrantKey<'a>> {
        let is_stale = |line: &Line| self.listings.all[line.listing as usize].stale;
        let grants = self.grants.iter().filter(move |(_, touches)| {
            touches.not_listed_stale.is_some() || touches.lines.iter().any(is_stale)
        });
        in_order(grants.map(|(grant, _)| *grant).filter(|grant| self.is_clear(*grant)))
    }

    /// Whether a user may have had views of an image through a group.
    pub(crate) fn may_share(&self, image: ImageId, user: &str) -> bool {
        self.shared.is_mixed(image, user)
    }

    /// Whether an owner got so many requests for views that some of them may have been dropped.
    pub(crate) fn is_crowded(&self, owner: &str) -> bool {
        self.shared.is_crowded(owner)
    }

    /// How many owners got so many requests.
    pub(crate) fn crowded_owners(&self) -> u64 {
        self.shared.crowded_owners()
    }

    /// How many grants are not checked, because it is unclear whose views were used.
    pub(crate) fn unclear_grants(&self) -> u64 {
        let users = self.grants.keys().filter(|(image, viewer)| self.shared.is_mixed(*image, viewer)).count();
        let groups = self.group_grants.keys().filter(|grant| !self.shared.is_clear(**grant)).count();
        (users + groups) as u64
    }

    /// Whether too many sealings of unknown outcome may have created an image, so that its initial views are unknown.
    pub(crate) fn is_vague(&self, image: ImageId) -> bool {
        self.vague.contains(&image)
    }

    /// How many grants are not checked for that reason.
    pub(crate) fn vague_grants(&self) -> u64 {
        let grants = self.grants.keys().chain(self.group_grants.keys());
        grants.filter(|(image, _)| self.is_vague(*image)).count() as u64
    }

    fn is_clear(&self, (image, viewer): GrantKey<'a>) -> bool {
        self.is_known(image) && !self.is_vague(image) && !self.shared.is_mixed(image, viewer)
    }

    /// What happened to a grant.
    pub(crate) fn grant(&self, grant: GrantKey<'a>, reads: Reads) -> Vec<Operation<Views>> {
        let (image, viewer) = grant;
        let mut all = self.sealings(image, Some(viewer));
        let owner = self.owner_or_held(image);
        let is_own = owner == Some(viewer);
        let crowded = owner.is_some_and(|owner| self.shared.is_crowded(owner));
        let touches = &self.grants[&grant];
        let exchanges = touches.exchanges.iter().filter_map(|place| {
            let exchange = self.exchange(*place);
            let (call, reply) = on_grant(exchange, is_own)?;
            let (call, reply) = if crowded { without_request(call, reply)? } else { (call, reply) };
            Some(operation(exchange, call, reply))
        });
        all.extend(exchanges);
        all.extend(self.listed(touches, reads));
        all.extend(self.read_back(
            |node| {
                Some(match (node.grants.get(&grant), node.images.contains_key(&image)) {
                    (Some(held), _) => views::Reply::Grant { left: held.left, used: held.used },
                    (None, true) => views::Reply::NoGrant,
                    (None, false) => views::Reply::NoImage,
                })
            },
            views::Call::Read,
        ));
        if !crowded {
            let asked = |node: &super::Held<'_>| {
                node.social.then(|| views::Reply::Asked(node.requests.contains(&grant)))
            };
            all.extend(self.read_back(asked, views::Call::Read));
        }
        sorted(all)
    }

    /// The history of every grant to a group, if it contains everybody who may have used the group's views.
    pub(crate) fn group_grants(&self) -> impl Iterator<Item = (GrantKey<'a>, Vec<Operation<Views>>)> {
        let judged = self.group_grants.iter().filter(|((image, group), _)| {
            let is_known = self.is_known(*image) && !self.is_vague(*image);
            is_known && self.is_steady(group) && self.shared.is_clear((*image, *group))
        });
        judged.map(|(grant, touches)| {
            let (image, group) = *grant;
            let mut all = self.sealings(image, None);
            let exchanges = touches.exchanges.iter().filter_map(|place| {
                let exchange = self.exchange(*place);
                let (call, reply) = on_group_grant(exchange)?;
                Some(operation(exchange, call, reply))
            });
            all.extend(exchanges);
            all.extend(self.listed(touches, Reads::Exact));
            let held = |node: &super::Held<'_>| {
                let held = node.groups.get(group).and_then(|group| {
                    let place = group.grants.binary_search_by_key(&image, |(other, _, _)| *other);
                    group.grants.get(place.ok()?)
                });
                match (held, node.images.contains_key(&image)) {
                    _ if !node.social => None,
                    (Some((_, left, used)), _) => Some(views::Reply::Grant { left: *left, used: *used }),
                    (None, true) => Some(views::Reply::NoGrant),
                    (None, false) => Some(views::Reply::NoImage),
                }
            };
            all.extend(self.read_back(held, views::Call::Read));
            (*grant, sorted(all))
        })
    }

    /// The sealings that created an image or may have, with the views that they gave to a viewer.
    fn sealings(&self, image: ImageId, viewer: Option<&str>) -> Vec<Operation<Views>> {
        let sealings = self.images.get(&image).into_iter().flat_map(|traces| &traces.created).copied();
        let unnamed = self.unnamed_contents(image).into_iter();
        let unnamed = unnamed.flat_map(|content| self.unnamed.get(&content).into_iter().flatten().copied());
        let seal = |place: u32| {
            let exchange = self.exchange(place);
            let Call::Seal { grants, .. } = exchange.call else { return None };
            let given = grants.iter().find(|(name, _)| Some(*name) == viewer);
            let done = exchange.is_done().then_some(views::Reply::Done);
            Some(operation(exchange, views::Call::Seal(given.map(|(_, views)| views)), done))
        };
        sealings.chain(unnamed).filter_map(seal).collect()
    }

    /// What listings say about a grant, as operations.
    fn listed(&self, touches: &Touches, reads: Reads) -> Vec<Operation<Views>> {
        let question = |listing: u32, reply: views::Reply| {
            let listing = &self.listings.all[listing as usize];
            let begin_ns = match (listing.stale, listing.age_ns) {
                (false, _) => listing.sent_ns,
                (true, Some(age_ns)) => self.reflects_ns(listing.sent_ns, age_ns),
                (true, None) => self.first_ns,
            };
            let call = if listing.stale { views::Call::ListStale } else { views::Call::List };
            let answer = Some(Answer { end_ns: listing.done_ns, reply });
            Operation { source: Source::Operation(listing.op), begin_ns, call, answer }
        };
        let (mut all, mut ageless) = (Vec::new(), Vec::<Line>::new());
        for line in &touches.lines {
            let listing = &self.listings.all[line.listing as usize];
            match (listing.stale, listing.age_ns) {
                (true, _) if reads == Reads::Exact => {}
                // The age of such a listing is unknown. So among equal answers, the first one is the strictest.
                (true, None) => match ageless.iter_mut().find(|other| other.left == line.left) {
                    Some(other) => {
                        if listing.done_ns < self.listings.all[other.listing as usize].done_ns {
                            *other = *line;
                        }
                    }
                    None => ageless.push(*line),
                },
                _ => all.push(question(line.listing, views::Reply::Listed(line.left))),
            }
        }
        all.extend(ageless.iter().map(|line| question(line.listing, views::Reply::Listed(line.left))));
        let stale = touches.not_listed_stale.filter(|_| reads == Reads::Stale);
        let not_listed = touches.not_listed.into_iter().chain(stale);
        all.extend(not_listed.map(|listing| question(listing, views::Reply::NotListed)));
        all
    }

    /// The earliest state that a stale read may reflect: it contains every change that was acknowledged before this
    /// time.
    pub(super) fn reflects_ns(&self, sent_ns: i64, age_ns: u64) -> i64 {
        sent_ns.saturating_sub_unsigned(age_ns).max(self.first_ns)
    }
}

type CallAndReply = (views::Call, Option<views::Reply>);

/// What an exchange does to a grant. `None` if it does nothing: owners view their images without a grant.
fn on_grant(exchange: Exchange<'_>, own: bool) -> Option<CallAndReply> {
    let call = match exchange.call {
        Call::Grant { views, .. } => views::Call::Set(views),
        Call::View { .. } | Call::Fetch { .. } | Call::Thumbnail { .. } if own => return None,
        Call::View { .. } => views::Call::Take,
        Call::Fetch { .. } | Call::Thumbnail { .. } => views::Call::Read,
        Call::AskForViews { .. } => views::Call::Ask,
        Call::AnswerRequest { views, .. } => views::Call::Answer(views),
        _ => return None,
    };
    Some((call, reply(exchange)?))
}

fn on_group_grant(exchange: Exchange<'_>) -> Option<CallAndReply> {
    let call = match exchange.call {
        Call::GrantToGroup { views, .. } => views::Call::Set(views),
        Call::ViewInGroup { .. } => views::Call::Take,
        _ => return None,
    };
    Some((call, reply(exchange)?))
}

/// What an answer says about a grant. `None` if it says nothing, and `Some(None)` if the outcome is unknown.
fn reply(exchange: Exchange<'_>) -> Option<Option<views::Reply>> {
    Some(Some(match exchange.shown {
        Observed::Unknown => return Some(None),
        Observed::Done(Reply::Granted { views_left } | Reply::Viewed { views_left, .. }) => {
            views::Reply::Left(views_left)
        }
        Observed::Done(Reply::Fetched { .. } | Reply::Thumbnail { .. }) => views::Reply::SomeLeft,
        Observed::Done(_) => views::Reply::Done,
        Observed::UsedUp | Observed::Refused(Refusal::QuotaUsedUp { .. }) => views::Reply::UsedUp,
        Observed::Refused(Refusal::NoGrant { .. }) => views::Reply::NoGrant,
        Observed::Refused(Refusal::NoRequest { .. }) => views::Reply::Asked(false),
        Observed::Refused(_) | Observed::NotProven | Observed::Nothing => return None,
    }))
}

/// The same if requests may have been dropped. They are then ignored.
fn without_request(call: views::Call, reply: Option<views::Reply>) -> Option<CallAndReply> {
    match (call, reply) {
        (views::Call::Ask | views::Call::Answer(None), _) | (_, Some(views::Reply::Asked(_))) => None,
        (views::Call::Answer(Some(views)), Some(views::Reply::Done)) => {
            Some((views::Call::Set(views), Some(views::Reply::Left(views))))
        }
        (views::Call::Answer(Some(views)), reply) => Some((views::Call::Set(views), reply)),
        observed => Some(observed),
    }
}

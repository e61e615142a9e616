//! Who belongs to which group.

use std::collections::BTreeMap;

use loadgen_record::read::{Call, Exchange, Exchanges, Observed, Reply, hash::HashSet};
use veil_directory::{MAX_JOIN_REQUESTS, Refusal};

use super::{Histories, existence::Traces, in_order, operation, sorted};
use crate::check::{
    models::membership::{self, Membership},
    wgl::Operation,
};

/// Each list of members says something about every user who has to do with the group. This is the maximum number of
/// such statements that are examined.
const MAX_READS: usize = 1 << 24;

/// What the history says about the membership of users in groups.
#[derive(Debug, Default)]
pub(super) struct Parts<'a> {
    /// By group and user.
    all: BTreeMap<(&'a str, &'a str), Part>,
    /// Lists of members, by group.
    lists: BTreeMap<&'a str, Vec<u32>>,
    /// One in this many lists is examined.
    lists_one_in: usize,
}

/// What the history says about one user in one group, as indices of exchanges.
#[derive(Debug, Default)]
pub(super) struct Part {
    /// Those that concern the user.
    touches: Vec<u32>,
    /// The lists of members that name the user, in ascending order.
    listed: Vec<u32>,
}

impl<'a> Parts<'a> {
    pub(super) fn entry(&mut self, group: &'a str, user: &'a str) -> &mut Part {
        self.all.entry((group, user)).or_default()
    }

    /// Adds an exchange that says something about the membership of a user.
    pub(super) fn touch(&mut self, group: &'a str, user: &'a str, place: u32) {
        self.entry(group, user).touches.push(place);
    }

    /// An exchange lists the members.
    pub(super) fn list(&mut self, group: &'a str, place: u32) {
        self.lists.entry(group).or_default().push(place);
    }

    /// Evaluates the lists of members. Must be called after all exchanges were added.
    pub(super) fn add_lists(&mut self, exchanges: &'a Exchanges) {
        for (group, lists) in &self.lists {
            for place in lists {
                if let Observed::Done(Reply::Members { members, .. }) = exchanges.at(*place).shown {
                    for member in members {
                        self.all.entry((group, member)).or_default().listed.push(*place);
                    }
                }
            }
        }
        let lists = |group: &str| self.lists.get(group).map_or(0, Vec::len);
        let reads: usize = self.all.keys().map(|(group, _)| lists(group)).sum();
        self.lists_one_in = reads.div_ceil(MAX_READS).max(1);
    }

    /// The lists of a group that are examined.
    fn lists_of(&self, group: &str) -> impl Iterator<Item = u32> {
        self.lists.get(group).into_iter().flatten().step_by(self.lists_one_in).copied()
    }

    /// Everybody who has to do with a group.
    fn of_group(&self, group: &'a str) -> impl Iterator<Item = (&'a str, &Part)> {
        let parts = self.all.range((group, "")..).take_while(move |((other, _), _)| *other == group);
        parts.map(|((_, user), part)| (*user, part))
    }

    /// Everybody who may have been a member at some time.
    pub(super) fn possible_members(&self, exchanges: &'a Exchanges) -> HashSet<(&'a str, &'a str)> {
        let joins = |user: &str, part: &Part, place: u32| {
            let exchange = exchanges.at(place);
            let joins = match exchange.call {
                Call::CreateGroup { .. } => true,
                Call::AnswerJoin { user: other, accept, .. } => accept && other == user,
                // An answer may reveal a membership that nothing else in the history explains.
                _ => {
                    return part.on_part(place, exchange, user).is_some_and(|(call, reply)| {
                        reply == Some(MEMBER)
                            || matches!(call, membership::Call::Act(_))
                                && reply == Some(membership::Reply::Done)
                    });
                }
            };
            joins && (exchange.is_done() || exchange.is_unknown())
        };
        let all = self.all.iter();
        let joined =
            all.filter(|((_, user), part)| part.touches.iter().any(|place| joins(user, part, *place)));
        let mut possible: HashSet<_> = joined.map(|(part, _)| *part).collect();
        for group in self.lists.keys() {
            for place in self.lists_of(group) {
                if let Observed::Done(Reply::Members { members, .. }) = exchanges.at(place).shown {
                    possible.extend(members.iter().map(|member| (*group, member.as_str())));
                }
            }
        }
        possible
    }
}

impl Part {
    /// What an exchange says about the membership of the user in the group. `None` if it says nothing.
    fn on_part(
        &self,
        place: u32,
        exchange: Exchange<'_>,
        user: &str,
    ) -> Option<(membership::Call, Option<membership::Reply>)> {
        let call = match exchange.call {
            Call::CreateGroup { .. } => membership::Call::Found,
            Call::AskToJoin { .. } => membership::Call::Ask,
            Call::LeaveGroup { .. } => membership::Call::Leave,
            Call::AnswerJoin { user: other, accept, .. } if other == user => membership::Call::Answer(accept),
            Call::RemoveMember { member, .. } if member == user => membership::Call::Remove,
            Call::AnswerJoin { .. } => membership::Call::Act("answers a request to join"),
            Call::RemoveMember { .. } => membership::Call::Act("removes a member"),
            Call::GrantToGroup { .. } => membership::Call::Act("shares an image with the group"),
            Call::ViewInGroup { .. } => membership::Call::Act("views an image of the group"),
            Call::ListMembers { user: principal, .. } if principal == user => {
                membership::Call::Act("lists the members")
            }
            Call::ListMembers { .. } => membership::Call::List,
            _ => return None,
        };
        let reply = match exchange.shown {
            Observed::Unknown => match call {
                membership::Call::Act(_) | membership::Call::List => return None,
                _ => return Some((call, None)),
            },
            Observed::Done(Reply::Members { whole, .. }) => {
                match (call == membership::Call::List, self.listed.binary_search(&place).is_ok()) {
                    (true, true) => MEMBER,
                    (true, false) if whole => membership::Reply::NoMember,
                    (true, false) => return None,
                    // Whoever has asked for it.
                    (false, false) if whole => membership::Reply::LeftOut,
                    (false, _) => membership::Reply::Done,
                }
            }
            Observed::Done(_) => membership::Reply::Done,
            Observed::Refused(Refusal::NotMember { user: other, .. }) if other.as_str() == user => {
                membership::Reply::NoMember
            }
            Observed::Refused(Refusal::AlreadyMember { user: other, .. }) if other.as_str() == user => MEMBER,
            Observed::Refused(Refusal::NoJoinRequest { user: other, .. }) if other.as_str() == user => {
                membership::Reply::NotAsking
            }
            _ => return None,
        };
        Some((call, Some(reply)))
    }
}

const MEMBER: membership::Reply = membership::Reply::Member;

impl<'a> Histories<'a> {
    /// Groups that certainly still exist: their founders are known, and never tried to leave, and nobody
    /// tried to remove them.
    pub(super) fn steady_groups(&self) -> HashSet<&'a str> {
        let founded = self.groups.iter().filter(|(_, traces)| traces.is_created());
        let steady = founded.filter(|(group, traces)| {
            let founders: HashSet<&str> =
                traces.created.iter().map(|place| self.exchange(*place).call.principal()).collect();
            founders.into_iter().all(|founder| self.stays(group, founder))
        });
        steady.map(|(group, _)| *group).collect()
    }

    fn stays(&self, group: &str, founder: &str) -> bool {
        let touches = self.parts.all.get(&(group, founder)).into_iter().flat_map(|part| &part.touches);
        touches.map(|place| self.exchange(*place)).all(|exchange| match exchange.call {
            Call::LeaveGroup { .. } => false,
            Call::RemoveMember { member, .. } => member != founder,
            _ => true,
        })
    }

    /// Whether a group certainly still exists.
    pub(crate) fn is_steady(&self, group: &str) -> bool {
        self.steady.contains(group)
    }

    /// Whether it is certain if a group exists: either it still does, or nobody can have created it.
    pub(super) fn is_judged(&self, group: &str, traces: &Traces) -> bool {
        self.is_steady(group) || (self.own && !traces.is_created())
    }

    /// Everybody who may have been a member of a group at some time: group and user.
    pub(crate) fn possible_members(&self) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.shared.possible_members()
    }

    /// One in this many lists of members is examined.
    pub(crate) fn member_lists_one_in(&self) -> usize {
        self.parts.lists_one_in
    }

    /// How many groups are not checked, because they may have ended.
    pub(crate) fn unsteady_groups(&self) -> u64 {
        self.groups.iter().filter(|(group, traces)| !self.is_judged(group, traces)).count() as u64
    }

    /// Whether so many users have to do with a group that some requests to join it may have been dropped.
    pub(crate) fn is_overrun(&self, group: &'a str) -> bool {
        self.parts.of_group(group).take(MAX_JOIN_REQUESTS + 1).count() > MAX_JOIN_REQUESTS
    }

    /// How many groups that certainly still exist are not checked for that reason.
    pub(crate) fn overrun_groups(&self) -> u64 {
        self.steady.iter().filter(|group| self.is_overrun(group)).count() as u64
    }

    /// The history of every user's membership in every group.
    pub(crate) fn memberships(
        &self,
    ) -> impl Iterator<Item = ((&'a str, &'a str), Vec<Operation<Membership>>)> {
        let judged = self.steady.iter().copied().filter(|group| !self.is_overrun(group));
        in_order(judged).flat_map(move |group| {
            // They say something about everybody who has to do with the group.
            let lists = self.parts.lists_of(group).map(|place| (place, self.exchange(place)));
            let lists: Vec<(u32, Exchange<'a>)> = lists.collect();
            let parts = self.parts.of_group(group);
            parts.map(move |(user, part)| ((group, user), self.membership(group, user, part, &lists)))
        })
    }

    /// The history of a user's membership in a group that has these lists.
    fn membership(
        &self,
        group: &str,
        user: &str,
        part: &Part,
        lists: &[(u32, Exchange<'a>)],
    ) -> Vec<Operation<Membership>> {
        let most = part.touches.len() + lists.len() + self.nodes.len();
        let mut all: Vec<Operation<Membership>> = Vec::with_capacity(most);
        let touches = part.touches.iter().map(|place| (*place, self.exchange(*place)));
        // The lists that the user requested are already among these.
        let lists = lists.iter().filter(|(_, list)| list.call.principal() != user);
        all.extend(touches.chain(lists.copied()).filter_map(|(place, exchange)| {
            let (call, reply) = part.on_part(place, exchange, user)?;
            Some(operation(exchange, call, reply))
        }));
        let held = |node: &super::Held<'_>| {
            let held = node.groups.get(group);
            let is = |names: &[String]| names.binary_search_by(|name| name.as_str().cmp(user)).is_ok();
            node.social.then(|| match held {
                Some(held) if is(&held.members) => MEMBER,
                Some(held) if is(&held.asking) => membership::Reply::Asking,
                _ => membership::Reply::Outside,
            })
        };
        all.extend(self.read_back(held, membership::Call::Read));
        sorted(all)
    }
}

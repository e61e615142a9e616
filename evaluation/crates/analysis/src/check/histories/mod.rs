//! Sorts the history of a run by the objects of the directory. The final states of the nodes are the last questions
//! about each.
//!
//! Objects are independent, so each can be ordered by itself. If an operation concerns two objects (a view through a
//! group needs a
//! member, and uses the group's views), each of them gets its part of it. That may hide a violation, but never creates
//! one.

mod exchange;
mod existence;
mod grants;
mod groups;
mod held;
mod listed;
mod sessions;
mod shared;

use std::{collections::BTreeMap, sync::OnceLock};

use loadgen_record::read::{
    Exchange, Exchanges, Listings, Observed,
    hash::{HashMap, HashSet},
};
use veil_types::ImageId;

use self::{existence::Traces, grants::Touches, groups::Parts, held::Held, shared::Shared};
use crate::check::{
    Evidence,
    wgl::{Answer, Model, Operation, Principals, Source},
};

pub(crate) use self::{existence::Contents, grants::Reads};

/// What identifies a grant: the image, and the user or group that has views of it.
pub(crate) type GrantKey<'a> = (ImageId, &'a str);
/// Owner and content: all that is known about an image whose sealing was not acknowledged.
type Content<'a> = (&'a str, &'a [u8; 32]);

/// The history of each object.
pub(crate) struct Histories<'a> {
    exchanges: &'a Exchanges,
    listings: &'a Listings,
    /// Whether the cluster was empty before the run.
    own: bool,
    /// How many operations concern at least one object.
    pub operations: u64,
    users: HashMap<&'a str, Traces>,
    groups: BTreeMap<&'a str, Traces>,
    images: BTreeMap<ImageId, Traces>,
    /// Sealings of unknown outcome, by the content that they would have recorded.
    unnamed: HashMap<Content<'a>, Vec<u32>>,
    grants: HashMap<GrantKey<'a>, Touches>,
    group_grants: BTreeMap<GrantKey<'a>, Touches>,
    parts: Parts<'a>,
    sessions: BTreeMap<&'a str, Vec<u32>>,
    /// Groups that certainly still exist.
    steady: HashSet<&'a str>,
    /// Images that too many sealings of unknown outcome may have created.
    vague: HashSet<ImageId>,
    shared: Shared<'a>,
    nodes: Vec<Held<'a>>,
    /// A time before all operations.
    first_ns: i64,
    /// When the nodes were read back. Later than every operation.
    read_ns: i64,
    /// Who requested each operation, by its number. Built when a violation is described.
    places: OnceLock<HashMap<u64, &'a str>>,
}

impl<'a> Histories<'a> {
    /// Sorts a history by object.
    pub(crate) fn of(evidence: &Evidence<'a>) -> Self {
        // A node that lags behind shows an earlier state. The check `converged` reports that.
        let applied = evidence.answered().iter().map(|node| node.applied).max();
        let nodes = evidence.answered().iter().filter(|node| Some(node.applied) == applied);
        let (exchanges, listings) = (&evidence.history.exchanges, &evidence.history.listings);
        let times = exchanges.iter().map(|one| (one.sent_ns, one.done_ns.unwrap_or(one.sent_ns)));
        let times = times.chain(listings.all.iter().map(|one| (one.sent_ns, one.done_ns)));
        let (first_ns, last_ns) = times.fold((0, 0), |(first, last): (i64, i64), (sent_ns, done_ns)| {
            (first.min(sent_ns), last.max(sent_ns).max(done_ns))
        });
        let mut histories = Self {
            exchanges,
            listings,
            own: evidence.own,
            operations: 0,
            users: HashMap::default(),
            groups: BTreeMap::new(),
            images: BTreeMap::new(),
            unnamed: HashMap::default(),
            grants: HashMap::default(),
            group_grants: BTreeMap::new(),
            parts: Parts::default(),
            sessions: BTreeMap::new(),
            steady: HashSet::default(),
            vague: HashSet::default(),
            shared: Shared::default(),
            nodes: Held::all(nodes),
            first_ns: first_ns.saturating_sub(1),
            read_ns: last_ns.saturating_add(1),
            places: OnceLock::new(),
        };
        for (place, exchange) in (0..).zip(exchanges.iter()) {
            let is_of_an_object = match exchange.shown {
                Observed::Nothing => false,
                Observed::Refused(refusal) => histories.add_refusal(place, &exchange, refusal),
                Observed::Done(_) | Observed::Unknown | Observed::UsedUp | Observed::NotProven => {
                    histories.add(place, &exchange)
                }
            };
            histories.add_principal(&exchange);
            histories.operations += u64::from(is_of_an_object);
        }
        histories.add_nodes();
        histories.steady = histories.steady_groups();
        histories.vague = histories.vague_images();
        histories.parts.add_lists(exchanges);
        histories.shared = Shared::of(&histories);
        histories.add_listings();
        histories
    }

    fn exchange(&self, place: u32) -> Exchange<'a> {
        self.exchanges.at(place)
    }

    /// The owner of an image, if its sealing was acknowledged.
    pub(crate) fn owner(&self, image: ImageId) -> Option<&'a str> {
        let sealing = self.images.get(&image)?.created.first()?;
        existence::content_of(self.exchange(*sealing)).map(|(owner, _)| owner)
    }

    /// The owner of an image. If its sealing was not acknowledged, what nodes report.
    pub(crate) fn owner_or_held(&self, image: ImageId) -> Option<&'a str> {
        let held = || self.nodes.iter().find_map(|node| node.images.get(&image));
        self.owner(image).or_else(|| held().map(|state| state.owner.as_str()))
    }

    /// Whether the beginning of an image's history is known. Images whose sealing was not acknowledged are only known
    /// from nodes.
    fn is_known(&self, image: ImageId) -> bool {
        self.images.get(&image).is_some_and(Traces::is_created) || (self.own && !self.nodes.is_empty())
    }

    /// Whether any node has reported its groups and requests for views.
    pub(crate) fn has_read_social(&self) -> bool {
        self.nodes.iter().any(|node| node.social)
    }

    /// The final answers of the nodes, without duplicates; empty for a node that was not asked.
    fn read_back<M: Model>(
        &self,
        held: impl Fn(&Held<'a>) -> Option<M::Reply>,
        call: M::Call,
    ) -> impl Iterator<Item = Operation<M>> {
        let mut answers: Vec<(M::Reply, Vec<u64>)> = Vec::new();
        for one in &self.nodes {
            let Some(reply) = held(one) else { continue };
            match answers.iter_mut().find(|(other, _)| *other == reply) {
                Some((_, nodes)) => nodes.extend(&one.nodes),
                None => answers.push((reply, one.nodes.clone())),
            }
        }
        let at_ns = self.read_ns;
        answers.into_iter().map(move |(reply, mut nodes)| {
            nodes.sort_unstable();
            Operation {
                source: Source::ReadBack(nodes.into()),
                begin_ns: at_ns,
                call: call.clone(),
                answer: Some(Answer { end_ns: at_ns, reply }),
            }
        })
    }
}

impl Principals for Histories<'_> {
    fn who(&self, op: u64) -> Option<&str> {
        let places = self.places.get_or_init(|| {
            let exchanges = self.exchanges.iter().map(|exchange| (exchange.op, exchange.call.principal()));
            let users = &self.listings.users;
            let listings = self.listings.all.iter();
            let listings = listings.map(|listing| (listing.op, users[listing.user as usize].as_str()));
            exchanges.chain(listings).collect()
        });
        places.get(&op).copied()
    }
}

/// An exchange as an operation on one object.
fn operation<M: Model>(exchange: Exchange<'_>, call: M::Call, reply: Option<M::Reply>) -> Operation<M> {
    Operation {
        source: Source::Operation(exchange.op),
        begin_ns: exchange.sent_ns,
        call,
        answer: reply.zip(exchange.done_ns).map(|(reply, end_ns)| Answer { end_ns, reply }),
    }
}

/// Sorts objects, so that they are always examined in the same order.
fn in_order<T: Ord>(all: impl Iterator<Item = T>) -> impl Iterator<Item = T> {
    let mut all: Vec<T> = all.collect();
    all.sort_unstable();
    all.into_iter()
}

fn sorted<M: Model>(mut operations: Vec<Operation<M>>) -> Vec<Operation<M>> {
    operations.sort_by_key(|operation| operation.begin_ns);
    operations
}

/// The first digits of a digest, as people compare them.
pub(crate) fn short(digest: &[u8; 32]) -> String {
    digest[..6].iter().map(|b| format!("{b:02x}")).collect()
}

//! The existence of users, groups and images: each is created once, and never deleted.

use loadgen_record::read::{
    Call, Exchange,
    escape::line,
    hash::{HashMap, HashSet},
};
use veil_types::ImageId;

use super::{Content, Histories, in_order, operation, short, sorted};
use crate::check::{
    models::existence::{self, Existence, State, Value},
    wgl::{Answer, Operation, Source},
};

/// If more sealings of unknown outcome than this may have created an image, its initial views are not judged.
const MAX_SEALINGS: usize = 256;

/// What the history says about the existence of one object.
#[derive(Debug, Default)]
pub(super) struct Traces {
    /// The operations that created it, or may have.
    pub created: Vec<u32>,
    /// The strictest proof that it exists. Objects are never deleted, so this is the proof that ended first.
    needed: Option<Moment>,
    /// The strictest proof that it does not exist yet: the one that began last.
    missed: Option<Moment>,
}

/// An operation whose answer shows whether the object exists.
#[derive(Debug, Clone, Copy)]
struct Moment {
    op: u64,
    begin_ns: i64,
    end_ns: i64,
    what: &'static str,
}

impl Moment {
    fn of(exchange: &Exchange<'_>, what: &'static str) -> Self {
        let end_ns = exchange.done_ns.unwrap_or(i64::MAX);
        Self { op: exchange.op, begin_ns: exchange.sent_ns, end_ns, what }
    }

    fn operation(self, reply: existence::Reply) -> Operation<Existence> {
        let Self { op, begin_ns, end_ns, what } = self;
        Operation {
            source: Source::Operation(op),
            begin_ns,
            call: existence::Call::Need(what),
            answer: Some(Answer { end_ns, reply }),
        }
    }
}

impl Traces {
    /// Whether an operation created it, or may have.
    pub(super) fn is_created(&self) -> bool {
        !self.created.is_empty()
    }

    /// Records an answer that is only possible if the object exists.
    pub(super) fn need(&mut self, exchange: &Exchange<'_>, what: &'static str) {
        self.need_at(Moment::of(exchange, what));
    }

    fn need_at(&mut self, moment: Moment) {
        if self.needed.is_none_or(|first| moment.end_ns < first.end_ns) {
            self.needed = Some(moment);
        }
    }

    /// Records an answer that is only possible if the object does not exist.
    pub(super) fn miss(&mut self, exchange: &Exchange<'_>, what: &'static str) {
        self.miss_at(Moment::of(exchange, what));
    }

    fn miss_at(&mut self, moment: Moment) {
        if self.missed.is_none_or(|last| moment.begin_ns > last.begin_ns) {
            self.missed = Some(moment);
        }
    }

    /// Records a list of the owner's images, which contained this one or did not.
    pub(super) fn list(&mut self, op: u64, begin_ns: i64, end_ns: i64, is_there: bool) {
        let moment = Moment { op, begin_ns, end_ns, what: "lists their own images" };
        match is_there {
            true => self.need_at(moment),
            false => self.miss_at(moment),
        }
    }

    fn operations(&self) -> impl Iterator<Item = Operation<Existence>> {
        let needed = self.needed.map(|moment| moment.operation(existence::Reply::Done));
        let missed = self.missed.map(|moment| moment.operation(existence::Reply::Missing));
        needed.into_iter().chain(missed)
    }
}

impl<'a> Histories<'a> {
    fn create(&self, place: u32, value: usize) -> Operation<Existence> {
        let exchange = self.exchange(place);
        let done = exchange.is_done().then_some(existence::Reply::Done);
        operation(exchange, existence::Call::Create(value), done)
    }

    fn at_first(&self) -> State {
        match self.own {
            true => State::Absent,
            // The user may have been registered before the run.
            false => State::Anything,
        }
    }

    /// The history of every user whom the run registered or tried to register. If the run started the cluster, also
    /// that of all other users who were able to do something.
    pub(crate) fn users(&self) -> impl Iterator<Item = (&'a str, State, Vec<Operation<Existence>>)> {
        let judged = self.users.iter().filter(|(_, traces)| self.own || traces.is_created());
        in_order(judged.map(|(user, _)| *user)).map(|user| {
            let traces = &self.users[user];
            let mut all: Vec<_> = traces.created.iter().map(|place| self.create(*place, 0)).collect();
            all.extend(traces.operations());
            all.extend(self.read_back(
                |node| match node.users.contains(user) {
                    true => Some(existence::Reply::Is(0)),
                    false => Some(existence::Reply::Missing),
                },
                existence::Call::Read,
            ));
            (user, self.at_first(), sorted(all))
        })
    }

    /// The same for every group.
    pub(crate) fn groups(&self) -> impl Iterator<Item = (&'a str, State, Vec<Operation<Existence>>)> {
        let judged = self.groups.iter().filter(|(group, traces)| self.is_judged(group, traces));
        judged.map(|(group, traces)| {
            let mut all: Vec<_> = traces.created.iter().map(|place| self.create(*place, 0)).collect();
            all.extend(traces.operations());
            let held = |node: &super::Held<'_>| match node.groups.contains_key(group) {
                _ if !node.social => None,
                true => Some(existence::Reply::Is(0)),
                false => Some(existence::Reply::Missing),
            };
            all.extend(self.read_back(held, existence::Call::Read));
            (*group, self.at_first(), sorted(all))
        })
    }

    /// The history of every image's record. Contents are identified by their index in `contents`.
    pub(crate) fn images(
        &self,
        contents: &Contents<'a>,
    ) -> impl Iterator<Item = (ImageId, Vec<Operation<Existence>>)> {
        let there = self.nodes.iter().flat_map(|node| node.images.keys());
        let mut images: Vec<ImageId> = self.images.keys().copied().collect();
        images.extend(there.filter(|image| self.own && !self.images.contains_key(image)));
        images.sort_unstable();
        images.dedup();
        // Nothing is known about images from before the run.
        images.retain(|image| self.is_known(*image));
        images.into_iter().map(|image| {
            let traces = self.images.get(&image);
            let sealings = traces.into_iter().flat_map(|traces| &traces.created);
            let mut all: Vec<_> = sealings
                .map(|place| self.create(*place, contents.place(content_of(self.exchange(*place)))))
                .collect();
            for content in self.unnamed_contents(image) {
                // At most one of these sealings created the image. The first one had the most time for it, so it can
                // stand for all of them.
                let first = self.unnamed.get(&content).and_then(|sealings| sealings.first());
                all.extend(first.map(|place| self.create(*place, contents.place(Some(content)))));
            }
            all.extend(traces.into_iter().flat_map(Traces::operations));
            all.extend(self.read_back(
                |node| {
                    Some(match node.images.get(&image) {
                        Some(state) => {
                            existence::Reply::Is(contents.place(Some((&state.owner, &state.digest))))
                        }
                        None => existence::Reply::Missing,
                    })
                },
                existence::Call::Read,
            ));
            (image, sorted(all))
        })
    }

    /// Images without an acknowledged sealing that any of more than [`MAX_SEALINGS`] may have created.
    pub(super) fn vague_images(&self) -> HashSet<ImageId> {
        let is_vague = |content: Content<'_>| {
            self.unnamed.get(&content).is_some_and(|sealings| sealings.len() > MAX_SEALINGS)
        };
        let held = self.nodes.iter().flat_map(|node| &node.images);
        held.filter(|(_, state)| is_vague((&state.owner, &state.digest)))
            .map(|(image, _)| *image)
            .filter(|image| !self.images.get(image).is_some_and(Traces::is_created))
            .collect()
    }

    /// The contents that nodes report for an image whose sealing was not acknowledged.
    pub(super) fn unnamed_contents(&self, image: ImageId) -> Vec<Content<'a>> {
        if self.images.get(&image).is_some_and(Traces::is_created) {
            return Vec::new();
        }
        let states = self.nodes.iter().filter_map(|node| node.images.get(&image));
        let mut contents: Vec<Content<'a>> =
            states.map(|state| (state.owner.as_str(), &state.digest)).collect();
        contents.sort_unstable();
        contents.dedup();
        contents
    }
}

pub(super) fn content_of(exchange: Exchange<'_>) -> Option<Content<'_>> {
    match exchange.call {
        Call::Seal { owner, digest, .. } => Some((owner, digest)),
        _ => None,
    }
}

/// All contents that images may have, without duplicates.
pub(crate) struct Contents<'a> {
    places: HashMap<Content<'a>, usize>,
    /// The contents in words, by index.
    pub words: Vec<Value>,
}

impl<'a> Contents<'a> {
    pub(crate) fn of(histories: &Histories<'a>) -> Self {
        let mut contents = Self { places: HashMap::default(), words: Vec::new() };
        let sealings = histories.images.values().flat_map(|traces| &traces.created);
        let sealings = sealings.filter_map(|place| content_of(histories.exchange(*place)));
        let held = histories.nodes.iter().flat_map(|node| node.images.values());
        let held = held.map(|state| (state.owner.as_str(), &state.digest));
        for content in sealings.chain(histories.unnamed.keys().copied()).chain(held) {
            contents.places.entry(content).or_insert_with(|| {
                let made = format!("an image of {} with content {}…", line(content.0), short(content.1));
                contents.words.push(Value { making: format!("seals {made}"), made });
                contents.words.len() - 1
            });
        }
        contents
    }

    fn place(&self, content: Option<Content<'_>>) -> usize {
        content.and_then(|content| self.places.get(&content).copied()).unwrap_or(usize::MAX)
    }
}

//! Linearizability of registers and of strings. Each key is decided on its own, by a search if its values repeat.

use std::collections::HashSet;

use serde_json::Value;

use crate::{
    CheckError, Options, Type,
    findings::Findings,
    history::Op,
    object::Object,
    unique::{self, Decision},
    value::{Atom, Atoms, Interner, brief},
    wgl::{
        decide::around,
        model::{Answer, Model, Operation, Source},
        search::{Budget, Found, refutes, search},
        shrink::{Start, shrink},
    },
};

/// The steps of a first search of each key. Expensive keys are only searched further if no other shows a violation.
const BRIEF_STEPS: u64 = 20_000;
/// The steps of a second search.
const LONG_STEPS: u64 = 20_000_000;
/// The steps of all second searches together.
const ALL_STEPS: u64 = 200_000_000;
/// The steps that each search gets for each operation, on top of those.
const STEPS_EACH: u64 = 200;
const CONFIGURATIONS: usize = 65_536;
/// Maximum number of reads with one prefix that guide a search.
const MAX_GUIDING_READS: usize = 256;

/// A model that is built from the operations on an object.
pub(crate) trait Load: Model + Sized {
    fn load(object: &Object, options: &Options) -> Result<Problem<Self>, CheckError>;

    /// The verdict on an object that has loaded, if it needs no search.
    fn decide<'h>(_object: &Object<'h>, _options: &Options) -> Option<Decision<'h>> {
        None
    }
}

/// The input of a search.
pub(crate) struct Problem<M: Model> {
    model: M,
    initial: M::State,
    operations: Vec<Operation<M>>,
    /// Whether any answer depends on the state.
    is_observed: bool,
}

pub(crate) fn check<M: Load>(
    objects: &[Object],
    options: &Options,
    findings: &mut Findings,
) -> Result<(), CheckError> {
    let (mut open, mut is_violated, mut steps_left) = (objects.iter().collect::<Vec<_>>(), false, ALL_STEPS);
    for steps in [BRIEF_STEPS, LONG_STEPS] {
        for object in std::mem::take(&mut open) {
            let problem = M::load(object, options)?;
            let Problem { model, initial, operations, is_observed } = &problem;
            if !is_observed {
                continue;
            }
            if let Some(decision) = M::decide(object, options) {
                findings.checked += operations.len() as u64;
                if let Err(violation) = decision {
                    is_violated = true;
                    findings.add_diagnosed(
                        "not linearizable",
                        || violation.diagnosis(object),
                        || violation.counter_example(object),
                    );
                }
                continue;
            }
            if is_violated && steps == LONG_STEPS {
                open.push(object);
                continue;
            }
            let steps = steps.min(steps_left) + STEPS_EACH * operations.len() as u64;
            let budget = Budget { steps, configurations: CONFIGURATIONS };
            let searched = search(model, std::slice::from_ref(initial), operations, budget);
            let (examined, violation) = match searched.found {
                Found::Linearizable => (operations.len(), None),
                Found::Violation { at } => (at + 1, Some((problem, at))),
                Found::Undecided(_) => {
                    let stuck = searched.stuck.filter(|_| !is_violated);
                    steps_left = steps_left.saturating_sub(steps);
                    let Some((window, at)) = stuck.and_then(|stuck| problem.refute_near(stuck, budget))
                    else {
                        open.push(object);
                        continue;
                    };
                    (at + 1, Some((window, at)))
                }
            };
            findings.checked += examined as u64;
            if let Some((problem, at)) = violation {
                is_violated = true;
                let answer = recorded(object, &problem.operations[at]);
                findings
                    .add_wrong("not linearizable", object, answer, || problem.counter_example(object, at));
            }
        }
    }
    if let Some(first) = open.first() {
        if is_violated {
            findings.remark = Some(format!("keys left undecided: {}", open.len()));
        }
        let others = if open.len() > 1 { format!(" and of {} more", open.len() - 1) } else { String::new() };
        findings.undecided = Some(format!(
            "the search{}{others} gave up: too many operations overlap or have an unknown outcome",
            first.of_key()
        ));
    }
    Ok(())
}

impl<M: Model> Problem<M> {
    /// Looks for a violation among the operations around one, from an unknown state. Returns those, and its place.
    fn refute_near(self, stuck: usize, budget: Budget) -> Option<(Self, usize)> {
        let (initial, budget) = (self.model.anything(), Budget { steps: budget.steps / 4, ..budget });
        let (operations, at) = [0, 4, 16, 64, 256, 1_024].into_iter().find_map(|width| {
            let (_, near) = around(&self.model, &self.operations, stuck, width)?;
            let (_, at) = refutes(&self.model, std::slice::from_ref(&initial), &near, budget);
            Some((near, at?))
        })?;
        Some((Self { initial, operations, ..self }, at))
    }

    fn counter_example(&self, object: &Object, at: usize) -> (String, Vec<crate::Operation>) {
        let example = shrink(&self.model, std::slice::from_ref(&self.initial), &self.operations, at);
        let last_end = example.answered.iter().filter_map(Operation::end_ns).max();
        let optional = example.unknown.iter().chain(&example.indifferent);
        let optional = optional.filter(|operation| Some(operation.begin_ns) < last_end).count();
        let start = match example.start {
            Start::Beginning(_) => format!("starting from {}", self.model.state_words(&self.initial)),
            Start::Anything { .. } => "whatever the value was before".to_owned(),
        };
        let others = match optional {
            0 => String::new(),
            1 => ", with or without one other write that may overlap them".to_owned(),
            _ => format!(", with or without any of {optional} other writes that may overlap them"),
        };
        let shown = example.answered.iter().map(|operation| object.show(recorded(object, operation)));
        let why = format!(
            "No order of these operations{} explains their results, {start}{others}.",
            object.of_key()
        );
        (why, shown.collect())
    }
}

/// The inverse of [`operation`].
fn recorded<'h, M: Model>(object: &Object<'h>, operation: &Operation<M>) -> &'h Op {
    object.ops[object.ops.partition_point(|op| i64::from(op.begin) < operation.begin_ns)]
}

/// An operation for the search, whose clock is the position of an event. One that failed is of no concern.
fn operation<M: Model<Reply = ()>>(op: &Op, call: M::Call) -> Option<Operation<M>> {
    (op.outcome != Type::Fail).then(|| Operation {
        source: Source::Operation(op.begin.into()),
        begin_ns: op.begin.into(),
        call,
        answer: op.is_ok().then_some(Answer { end_ns: op.end.into(), reply: () }),
    })
}

/// A set of numbers that is quick to build, and may claim to have too many. That is good enough to guide a search.
#[derive(Default)]
struct Sketch([u64; 32]);

impl Sketch {
    fn insert(&mut self, number: u64) {
        self.0[number as usize / 64 % 32] |= 1 << (number % 64);
    }

    fn contains(&self, number: u64) -> bool {
        self.0[number as usize / 64 % 32] & (1 << (number % 64)) != 0
    }
}

/// The calls that can still take effect.
fn remaining<'c, C>(
    waiting: &'c [(&C, &())],
    others: &'c [(&C, u32)],
) -> impl Iterator<Item = &'c C> + Clone {
    let others = others.iter().filter(|(_, times)| *times > 0).map(|(call, _)| *call);
    waiting.iter().map(|(call, ())| *call).chain(others)
}

/// A register. Its state is `None` if it may hold anything.
#[derive(Debug)]
pub(crate) struct Register(Atoms);

/// An operation on a register, with its result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Access {
    finds: Option<Atom>,
    leaves: Atom,
}

impl Load for Register {
    fn decide<'h>(object: &Object<'h>, options: &Options) -> Option<Decision<'h>> {
        unique::register(object, options)
    }

    fn load(object: &Object, options: &Options) -> Result<Problem<Self>, CheckError> {
        let (mut atoms, mut operations) = (Atoms::default(), Vec::<Operation<Self>>::new());
        let initial = atoms.of(&options.initial);
        let mut reads = Vec::new();
        for &op in &object.ops {
            let access = match (object.f(op), object.argument(op)) {
                ("write", value) => Access { finds: None, leaves: atoms.written(&value) },
                ("cas", Value::Array(pair)) if pair.len() == 2 => {
                    Access { finds: Some(atoms.of(&pair[0])), leaves: atoms.written(&pair[1]) }
                }
                ("cas", _) => return Err(object.error(op, "`cas` needs a pair [old new]")),
                _ if op.is_ok() => {
                    let value = atoms.of(&object.result(op));
                    reads.push((op, value));
                    Access { finds: Some(value), leaves: value }
                }
                _ => continue,
            };
            operations.extend(operation(op, access));
        }
        for (op, atom) in reads {
            let value = atoms.value(atom);
            if atom != initial && !value.is_null() {
                atoms.expect_written_type(&value).map_err(|problem| object.error(op, problem))?;
            }
        }
        // A write of unknown outcome explains nothing if nobody finds its value.
        let found: HashSet<Atom> = operations.iter().filter_map(|one| one.call.finds).collect();
        operations.retain(|one| one.answer.is_some() || found.contains(&one.call.leaves));
        let is_observed = operations.iter().any(|one| one.answer.is_some() && one.call.finds.is_some());
        Ok(Problem { model: Self(atoms), initial: Some(initial), operations, is_observed })
    }
}

impl Model for Register {
    type State = Option<Atom>;
    type Call = Access;
    type Reply = ();

    const HAS_FEW_STATES: bool = true;

    fn shortfall(&self, state: &Option<Atom>, waiting: &[(&Access, &())], others: &[(&Access, u32)]) -> u32 {
        let Some(state) = *state else { return 0 };
        let number = |atom| match atom {
            Atom::Integer(number) => number as u64,
            Atom::Other(number) => !u64::from(number),
        };
        let mut possible = Sketch::default();
        possible.insert(number(state));
        let calls = remaining(waiting, others);
        for write in calls.clone().filter(|call| !self.is_question(call, &())) {
            possible.insert(number(write.leaves));
        }
        // Among the others, a `cas` may be of unknown outcome, and then need not find its value.
        let certain =
            calls.enumerate().filter(|(at, call)| *at < waiting.len() || self.is_question(call, &()));
        certain.filter(|(_, call)| call.finds.is_some_and(|value| !possible.contains(number(value)))).count()
            as u32
    }

    fn step(&self, state: &Option<Atom>, call: &Access, _: Option<&()>) -> Option<Option<Atom>> {
        (state.is_none() || call.finds.is_none() || call.finds == *state).then_some(Some(call.leaves))
    }

    fn is_question(&self, call: &Access, (): &()) -> bool {
        call.finds == Some(call.leaves)
    }

    fn anything(&self) -> Option<Atom> {
        None
    }

    fn state_words(&self, state: &Option<Atom>) -> String {
        state.map_or_else(|| "anything".to_owned(), |atom| self.0.show(atom))
    }
}

/// A string that is replaced and appended to.
///
/// Concurrent appends give a different string in each order. But only the strings that were read matter, so a state is
/// either a prefix of some of those, or [`Content::Unread`].
#[derive(Debug)]
pub(crate) struct Text {
    /// The values of all operations.
    strings: Vec<String>,
    /// Those that were read, as sorted indices into `strings`.
    reads: Vec<u32>,
    /// The state in which the key holds each of the `strings`.
    contents: Vec<Content>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Content {
    /// The first `length` bytes of the reads `from..to`, and of no others.
    Prefix {
        from: u32,
        to: u32,
        length: u32,
    },
    /// No read begins with it.
    Unread,
    Anything,
}

/// An operation on a string, with the index of its argument or result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Edit {
    Get(u32),
    Put(u32),
    Append(u32),
}

impl Text {
    fn empty(&self) -> Content {
        Content::Prefix { from: 0, to: self.reads.len() as u32, length: 0 }
    }

    fn append(&self, content: Content, string: u32) -> Content {
        let Content::Prefix { from, to, length } = content else { return content };
        let suffix = self.strings[string as usize].as_bytes();
        let rest = |read: &u32| &self.strings[*read as usize].as_bytes()[length as usize..];
        let reads = &self.reads[from as usize..to as usize];
        let before = reads.partition_point(|read| rest(read) < suffix);
        match reads[before..].partition_point(|read| rest(read).starts_with(suffix)) as u32 {
            0 => Content::Unread,
            count => {
                let from = from + before as u32;
                Content::Prefix { from, to: from + count, length: length + suffix.len() as u32 }
            }
        }
    }
}

impl Load for Text {
    fn decide<'h>(object: &Object<'h>, _: &Options) -> Option<Decision<'h>> {
        unique::text(object)
    }

    fn load(object: &Object, _: &Options) -> Result<Problem<Self>, CheckError> {
        let (mut strings, mut reads, mut operations) =
            (Interner::<String>::default(), Vec::new(), Vec::new());
        for &op in &object.ops {
            let edit = match (object.f(op), object.argument(op)) {
                ("get", _) if !op.is_ok() => continue,
                ("get", _) => {
                    let result = object.result(op);
                    let text = if result.is_null() { Some("") } else { result.as_str() };
                    let read =
                        strings.number(text.ok_or_else(|| object.error(op, "`get` must return a string"))?);
                    reads.push(read);
                    Edit::Get(read)
                }
                ("put", Value::String(text)) => Edit::Put(strings.number(text.as_str())),
                (_, Value::String(text)) => Edit::Append(strings.number(text.as_str())),
                (f, _) => return Err(object.error(op, format!("`{f}` needs a string"))),
            };
            operations.extend(operation(op, edit));
        }
        let strings = strings.all;
        reads.sort_unstable_by_key(|read| &strings[*read as usize]);
        reads.dedup();
        let mut model = Self { strings, reads, contents: Vec::new() };
        model.contents =
            (0..model.strings.len() as u32).map(|string| model.append(model.empty(), string)).collect();
        Ok(Problem { initial: model.empty(), is_observed: !model.reads.is_empty(), model, operations })
    }
}

impl Model for Text {
    type State = Content;
    type Call = Edit;
    type Reply = ();

    const HAS_FEW_STATES: bool = true;

    fn shortfall(&self, state: &Content, waiting: &[(&Edit, &())], others: &[(&Edit, u32)]) -> u32 {
        let mut possible = Sketch::default();
        let mut allow = |content: Content| {
            if let Content::Prefix { from, to, .. } = content {
                (from..to).take(MAX_GUIDING_READS).for_each(|read| possible.insert(read.into()));
            }
        };
        allow(*state);
        let calls = remaining(waiting, others);
        for call in calls.clone() {
            if let Edit::Put(string) = call {
                allow(self.contents[*string as usize]);
            }
        }
        let is_impossible = |call: &&Edit| match call {
            Edit::Get(string) => matches!(
                self.contents[*string as usize],
                Content::Prefix { from, .. } if !possible.contains(from.into())
            ),
            _ => false,
        };
        calls.filter(is_impossible).count() as u32
    }

    fn step(&self, state: &Content, call: &Edit, reply: Option<&()>) -> Option<Content> {
        let next = match *call {
            Edit::Get(string) => Some(self.contents[string as usize])
                .filter(|read| read == state || *state == Content::Anything)?,
            Edit::Put(string) => self.contents[string as usize],
            Edit::Append(string) => self.append(*state, string),
        };
        // A write of unknown outcome explains nothing if nobody reads what it leaves.
        (reply.is_some() || next != Content::Unread).then_some(next)
    }

    fn is_question(&self, call: &Edit, (): &()) -> bool {
        matches!(call, Edit::Get(_))
    }

    fn anything(&self) -> Content {
        Content::Anything
    }

    fn state_words(&self, state: &Content) -> String {
        match *state {
            Content::Prefix { from, length, .. } => {
                let read = self.reads.get(from as usize).map_or("", |read| &self.strings[*read as usize]);
                brief(&format!("{:?}", &read[..length as usize]))
            }
            Content::Unread | Content::Anything => "anything".to_owned(),
        }
    }
}

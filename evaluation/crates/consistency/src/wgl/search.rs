//! Searches for an order of operations that explains their answers.
//!
//! This is the search of Wing and Gong with Lowe's two improvements. It goes through the beginnings and ends of operations in
//! order of time, and keeps every *configuration* that is possible so far: a state, and which of the operations in flight have
//! taken effect. An operation takes effect only when one ends that has not taken effect yet, just before this end (Lowe's
//! just-in-time linearization). Then all orders of the operations in flight that lead to its answer are tried, and each
//! configuration is examined once. If none is left when an operation ends, no order explains its answer.
//!
//! The search stays small because of these rules:
//! - When nothing is in flight, only the possible states remain, usually one. So a history with few overlaps takes time in
//!   proportion to its length, and memory for the operations in flight.
//! - Equal operations of unknown outcome are counted, and not distinguished. If two configurations only differ in how many
//!   of them have taken effect, the one with more is dropped.
//! - Of operations in flight with the same call and answer, the one that ends first takes effect first. It can do whatever a
//!   later one can do now, and the later one has more time.
//! - An answered question that agrees with the state takes effect at once. It changes nothing, so no order is lost.
//!
//! At first, the search is *narrow*: it keeps a few configurations. If many operations are in flight, it prefers those that
//! leave the fewest answers impossible (see [`Model::shortfall`]), then those with the fewest operations of unknown outcome,
//! and then those in which the fewest operations have taken effect early. A search that reaches the end has found an order. A
//! search that fails has proved something only if it dropped nothing. Otherwise it goes back and keeps more; see
//! `trail`.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap, HashMap},
};

use super::{
    configuration::{Configuration, Configurations, Slots, Spent},
    model::{Model, Operation},
    trail::Trail,
};

/// How many configurations may be examined until the next operation ends, as a multiple of those that are kept.
const LOOKED_AT: usize = 16;
/// From this many operations in flight on, the search estimates how promising each configuration is.
const CROWD: usize = 8;
/// Passing over this many operations in flight counts as a step of the model.
const PASSED_BY: usize = 32;
/// Copying the counts of this many classes counts as a step, too.
const COPIED: usize = 8;
/// Maximum number of later operations that this estimate considers.
const COMING: usize = 256;

/// The order in which configurations are preferred, lowest first: the number of impossible answers, and then how much
/// they assume.
type Outlook = (u32, u64, u32);

/// The budget of a search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Budget {
    /// Steps of the model, and equivalent work.
    pub steps: u64,
    /// The maximum number of configurations that are kept when an operation ends.
    pub configurations: usize,
}

/// What a search found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Found {
    /// There is an order of the operations that explains all answers.
    Linearizable,
    /// There is none: this answer is impossible, whatever happened before.
    Violation {
        /// The index of the answer that no order explains.
        at: usize,
    },
    /// Neither within the budget.
    Undecided(Exhausted),
}

/// Which part of a budget was too small.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exhausted {
    /// The search took too many steps.
    Steps,
    /// The search would have had to keep more configurations.
    Configurations,
}

/// The result of a search, and its cost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Searched {
    /// The result.
    pub found: Found,
    /// The number of steps, as a [`Budget`] counts them.
    pub steps: u64,
    /// The maximum number of configurations that were kept at the same time.
    pub most: usize,
    /// The last operation at whose end no configuration was left, or else the one at which the steps ran out.
    pub stuck: Option<usize>,
}

/// Searches for an order of `operations`, which are sorted by their begin, starting from one of the states `from`.
pub fn search<M: Model>(
    model: &M,
    from: &[M::State],
    operations: &[Operation<M>],
    budget: Budget,
) -> Searched {
    search_from(Position::new(model, from, operations), budget)
}

/// The steps taken, and an operation whose answer no order explains even if each operation of unknown outcome may take
/// effect any number of times. Such a search need not count them, which is what makes the other one expensive.
pub fn refutes<M: Model>(
    model: &M,
    from: &[M::State],
    operations: &[Operation<M>],
    budget: Budget,
) -> (u64, Option<usize>) {
    if !M::HAS_FEW_STATES {
        return (0, None);
    }
    let searched =
        search_from(Position { repeats_unknown: true, ..Position::new(model, from, operations) }, budget);
    (searched.steps, if let Found::Violation { at } = searched.found { Some(at) } else { None })
}

fn search_from<M: Model>(mut at: Position<M>, budget: Budget) -> Searched {
    let mut work = Work { steps: 0, budget: budget.steps };
    let mut trail = Trail::new(budget.configurations);
    let (mut most, mut stuck) = (at.configurations.len(), None);
    let found = 'search: loop {
        // Most operations of a long history do not overlap with others.
        while trail.is_whole()
            && let Some(state) = at.after_one_alone()
        {
            if work.step().is_none() {
                break 'search Found::Undecided(Exhausted::Steps);
            }
            at.pass_one(state);
        }
        let Some((slot, end)) = at.next_end() else { break Found::Linearizable };
        let Some((next, whole)) = at.after(slot, end, trail.width(), &mut work) else {
            stuck = stuck.or(Some((at.ended, end)));
            break Found::Undecided(Exhausted::Steps);
        };
        most = most.max(next.len());
        trail.pass(&at, at.ended, whole);
        if !next.is_empty() {
            at.end(slot, next);
        } else if trail.is_whole() {
            break Found::Violation { at: end };
        } else {
            stuck = stuck.max(Some((at.ended, end)));
            match trail.retreat(at.ended) {
                Some(position) => at = position,
                None => break Found::Undecided(Exhausted::Configurations),
            }
        }
    };
    Searched { found, steps: work.steps, most, stuck: stuck.map(|(_, operation)| operation) }
}

/// Counts the steps of a search, within its budget.
struct Work {
    steps: u64,
    budget: u64,
}

impl Work {
    /// Spends one step; `None` if none are left.
    fn step(&mut self) -> Option<()> {
        self.spend(1)
    }

    /// Spends several steps at once.
    fn spend(&mut self, steps: u64) -> Option<()> {
        self.steps = self.steps.saturating_add(steps);
        (self.steps <= self.budget).then_some(())
    }
}

/// The position of a search in the history.
pub(crate) struct Position<'a, M: Model> {
    model: &'a M,
    operations: &'a [Operation<M>],
    /// The first operation that has not begun.
    next: usize,
    /// How many have ended.
    pub ended: u64,
    /// Answered operations that have begun but not ended, each with its slot.
    in_flight: Vec<(usize, usize)>,
    /// Those of them that change nothing.
    questions: Vec<(usize, usize)>,
    /// Their ends, earliest first, each with slot and operation.
    ends: BinaryHeap<Reverse<(i64, usize, usize)>>,
    /// Free slots.
    free: Vec<usize>,
    /// Classes of equal operations of unknown outcome.
    classes: HashMap<&'a M::Call, usize>,
    /// For each class, one of its operations, and how many have begun.
    unknown: Vec<(usize, u32)>,
    /// Whether they are never used up.
    repeats_unknown: bool,
    configurations: Vec<Configuration<M::State>>,
}

impl<M: Model> Clone for Position<'_, M> {
    fn clone(&self) -> Self {
        Self {
            model: self.model,
            operations: self.operations,
            next: self.next,
            ended: self.ended,
            in_flight: self.in_flight.clone(),
            questions: self.questions.clone(),
            ends: self.ends.clone(),
            free: self.free.clone(),
            classes: self.classes.clone(),
            unknown: self.unknown.clone(),
            repeats_unknown: self.repeats_unknown,
            configurations: self.configurations.clone(),
        }
    }
}

impl<'a, M: Model> Position<'a, M> {
    fn new(model: &'a M, from: &[M::State], operations: &'a [Operation<M>]) -> Self {
        let begin = |state: &M::State| Configuration {
            state: state.clone(),
            done: Slots::default(),
            spent: Spent::default(),
        };
        Self {
            model,
            operations,
            next: 0,
            ended: 0,
            in_flight: Vec::new(),
            questions: Vec::new(),
            ends: BinaryHeap::new(),
            free: Vec::new(),
            classes: HashMap::new(),
            unknown: Vec::new(),
            repeats_unknown: false,
            configurations: from.iter().map(begin).collect(),
        }
    }

    /// The state after the next operation, if nothing else is in flight until it ends, and its answer is right. Then
    /// there is no choice,
    /// and nothing to remember.
    fn after_one_alone(&self) -> Option<M::State> {
        let ([one], true, true) =
            (&self.configurations[..], self.in_flight.is_empty(), self.unknown.is_empty())
        else {
            return None;
        };
        let operation = self.operations.get(self.next)?;
        let end_ns = operation.end_ns()?;
        let is_alone = self.operations.get(self.next + 1).is_none_or(|next| end_ns < next.begin_ns);
        if is_alone { operation.step(self.model, &one.state) } else { None }
    }

    /// Continues after an operation that did not overlap.
    fn pass_one(&mut self, state: M::State) {
        self.configurations[0].state = state;
        self.next += 1;
        self.ended += 1;
    }

    /// Begins all operations that began no later than the next end. Returns the slot and the operation of that end.
    fn next_end(&mut self) -> Option<(usize, usize)> {
        loop {
            let end = self.ends.peek().map(|Reverse(end)| *end);
            let Some(operation) = self.operations.get(self.next) else {
                return end.map(|(_, slot, operation)| (slot, operation));
            };
            match end {
                Some((end_ns, slot, ended)) if end_ns < operation.begin_ns => return Some((slot, ended)),
                _ => self.begin(operation),
            }
        }
    }

    fn begin(&mut self, operation: &'a Operation<M>) {
        let place = self.next;
        self.next += 1;
        match &operation.answer {
            Some(answer) => {
                let slot = self.free.pop().unwrap_or(self.in_flight.len());
                self.in_flight.push((slot, place));
                if operation.is_question(self.model) {
                    self.questions.push((slot, place));
                }
                self.ends.push(Reverse((answer.end_ns, slot, place)));
            }
            None => {
                let class = *self.classes.entry(&operation.call).or_insert(self.unknown.len());
                match self.unknown.get_mut(class) {
                    Some((_, begun)) => *begun += 1,
                    None => self.unknown.push((place, 1)),
                }
            }
        }
    }

    /// The operations that can take effect next, in order of their ends.
    fn choices(&self) -> Vec<Choice> {
        let mut in_flight = self.in_flight.clone();
        in_flight.sort_unstable_by_key(|(slot, place)| (self.operations[*place].end_ns(), *slot));
        let mut last = HashMap::new();
        let choice = |(slot, place): (usize, usize)| {
            let behind = last.insert(self.operations[place].exchange(), slot);
            Choice { slot, place, behind }
        };
        in_flight.into_iter().map(choice).collect()
    }

    /// Continues after the end of an operation.
    fn end(&mut self, slot: usize, configurations: Vec<Configuration<M::State>>) {
        self.ends.pop();
        self.ended += 1;
        self.in_flight.retain(|(other, _)| *other != slot);
        self.questions.retain(|(other, _)| *other != slot);
        self.free.push(slot);
        self.configurations = configurations;
    }

    /// The configurations in which the operation that ends now has taken effect, and whether these are all.
    fn after(
        &self,
        slot: usize,
        ended: usize,
        width: usize,
        work: &mut Work,
    ) -> Option<(Vec<Configuration<M::State>>, bool)> {
        // With one operation and one state, there is no choice, and nothing to remember.
        if let ([one], 1, true) = (&self.configurations[..], self.in_flight.len(), self.unknown.is_empty()) {
            let mut one = one.clone();
            if !one.done.remove(slot) {
                work.step()?;
                let Some(state) = self.operations[ended].step(self.model, &one.state) else {
                    return Some((Vec::new(), true));
                };
                one.state = state;
            }
            return Some((vec![one], true));
        }
        // All candidates are sorted once. Each configuration goes through them, and has a bit or a number for each.
        let crowd = (self.in_flight.len() + self.unknown.len()).saturating_sub(CROWD) as u64;
        work.spend(crowd)?;
        let choices = self.choices();
        let mut round = Round {
            position: self,
            passing_by: (self.in_flight.len() / PASSED_BY + self.unknown.len().saturating_sub(CROWD) / COPIED)
                as u64,
            coming: if choices.len() < CROWD { Vec::new() } else { self.coming() },
            choices,
            slot,
            reached: Configurations::new(),
            seen: Configurations::new(),
            queue: BTreeMap::new(),
        };
        for configuration in &self.configurations {
            round.arrive(configuration.clone(), work)?;
        }
        let mut whole = true;
        while let Some(configuration) = round.next() {
            if round.reached.len() > width || round.seen.len() > width.saturating_mul(LOOKED_AT) {
                whole = false;
                break;
            }
            round.go_on(&configuration, work)?;
        }
        let reached = std::mem::replace(&mut round.reached, Configurations::new());
        // The operation that ends now has taken effect in all of them.
        let (best, kept_all) = reached.into_best(width, |one| round.outlook(one, Some(slot)));
        Some((best, whole && kept_all))
    }

    /// Operations that begin before all those in flight have ended, and that may explain their answers.
    fn coming(&self) -> Vec<&'a M::Call> {
        let last_ns = self.ends.iter().map(|Reverse((end_ns, ..))| *end_ns).max().unwrap_or(i64::MIN);
        let coming = self.operations[self.next..].iter().take(COMING);
        coming.take_while(|one| one.begin_ns <= last_ns).map(|one| &one.call).collect()
    }
}

/// An operation in flight.
#[derive(Clone, Copy)]
struct Choice {
    slot: usize,
    place: usize,
    /// The slot of an equal operation that ends earlier, and is used first.
    behind: Option<usize>,
}

/// The search until the next operation ends.
struct Round<'p, 'a, M: Model> {
    position: &'p Position<'a, M>,
    /// The cost of each configuration in addition to steps of the model.
    passing_by: u64,
    choices: Vec<Choice>,
    /// Later operations that may explain the answers of those in flight.
    coming: Vec<&'a M::Call>,
    /// The slot of the operation that ends.
    slot: usize,
    /// Configurations in which it has taken effect.
    reached: Configurations<M::State>,
    /// Configurations in which it has not.
    seen: Configurations<M::State>,
    /// Configurations from which the search continues.
    queue: BTreeMap<Outlook, Vec<Configuration<M::State>>>,
}

impl<M: Model> Round<'_, '_, M> {
    /// The outlook of a configuration, without the operation that ends.
    fn outlook(&self, of: &Configuration<M::State>, ended: Option<usize>) -> Outlook {
        let (spent, done) = of.boldness();
        if self.choices.len() < CROWD {
            return (0, spent, done);
        }
        let Position { model, operations, unknown, .. } = self.position;
        let waiting =
            self.choices.iter().filter(|one| !of.done.contains(one.slot) && Some(one.slot) != ended);
        let waiting: Vec<_> = waiting
            .filter_map(|one| {
                let (call, reply) = operations[one.place].exchange();
                Some((call, reply?))
            })
            .collect();
        let open = unknown.iter().enumerate();
        let open = open.map(|(class, (place, begun))| (&operations[*place].call, begun - of.spent.of(class)));
        let others: Vec<_> = open.chain(self.coming.iter().map(|call| (*call, 1))).collect();
        (model.shortfall(&of.state, &waiting, &others), spent, done)
    }

    /// The most promising configuration from which the search continues.
    fn next(&mut self) -> Option<Configuration<M::State>> {
        let mut least = self.queue.first_entry()?;
        let next = least.get_mut().pop();
        if least.get().is_empty() {
            least.remove();
        }
        next
    }

    /// Lets one more operation take effect, in every possible way.
    fn go_on(&mut self, from: &Configuration<M::State>, work: &mut Work) -> Option<()> {
        let Position { model, operations, unknown, .. } = self.position;
        for at in 0..self.choices.len() {
            let Choice { slot, place, behind } = self.choices[at];
            if from.done.contains(slot) || behind.is_some_and(|first| !from.done.contains(first)) {
                continue;
            }
            work.step()?;
            if let Some(state) = operations[place].step(model, &from.state) {
                let mut done = from.done.clone();
                done.insert(slot);
                let next = Configuration { state, done, spent: from.spent.clone() };
                self.arrive(next, work)?;
            }
        }
        for (class, (place, begun)) in unknown.iter().enumerate() {
            if from.spent.of(class) == *begun {
                continue;
            }
            work.step()?;
            let state = operations[*place].step(model, &from.state);
            // An operation of unknown outcome that changes nothing can be ignored.
            if let Some(state) = state.filter(|state| *state != from.state) {
                let mut spent = from.spent.clone();
                if !self.position.repeats_unknown {
                    spent.add(class);
                }
                let next = Configuration { state, done: from.done.clone(), spent };
                self.arrive(next, work)?;
            }
        }
        Some(())
    }

    fn arrive(&mut self, mut at: Configuration<M::State>, work: &mut Work) -> Option<()> {
        work.spend(self.passing_by)?;
        let Position { model, operations, questions, .. } = self.position;
        for (slot, place) in questions {
            if !at.done.contains(*slot) {
                work.step()?;
                if operations[*place].step(model, &at.state).as_ref() == Some(&at.state) {
                    at.done.insert(*slot);
                }
            }
        }
        if at.done.remove(self.slot) {
            self.reached.insert(at);
        } else if self.seen.insert(at.clone()) {
            self.queue.entry(self.outlook(&at, None)).or_default().push(at);
        }
        Some(())
    }
}

//! The input of the search: a sequential object, and operations on it that overlapped in time.

use std::{fmt::Debug, hash::Hash};

/// How an object behaves if operations do not overlap.
pub trait Model {
    /// Everything that its answers depend on.
    type State: Clone + Eq + Hash + Debug;
    /// The operations on the object.
    type Call: Clone + Eq + Hash + Debug;
    /// The answers to these operations.
    type Reply: Clone + Eq + Hash + Debug;

    /// Whether repeating calls leads to few states only. Then a violation can be [shown](super::search::refutes) without
    /// counting the operations of unknown outcome.
    const HAS_FEW_STATES: bool = false;

    /// The state after a call with this answer; `None` if the answer is impossible in this state.
    ///
    /// Without an answer, the state after the call if it takes effect.
    fn step(
        &self,
        state: &Self::State,
        call: &Self::Call,
        reply: Option<&Self::Reply>,
    ) -> Option<Self::State>;

    /// Whether a call with this answer changes nothing, in any state.
    fn is_question(&self, call: &Self::Call, reply: &Self::Reply) -> bool;

    /// The unknown state, in which every call is possible that is possible in any state.
    fn anything(&self) -> Self::State;

    /// How many answers of the `waiting` operations are certainly impossible from this state on, in any order, if each
    /// call of `others`
    /// takes effect up to the given number of times. This guides the search among many operations in flight and decides
    /// nothing, so
    /// the result may be too low.
    fn shortfall(
        &self,
        _state: &Self::State,
        _waiting: &[(&Self::Call, &Self::Reply)],
        _others: &[(&Self::Call, u32)],
    ) -> u32 {
        0
    }

    /// What a call with this answer shows of the object's counter, if it has one. Without an answer, what it does if it
    /// takes effect. Violations are concluded from this, so every call that can change the counter must say so.
    fn count(&self, _call: &Self::Call, _reply: Option<&Self::Reply>) -> Count {
        Count::Unrelated
    }

    /// A call in words that follow the name of the user: `sets 5 views`.
    fn call_words(&self, call: &Self::Call) -> String {
        format!("{call:?}")
    }

    /// An answer in words: `4 left`.
    fn reply_words(&self, reply: &Self::Reply) -> String {
        format!("{reply:?}")
    }

    /// A state in words: `4 left`.
    fn state_words(&self, state: &Self::State) -> String;
}

/// What an operation has to do with a counter that is set and decreased.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Count {
    /// It does not change the counter, and does not show its value.
    Unrelated,
    /// It finds this value, and leaves it.
    Reads(u32),
    /// It sets this value.
    Sets(u32),
    /// It finds this value, and leaves one less.
    Takes(u32),
    /// It leaves one less than it finds. Its outcome is unknown.
    TakesAny,
}

impl Count {
    /// The value that it must find.
    pub fn needs(self) -> Option<u32> {
        match self {
            Self::Reads(value) | Self::Takes(value) => Some(value),
            _ => None,
        }
    }

    /// The value to which it changes the counter.
    pub fn leaves(self) -> Option<u32> {
        match self {
            Self::Sets(value) => Some(value),
            Self::Takes(value) => value.checked_sub(1),
            _ => None,
        }
    }
}

/// The source of an operation.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Source {
    /// The history, with this number.
    Operation(u64),
    /// The final state of these nodes, which were read after everything else.
    ReadBack(Box<[u64]>),
}

/// An operation on the object.
#[derive(Debug)]
pub struct Operation<M: Model> {
    /// Its source.
    pub source: Source,
    /// The earliest time at which it can have taken effect.
    pub begin_ns: i64,
    /// What was asked of the object.
    pub call: M::Call,
    /// How it ended; `None` if unknown. Then it may have taken effect at any time after it began, or never.
    pub answer: Option<Answer<M>>,
}

/// How an operation ended.
#[derive(Debug)]
pub struct Answer<M: Model> {
    /// The latest time at which it can have taken effect.
    pub end_ns: i64,
    /// What the object answered.
    pub reply: M::Reply,
}

impl<M: Model> Operation<M> {
    /// The call and its answer: operations that agree in these only differ in their times.
    pub fn exchange(&self) -> (&M::Call, Option<&M::Reply>) {
        (&self.call, self.answer.as_ref().map(|answer| &answer.reply))
    }

    /// The same operation, as if it had got no answer.
    pub fn unanswered(&self) -> Self {
        Self { source: self.source.clone(), begin_ns: self.begin_ns, call: self.call.clone(), answer: None }
    }

    /// When it ended, if it did.
    pub fn end_ns(&self) -> Option<i64> {
        self.answer.as_ref().map(|answer| answer.end_ns)
    }

    /// Whether it was answered and changes nothing.
    pub fn is_question(&self, model: &M) -> bool {
        self.answer.as_ref().is_some_and(|answer| model.is_question(&self.call, &answer.reply))
    }

    /// What it has to do with the counter.
    pub fn count(&self, model: &M) -> Count {
        let (call, reply) = self.exchange();
        model.count(call, reply)
    }

    /// The state after it.
    pub fn step(&self, model: &M, state: &M::State) -> Option<M::State> {
        model.step(state, &self.call, self.answer.as_ref().map(|answer| &answer.reply))
    }
}

// Derived implementations would require these traits of the model.
impl<M: Model> Clone for Operation<M> {
    fn clone(&self) -> Self {
        Self { answer: self.answer.clone(), ..self.unanswered() }
    }
}

impl<M: Model> Clone for Answer<M> {
    fn clone(&self) -> Self {
        Self { end_ns: self.end_ns, reply: self.reply.clone() }
    }
}

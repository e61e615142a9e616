//! A user, a group, or the record of an image: it is created once, with a value, and stays.

use crate::check::wgl::Model;

/// The model of something that is created once. Answers refer to its value by index: a user has one value, an image has
/// one for
/// each owner and content.
#[derive(Debug)]
pub(crate) struct Existence {
    pub values: Vec<Value>,
}

/// The possible values, in words.
#[derive(Debug)]
pub(crate) struct Value {
    /// What creates it, such as `registers`.
    pub making: String,
    /// Its state afterwards, such as `registered`.
    pub made: String,
}

/// Whether the object exists.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum State {
    /// Unknown.
    Anything,
    /// It does not exist.
    Absent,
    /// It exists, with this value; `None` if the value is unknown.
    Present(Option<usize>),
}

/// An operation on the object.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Call {
    /// Creates it with this value.
    Create(usize),
    /// An operation that requires it to exist, described in words.
    Need(&'static str),
    /// Looks it up.
    Read,
}

/// The answer to an operation.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Reply {
    /// The operation had its effect.
    Done,
    /// It does not exist.
    Missing,
    /// It exists, with this value.
    Is(usize),
}

impl Existence {
    fn made(&self, value: usize) -> String {
        self.values.get(value).map_or_else(|| "something else".to_owned(), |value| value.made.clone())
    }
}

impl Model for Existence {
    type State = State;
    type Call = Call;
    type Reply = Reply;

    fn step(&self, state: &State, call: &Call, reply: Option<&Reply>) -> Option<State> {
        match (call, reply, state) {
            // A name is assigned once, and so is the number of an image.
            (Call::Create(value), None | Some(Reply::Done), State::Anything | State::Absent) => {
                Some(State::Present(Some(*value)))
            }
            (Call::Need(_), Some(Reply::Done), State::Anything) => Some(State::Present(None)),
            (Call::Need(_), Some(Reply::Done), State::Present(_)) => Some(state.clone()),
            (Call::Need(_) | Call::Read, Some(Reply::Missing), State::Anything | State::Absent) => {
                Some(State::Absent)
            }
            (Call::Read, Some(Reply::Is(value)), State::Anything | State::Present(None)) => {
                Some(State::Present(Some(*value)))
            }
            (Call::Read, Some(Reply::Is(value)), State::Present(Some(known))) if value == known => {
                Some(state.clone())
            }
            _ => None,
        }
    }

    fn is_question(&self, call: &Call, _: &Reply) -> bool {
        matches!(call, Call::Need(_) | Call::Read)
    }

    fn anything(&self) -> State {
        State::Anything
    }

    fn call_words(&self, call: &Call) -> String {
        match call {
            Call::Create(value) => self
                .values
                .get(*value)
                .map_or_else(|| "makes something".to_owned(), |value| value.making.clone()),
            Call::Need(what) => (*what).to_owned(),
            Call::Read => "read back".to_owned(),
        }
    }

    fn reply_words(&self, reply: &Reply) -> String {
        match reply {
            Reply::Done => "done".to_owned(),
            Reply::Missing => "not there".to_owned(),
            Reply::Is(value) => self.made(*value),
        }
    }

    fn state_words(&self, state: &State) -> String {
        match state {
            State::Anything => "anything".to_owned(),
            State::Absent => "not there".to_owned(),
            State::Present(None) => "there".to_owned(),
            State::Present(Some(value)) => self.made(*value),
        }
    }
}

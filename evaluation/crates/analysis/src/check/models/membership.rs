//! The membership of one user in one group.
//!
//! Groups whose founder has left are not examined: such a group may have ended, which depends on its other members.

use crate::check::wgl::Model;

/// The model of one user in one group.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Membership;

/// The user's relation to the group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum State {
    /// Unknown.
    Anything,
    /// Neither a member nor waiting to become one.
    Outside,
    /// Waiting for an answer to a request to join.
    Asking,
    /// They are a member.
    Member,
}

/// An operation on the membership.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Call {
    /// The user creates the group.
    Found,
    /// The user asks to join.
    Ask,
    /// An admin answers the request: the user becomes a member or does not.
    Answer(bool),
    /// The user leaves, or withdraws the request.
    Leave,
    /// An admin removes the user.
    Remove,
    /// The user does something that only members may do, described in words.
    Act(&'static str),
    /// The members are listed.
    List,
    /// Looks up the current state.
    Read,
}

/// The answer to an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Reply {
    /// The operation had its effect.
    Done,
    /// The user is a member.
    Member,
    /// The user is not a member, but may be waiting to become one.
    NoMember,
    /// The user has not asked to join, but may be a member.
    NotAsking,
    /// The user is waiting for an answer.
    Asking,
    /// The user is neither a member nor waiting.
    Outside,
    /// A list of all members without the user, although only members can see it: this is always wrong.
    LeftOut,
}

impl Membership {
    fn effect(state: State, call: &Call) -> Option<State> {
        match (call, state) {
            (Call::Found, State::Anything | State::Outside) => Some(State::Member),
            (Call::Ask, State::Anything | State::Outside | State::Asking) => Some(State::Asking),
            (Call::Answer(true), State::Anything | State::Asking) => Some(State::Member),
            (Call::Answer(false), State::Anything | State::Asking) => Some(State::Outside),
            (Call::Leave, State::Anything | State::Asking | State::Member) => Some(State::Outside),
            (Call::Remove, State::Anything | State::Member) => Some(State::Outside),
            (Call::Act(_), State::Anything | State::Member) => Some(State::Member),
            _ => None,
        }
    }

    fn fact(state: State, reply: Reply) -> Option<State> {
        match (reply, state) {
            (Reply::Member, State::Anything | State::Member) => Some(State::Member),
            (Reply::NoMember, State::Anything | State::Outside | State::Asking) => Some(state),
            (Reply::NotAsking, State::Anything | State::Outside | State::Member) => Some(state),
            (Reply::Asking, State::Anything | State::Asking) => Some(State::Asking),
            (Reply::Outside, State::Anything | State::Outside) => Some(State::Outside),
            _ => None,
        }
    }
}

impl Model for Membership {
    type State = State;
    type Call = Call;
    type Reply = Reply;

    fn step(&self, state: &State, call: &Call, reply: Option<&Reply>) -> Option<State> {
        match reply {
            None | Some(Reply::Done) => Self::effect(*state, call),
            Some(reply) => Self::fact(*state, *reply),
        }
    }

    fn is_question(&self, call: &Call, reply: &Reply) -> bool {
        *reply != Reply::Done || matches!(call, Call::Act(_))
    }

    fn anything(&self) -> State {
        State::Anything
    }

    fn call_words(&self, call: &Call) -> String {
        match call {
            Call::Found => "founds the group".to_owned(),
            Call::Ask => "asks to join".to_owned(),
            Call::Answer(true) => "lets them in".to_owned(),
            Call::Answer(false) => "does not let them in".to_owned(),
            Call::Leave => "leaves".to_owned(),
            Call::Remove => "removes them".to_owned(),
            Call::Act(what) => (*what).to_owned(),
            Call::List => "lists the members".to_owned(),
            Call::Read => "read back".to_owned(),
        }
    }

    fn reply_words(&self, reply: &Reply) -> String {
        match reply {
            Reply::Done => "done",
            Reply::Member => "a member",
            Reply::NoMember => "not a member",
            Reply::NotAsking => "no request to join",
            Reply::Asking => "asks to join",
            Reply::Outside => "neither a member nor asking",
            Reply::LeftOut => "a list without them",
        }
        .to_owned()
    }

    fn state_words(&self, state: &State) -> String {
        match state {
            State::Anything => "anything",
            State::Outside => "outside",
            State::Asking => "asking to join",
            State::Member => "a member",
        }
        .to_owned()
    }
}

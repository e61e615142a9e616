//! The key and the sessions of a user, as far as the history contains their logins.

use std::collections::BTreeMap;

use crate::check::wgl::Model;

/// The model of one user's key and sessions.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sessions;

/// The key of a user, and their sessions.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct State {
    /// The number of the key, if it is known.
    key: Option<u32>,
    /// Whether a session is valid, if this differs from `others` or is all that is known.
    sessions: BTreeMap<u32, bool>,
    /// Whether all other sessions are known to be invalid. Otherwise nothing is known about them.
    others_over: bool,
}

impl State {
    /// The state of a user who has just registered.
    pub(crate) fn registered() -> Self {
        Self { key: Some(0), sessions: BTreeMap::new(), others_over: true }
    }

    fn lives(&self, session: u32) -> Option<bool> {
        self.sessions.get(&session).copied().or(self.others_over.then_some(false))
    }

    /// The same, where it is known whether one session is valid.
    fn with(&self, session: u32, lives: bool) -> Self {
        let mut next = self.clone();
        match !lives && self.others_over {
            true => next.sessions.remove(&session),
            false => next.sessions.insert(session, lives),
        };
        next
    }
}

/// An operation on the key or a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Call {
    /// A login, with a key as proof.
    LogIn {
        /// The number that the simulated user gave the session.
        session: u32,
        /// The number of the key.
        key: u32,
    },
    /// A session is used.
    Use(u32),
    /// A session is ended.
    End(u32),
    /// A change of the key, with the old one as proof.
    ChangeKey {
        /// The number of the old key.
        key: u32,
        /// The number of the new key.
        new: u32,
    },
}

/// The answer to an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Reply {
    /// The operation had its effect.
    Done,
    /// There is no such session.
    Over,
    /// There is such a session already.
    Taken,
    /// The user has another key.
    NotProven,
}

impl Model for Sessions {
    type State = State;
    type Call = Call;
    type Reply = Reply;

    fn step(&self, state: &State, call: &Call, reply: Option<&Reply>) -> Option<State> {
        let is = |session: u32, lives: bool| state.lives(session).is_none_or(|known| known == lives);
        let proven_by = |key: u32| state.key.is_none_or(|known| known == key);
        match (*call, reply.copied().unwrap_or(Reply::Done)) {
            (Call::LogIn { session, key }, Reply::Done) => (proven_by(key) && is(session, false))
                .then(|| State { key: Some(key), ..state.with(session, true) }),
            (Call::LogIn { key, .. } | Call::ChangeKey { key, .. }, Reply::NotProven) => {
                (state.key != Some(key)).then(|| state.clone())
            }
            (Call::LogIn { session, .. }, Reply::Taken) => {
                is(session, true).then(|| state.with(session, true))
            }
            // Whether a question without an answer was processed makes no difference.
            (Call::Use(_), Reply::Done) if reply.is_none() => None,
            (Call::Use(session), Reply::Done) => is(session, true).then(|| state.with(session, true)),
            (Call::End(session), Reply::Done) => is(session, true).then(|| state.with(session, false)),
            (Call::Use(session) | Call::End(session), Reply::Over) => {
                is(session, false).then(|| state.with(session, false))
            }
            (Call::ChangeKey { key, new }, Reply::Done) => {
                proven_by(key).then(|| State { key: Some(new), ..State::registered() })
            }
            _ => None,
        }
    }

    fn is_question(&self, call: &Call, reply: &Reply) -> bool {
        *reply != Reply::Done || matches!(call, Call::Use(_))
    }

    fn anything(&self) -> State {
        State { key: None, sessions: BTreeMap::new(), others_over: false }
    }

    fn call_words(&self, call: &Call) -> String {
        match call {
            Call::LogIn { session, key } => format!("begins session {session} with key {key}"),
            Call::Use(session) => format!("uses session {session}"),
            Call::End(session) => format!("ends session {session}"),
            Call::ChangeKey { key, new } => format!("changes key {key} to key {new}"),
        }
    }

    fn reply_words(&self, reply: &Reply) -> String {
        match reply {
            Reply::Done => "done",
            Reply::Over => "refused: no such session",
            Reply::Taken => "refused: there is such a session",
            Reply::NotProven => "refused: another key",
        }
        .to_owned()
    }

    fn state_words(&self, state: &State) -> String {
        let mut words = vec![match state.key {
            Some(key) => format!("key {key}"),
            None => "any key".to_owned(),
        }];
        let known = state.sessions.iter();
        words.extend(known.map(|(session, lives)| match lives {
            true => format!("session {session}"),
            false => format!("no session {session}"),
        }));
        match (state.others_over, state.sessions.is_empty()) {
            (true, true) => words.push("no session".to_owned()),
            (false, true) => words.push("any sessions".to_owned()),
            _ => {}
        }
        words.join(", ")
    }
}

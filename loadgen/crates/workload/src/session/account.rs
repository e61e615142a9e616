//! The keys and additional sessions of one user, as the user knows them.
//!
//! Several requests are sent at the same time, answers can be lost, and abandoned requests may still take effect. Two
//! rules nevertheless determine which sessions can be valid. Each session has a new number, so one that has ended is
//! never started again. And the number of the key only increases, so a user who has ever had a key has none below it,
//! and no session that was started with one.

use std::collections::VecDeque;

use loadgen_record::{Outcome, Reply};
use rand::{Rng, RngExt, seq::IteratorRandom};
use veil_directory::Refusal;

/// The maximum number of simultaneous sessions, without the main one.
const MAX_SESSIONS: usize = 4;
/// The maximum number of ended sessions that are remembered and tested again. The latest ones are kept.
const MAX_ENDED: usize = 16;
/// The maximum number of keys that the user may have according to the known answers; the latest ones are kept.
const MAX_KEYS: usize = 16;

/// The actions of a user with sessions and keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    LogIn {
        session: u32,
        key: u32,
    },
    Use {
        session: u32,
    },
    End {
        session: u32,
        /// Whether the session had certainly begun before.
        has_begun: bool,
    },
    ChangeKey {
        key: u32,
        new: u32,
    },
}

/// The sessions and keys of one user, as the user knows them.
#[derive(Debug, Default)]
pub(super) struct Account {
    /// The number of sessions so far, which is also the number of the next one.
    sessions: u32,
    /// The last key that was drawn.
    last_key: u32,
    /// The last key that the user certainly had at some time.
    key: u32,
    /// Later keys, for which the answer to the change was lost.
    perhaps: VecDeque<u32>,
    /// Sessions that may be valid.
    open: Vec<Open>,
    /// Sessions that have ended.
    ended: VecDeque<u32>,
}

#[derive(Debug, Clone, Copy)]
struct Open {
    session: u32,
    /// The key with which the session was begun.
    key: u32,
    /// Whether the login was acknowledged.
    has_begun: bool,
}

impl Account {
    /// The next action of the user.
    pub(super) fn next(&mut self, rng: &mut impl Rng) -> Action {
        match rng.random_range(0..100) {
            0..25 => self.log_in(rng).or_else(|| self.end(rng)),
            25..40 => self.end(rng).or_else(|| self.log_in(rng)),
            40..92 => self.make_use(rng).or_else(|| self.log_in(rng)),
            _ => None,
        }
        .unwrap_or_else(|| self.change_key(rng))
    }

    fn log_in(&mut self, rng: &mut impl Rng) -> Option<Action> {
        if self.open.len() == MAX_SESSIONS {
            return None;
        }
        let (session, key) = (self.sessions, self.any_key(rng));
        self.sessions += 1;
        self.open.push(Open { session, key, has_begun: false });
        Some(Action::LogIn { session, key })
    }

    fn end(&self, rng: &mut impl Rng) -> Option<Action> {
        let Open { session, has_begun, .. } = *self.open.iter().choose(rng)?;
        Some(Action::End { session, has_begun })
    }

    /// Uses a session that has begun, or one that has ended, which must stay invalid.
    fn make_use(&self, rng: &mut impl Rng) -> Option<Action> {
        let begun = self.open.iter().filter(|open| open.has_begun).map(|open| open.session).choose(rng);
        let ended = self.ended.iter().copied().choose(rng);
        let session = if rng.random_ratio(1, 3) { ended.or(begun) } else { begun.or(ended) };
        session.map(|session| Action::Use { session })
    }

    fn change_key(&mut self, rng: &mut impl Rng) -> Action {
        let key = self.any_key(rng);
        self.last_key += 1;
        Action::ChangeKey { key, new: self.last_key }
    }

    /// A key that the user may have. There is only one, unless an answer was lost.
    fn any_key(&self, rng: &mut impl Rng) -> u32 {
        let keys = self.perhaps.iter().copied().chain([self.key]);
        keys.choose(rng).unwrap_or(self.key)
    }

    /// Notes the result of an action.
    pub(super) fn told(&mut self, action: Action, outcome: &Outcome) {
        match (action, outcome) {
            (Action::LogIn { session, key }, Outcome::Ok(Reply::Done)) => {
                self.had(key);
                if let Some(open) = self.open.iter_mut().find(|open| open.session == session) {
                    open.has_begun = true;
                }
            }
            // The session may still begin.
            (Action::LogIn { .. }, Outcome::Unknown(_)) => {}
            (Action::LogIn { session, .. }, _) => self.open.retain(|open| open.session != session),
            (Action::Use { session }, Outcome::Ok(Reply::Declined(Refusal::NoSession)))
            | (Action::End { session, .. }, Outcome::Ok(Reply::Done))
            | (
                Action::End { session, has_begun: true },
                Outcome::Ok(Reply::Declined(Refusal::UnknownSession)),
            ) => self.end_all(|open| open.session == session),
            (Action::Use { .. } | Action::End { .. }, _) => {}
            (Action::ChangeKey { new, .. }, Outcome::Ok(Reply::Done)) => self.had(new),
            (Action::ChangeKey { new, .. }, Outcome::Unknown(_)) if new > self.key => {
                keep(&mut self.perhaps, new, MAX_KEYS);
            }
            (Action::ChangeKey { .. }, _) => {}
        }
    }

    /// Notes that the user certainly had this key at some time.
    fn had(&mut self, key: u32) {
        if key > self.key {
            self.key = key;
            self.perhaps.retain(|later| *later > key);
            self.end_all(|open| open.key < key);
        }
    }

    fn end_all(&mut self, has_ended: impl Fn(&Open) -> bool) {
        for open in self.open.extract_if(.., |open| has_ended(open)) {
            keep(&mut self.ended, open.session, MAX_ENDED);
        }
    }
}

/// Adds a number. If there are too many, the first one is removed.
fn keep(numbers: &mut VecDeque<u32>, number: u32, most: usize) {
    if numbers.len() == most {
        numbers.pop_front();
    }
    numbers.push_back(number);
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use proptest::{collection::vec, prelude::*, sample::Index};
    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;

    use super::*;

    /// The user, as the cluster knows them.
    #[derive(Default)]
    struct Known {
        key: u32,
        sessions: BTreeSet<u32>,
    }

    impl Known {
        /// Carries out an action as the directory would.
        fn carry_out(&mut self, action: Action) -> Reply {
            match action {
                Action::LogIn { key, .. } | Action::ChangeKey { key, .. } if key != self.key => {
                    Reply::NotProven
                }
                Action::LogIn { session, .. } => {
                    assert!(self.sessions.insert(session), "session {session} is there already");
                    Reply::Done
                }
                Action::ChangeKey { new, .. } => {
                    self.sessions.clear();
                    self.key = new;
                    Reply::Done
                }
                Action::Use { session } if self.sessions.contains(&session) => Reply::Done,
                Action::Use { .. } => Reply::Declined(Refusal::NoSession),
                Action::End { session, .. } if self.sessions.remove(&session) => Reply::Done,
                Action::End { .. } => Reply::Declined(Refusal::UnknownSession),
            }
        }
    }

    /// What happens to one of the actions that are in flight.
    #[derive(Debug, Clone, Copy)]
    enum Event {
        /// The request takes effect. Its answer is still on its way.
        Arrives,
        /// Its answer arrives. If it has not taken effect yet, it does so first.
        Answered,
        /// The answer is no longer awaited. The request may still take effect.
        GivenUp,
        /// It is certain that it will not take effect any more.
        NotSent,
    }

    fn event() -> impl Strategy<Value = Event> {
        prop_oneof![
            2 => Just(Event::Arrives),
            6 => Just(Event::Answered),
            1 => Just(Event::GivenUp),
            1 => Just(Event::NotSent),
        ]
    }

    struct InFlight {
        action: Action,
        reply: Option<Reply>,
        is_awaited: bool,
    }

    proptest! {
        #[test]
        fn few_sessions_live_and_those_that_have_ended_never_do(
            seed in any::<u64>(),
            steps in vec(vec((any::<Index>(), event()), 0..4), 0..400),
        ) {
            let (mut account, mut known) = (Account::default(), Known::default());
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let (mut in_flight, mut keys) = (Vec::new(), BTreeSet::new());
            for events in steps {
                let action = account.next(&mut rng);
                if let Action::ChangeKey { new, .. } = action {
                    prop_assert!(new > 0 && keys.insert(new), "key {new} was there before");
                }
                in_flight.push(InFlight { action, reply: None, is_awaited: true });
                for (which, event) in events {
                    let Some(at) = (!in_flight.is_empty()).then(|| which.index(in_flight.len())) else { break };
                    let InFlight { action, reply, is_awaited } = &mut in_flight[at];
                    let action = *action;
                    let told = match event {
                        Event::Arrives => {
                            reply.get_or_insert_with(|| known.carry_out(action));
                            None
                        }
                        Event::Answered => {
                            let reply = reply.get_or_insert_with(|| known.carry_out(action)).clone();
                            let told = is_awaited.then_some(Outcome::Ok(reply));
                            in_flight.swap_remove(at);
                            told
                        }
                        Event::GivenUp => {
                            std::mem::take(is_awaited).then(|| Outcome::Unknown(String::new()))
                        }
                        Event::NotSent if reply.is_none() && *is_awaited => {
                            in_flight.swap_remove(at);
                            Some(Outcome::Failed(String::new()))
                        }
                        Event::NotSent => None,
                    };
                    if let Some(outcome) = told {
                        account.told(action, &outcome);
                    }
                    prop_assert!(known.sessions.len() <= MAX_SESSIONS, "{:?} live", known.sessions);
                    let back = account.ended.iter().find(|session| known.sessions.contains(session));
                    prop_assert_eq!(back, None);
                }
            }
        }
    }

    #[test]
    fn a_user_whose_change_of_key_had_no_answer_finds_the_right_one() {
        for was_done in [false, true] {
            let (mut account, mut known) = (Account::default(), Known::default());
            let mut rng = ChaCha8Rng::seed_from_u64(3);
            for _ in 0..5 {
                let change = account.change_key(&mut rng);
                if was_done {
                    known.carry_out(change);
                }
                account.told(change, &Outcome::Unknown(String::new()));
            }
            let mut answers = BTreeMap::<String, u32>::new();
            for _ in 0..1_000 {
                let action = account.next(&mut rng);
                let reply = known.carry_out(action);
                *answers.entry(format!("{reply:?}")).or_default() += 1;
                account.told(action, &Outcome::Ok(reply));
            }
            assert_eq!(account.key, known.key);
            assert!(answers["NotProven"] < 50 && answers["Done"] > 600, "{answers:?}");
        }
    }
}

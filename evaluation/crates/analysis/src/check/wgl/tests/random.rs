//! Small random histories of every object, judged by the search and by trying everything.

use std::collections::BTreeMap;

use proptest::{prelude::*, strategy::ValueTree, test_runner::TestRunner};

use super::{
    brute::{Plain, PlainPart, PlainSessions, PlainThing, PlainViews},
    *,
};
use crate::check::{
    models::{existence, membership, sessions},
    wgl::{
        decide::by_counter,
        model::Model,
        shrink::{Start, shrink},
    },
};

/// The most operations of a history: seven have 5,040 orders.
const MAX_OPERATIONS: usize = 7;

/// How an object is exercised.
struct Game<M: Model> {
    model: M,
    from: M::State,
    /// Done before all else.
    first: Option<M::Call>,
    /// The right answer in a state.
    answer: fn(&M::State, &M::Call) -> M::Reply,
    /// Another one, drawn by a number.
    spoil: fn(M::Reply, u32) -> M::Reply,
}

/// One operation before it is answered.
#[derive(Debug, Clone)]
struct Sketch<C> {
    call: C,
    begin: i64,
    length: i64,
    /// When it takes effect, on the way from its begin to its end.
    effect: u8,
    unknown: Option<bool>,
    /// What is answered instead of what is right, if anything.
    wrong: Option<u32>,
}

fn sketches<C: Clone + std::fmt::Debug>(
    call: impl Strategy<Value = C>,
) -> impl Strategy<Value = Vec<Sketch<C>>> {
    let unknown = prop_oneof![3 => Just(None), 1 => any::<bool>().prop_map(Some)];
    let wrong = prop_oneof![12 => Just(None), 1 => (0..4u32).prop_map(Some)];
    let sketch = (call, 0..16i64, 0..8i64, any::<u8>(), unknown, wrong).prop_map(
        |(call, begin, length, effect, unknown, wrong)| Sketch {
            call,
            begin,
            length,
            effect,
            unknown,
            wrong,
        },
    );
    prop::collection::vec(sketch, 1..MAX_OPERATIONS)
}

impl<M: Model + std::fmt::Debug> Game<M> {
    /// Carries everything out, each at a time between its begin and its end, on an object of its own. Answers are right
    /// but where the sketch says otherwise.
    fn carried_out(&self, sketches: Vec<Sketch<M::Call>>) -> Vec<Operation<M>> {
        let first = self.first.clone().map(|call| Sketch {
            call,
            begin: 0,
            length: 1,
            effect: 0,
            unknown: None,
            wrong: None,
        });
        let mut all: Vec<_> = first.into_iter().chain(sketches).collect();
        all.sort_by_key(|sketch| sketch.begin);
        let effect = |sketch: &Sketch<M::Call>| {
            let reach = if sketch.unknown.is_some() { 20 } else { sketch.length };
            sketch.begin * 256 + i64::from(sketch.effect) * reach
        };
        let mut order: Vec<usize> = (0..all.len()).collect();
        order.sort_by_key(|at| effect(&all[*at]));
        let (mut state, mut replies) = (self.from.clone(), BTreeMap::new());
        for at in order.into_iter().filter(|at| all[*at].unknown != Some(false)) {
            let call = &all[at].call;
            let right = (self.answer)(&state, call);
            state = self.model.step(&state, call, Some(&right)).unwrap_or(state);
            replies.insert(at, right);
        }
        let operation = |(at, sketch): (usize, Sketch<M::Call>)| {
            let right = replies.remove(&at);
            let reply = right.map(|right| match sketch.wrong {
                Some(draw) => (self.spoil)(right, draw),
                None => right,
            });
            let end_ns = sketch.begin + sketch.length;
            let reply = reply.filter(|_| sketch.unknown.is_none());
            Operation {
                source: Source::Operation(at as u64),
                begin_ns: sketch.begin,
                call: sketch.call,
                answer: reply.map(|reply| Answer { end_ns, reply }),
            }
        };
        all.into_iter().enumerate().map(operation).collect()
    }

    /// What the search says, with plenty of room or hardly any.
    fn found(&self, operations: &[Operation<M>], configurations: usize) -> Found {
        search(&self.model, std::slice::from_ref(&self.from), operations, Budget { configurations, ..AMPLE })
            .found
    }

    /// The search says what trying everything says.
    fn agrees<P: Plain<M>>(&self, sketches: Vec<Sketch<M::Call>>) -> Result<(), TestCaseError> {
        let operations = self.carried_out(sketches);
        let right = brute::has_order::<M, P>(&operations);
        match self.found(&operations, AMPLE.configurations) {
            Found::Linearizable => prop_assert!(right, "{operations:#?}"),
            Found::Violation { at } => {
                prop_assert!(!right, "{operations:#?}");
                self.assert_minimal::<P>(&operations, at)?;
            }
            Found::Undecided(why) => prop_assert!(false, "{why:?}"),
        }
        // What the answers show of a counter may decide nothing, but is not wrong.
        match by_counter(&self.model, std::slice::from_ref(&self.from), &operations, AMPLE).1 {
            Some(Found::Linearizable) => prop_assert!(right, "{operations:#?}"),
            Some(Found::Violation { at }) => {
                prop_assert!(!right, "{operations:#?}");
                self.assert_minimal::<P>(&operations, at)?;
            }
            _ => {}
        }
        // With room for one it may not know, but is not wrong.
        match self.found(&operations, 1) {
            Found::Linearizable => prop_assert!(right),
            Found::Violation { .. } => prop_assert!(!right),
            Found::Undecided(_) => {}
        }
        Ok(())
    }

    /// The smallest violation in a history is one, and is none without the demand of any of its answers.
    fn assert_minimal<P: Plain<M>>(
        &self,
        operations: &[Operation<M>],
        at: usize,
    ) -> Result<(), TestCaseError> {
        let example = shrink(&self.model, std::slice::from_ref(&self.from), operations, at);
        prop_assert!(example.minimal);
        let from = example.from(&self.model);
        let holds = |operations: &[Operation<M>]| search(&self.model, &from, operations, AMPLE).found;
        let all = example.operations();
        let is_violation = matches!(holds(&all), Found::Violation { .. });
        prop_assert!(is_violation, "{all:#?}");
        if let Start::Beginning(_) = example.start {
            prop_assert!(!brute::has_order::<M, P>(&all));
        }
        for at in (0..all.len()).filter(|at| all[*at].answer.is_some()) {
            let mut fewer = all.clone();
            match fewer[at].is_question(&self.model) {
                true => drop(fewer.remove(at)),
                false => fewer[at] = fewer[at].unanswered(),
            }
            prop_assert_eq!(holds(&fewer), Found::Linearizable, "{:#?} without {}", all, at);
        }
        Ok(())
    }
}

fn views(views: u32) -> Game<Views> {
    Game {
        model: MODEL,
        from: State::NO_IMAGE,
        first: Some(Call::Seal(Some(views))),
        answer: |state, call| match (call, state.grant) {
            (Call::Seal(_), _) => Reply::Done,
            (_, Grant::NoImage) => Reply::NoImage,
            (Call::Set(views), _) => Reply::Left(*views),
            (Call::Ask, _) => Reply::Done,
            (Call::Answer(_), _) if state.asked == Some(true) => Reply::Done,
            (Call::Answer(_), _) => Reply::Asked(false),
            (Call::Take, Grant::Views { left: 0, .. }) => Reply::UsedUp,
            (Call::Take, Grant::Views { left, .. }) => Reply::Left(left - 1),
            (Call::List | Call::ListStale, Grant::Views { left, .. }) => Reply::Listed(left),
            (Call::List | Call::ListStale, _) => Reply::NotListed,
            (_, Grant::Views { left, used: Some(used) }) => Reply::Grant { left, used },
            _ => Reply::NoGrant,
        },
        spoil: |right, draw| match (right, draw) {
            (Reply::Grant { left, .. }, used) => Reply::Grant { left, used: used.into() },
            (Reply::Left(_), 0) => Reply::UsedUp,
            (Reply::Left(_) | Reply::UsedUp, left) => Reply::Left(left),
            (Reply::Listed(_), 0) => Reply::NotListed,
            (Reply::Listed(_) | Reply::NotListed, left) => Reply::Listed(left),
            (Reply::Asked(asked), _) => Reply::Asked(!asked),
            (right, _) => right,
        },
    }
}

fn views_call() -> impl Strategy<Value = Call> {
    prop_oneof![
        1 => (0..4u32).prop_map(|views| Call::Seal(views.checked_sub(1))),
        3 => (0..4u32).prop_map(Call::Set),
        6 => Just(Call::Take),
        1 => Just(Call::Ask),
        1 => (0..4u32).prop_map(|views| Call::Answer(views.checked_sub(1))),
        2 => Just(Call::List),
        2 => Just(Call::Read),
    ]
}

fn part() -> Game<membership::Membership> {
    use membership::{Call, Reply, State};
    Game {
        model: membership::Membership,
        from: State::Outside,
        first: None,
        answer: |state, call| match (call, state) {
            (Call::Ask, State::Member) | (Call::List | Call::Read, State::Member) => Reply::Member,
            (Call::Read, State::Asking) => Reply::Asking,
            (Call::Read, _) => Reply::Outside,
            (Call::Answer(_), State::Outside | State::Member) => Reply::NotAsking,
            (Call::Leave, State::Outside) => Reply::NoMember,
            (Call::Remove | Call::Act(_) | Call::List, State::Outside | State::Asking) => Reply::NoMember,
            _ => Reply::Done,
        },
        spoil: |_, draw| [Reply::Member, Reply::NoMember, Reply::NotAsking, Reply::Done][draw as usize],
    }
}

fn part_call() -> impl Strategy<Value = membership::Call> {
    use membership::Call;
    prop_oneof![
        1 => Just(Call::Found),
        4 => Just(Call::Ask),
        4 => any::<bool>().prop_map(Call::Answer),
        2 => Just(Call::Leave),
        2 => Just(Call::Remove),
        2 => Just(Call::Act("lists the members")),
        2 => Just(Call::List),
        1 => Just(Call::Read),
    ]
}

fn account() -> Game<sessions::Sessions> {
    use sessions::{Call, Reply, Sessions, State};
    Game {
        model: Sessions,
        from: State::registered(),
        first: None,
        // Whichever it can be: the model is held against another one.
        answer: |state, call| {
            let replies = match call {
                Call::LogIn { .. } => [Reply::Done, Reply::NotProven, Reply::Taken],
                Call::ChangeKey { .. } => [Reply::Done, Reply::NotProven, Reply::NotProven],
                _ => [Reply::Done, Reply::Over, Reply::Over],
            };
            let mut possible =
                replies.into_iter().filter(|reply| Sessions.step(state, call, Some(reply)).is_some());
            possible.next().unwrap_or(Reply::Done)
        },
        spoil: |right, draw| match (right, draw) {
            (Reply::Done, 0) => Reply::NotProven,
            (Reply::Done, _) => Reply::Over,
            _ => Reply::Done,
        },
    }
}

fn account_call() -> impl Strategy<Value = sessions::Call> {
    use sessions::Call;
    prop_oneof![
        4 => (0..4u32, 0..2u32).prop_map(|(session, key)| Call::LogIn { session, key }),
        4 => (0..4u32).prop_map(Call::Use),
        2 => (0..4u32).prop_map(Call::End),
        2 => (0..2u32, 1..3u32).prop_map(|(key, new)| Call::ChangeKey { key, new }),
    ]
}

fn thing() -> Game<existence::Existence> {
    use existence::{Call, Existence, Reply, State};
    Game {
        model: Existence { values: Vec::new() },
        from: State::Absent,
        first: None,
        answer: |state, call| match (call, state) {
            (Call::Create(_), _) => Reply::Done,
            (_, State::Absent) => Reply::Missing,
            (Call::Read, State::Present(Some(value))) => Reply::Is(*value),
            _ => Reply::Done,
        },
        spoil: |_, draw| {
            [Reply::Missing, Reply::Done, Reply::Is(0), Reply::Is(1)]
                .into_iter()
                .cycle()
                .nth(draw as usize)
                .unwrap_or(Reply::Done)
        },
    }
}

fn thing_call() -> impl Strategy<Value = existence::Call> {
    use existence::Call;
    prop_oneof![
        2 => (0..2usize).prop_map(Call::Create),
        2 => Just(Call::Need("needs it")),
        2 => Just(Call::Read),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(600))]

    #[test]
    fn the_search_says_of_views_what_trying_everything_says(given in 0..4u32, sketches in sketches(views_call())) {
        let game = views(given);
        game.agrees::<PlainViews>(sketches.clone())?;
        // Without the numbers of views used it sees less, and what it sees is there.
        let operations = game.carried_out(sketches);
        let blind = Views::of_user(Used::Ignored);
        if let Found::Violation { .. } = search(&blind, &[State::NO_IMAGE], &operations, AMPLE).found {
            let right = brute::has_order::<Views, PlainViews>(&operations);
            prop_assert!(!right);
        }
    }

    #[test]
    fn the_search_says_of_members_what_trying_everything_says(sketches in sketches(part_call())) {
        part().agrees::<PlainPart>(sketches)?;
    }

    #[test]
    fn the_search_says_of_sessions_what_trying_everything_says(sketches in sketches(account_call())) {
        account().agrees::<PlainSessions>(sketches)?;
    }

    #[test]
    fn the_search_says_of_what_is_made_once_what_trying_everything_says(sketches in sketches(thing_call())) {
        thing().agrees::<PlainThing>(sketches)?;
    }
}

/// How many of a thousand histories are wrong.
fn wrong<M: Model + std::fmt::Debug, P: Plain<M>>(
    game: &Game<M>,
    sketches: impl Strategy<Value = Vec<Sketch<M::Call>>>,
) -> usize {
    let mut runner = TestRunner::deterministic();
    let mut operations = || game.carried_out(sketches.new_tree(&mut runner).unwrap().current());
    (0..1_000).filter(|_| !brute::has_order::<M, P>(&operations())).count()
}

#[test]
fn many_of_the_random_histories_are_wrong_and_many_are_not() {
    let counts = [
        wrong::<_, PlainViews>(&views(2), sketches(views_call())),
        wrong::<_, PlainPart>(&part(), sketches(part_call())),
        wrong::<_, PlainSessions>(&account(), sketches(account_call())),
        wrong::<_, PlainThing>(&thing(), sketches(thing_call())),
    ];
    assert!(counts.iter().all(|count| (50..950).contains(count)), "{counts:?}");
}

//! A user asks the owner of an image for views.

use std::{collections::VecDeque, sync::Arc};

use loadgen_record::{Call, Outcome, Reply};
use rand::{Rng, RngExt};
use tokio::time::Instant;
use veil_client::Client;
use veil_directory::AskForViews;
use veil_types::{ImageId, UserName};

use crate::{
    Done, Operation, Planned, WorkloadState, outcome,
    published::{Published, Viewer},
};

/// The number of views that users ask for, and that owners grant.
pub(crate) const VIEWS: std::ops::RangeInclusive<u32> = 1..=20;
/// The maximum number of open requests. It is below the cluster's limits for one user and for one owner.
const MAX_OPEN: usize = 64;

/// Asks for views.
#[derive(Debug)]
pub struct Request {
    subject: Subject,
    views: u32,
}

/// A viewer and an image.
#[derive(Debug, Clone)]
pub(crate) struct Subject {
    published: Arc<Published>,
    /// The index of the viewer in the list of the image's viewers.
    viewer: usize,
}

impl Subject {
    /// Any image and one of its viewers.
    pub(crate) fn any(state: &WorkloadState, rng: &mut impl Rng) -> Self {
        let (published, viewer) = state.any_view(rng);
        Self { published, viewer }
    }

    pub(crate) fn viewer(&self) -> &Viewer {
        &self.published.viewers[self.viewer]
    }

    /// The owner, the image, and the user who asks.
    pub(crate) fn names(&self) -> (&UserName, ImageId, &UserName) {
        (&self.published.owner, self.published.image, &self.viewer().user)
    }

    fn is(&self, other: &Self) -> bool {
        (self.published.image, self.viewer) == (other.published.image, other.viewer)
    }
}

/// Requests that may wait for an answer, as the simulated users remember them: the oldest first.
#[derive(Debug, Default)]
pub(crate) struct Requests(VecDeque<Open>);

#[derive(Debug)]
struct Open {
    subject: Subject,
    /// How many times it is in flight at the moment.
    asking: usize,
    /// Whether the owner is answering.
    answering: bool,
    /// Whether it was made, and has not been answered since.
    waits: bool,
}

impl Requests {
    /// Registers a request about `subject`. If there are too many open requests, one of them is repeated instead.
    fn ask(&mut self, subject: Subject, rng: &mut impl Rng) -> Subject {
        let known = self.0.iter().position(|open| open.subject.is(&subject));
        let place = known.unwrap_or_else(|| match self.0.len() {
            MAX_OPEN.. => rng.random_range(0..MAX_OPEN),
            last => {
                self.0.push_back(Open { subject, asking: 0, answering: false, waits: false });
                last
            }
        });
        let open = &mut self.0[place];
        open.asking += 1;
        open.subject.clone()
    }

    /// Notes the result of a request.
    fn asked(&mut self, subject: &Subject, outcome: &Outcome) {
        self.change(subject, |open| {
            open.asking -= 1;
            open.waits |= matches!(outcome, Outcome::Ok(_) | Outcome::Unknown(_));
        });
    }

    /// Takes the oldest waiting request, if there is one, so that its owner can answer it.
    pub(crate) fn answer_oldest(&mut self) -> Option<Subject> {
        let open = self.0.iter_mut().find(|open| open.waits && !open.answering)?;
        (open.answering, open.waits) = (true, false);
        Some(open.subject.clone())
    }

    /// Notes the result of an answer. In any case, the request is no longer open.
    pub(crate) fn answered(&mut self, subject: &Subject, outcome: &Outcome) {
        self.change(subject, |open| {
            open.answering = false;
            open.waits |= !matches!(outcome, Outcome::Ok(_));
        });
        // A request that cannot be answered must not block the others.
        let place = self.0.iter().position(|open| open.subject.is(subject));
        if !matches!(outcome, Outcome::Ok(_))
            && let Some(open) = place.and_then(|place| self.0.remove(place))
        {
            self.0.push_back(open);
        }
    }

    /// Updates the state of a request, and forgets it when it is over.
    fn change(&mut self, subject: &Subject, change: impl FnOnce(&mut Open)) {
        let Some(place) = self.0.iter().position(|open| open.subject.is(subject)) else { return };
        let open = &mut self.0[place];
        change(open);
        if open.asking == 0 && !open.answering && !open.waits {
            self.0.remove(place);
        }
    }
}

impl Operation for Request {
    fn choose(_: Planned, state: &WorkloadState, rng: &mut impl Rng) -> Self {
        let subject = Subject::any(state, rng);
        let subject = state.memory::<Requests>().lock().ask(subject, rng);
        Self { subject, views: rng.random_range(VIEWS) }
    }

    fn call(&self) -> Call {
        let (_, image, user) = self.subject.names();
        Call::AskForViews { user: user.to_string(), image, views: self.views }
    }

    async fn perform(self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
        let Self { subject, views } = self;
        let (_, image, user) = subject.names();
        let client = state.client_of(user, client);
        let ask = AskForViews { user: user.clone(), image, views, note: String::new() };
        let asked = client.ask_for_views(ask).deadline(deadline).await;
        let done = Done::now(outcome(asked.map(|()| Reply::Done)));
        state.memory::<Requests>().lock().asked(&subject, &done.outcome);
        done
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::{collection::vec, prelude::*, sample::Index};
    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;

    use super::*;

    fn subject(image: u128) -> Subject {
        let viewers = vec![Viewer { user: "ben".parse().unwrap(), left: 0.into() }];
        let owner = "anna".parse().unwrap();
        let published =
            Published { image: ImageId(image), owner, digest: [0; 32], viewers, file: None, root: None };
        Subject { published: Arc::new(published), viewer: 0 }
    }

    /// The state of a request in flight.
    #[derive(Debug, Clone, Copy)]
    enum Fate {
        Answered,
        NotDone,
        /// The outcome is unknown.
        Lost {
            done: bool,
        },
    }

    proptest! {
        #[test]
        fn the_cluster_never_holds_more_requests_than_may_wait(
            seed in any::<u64>(),
            steps in vec((0u128..200, 0u32..3, proptest::option::of((any::<Index>(), fate()))), 0..600),
        ) {
            let (mut requests, mut rng) = (Requests::default(), ChaCha8Rng::seed_from_u64(seed));
            let (mut in_flight, mut held) = (Vec::new(), BTreeSet::new());
            for (image, kind, ending) in steps {
                match kind {
                    0 => in_flight.extend(requests.answer_oldest().map(|subject| (subject, true))),
                    _ => in_flight.push((requests.ask(subject(image), &mut rng), false)),
                }
                let Some((which, fate)) = ending.filter(|_| !in_flight.is_empty()) else { continue };
                let (subject, is_answer) = in_flight.swap_remove(which.index(in_flight.len()));
                let image = subject.published.image;
                let is_done = !matches!(fate, Fate::NotDone | Fate::Lost { done: false });
                match is_answer {
                    false if is_done => _ = held.insert(image),
                    true if is_done => _ = held.remove(&image),
                    _ => {}
                }
                let outcome = match fate {
                    Fate::Answered => Outcome::Ok(Reply::Done),
                    Fate::NotDone => Outcome::Failed(String::new()),
                    Fate::Lost { .. } => Outcome::Unknown(String::new()),
                };
                match is_answer {
                    true => requests.answered(&subject, &outcome),
                    false => requests.asked(&subject, &outcome),
                }
                let known: BTreeSet<_> = requests.0.iter().map(|open| open.subject.published.image).collect();
                prop_assert!(held.is_subset(&known) && requests.0.len() <= MAX_OPEN);
            }
        }
    }

    fn fate() -> impl Strategy<Value = Fate> {
        prop_oneof![
            6 => Just(Fate::Answered),
            1 => Just(Fate::NotDone),
            1 => any::<bool>().prop_map(|done| Fate::Lost { done }),
        ]
    }

    #[test]
    fn who_asked_first_is_answered_first() {
        let (mut requests, mut rng) = (Requests::default(), ChaCha8Rng::seed_from_u64(1));
        let done = Outcome::Ok(Reply::Done);
        for image in [7, 3, 5] {
            let asked = requests.ask(subject(image), &mut rng);
            requests.asked(&asked, &done);
        }
        // A request without a result yet does not count as open.
        requests.ask(subject(9), &mut rng);
        let mut answer = || requests.answer_oldest().map(|subject| subject.published.image.0);
        assert_eq!([answer(), answer(), answer(), answer()], [Some(7), Some(3), Some(5), None]);
        requests.answered(&subject(3), &Outcome::Failed(String::new()));
        assert_eq!(requests.answer_oldest().map(|subject| subject.published.image.0), Some(3));
    }
}

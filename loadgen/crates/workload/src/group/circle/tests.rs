//! Checks that users only choose sensible actions, and that every refusal is an expected one, even if answers are late
//! or lost.

use std::collections::{BTreeMap, BTreeSet};

use proptest::{collection::vec, prelude::*, sample::Index};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use super::*;
use crate::published::Viewer;

/// The group, as the cluster knows it.
#[derive(Default)]
struct Group {
    members: BTreeSet<UserName>,
    asking: BTreeSet<UserName>,
    views: BTreeMap<ImageId, u32>,
}

impl Group {
    /// Carries out an action as the directory would.
    fn carry_out(&mut self, action: &Action) -> Result<Reply, Refusal> {
        let (user, group) = (action.user().clone(), action.group().clone());
        if !matches!(action, Action::Found(_)) && self.members.is_empty() {
            return Err(Refusal::UnknownGroup { group });
        }
        let is_member = self.members.contains(&user);
        match action {
            Action::Found(_) if !self.members.is_empty() => return Err(Refusal::GroupTaken { group }),
            Action::Ask(_) if is_member => return Err(Refusal::AlreadyMember { group, user }),
            Action::Found(_) => _ = self.members.insert(user),
            Action::Ask(_) => _ = self.asking.insert(user),
            Action::Answer(answer) => {
                if !self.asking.remove(&answer.user) {
                    return Err(Refusal::NoJoinRequest { group, user });
                }
                if answer.accept {
                    self.members.insert(answer.user.clone());
                }
            }
            Action::Leave(_) => {
                if !self.asking.remove(&user) && !self.members.remove(&user) {
                    return Err(Refusal::NotMember { group, user });
                }
            }
            Action::Remove(remove) => {
                if !self.members.remove(&remove.member) {
                    return Err(Refusal::NotMember { group, user });
                }
            }
            Action::List { .. } | Action::Share(_) if !is_member => {
                return Err(Refusal::NotMember { group, user });
            }
            Action::List { .. } => {}
            Action::Share(set) => _ = self.views.insert(set.image, set.views),
            Action::View { viewer, published, .. } => {
                let image = published.image;
                if published.owner == *viewer || published.has_viewer(viewer) || !is_member {
                    return Err(Refusal::OwnImage { image });
                }
                let viewer = viewer.clone();
                let left = self.views.get_mut(&image).ok_or(Refusal::NoGrant { image, viewer })?;
                // Even if no view is left, this is an answer, not a refusal.
                *left = left.saturating_sub(1);
            }
        }
        Ok(Reply::Done)
    }
}

fn circle() -> Circle {
    let user = |name: &str| name.parse::<UserName>().unwrap();
    let person = |(at, name)| Person { user: user(name), stays: at < 3, standing: Standing::Outside };
    let people = ["anna", "ben", "cleo", "dora", "emil"].into_iter().enumerate().map(person).collect();
    let shared = |(image, owner)| {
        let viewers = vec![Viewer { user: user("zoe"), left: 1.into() }];
        let owner = user(owner);
        let published =
            Published { image: ImageId(image), owner, digest: [0; 32], viewers, file: None, root: None };
        Shared { published: Arc::new(published), is_open: false }
    };
    let images = [(1, "anna"), (2, "ben")].map(shared).into();
    Circle { name: "chess".parse().unwrap(), is_founded: false, people, images }
}

/// What happens to one of the actions that are in flight.
#[derive(Debug, Clone, Copy)]
enum Event {
    /// It takes effect.
    Arrives,
    /// Its answer arrives. If it has not taken effect yet, it does so first.
    Answered,
    /// The user stops waiting for the answer. The action may still take effect later.
    GivenUp,
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![2 => Just(Event::Arrives), 5 => Just(Event::Answered), 1 => Just(Event::GivenUp)]
}

struct InFlight {
    action: Action,
    /// The answer, once the action has taken effect.
    answer: Option<Result<Reply, Refusal>>,
    /// Whether the user still waits for the answer.
    is_awaited: bool,
}

proptest! {
    #[test]
    fn those_who_stay_stay_and_every_refusal_had_to_be_expected(
        seed in any::<u64>(),
        steps in vec(vec((any::<Index>(), event()), 0..4), 0..400),
    ) {
        let (mut circle, mut group) = (circle(), Group::default());
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut in_flight: Vec<InFlight> = Vec::new();
        for events in steps {
            let action = circle.next(&mut rng);
            if let Action::Leave(LeaveGroup { user, .. }) | Action::Remove(RemoveMember { member: user, .. }) = &action {
                prop_assert!(["dora", "emil"].contains(&user.as_str()), "{action:?}");
            }
            in_flight.push(InFlight { action, answer: None, is_awaited: true });
            for (which, event) in events {
                let Some(at) = (!in_flight.is_empty()).then(|| which.index(in_flight.len())) else { break };
                let InFlight { action, answer, is_awaited } = &mut in_flight[at];
                if let Event::GivenUp = event {
                    *is_awaited = false;
                    continue;
                }
                let answer = answer.get_or_insert_with(|| group.carry_out(action)).clone();
                if let Err(refusal) = &answer {
                    prop_assert!(action.expects(refusal), "{action:?}: {refusal}");
                }
                if let Event::Answered = event {
                    let InFlight { action, is_awaited, .. } = in_flight.swap_remove(at);
                    if is_awaited {
                        circle.told(&action, &Outcome::Ok(answer.unwrap_or_else(Reply::Declined)));
                    }
                }
            }
        }
    }
}

#[test]
fn in_time_everybody_is_in_and_everything_is_done() {
    let (mut circle, mut group, mut rng) = (circle(), Group::default(), ChaCha8Rng::seed_from_u64(1));
    let (mut done, mut refused) = (BTreeMap::<String, u32>::new(), 0);
    for _ in 0..1_000 {
        let action = circle.next(&mut rng);
        let answer = group.carry_out(&action);
        refused += u32::from(answer.is_err());
        let name = format!("{action:?}");
        *done.entry(name.split(['(', ' ']).next().unwrap().to_owned()).or_default() += 1;
        circle.told(&action, &Outcome::Ok(answer.unwrap_or_else(Reply::Declined)));
    }
    assert_eq!(done["Found"], 1);
    let rare = done.iter().find(|(name, times)| *name != "Found" && **times < 20);
    assert!(done.len() == 8 && rare.is_none() && refused < 100, "{refused} refused of {done:?}");
    assert!(circle.people.iter().filter(|person| person.stays).all(Person::is_member));
}

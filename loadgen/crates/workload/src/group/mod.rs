//! Users found groups, join and leave them, and share images in them.

mod action;
mod circle;

use loadgen_record::{Call, Outcome, Reply};
use rand::{Rng, RngExt};
use tokio::time::Instant;
use veil_client::{Client, ClientError};
use veil_directory::{Membership, PAGE_LIMIT};
use veil_types::UserName;

use self::{action::Action, circle::Circle};
use crate::{Done, Operation, Planned, WorkloadState, outcome_among_others, view};

/// The maximum number of groups per generator. It keeps every user within the cluster's limit.
const MAX_GROUPS: usize = 24;
/// The maximum number of members of a group that are recorded.
const MEMBERS: usize = 64;

/// Founds, joins, leaves or changes a group, or shares an image in it.
#[derive(Debug)]
pub struct Group {
    action: Action,
}

/// All groups, as the simulated users know them.
#[derive(Debug, Default)]
pub(crate) struct Groups(Vec<Circle>);

impl Groups {
    /// The next action in a group, which may be a new one that `planned` creates.
    fn next(&mut self, planned: Planned, state: &WorkloadState, rng: &mut impl Rng) -> Action {
        // Groups are founded one after the other, so that some are founded while faults are active.
        let has_room = self.0.len() < MAX_GROUPS;
        if self.0.is_empty() || (has_room && rng.random_ratio(1, MAX_GROUPS as u32)) {
            let is_taken = |image| self.0.iter().any(|circle| circle.shares(image));
            let circle = Circle::gather(state.names.group(planned.op), state, is_taken, rng);
            let founding = circle.next(rng);
            self.0.push(circle);
            return founding;
        }
        self.0[rng.random_range(0..self.0.len())].next(rng)
    }

    fn told(&mut self, action: &Action, outcome: &Outcome) {
        if let Some(circle) = self.0.iter_mut().find(|circle| circle.name() == action.group()) {
            circle.told(action, outcome);
        }
    }
}

impl Operation for Group {
    fn choose(planned: Planned, state: &WorkloadState, rng: &mut impl Rng) -> Self {
        Self { action: state.memory::<Groups>().lock().next(planned, state, rng) }
    }

    fn call(&self) -> Call {
        self.action.call()
    }

    async fn perform(self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
        let client = state.client_of(self.action.user(), client);
        let done = match self.action.clone() {
            Action::Found(create) => done(client.create_group(create).deadline(deadline).await),
            Action::Ask(ask) => done(client.ask_to_join(ask).deadline(deadline).await),
            Action::Answer(answer) => done(client.answer_join(answer).deadline(deadline).await),
            Action::Leave(leave) => done(client.leave_group(leave).deadline(deadline).await),
            Action::Remove(remove) => done(client.remove_from_group(remove).deadline(deadline).await),
            Action::List { user, group, .. } => {
                client.group_members(user, group, None).deadline(deadline).await.map(recorded)
            }
            Action::Share(grant) => {
                let granted = client.set_group_grant(grant).deadline(deadline).await;
                granted.map(|views_left| Reply::Granted { views_left })
            }
            // This outcome reveals nothing about the group.
            Action::View { viewer, published, .. } => {
                return view::open(&client, viewer, published, deadline).await;
            }
        };
        let done = Done::now(outcome_among_others(done, |refusal| self.action.expects(refusal)));
        state.memory::<Groups>().lock().told(&self.action, &done.outcome);
        done
    }
}

fn done(done: Result<(), ClientError>) -> Result<Reply, ClientError> {
    done.map(|()| Reply::Done)
}

fn recorded(members: Vec<(UserName, Membership)>) -> Reply {
    let whole = members.len() < PAGE_LIMIT && members.len() <= MEMBERS;
    Reply::Members {
        members: members.into_iter().take(MEMBERS).map(|(user, _)| user.into()).collect(),
        whole,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use loadgen_cluster::pool::Part;
    use loadgen_photos::Photos;
    use loadgen_scenario::OperationKind;
    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;

    use super::*;
    use crate::{Names, published::Published};

    /// A workload state with this many images. Consecutive images belong to different users.
    fn state(users: u32, images: u32) -> WorkloadState {
        let state = WorkloadState::new(users, Part::WHOLE, Names::default(), Photos::tiny(1));
        let mut rng = ChaCha8Rng::seed_from_u64(5);
        for image in 1..=images {
            let number = image % users;
            let viewers = (0..3).filter_map(|_| state.anybody_else(number, &mut rng));
            let viewers = viewers.map(|user| crate::published::Viewer { user, left: 3.into() }).collect();
            let (image, owner) = (veil_types::ImageId(u128::from(image)), state.names.user(number));
            state.publish(Published { image, owner, digest: [0; 32], viewers, file: None, root: None });
        }
        state
    }

    fn planned(op: u64) -> Planned {
        Planned { op, due_ns: 0, kind: OperationKind::Group, user: 0, draw: 0 }
    }

    #[test]
    fn no_image_is_shared_in_two_groups_and_no_member_has_views_of_one_in_person() {
        for (users, images) in [(1, 0), (2, 16), (9, 16), (256, 2_000)] {
            let (state, mut rng) = (state(users, images), ChaCha8Rng::seed_from_u64(1));
            let (mut of_image, mut members) = (BTreeMap::new(), BTreeMap::<_, BTreeSet<_>>::new());
            for op in 0..20_000 {
                let action = Group::choose(planned(op), &state, &mut rng).action;
                let group = action.group().clone();
                match &action {
                    Action::Share(set) => {
                        assert_eq!(of_image.entry(set.image).or_insert(group.clone()), &group);
                    }
                    Action::Found(_) | Action::Ask(_) => {
                        members.entry(group).or_default().insert(action.user().clone());
                    }
                    _ => {}
                }
                state.memory::<Groups>().lock().told(&action, &Outcome::Ok(Reply::Done));
            }
            assert!(members.len() <= MAX_GROUPS);
            for published in (0..50_000).map(|_| state.any_view(&mut rng).0) {
                if let Some(group) = of_image.get(&published.image) {
                    assert!(members[group].contains(&published.owner), "{published:?}");
                    let in_person = published.viewers.iter().find(|v| members[group].contains(&v.user));
                    assert!(in_person.is_none(), "{published:?}");
                }
            }
            if users == 256 {
                assert_eq!((members.len(), of_image.len()), (MAX_GROUPS, 4 * MAX_GROUPS));
            }
        }
    }
}

//! Everything about a load that can be drawn before it begins.

use loadgen_cluster::pool::Part;
use loadgen_scenario::{Load, OperationId, OperationKind};
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::{
    arrival::{Schedule, schedule},
    state::KEY_HOLDERS,
};

/// Due times and operations have separate streams, so that they can be drawn independently.
const DUE_TIMES: u64 = 3;

/// The first stream for closed loops. Each user has a separate one for the user's operations.
const TURNS: u64 = 1 << 32;
/// The number of words in that stream for each operation, which is more than it needs.
const WORDS: u128 = 64;

/// The number of users per image that is sealed before the first stage, within these bounds. Every generator gets some
/// images.
const USERS_PER_IMAGE: u32 = 8;
const IMAGES: std::ops::RangeInclusive<u32> = Load::MAX_GENERATORS..=256;

/// An operation of the load.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Scheduled {
    /// Its number.
    pub op: u64,
    /// When it is due, nanoseconds after the first stage began.
    pub due_ns: u64,
    /// Its entry in the run's table of operations.
    pub kind: OperationId,
    /// The number of the user who carries it out.
    pub user: u32,
    /// The seed for all other choices of the operation.
    pub draw: u64,
}

impl Scheduled {
    /// The built-in operation, if it is one.
    pub fn built_in(self) -> Option<Planned> {
        let Self { op, due_ns, kind, user, draw } = self;
        Some(Planned { op, due_ns, kind: kind.built_in()?, user, draw })
    }
}

/// A built-in operation, whose object has not been chosen yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Planned {
    /// Its number, which is also part of the names of what it creates.
    pub op: u64,
    /// When it is due, nanoseconds after the first stage began.
    pub due_ns: u64,
    /// The kind of operation.
    pub kind: OperationKind,
    /// The number of the user who carries it out. If it is about an image, the chosen image determines the user
    /// instead, who is in the same part.
    pub user: u32,
    /// The seed for all other choices of the operation.
    pub draw: u64,
}

/// The random choices for a load, or for one part of it.
///
/// Operations are numbered over all parts: first the registrations, with the numbers of the users, then the sealings of
/// the set-up, then the load in order of due time.
#[derive(Debug, Clone)]
pub struct Plan {
    /// Images to seal before the first stage.
    pub set_up: Vec<Planned>,
    /// The operations of the load.
    pub load: Operations,
}

/// The operations of a load, or of one part of it, in order of due time. Each one is drawn when it is needed, so a load
/// of a day needs no more memory than one of a second.
#[derive(Debug, Clone)]
pub struct Operations {
    clients: u32,
    /// Each operation, with the sum of the weights up to it.
    mix: Vec<(OperationId, u32)>,
    part: Part,
    due: Schedule<ChaCha8Rng>,
    rng: ChaCha8Rng,
    /// The number of the next operation.
    op: u64,
}

impl Operations {
    /// The operations of a standard workload, which has no set-up, so that they are numbered from 0.
    pub(crate) fn standard(load: &Load, seed: u64, part: Part) -> Self {
        Self { op: 0, ..Plan::draw(load, seed, part).load }
    }

    /// The operation with this number of a user in a closed loop, if it is sent `due_ns` after the first stage began.
    pub fn turn(&self, user: u32, number: u64, due_ns: u64) -> Scheduled {
        let mut rng = self.rng.clone();
        rng.set_stream(TURNS + u64::from(user));
        rng.set_word_pos(u128::from(number) * WORDS);
        let op = self.op + number * u64::from(self.clients) + u64::from(user);
        Scheduled { op, due_ns, kind: kind(&self.mix, &mut rng), user, draw: rng.next_u64() }
    }
}

impl Iterator for Operations {
    type Item = Scheduled;

    fn next(&mut self) -> Option<Scheduled> {
        loop {
            let due_ns = self.due.next()?;
            let (kind, draw) = (kind(&self.mix, &mut self.rng), self.rng.next_u64());
            let planned = Scheduled { op: self.op, due_ns, kind, user: user(draw, self.clients), draw };
            self.op += 1;
            if self.part.has(planned.user) {
                return Some(planned);
            }
        }
    }
}

impl Plan {
    /// Draws all images for the set-up now, and all operations later, one by one. Keeps those of the users in `part`.
    /// All parts together are exactly the operations of a single generator.
    pub fn draw(load: &Load, seed: u64, part: Part) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let images = (load.clients / USERS_PER_IMAGE).clamp(*IMAGES.start(), *IMAGES.end());
        let first_image = u64::from(population(load));
        let sealing = (0..images).map(|image| Planned {
            op: first_image + u64::from(image),
            due_ns: 0,
            kind: OperationKind::Seal,
            user: image % load.clients,
            draw: rng.next_u64(),
        });
        // Draw all of them, so that the following random numbers do not depend on the part.
        let sealing: Vec<_> = sealing.collect();
        let set_up = sealing.into_iter().filter(|planned| part.has(planned.user)).collect();

        let mut due = ChaCha8Rng::seed_from_u64(seed);
        due.set_stream(DUE_TIMES);
        let op = first_image + u64::from(images);
        let mix = load.mix.iter().scan(0, |sum, (id, weight)| {
            *sum += weight;
            Some((*id, *sum))
        });
        Self {
            set_up,
            load: Operations {
                clients: load.clients,
                mix: mix.collect(),
                part,
                due: schedule(load, due),
                rng,
                op,
            },
        }
    }
}

/// The number of users: the clients, and further ones if these are too few to have anybody to share images with.
pub fn population(load: &Load) -> u32 {
    let changes_keys = load.sends(OperationKind::Session);
    let least = if changes_keys && load.has_peers() { KEY_HOLDERS as u32 + 1 } else { 2 };
    load.clients.max(least * load.generators)
}

fn kind(mix: &[(OperationId, u32)], rng: &mut ChaCha8Rng) -> OperationId {
    let drawn = rng.random_range(0..mix.last().map_or(0, |(_, total)| *total));
    mix[mix.partition_point(|(_, sum)| *sum <= drawn)].0
}

/// Selects a user with a random number. All users are equally likely.
fn user(draw: u64, users: u32) -> u32 {
    // The upper half of the product is `draw` / 2^64 times the number of users, and so always below that number.
    ((u128::from(draw) * u128::from(users)) >> 64) as u32
}

#[cfg(test)]
mod tests {
    use loadgen_scenario::Scenario;
    use proptest::prelude::*;

    use super::*;

    fn load(clients: u32, keys: &str) -> Load {
        let text = format!("version = 1\n[load]\nclients = {clients}\n{keys}");
        Scenario::parse(&text, "a.toml").unwrap().load
    }

    /// Draws the whole load.
    fn drawn(plan: &Plan) -> Vec<Planned> {
        plan.load.clone().map(|one| one.built_in().unwrap()).collect()
    }

    fn by_number(mut planned: Vec<Planned>) -> Vec<Planned> {
        planned.sort_by_key(|planned| planned.op);
        planned
    }

    proptest! {
        #[test]
        fn the_parts_together_are_the_plan_of_one(
            seed in any::<u64>(),
            clients in 1u32..3_000,
            rate in 1u32..2_000,
            constant in any::<bool>(),
            of in 1u32..=16,
        ) {
            let arrival = if constant { "constant" } else { "poisson" };
            let load = load(clients, &format!("arrival = \"{arrival}\"\nstages = [{{ for = \"1s\", rate = {rate} }}]"));
            let whole = Plan::draw(&load, seed, Part::WHOLE);
            let (mut set_up, mut operations) = (Vec::new(), Vec::new());
            for part in Part::all(of) {
                let plan = Plan::draw(&load, seed, part);
                prop_assert!(drawn(&plan).is_sorted_by_key(|planned| planned.due_ns));
                prop_assert!(plan.set_up.iter().copied().chain(drawn(&plan)).all(|planned| part.has(planned.user)));
                operations.extend(drawn(&plan));
                set_up.extend(plan.set_up);
            }
            // If two parts had the same operation, it would occur twice here.
            prop_assert_eq!(by_number(operations), drawn(&whole));
            prop_assert_eq!(by_number(set_up), whole.set_up);
        }
    }

    #[test]
    fn operations_are_numbered_without_gaps_behind_the_registrations() {
        let plan = Plan::draw(&load(40, "stages = [{ for = \"2s\", rate = 100 }]"), 3, Part::WHOLE);
        let set_up = plan.set_up.len();
        let numbers: Vec<u64> =
            plan.set_up.iter().copied().chain(drawn(&plan)).map(|planned| planned.op).collect();
        assert_eq!(numbers, (40..40 + numbers.len() as u64).collect::<Vec<_>>());
        assert_eq!(set_up, 16);
    }

    #[test]
    fn every_part_begins_with_something_to_see() {
        for (clients, of) in [(2, 1), (6, 3), (32, 16), (5_000, 16)] {
            let load = load(clients, "stages = [{ for = \"1s\", rate = 1 }]");
            for part in Part::all(of) {
                assert!(!Plan::draw(&load, 1, part).set_up.is_empty(), "{part} of {of}, {clients} users");
            }
        }
    }

    #[test]
    fn operations_fall_to_all_users_and_parts_alike() {
        let load = load(30, "stages = [{ for = \"30s\", rate = 1000 }]");
        let plan = Plan::draw(&load, 5, Part::WHOLE);
        let mut counts = [0_u32; 30];
        plan.load.for_each(|planned| counts[planned.user as usize] += 1);
        // 1000 each on average; five standard deviations are 160.
        assert!(counts.iter().all(|count| count.abs_diff(1_000) < 200), "{counts:?}");
    }

    #[test]
    fn in_a_closed_loop_every_operation_has_its_number_and_follows_from_the_seed() {
        let load = load(3, "arrival = \"closed\"\nstages = [{ for = \"1s\" }]");
        let plan = Plan::draw(&load, 42, Part::WHOLE);
        assert_eq!(drawn(&plan), [], "nothing is due by itself");
        let turns = |plan: &Plan| -> Vec<Planned> {
            (0..3)
                .flat_map(|user| (0..100).map(move |number| (user, number)))
                .map(|(user, number)| plan.load.turn(user, number, 0).built_in().unwrap())
                .collect()
        };
        let all = turns(&plan);
        assert_eq!(all, turns(&Plan::draw(&load, 42, Part::WHOLE)));
        let numbers: std::collections::BTreeSet<u64> = all.iter().map(|planned| planned.op).collect();
        assert_eq!((numbers.len(), numbers.first()), (300, Some(&(3 + 16))));
        let views = all.iter().filter(|planned| planned.kind == OperationKind::View).count();
        assert!((140..=220).contains(&views), "60 % of 300 are views: {views}");
    }

    #[test]
    fn golden_plan() {
        let load = load(100, "stages = [{ for = \"1s\", rate = 4 }]");
        let plan = Plan::draw(&load, 42, Part::WHOLE);
        let seen: Vec<_> = drawn(&plan).iter().map(|p| (p.op, p.due_ns, p.kind.name(), p.user)).collect();
        assert_eq!(
            seen,
            [
                (116, 90_422_854, "grant", 10),
                (117, 272_947_929, "discover", 44),
                (118, 280_838_447, "discover", 98),
                (119, 563_038_513, "discover", 32),
                (120, 682_192_388, "discover", 64),
            ]
        );
    }
}

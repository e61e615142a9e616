//! Draws a random schedule of faults of all kinds from a seed.

use std::time::Duration;

use rand::{Rng, RngExt, SeedableRng, seq::IndexedRandom as _};
use rand_chacha::ChaCha8Rng;

use crate::{
    Cluster, Fault, Target,
    fault::{self, Dice, FaultKind},
    random::exponential,
    target::MAX_FAULTS,
};

/// The random numbers of chaos have their own stream, so that they do not depend on anything else that the seed
/// decides.
const STREAM: u64 = 1;
/// One in this many of the faults that may affect a majority does so.
const WIDE: u32 = 8;

/// The settings for drawing a schedule.
#[derive(Debug, Clone, PartialEq)]
pub struct Chaos {
    /// The first fault is injected at the first of these times, and none after the second.
    pub between: [Duration; 2],
    /// The average time between faults.
    pub every: Duration,
    /// The shortest and the longest time that a fault is active.
    pub heal: [Duration; 2],
    /// How long a node still counts as affected after it was healed, because it has to catch up.
    pub recovery: Duration,
    /// The faults to choose from; those that the driver supports on any machine, if `None`.
    pub faults: Option<Vec<FaultKind>>,
}

impl Chaos {
    /// Draws the schedule, in order of time. At any time, no more nodes are affected than the cluster can lose. The
    /// exceptions are some faults that affect a majority or all nodes. No other fault is active at the same time.
    pub(crate) fn draw(&self, cluster: &Cluster, seed: u64) -> Vec<Fault> {
        let kinds = self.faults.clone().unwrap_or_else(|| possible(cluster));
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(STREAM);
        let mut standing = Standing::new(cluster.nodes);
        let mut faults = Vec::new();
        let [mut at, end] = self.between;
        while faults.len() < MAX_FAULTS {
            let Some(mut kind) = kinds.choose(&mut rng).cloned() else { break };
            cluster.draw_settings(&mut kind, &mut rng);
            let fault = self.fault(&kind, cluster, &mut rng);
            at = standing.room_for(&fault, at);
            if at >= end {
                break;
            }
            standing
                .add(&fault, at + fault.heal.unwrap_or_default() + kind.properties().recovery(self.recovery));
            faults.push(Fault { at, ..fault });
            let gap = exponential(&mut rng) * self.every.as_millis() as f64;
            at += Duration::from_millis(gap.round() as u64);
        }
        faults
    }

    fn fault(&self, kind: &FaultKind, cluster: &Cluster, rng: &mut impl Rng) -> Fault {
        let [shortest, longest] = self.heal.map(|heal| heal.as_millis() as u64);
        let heal = Duration::from_millis(rng.random_range(shortest..=longest));
        let narrow = [if cluster.names_leader() { Target::Leader } else { Target::Random }, Target::Random];
        let wide = [Target::Majority, Target::All];
        let targets =
            if kind.properties().may_hit_majority && rng.random_ratio(1, WIDE) { wide } else { narrow };
        let drawn = targets[rng.random_range(0..targets.len())].clone();
        let target = kind.own_targets(cluster.nodes).map_or(drawn, Target::Members);
        Fault {
            heal: (!kind.properties().heals_by_itself).then_some(heal),
            ..Fault::new(kind.clone(), target)
        }
    }
}

impl Cluster {
    /// Every type of fault that its scenario can name.
    pub fn fault_types(&self) -> Vec<FaultKind> {
        let (mut built_in, own) = (FaultKind::each(), self.own_faults());
        built_in.retain(|kind| own.iter().all(|own| own.name() != kind.name()));
        [built_in, own].concat()
    }

    /// Gives a fault random settings that suit this cluster.
    pub fn draw_settings(&self, kind: &mut FaultKind, rng: &mut dyn Rng) {
        let mut dice = Dice::new(rng);
        dice.nodes = self.nodes;
        dice.has_real_nodes = self.driver != crate::Driver::Simulated;
        dice.includes_clients = self.system.properties().includes_client;
        kind.draw(&mut dice);
    }
}

/// The faults that are drawn if none are named.
fn possible(cluster: &Cluster) -> Vec<FaultKind> {
    let each = fault::usual().into_iter().chain(cluster.own_faults());
    each.filter(|kind| kind.capability().is_drawn_by_default(cluster))
        .filter(|kind| kind.driver_obstacle(cluster).is_none() && kind.obstacle(cluster).is_none())
        .collect()
}

/// The faults that were drawn so far, to keep them apart.
struct Standing {
    nodes: usize,
    /// For each fault, when its effects are over, and how many nodes it affects. If it affects all nodes, no other
    /// fault may be active.
    faults: Vec<(Duration, usize)>,
}

impl Standing {
    fn new(nodes: u32) -> Self {
        Self { nodes: nodes as usize, faults: Vec::new() }
    }

    /// The first time from `at` on at which a majority stays unaffected despite this fault, or at which no other fault
    /// is active.
    fn room_for(&self, fault: &Fault, at: Duration) -> Duration {
        let fits = |at: Duration| {
            let affected: usize = self.faults.iter().filter(|(until, _)| *until > at).map(|(_, n)| n).sum();
            affected == 0 || affected + self.weight(fault) <= Target::Minority.count(self.nodes)
        };
        let ends = self.faults.iter().map(|(until, _)| *until).filter(|until| *until > at);
        std::iter::once(at).chain(ends).filter(|at| fits(*at)).min().unwrap_or(at)
    }

    fn add(&mut self, fault: &Fault, until: Duration) {
        self.faults.push((until, self.weight(fault)));
    }

    /// How many nodes a fault affects.
    fn weight(&self, fault: &Fault) -> usize {
        match fault.target {
            Target::Members(_) => self.nodes,
            _ if fault.target.count(self.nodes) == 1 => (fault.kind.properties().affected)(self.nodes),
            _ => self.nodes,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Driver, NodeLimits, VeilSettings,
        fault::{Kill, Replace},
    };

    const SECOND: Duration = Duration::from_secs(1);

    fn cluster(nodes: u32) -> Cluster {
        Cluster::new(VeilSettings::default().into(), nodes)
    }

    fn chaos() -> Chaos {
        Chaos {
            between: [10 * SECOND, 3600 * SECOND],
            every: 4 * SECOND,
            heal: [2 * SECOND, 8 * SECOND],
            recovery: 3 * SECOND,
            faults: None,
        }
    }

    #[test]
    fn one_seed_draws_one_schedule_and_another_another() {
        let first = chaos().draw(&cluster(3), 1);
        assert_eq!(first, chaos().draw(&cluster(3), 1));
        assert_ne!(first, chaos().draw(&cluster(3), 2));
        assert_eq!(first[0].at, 10 * SECOND);
        assert!(first.iter().all(|fault| fault.at < 3600 * SECOND));
    }

    #[test]
    fn faults_that_need_more_of_the_machine_are_only_drawn_if_named() {
        let drawn = |cluster: &Cluster| {
            let faults = chaos().draw(cluster, 7);
            let mut names: Vec<_> = faults.iter().map(|fault| fault.kind.name()).collect();
            names.sort_unstable();
            names.dedup();
            names
        };
        let mut all: Vec<_> = fault::usual().iter().map(|kind| kind.name()).collect();
        all.sort_unstable();
        all.retain(|name| {
            !["upgrade", "clock", "power_cut", "disk_hang", "disk_error", "bit_rot"].contains(name)
        });
        let limits = NodeLimits { disk_bytes: Some(1 << 26), ..NodeLimits::default() };
        assert_eq!(drawn(&Cluster { driver: Driver::Docker, limits, ..cluster(5) }), all);
        all.retain(|name| *name != "disk_full");
        assert_eq!(drawn(&Cluster { limits, ..cluster(5) }), all, "with processes");
        assert_eq!(
            drawn(&Cluster { driver: Driver::Docker, ..cluster(5) }),
            all,
            "without a limit of the disk"
        );
        let only = Chaos { faults: Some(vec![Kill.into()]), ..chaos() };
        assert!(only.draw(&cluster(3), 7).iter().all(|fault| fault.kind == Kill.into()));
    }

    #[test]
    fn a_majority_is_left_alone_unless_nothing_else_stands() {
        for (nodes, spare) in [(1, 0), (3, 1), (5, 2)] {
            let faults = chaos().draw(&cluster(nodes), 3);
            assert!(faults.len() > 200, "{} faults", faults.len());
            let (mut most, mut wide) = (0, 0);
            for (index, fault) in faults.iter().enumerate() {
                let stands = |earlier: &&Fault| {
                    earlier.at + earlier.heal.unwrap_or_default() + chaos().recovery > fault.at
                };
                let count = |fault: &Fault| match fault.kind.name() {
                    "halves" => nodes as usize / 2,
                    _ => fault.target.count(nodes as usize),
                };
                let before: usize = faults[..index].iter().filter(stands).map(count).sum();
                assert!(before == 0 || before + count(fault) <= spare, "{fault:?} joins {before} of {nodes}");
                most = most.max(before + count(fault));
                wide += u32::from(count(fault) > spare);
            }
            assert_eq!(most, nodes as usize, "never all");
            assert!(wide > 10, "{wide}");
        }
    }

    #[test]
    fn the_next_fault_waits_for_the_recovery_and_longer_after_a_node_has_lost_its_data() {
        let gaps = |kind: FaultKind, recovery| {
            let at_once = Chaos { every: Duration::from_millis(1), heal: [SECOND; 2], ..chaos() };
            let faults = Chaos { recovery, faults: Some(vec![kind]), ..at_once }.draw(&cluster(3), 1);
            let mut gaps: Vec<_> = faults.windows(2).map(|pair| pair[1].at - pair[0].at - SECOND).collect();
            gaps.dedup();
            gaps
        };
        assert_eq!(gaps(Kill.into(), Duration::ZERO), [Duration::ZERO]);
        assert_eq!(gaps(Kill.into(), 3 * SECOND), [3 * SECOND]);
        assert_eq!(gaps(Replace.into(), Duration::ZERO), [10 * SECOND]);
    }

    #[test]
    fn faults_come_as_often_as_they_are_told_where_there_is_room() {
        let often = Chaos { heal: [SECOND / 10, SECOND / 5], every: 60 * SECOND, ..chaos() };
        let count = often.draw(&cluster(5), 5).len();
        assert!((45..75).contains(&count), "{count} in an hour");
    }
}

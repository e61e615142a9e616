//! Draws schedules for an application, whose members run different programs. Each gets each type of fault in turn.

use std::{collections::BTreeSet, ops::Range, time::Duration};

use loadgen_scenario::{
    After, Fault, Inventory, Member, Target, Trigger,
    fault::{Capability, FaultKind, ProcessState},
};
use rand::{
    RngExt as _,
    seq::{IndexedRandom as _, SliceRandom as _},
};
use rand_chacha::ChaCha8Rng;

use super::{
    attempt::Outcome,
    pace::{LEAD_IN, Pace, drops_connections, restarts},
};

// In seconds.
const BRIEF: Range<f64> = 0.2..0.8;
const MEDIUM: Range<f64> = 1.0..2.5;
/// Longer than most timeouts and leases.
const LONG: Range<f64> = 4.0..7.0;
const GAP: Range<f64> = 1.0..2.0;

/// A type of fault, and a member that can take it.
struct Pair {
    kind: FaultKind,
    member: Member,
    /// How often it was drawn. A draw without effect counts less.
    draws: f64,
}

impl Pair {
    /// A fault that chooses its own nodes counts for all.
    fn matches(&self, fault: &Fault) -> bool {
        self.kind.name() == fault.kind.name()
            && (fault.target.members().contains(&self.member) || self.kind.own_targets(1).is_some())
    }

    /// The lowest comes next. The types that find most come first, and most often.
    fn turn(&self) -> f64 {
        let weight = match self.kind.name() {
            "power_cut" => 4.5,
            "kill" => 4.0,
            "pause" | "drop_connections" => 3.0,
            "partition" => 2.0,
            _ => 1.0,
        };
        (self.draws + 0.5) / weight
    }
}

/// What a hunt can do to an application, and how often it has.
pub(super) struct Application {
    inventory: Inventory,
    pairs: Vec<Pair>,
    /// Whether one fault at a time is active.
    one_member: bool,
}

impl Application {
    /// `None` if the targets are the nodes, and these all take the same faults.
    pub(super) fn new(inventory: &Inventory, kinds: &[FaultKind], one_member: bool) -> Option<Self> {
        let mut pairs = Vec::new();
        let mut is_uniform = true;
        for kind in kinds.iter().filter(|kind| !kind.destroys_data()) {
            let members = Vec::from_iter(inventory.targets(kind).into_iter().map(|info| info.member.clone()));
            is_uniform &=
                members.iter().cloned().eq((1..=u64::from(inventory.cluster().nodes)).map(Member::Node));
            pairs.extend(members.into_iter().map(|member| Pair { kind: kind.clone(), member, draws: 0.0 }));
        }
        (!is_uniform).then(|| Self { inventory: inventory.clone(), pairs, one_member })
    }

    /// Lets the faults of a run come again sooner if they proved nothing.
    pub(super) fn learn(&mut self, faults: &[Fault], outcome: &Outcome) {
        for (index, fault) in faults.iter().enumerate() {
            let kind = fault.kind.name();
            let Some(pair) = self.pairs.iter_mut().find(|pair| pair.matches(fault)) else { continue };
            let name = pair.member.to_string();
            let is_hit = outcome.effective.iter().any(|hit| hit.kind == kind && hit.members.contains(&name));
            if !outcome.injected_s.contains_key(&index) {
                pair.draws -= 0.95;
            } else if !is_hit || outcome.undecided.is_some() {
                pair.draws -= 0.75;
            }
        }
    }

    /// Draws episodes until they last for `length`, without the `avoided` types if there are others.
    pub(super) fn schedule(
        &mut self,
        length: Duration,
        avoided: &BTreeSet<String>,
        pace: &Pace,
        rng: &mut ChaCha8Rng,
    ) -> Vec<Fault> {
        /// This keeps a schedule within the limits of a scenario.
        const MAX_EPISODES: usize = 300;
        self.pairs.shuffle(rng);
        let mut episodes: Vec<Vec<Fault>> = Vec::new();
        while episodes.is_empty() || (pace.end(&episodes.concat()) < length && episodes.len() < MAX_EPISODES)
        {
            let turn = |pair: &Pair| pair.turn() + if avoided.contains(pair.kind.name()) { 1e9 } else { 0.0 };
            let Some(pair) = self.pairs.iter().min_by(|a, b| turn(a).total_cmp(&turn(b))) else {
                break;
            };
            let episode = self.episode(pair.kind.clone(), &pair.member, pair.draws >= 1.0, rng);
            for pair in self.pairs.iter_mut().filter(|pair| episode.iter().any(|fault| pair.matches(fault))) {
                pair.draws += 1.0;
            }
            episodes.push(episode);
        }
        episodes.sort_by_key(|episode| episode.last().map(rank));
        episodes.concat()
    }

    fn episode(&self, kind: FaultKind, member: &Member, is_repeat: bool, rng: &mut ChaCha8Rng) -> Vec<Fault> {
        let is_crash = kind.process_state() == ProcessState::Killed;
        let length = match kind.process_state() {
            ProcessState::Killed | ProcessState::Stopped if !is_repeat || rng.random_ratio(3, 4) => BRIEF,
            ProcessState::Paused if !is_repeat => LONG,
            _ if drops_connections(&kind) => MEDIUM,
            _ if rng.random_ratio(1, 3) => LONG,
            _ => MEDIUM,
        };
        let mut fault = self.fault(kind.clone(), member, length, rng);
        // Most programs cope with a reset, so the silent drop comes first.
        if drops_connections(&kind) && !is_repeat {
            fault.kind = kind;
        }
        // While another member is slow, this one has more work half done.
        let slows_other = |pair: &&Pair| {
            pair.member != *member && matches!(pair.kind.name(), "link" | "pause" | "slow_sync")
        };
        let others = Vec::from_iter(self.pairs.iter().filter(slows_other));
        match others.choose(rng) {
            Some(other) if is_crash && is_repeat && !self.one_member && rng.random() => {
                fault.trigger = Some(Trigger { after: After::Injection, wait: time(0.5..1.0, rng) });
                vec![self.fault(other.kind.clone(), &other.member, MEDIUM, rng), fault]
            }
            _ => vec![fault],
        }
    }

    fn fault(&self, mut kind: FaultKind, member: &Member, length: Range<f64>, rng: &mut ChaCha8Rng) -> Fault {
        let cluster = self.inventory.cluster();
        cluster.draw_settings(&mut kind, rng);
        let members = kind.own_targets(cluster.nodes).unwrap_or_else(|| vec![member.clone()]);
        Fault {
            at: LEAD_IN,
            heal: (!kind.heals_by_itself()).then(|| time(length, rng)),
            trigger: Some(Trigger { after: After::AllHealed, wait: time(GAP, rng) }),
            ..Fault::new(kind, Target::Members(members))
        }
    }
}

/// The order within a run. A restart cures a member that an earlier fault has left stuck, so restarts come first. Power
/// cuts also have to precede failed syncs.
fn rank(fault: &Fault) -> u8 {
    match fault.kind.process_state() {
        _ if fault.kind.capability() == Capability::Power => 1,
        ProcessState::Unstable => 3,
        _ if restarts(&fault.kind) => {
            if fault.target.is_nodes() {
                0
            } else {
                2
            }
        }
        _ if drops_connections(&fault.kind) => 5,
        _ => 4,
    }
}

fn time(seconds: Range<f64>, rng: &mut ChaCha8Rng) -> Duration {
    Duration::from_millis((rng.random_range(seconds) * 100.0) as u64 * 10)
}

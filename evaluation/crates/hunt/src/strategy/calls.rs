//! Breaks each call that was seen, in each way. Timed faults rarely meet the moment between two calls.
//!
//! The idea is that of Rainmaker, Sieve and Filibuster. Several faults share a trial, one after the other. That hardly cures
//! anything: if one leaves a caller stuck, the calls for the others do not come.

use std::{cmp::Reverse, collections::BTreeMap, time::Duration};

use loadgen_calls::{
    Access,
    Phase::{self, Reply, Request},
    Protocol,
    control::Action,
};
use loadgen_scenario::{
    After, Fault, Target, Trigger,
    fault::{BreakCall, CallPoint, CrashPoint, FaultKind, Kill, Stop},
};

use self::{End::*, Way::*};
use super::{Context, Knowledge, News, Proposal, Strategy};
use crate::{calls::Known, trial};

/// How many faults share a trial at most, and for how long they are expected to last, s.
const BATCH: (usize, f64) = (12, 8.0);
/// When the next of them follows. Immediate retries get through first.
const NEXT: Trigger = Trigger { after: After::Heal, wait: Duration::from_millis(50) };
/// About how long a member takes to start again, s.
const RESTART_S: f64 = 2.0;
/// Faults that take no time wait side by side for calls with a longer interval than this, s.
const RARE_S: f64 = 1.0;
/// How many successive calls each round tries where they have no names.
const TURNS: u32 = 6;
/// Successive rounds have longer faults and later turns, this many times.
const ROUNDS: usize = 3;
/// How many trials look for the call behind a finding.
const MAX_SUSPECTS: usize = 16;

#[derive(Clone, Copy, PartialEq)]
enum End {
    Caller,
    Callee,
}

/// A way to break a call, with its length in the first round, s.
#[derive(Clone, Copy, PartialEq)]
enum Way {
    Once(Action, f64),
    /// Retries fail too.
    Repeatedly(Action, f64),
    Kills(End),
    Stops(End),
}

const RESET: Way = Once(Action::Reset, 0.0);
const UNAVAILABLE: Way = Once(Action::Reject(503), 0.0);
const RATE_LIMIT: Way = Once(Action::Reject(429), 0.0);
const OUTAGE: Way = Repeatedly(Action::Reject(503), 2.5);
/// Enough for a race, and for a lease of a second to expire.
const HOLD: Way = Once(Action::Hold, 1.2);
const LONG_HOLD: Way = Once(Action::Hold, 3.5);
/// Longer than common timeouts.
const LOSE: Way = Once(Action::Lose, 5.5);

const WAYS: [Way; 12] = [
    RESET,
    UNAVAILABLE,
    RATE_LIMIT,
    Kills(Caller),
    HOLD,
    Stops(Caller),
    Kills(Callee),
    LOSE,
    Stops(Callee),
    OUTAGE,
    Repeatedly(Action::Reset, 2.5),
    LONG_HOLD,
];

/// Selects call points.
type Filter = fn(&Known) -> bool;

const ANY: Filter = |_| true;
/// A crash anywhere between two commits has much the same effect.
const COMMITS: Filter = |call| call.access == Access::Commit;
const NAMED_COMMITS: Filter = |call| COMMITS(call) && call.protocol != Protocol::Other;
/// Both ends are probably the user's code.
const HTTP_WRITES: Filter = |call| COMMITS(call) && call.protocol.is_between_services();
/// They may act on something that is no longer true.
const RACING: Filter = |call| NAMED_COMMITS(call) || (call.access == Access::Write && call.follows_read);

/// What is most likely to show a bug for its cost, in that order.
const FIRST: [(Way, Phase, Filter); 16] = [
    // After a lost reply, these could hit the retry of a request that has already had its effect, and show nothing.
    (UNAVAILABLE, Request, ANY),
    (RATE_LIMIT, Request, ANY),
    // A lost acknowledgement has its message delivered again.
    (RESET, Request, |call| HTTP_WRITES(call) || (COMMITS(call) && call.is_one_way)),
    (RESET, Reply, COMMITS),
    // Each restart takes seconds, and there are far fewer HTTP calls than commits.
    (Stops(Caller), Request, HTTP_WRITES),
    (Kills(Callee), Reply, HTTP_WRITES),
    (LOSE, Request, HTTP_WRITES),
    (Kills(Caller), Reply, COMMITS),
    (RESET, Request, COMMITS),
    (HOLD, Request, RACING),
    (LOSE, Reply, HTTP_WRITES),
    (OUTAGE, Request, HTTP_WRITES),
    (Stops(Caller), Request, NAMED_COMMITS),
    (LONG_HOLD, Request, |call| HTTP_WRITES(call) || (call.access == Access::Write && call.follows_read)),
    (Stops(Callee), Request, HTTP_WRITES),
    (Kills(Callee), Reply, NAMED_COMMITS),
];

/// A way at a point.
#[derive(Clone, Copy)]
struct Choice<'a> {
    /// An index of [`WAYS`].
    index: usize,
    point: &'a CallPoint,
    about: &'a Known,
    turn: u32,
}

/// Identifies a [`Choice`].
type Key = (CallPoint, usize, u32);

impl<'a> Choice<'a> {
    fn all(known: &'a Knowledge) -> impl Iterator<Item = Self> {
        known.calls.0.iter().flat_map(|(point, about)| {
            let turns = 0..if about.protocol == Protocol::Other { TURNS } else { 1 };
            turns.flat_map(move |turn| (0..WAYS.len()).map(move |index| Self { index, point, about, turn }))
        })
    }

    fn key(self) -> Key {
        (self.point.clone(), self.index, self.turn)
    }

    /// Its place in [`FIRST`].
    fn place(self) -> Option<usize> {
        let own = (WAYS[self.index], self.point.phase);
        FIRST.iter().position(|&(way, phase, suits)| {
            (way, phase) == own && suits(self.about) && self.about.cause.is_none()
        })
    }

    /// The lowest comes first. [`FIRST`] is followed by cheap resets, by what only follows errors, and by the other writes.
    fn rank(self) -> impl Ord + use<> {
        let Known { protocol, access, interval_s, cause, .. } = self.about;
        let class = match (self.place(), WAYS[self.index]) {
            (Some(place), _) => (0, place),
            (_, RESET) if cause.is_none() => (1, 0),
            (_, RESET | Repeatedly(..)) if *access == Access::Commit => (2, usize::from(cause.is_none())),
            (_, RESET) => (3, 0),
            _ => (4, usize::from(*access < Access::Write)),
        };
        (*interval_s > 2.0 * BATCH.1 && cause.is_none(), class, Reverse(*access), self.index, *protocol)
    }

    /// Its fault as a trial; `None` if it is impossible, or the user has ruled it out.
    fn fault(self, known: &Knowledge, round: usize) -> Option<Fault> {
        let (Known { protocol, cause, .. }, step) = (self.about, (round % ROUNDS) as u32);
        let (kind, end, heal_s): (FaultKind, _, _) = match WAYS[self.index] {
            Once(action, length_s) => (BreakCall { action, count: 1 }.into(), Callee, length_s),
            Repeatedly(action, length_s) => (BreakCall { action, count: 1000 }.into(), Callee, length_s),
            Kills(end) => (Kill.into(), end, 0.1),
            Stops(end) => (Stop.into(), end, 0.1),
        };
        let is_possible = known.uses(&kind)
            && (!kind.rejects_call() || (*protocol, self.point.phase) == (Protocol::Http, Request))
            && (!kind.ends_process()
                || cause.as_ref().is_none_or(|cause| cause.kind.capability().is_of_messages()));
        let target = is_possible.then(|| self.target(known, &kind, end, round))??;
        let skip = if *protocol == Protocol::Other { self.turn + step * TURNS } else { 0 };
        let wait_s = match cause {
            Some(cause) => 3.0 + cause.heal.unwrap_or_default().as_secs_f64() + restart_s(&cause.kind),
            None => (f64::from(6 + skip) * self.about.interval_s).clamp(3.0, 30.0) + 2.0 * restart_s(&kind),
        };
        let has_namesake =
            || known.calls.0.keys().any(|other| other.call == self.point.call && other.previous.is_some());
        let point = CrashPoint {
            previous: self.point.previous.clone().or_else(|| has_namesake().then(String::new)),
            skip: Some(skip).filter(|skip| *skip > 0),
            within: Some(Duration::from_secs(wait_s.ceil() as u64)),
            ..CrashPoint::at_call(self.point.clone())
        };
        Some(Fault {
            heal: (!kind.properties().heals_by_itself)
                .then(|| Duration::from_millis((heal_s * 1e3) as u64) * (1 + step)),
            trigger: Some(Trigger { after: After::Steady, wait: Duration::ZERO }),
            ..Fault::new(kind.at_crash_point(point)?, target)
        })
    }

    /// Of nodes that are replicas, only one ends, so that another can take over.
    fn target(self, known: &Knowledge, kind: &FaultKind, end: End, round: usize) -> Option<Target> {
        let call = &self.point.call;
        let members =
            |end| known.base.cluster.members_named(if end == Caller { &call.caller } else { &call.callee });
        let is_target =
            |end| known.inventory.targets(kind).iter().any(|info| members(end).contains(&info.member));
        let mut chosen = members(end);
        if kind.ends_process() || known.settings.one_node {
            chosen = vec![chosen.remove((round + self.about.misses as usize) % chosen.len())];
        }
        (is_target(end) || (!kind.ends_process() && is_target(Caller))).then_some(Target::Members(chosen))
    }
}

fn restart_s(kind: &FaultKind) -> f64 {
    if kind.ends_process() { RESTART_S } else { 0.0 }
}

pub(super) struct Calls {
    /// Whether it makes the first round of [`FIRST`]. Otherwise it makes all other choices.
    is_first: bool,
    tries: BTreeMap<Key, usize>,
    /// Its latest proposal.
    proposed: Vec<(Fault, Key)>,
}

impl Calls {
    pub(super) fn new(is_first: bool) -> Self {
        Self { is_first, tries: BTreeMap::new(), proposed: Vec::new() }
    }

    /// How often a choice has been tried; `None` if it is not for this strategy.
    fn round(&self, choice: Choice) -> Option<usize> {
        let tries = self.tries.get(&choice.key()).copied().unwrap_or(0);
        // Work that an ending caller drops is often delivered a second time by chance, which hides the loss.
        let ends_caller = matches!(WAYS[choice.index], Kills(Caller) | Stops(Caller));
        let first_tries = if ends_caller && HTTP_WRITES(choice.about) { 2 } else { 1 };
        match self.is_first {
            true => choice.place().filter(|_| tries < first_tries && choice.about.misses < 2).map(|_| 0),
            false => Some(tries + choice.place().iter().count()),
        }
    }
}

impl Strategy for Calls {
    fn propose(&mut self, context: &mut Context) -> Option<Proposal> {
        let known = Some(context.known).filter(|known| context.has_calls && !known.settings.is_random)?;
        let own = Choice::all(known).filter(|choice| known.settings.shard.owns(choice.point));
        let mut due = Vec::from_iter(own.filter_map(|choice| Some((choice, self.round(choice)?))));
        due.sort_by_cached_key(|(choice, round)| (round + choice.about.misses as usize / 2, choice.rank()));
        let possible = due.into_iter().filter_map(|(choice, round)| {
            // Both wait at once, since the call follows its cause within a moment.
            let cause = choice.about.cause.clone().map(|cause| Fault { trigger: None, ..cause });
            let alone = Vec::from_iter([choice.fault(known, round)?].into_iter().chain(cause));
            context.allows(&alone).then_some((choice, alone))
        });
        // A finding that is accepted for one type of fault must not cover another.
        let may_mix = known.settings.hunt.accept.iter().all(|accepted| accepted.faults.is_empty());
        let (mut faults, mut length_s) = (Vec::<Fault>::new(), 0.0);
        self.proposed.clear();
        for (choice, mut more) in possible.take(BATCH.0) {
            let Known { cause, interval_s, .. } = choice.about;
            let waits_beside = *interval_s > RARE_S && more[0].heal.is_none();
            if let Some(first) = faults.first() {
                more[0].trigger = (!waits_beside).then_some(NEXT);
                // The restart of another member could cure this one.
                let fits =
                    trial::is_alike(first, &more[0]) && (may_mix || first.kind.name() == more[0].kind.name());
                if !fits || cause.is_some() || !context.allows(&[&faults[..], &more].concat()) {
                    continue;
                }
            }
            *self.tries.entry(choice.key()).or_default() += 1;
            self.proposed.push((more[0].clone(), choice.key()));
            if !waits_beside {
                length_s += interval_s + restart_s(&more[0].kind) + trial::longest(&more).as_secs_f64();
            }
            faults.extend(more);
            if length_s > BATCH.1.min(context.left.as_secs_f64()) || cause.is_some() {
                break;
            }
        }
        (!faults.is_empty()).then_some(Proposal::Trials(faults))
    }

    /// A fault whose call did not come gets another turn.
    fn hear(&mut self, news: &News, _: &Knowledge) {
        let News::Recovered(faults, status) = news else { return };
        for (fault, _) in faults.iter().zip(&status.missed).filter(|(_, missed)| **missed) {
            for (_, key) in self.proposed.extract_if(.., |(own, _)| own == fault) {
                self.tries.entry(key).and_modify(|tries| *tries -= 1);
            }
        }
    }
}

/// Trials that each aim at one call that these faults may have hit by chance.
pub(crate) fn suspects(known: &Knowledge, faults: &[Fault]) -> Vec<Fault> {
    let is_hit = |name: &String| {
        let members = known.base.cluster.members_named(name);
        faults.iter().flat_map(|fault| fault.target.members()).any(|member| members.contains(member))
    };
    let ranked = Choice::all(known).filter_map(|choice| {
        let (place, aimed, call) = (choice.place()?, choice.fault(known, 0)?, &choice.point.call);
        let likeness = match WAYS[choice.index] {
            Kills(_) | Stops(_) => faults.iter().any(|fault| trial::is_alike(fault, &aimed)).then_some(0)?,
            _ if !is_hit(&call.caller) && !is_hit(&call.callee) => return None,
            RESET if choice.point.phase == Reply => 1,
            HOLD => 2,
            _ => 3,
        };
        Some(((likeness, place), aimed))
    });
    let mut ranked = Vec::from_iter(ranked);
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.truncate(MAX_SUSPECTS);
    // A restart disturbs other calls too, so it explains less.
    ranked.sort_by_key(|((likeness, _), _)| if *likeness == 0 { 3 } else { *likeness });
    ranked.into_iter().map(|(_, fault)| fault).collect()
}

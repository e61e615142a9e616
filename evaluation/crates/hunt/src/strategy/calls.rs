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
    fault::{BreakCall, CallPoint, CrashPoint, FaultKind, Kill, ProcessState, Stop},
};

use self::{End::*, Way::*};
use super::{Context, Knowledge, Proposal, Strategy};
use crate::{calls::Known, trial};

/// How many faults share a trial at most, and for how long they are expected to last, s.
const BATCH: (usize, f64) = (12, 8.0);
/// About how long a member takes to start again, s.
const RESTART_S: f64 = 2.0;
/// How long messages are held or lost in successive rounds, s. That goes past more and more timeouts.
const HELD_S: [f64; 3] = [1.5, 3.5, 7.0];
const LOST_S: [f64; 3] = [2.5, 5.5, 11.0];
/// For how long a repeated fault hits the retries too, s.
const REPEATED_S: f64 = 2.5;
/// How many successive calls are tried where they have no names.
const TURNS: u32 = 6;
/// How many trials look for the call behind a finding.
const MAX_SUSPECTS: usize = 16;

#[derive(Clone, Copy, PartialEq)]
enum End {
    Caller,
    Callee,
}

/// A way to break a call.
#[derive(Clone, Copy, PartialEq)]
enum Way {
    Once(Action),
    /// Retries fail too.
    Repeatedly(Action),
    Kills(End),
    Stops(End),
}

/// Each way, with the points at which it is most likely to show a bug: these phases of calls with at least this access.
/// A crash anywhere between two commits has much the same effect.
const WAYS: [(Way, Access, &[Phase]); 11] = [
    (Once(Action::Reset), Access::Commit, &[Request, Reply]),
    (Once(Action::Reject(503)), Access::Read, &[Request]),
    (Once(Action::Reject(429)), Access::Read, &[Request]),
    (Kills(Caller), Access::Commit, &[Reply]),
    (Once(Action::Hold), Access::Write, &[Request]),
    (Once(Action::Lose), Access::Commit, &[Request]),
    (Stops(Caller), Access::Commit, &[Request]),
    (Kills(Callee), Access::Commit, &[Reply]),
    (Stops(Callee), Access::Commit, &[]),
    (Repeatedly(Action::Reject(503)), Access::Commit, &[Request]),
    (Repeatedly(Action::Reset), Access::Commit, &[]),
];

/// A way at a point.
#[derive(Clone, Copy)]
struct Choice<'a> {
    /// An index of [`WAYS`].
    index: usize,
    point: &'a CallPoint,
    about: &'a Known,
    skip: u32,
}

impl<'a> Choice<'a> {
    fn all(known: &'a Knowledge) -> impl Iterator<Item = Self> {
        known.calls.0.iter().flat_map(|(point, about)| {
            let skips = 0..if about.protocol == Protocol::Other { TURNS } else { 1 };
            skips.flat_map(move |skip| (0..WAYS.len()).map(move |index| Self { index, point, about, skip }))
        })
    }

    fn way(self) -> Way {
        WAYS[self.index].0
    }

    fn key(self) -> (CallPoint, usize, u32) {
        (self.point.clone(), self.index, self.skip)
    }

    /// Whether it is among the most promising.
    fn is_first(self) -> bool {
        let (way, access, phases) = WAYS[self.index];
        let is_named =
            self.about.protocol != Protocol::Other || matches!(way, Once(Action::Reset) | Kills(Caller));
        self.about.cause.is_none()
            && is_named
            && self.about.access >= access
            && phases.contains(&self.point.phase)
    }

    /// The lowest comes first: cheap resets, then what only follows errors, and then writes before reads.
    fn rank(self) -> impl Ord + use<> {
        let Known { protocol, access, interval_s, cause, .. } = self.about;
        let class = match self.way() {
            _ if self.is_first() => None,
            Once(Action::Reset) => Some((0, cause.is_some(), Reverse(*access))),
            Repeatedly(_) if *access == Access::Commit => Some((1, cause.is_some(), Reverse(*access))),
            _ => Some((2, cause.is_some() && *access < Access::Write, Reverse(*access))),
        };
        (*interval_s > BATCH.1 / 2.0 && cause.is_none(), class, self.index, *protocol, Reverse(*access))
    }

    /// Its fault as a trial; `None` if it is impossible, or the user has ruled it out.
    fn fault(self, known: &Knowledge, round: usize) -> Option<Fault> {
        let CallPoint { call, phase, .. } = self.point;
        let on_call = |action, count| FaultKind::from(BreakCall { action, count });
        let (kind, end, heal_s) = match self.way() {
            Once(Action::Lose) => (on_call(Action::Lose, 1), Callee, LOST_S[round % LOST_S.len()]),
            Once(action) => (on_call(action, 1), Callee, HELD_S[round % HELD_S.len()]),
            Repeatedly(action) => (on_call(action, 1000), Callee, REPEATED_S),
            Kills(end) => (Kill.into(), end, 0.1),
            Stops(end) => (Stop.into(), end, 0.1),
        };
        let members =
            |end| known.base.cluster.members_named(if end == Caller { &call.caller } else { &call.callee });
        let is_target =
            |end| known.inventory.targets(&kind).iter().any(|info| members(end).contains(&info.member));
        let is_possible = known.uses(&kind)
            && (is_target(end) || (!kind.ends_process() && is_target(Caller)))
            && (!kind.rejects_call() || (self.about.protocol, *phase) == (Protocol::Http, Request))
            && (!kind.ends_process()
                || self
                    .about
                    .cause
                    .as_ref()
                    .is_none_or(|cause| cause.kind.process_state() == ProcessState::Untouched));
        let wait_s = match &self.about.cause {
            Some(cause) => 3.0 + cause.heal.unwrap_or_default().as_secs_f64() + restart_s(&cause.kind),
            None => {
                (f64::from(5 + self.skip) * self.about.interval_s).clamp(3.0, 20.0) + 2.0 * restart_s(&kind)
            }
        };
        let point = CrashPoint {
            skip: Some(self.skip).filter(|skip| *skip > 0),
            within: Some(Duration::from_secs(wait_s.ceil() as u64)),
            ..CrashPoint::at_call(self.point.clone())
        };
        Some(Fault {
            heal: (!kind.heals_by_itself()).then(|| Duration::from_secs_f64(heal_s)),
            trigger: Some(Trigger { after: After::Steady, wait: Duration::ZERO }),
            ..Fault::new(kind.at_crash_point(point).filter(|_| is_possible)?, Target::Members(members(end)))
        })
    }
}

fn restart_s(kind: &FaultKind) -> f64 {
    if kind.ends_process() { RESTART_S } else { 0.0 }
}

pub(super) struct Calls {
    /// Whether it makes the first round of the most promising choices. Otherwise it makes all others.
    is_first: bool,
    tries: BTreeMap<(CallPoint, usize, u32), usize>,
}

impl Calls {
    pub(super) fn new(is_first: bool) -> Self {
        Self { is_first, tries: BTreeMap::new() }
    }

    /// How often a choice has been proposed; `None` if it is not for this strategy.
    fn round(&self, choice: Choice) -> Option<usize> {
        let tries = self.tries.get(&choice.key()).copied().unwrap_or(0);
        match self.is_first {
            true => (choice.is_first() && tries == 0 && choice.about.misses < 2).then_some(0),
            false => Some(tries + usize::from(choice.is_first())),
        }
    }
}

impl Strategy for Calls {
    fn propose(&mut self, context: &mut Context) -> Option<Proposal> {
        let known = Some(context.known).filter(|known| context.has_calls && !known.settings.is_random)?;
        let own = Choice::all(known).filter(|choice| known.settings.shard.owns(choice.point));
        let mut due = Vec::from_iter(own.filter_map(|choice| Some((choice, self.round(choice)?))));
        due.sort_by_cached_key(|(choice, round)| (round + choice.about.misses as usize, choice.rank()));
        let possible = due.into_iter().filter_map(|(choice, round)| {
            Some((
                choice,
                choice.fault(known, round).filter(|fault| context.allows(std::slice::from_ref(fault)))?,
            ))
        });
        let (mut faults, mut length_s) = (Vec::<Fault>::new(), 0.0);
        for (choice, fault) in possible.take(BATCH.0) {
            let more = match (faults.first(), &choice.about.cause) {
                // Both wait at once, since the call follows its cause within a moment.
                (None, Some(cause)) => vec![fault, Fault { trigger: None, ..cause.clone() }],
                (None, None) => vec![fault],
                // The restart of another member could cure this one.
                (Some(first), None) if trial::is_alike(first, &fault) => vec![trial::following(fault)],
                _ => continue,
            };
            if !context.allows(&[&faults[..], &more].concat()) {
                continue;
            }
            *self.tries.entry(choice.key()).or_default() += 1;
            length_s +=
                choice.about.interval_s + restart_s(&more[0].kind) + trial::longest(&more).as_secs_f64();
            faults.extend(more);
            if length_s > BATCH.1.min(context.left.as_secs_f64()) || choice.about.cause.is_some() {
                break;
            }
        }
        (!faults.is_empty()).then_some(Proposal::Trials(faults))
    }
}

/// Trials that each aim at one call that these faults may have hit by chance, the most likely first.
pub(crate) fn suspects(known: &Knowledge, faults: &[Fault]) -> Vec<Fault> {
    let is_hit = |name: &String| {
        let members = known.base.cluster.members_named(name);
        faults.iter().flat_map(|fault| fault.target.members()).any(|member| members.contains(member))
    };
    let mut ranked =
        Vec::from_iter(Choice::all(known).filter(|choice| choice.is_first()).filter_map(|choice| {
            let (aimed, call) = (choice.fault(known, 0)?, &choice.point.call);
            let likeness = match choice.way() {
                Kills(_) | Stops(_) => {
                    faults.iter().any(|fault| trial::is_alike(fault, &aimed)).then_some(0)?
                }
                _ if !is_hit(&call.caller) && !is_hit(&call.callee) => return None,
                Once(Action::Reset) if choice.point.phase == Reply => 1,
                Once(Action::Hold) => 2,
                _ => 3,
            };
            Some(((likeness, choice.rank()), aimed))
        }));
    ranked.sort_by(|a, b| a.0.cmp(&b.0));
    ranked.into_iter().map(|(_, fault)| fault).take(MAX_SUSPECTS).collect()
}

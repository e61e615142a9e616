//! The ways to break each call that was seen. Timed faults rarely meet the moment between two calls.
//!
//! The idea is that of Rainmaker, Sieve and Filibuster.

use std::{collections::HashMap, time::Duration};

use loadgen_calls::{Access, Phase, Protocol, control::Action};
use loadgen_scenario::{
    After, Fault, Member, Target, Trigger,
    fault::{BreakCall, CallPoint, CrashPoint, FaultKind, Kill, Restart, Stop},
};

use super::{Candidate, Covered, Goal, Source, timed};
use crate::hunt::{
    calls::{Cause, Known},
    strategy::Knowledge,
    trial,
};

/// About how long a member takes to start again, s.
const RESTART_S: f64 = 2.0;
/// Faults wait side by side for calls with a longer interval than this, s.
const RARE_S: f64 = 1.0;
/// The shortest and the longest wait for a call, s.
const MIN_WAIT_S: f64 = 3.0;
const MAX_WAIT_S: f64 = 30.0;
/// How many successive calls each round tries where they have no names.
const TURNS: u32 = 6;
/// Successive rounds have longer faults and later turns, this many times.
const ROUNDS: u32 = 3;
/// The weight of breaking a point in any way, beside that of the way.
const FIRST_AT_WRITE: f64 = 5.0;
const FIRST_AT_OTHER: f64 = 2.0;
/// The weight of resetting a write that the probes have left. It comes first: a pass needs it, and a slow application gets few trials.
const UNPROBED: f64 = 1000.0;
/// Ending a worker at its call weighs this many times more. Nobody waits for its answer, so nobody repeats what it drops.
const OF_WORKER: f64 = 3.0;
/// What is left of the weight of a way other than a reset at a call that only follows an error. Two rare events seldom meet.
const AFTER_ERROR: f64 = 0.1;
/// While a call is held, requests use so few keys that some race with it, but so many that others get past its locks.
const CONTENDED_KEYS: u32 = 3;
/// How many trials look for the call behind a finding.
const MAX_SUSPECTS: usize = 16;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum End {
    Caller,
    Callee,
}

/// A way to break a call. Faults of one lane come in this order: a refusal after a lost reply could hit the retry of a request
/// that has already had its effect, and show nothing.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Way {
    Unavailable,
    RateLimit,
    /// Long enough for a race, and for a lease of a second to expire.
    Hold,
    Reset,
    LongHold,
    /// For longer than common timeouts.
    Lose,
    /// Retries are refused too.
    Outage,
    /// Retries are reset too.
    Resets,
    Kill(End),
    /// Gracefully.
    Restart(End),
}

impl Way {
    const ALL: [Self; 12] = [
        Self::Unavailable,
        Self::RateLimit,
        Self::Hold,
        Self::Reset,
        Self::LongHold,
        Self::Lose,
        Self::Outage,
        Self::Resets,
        Self::Kill(End::Caller),
        Self::Kill(End::Callee),
        Self::Restart(End::Caller),
        Self::Restart(End::Callee),
    ];

    /// Its type, and its length in the first round, s.
    fn kind(self, known: &Knowledge) -> (FaultKind, f64) {
        let call = |action, count| BreakCall { count, ..BreakCall::once(action) }.into();
        let hold = || {
            let is_named = known.base.cluster.has_named_requests();
            let keys = (is_named && !known.settings.hunt.is_set("workload.keys")).then_some(CONTENDED_KEYS);
            BreakCall { keys, ..BreakCall::once(Action::Hold) }.into()
        };
        match self {
            Self::Unavailable => (call(Action::Reject(503), 1), 0.0),
            Self::RateLimit => (call(Action::Reject(429), 1), 0.0),
            Self::Hold => (hold(), 1.2),
            Self::Reset => (call(Action::Reset, 1), 0.0),
            Self::LongHold => (hold(), 3.5),
            Self::Lose => (call(Action::Lose, 1), 5.5),
            Self::Outage => (call(Action::Reject(503), 1000), 2.5),
            Self::Resets => (call(Action::Reset, 1000), 2.5),
            Self::Kill(End::Caller) => (Kill.into(), 0.1),
            Self::Kill(End::Callee) => (Kill.into(), 1.0),
            Self::Restart(_) if known.uses(&Restart.into()) => (Restart.into(), 0.0),
            Self::Restart(_) => (Stop.into(), 0.1),
        }
    }

    /// How likely it is to show a bug that a reset at the same point does not.
    fn weight(self, phase: Phase, about: &Known) -> f64 {
        // These may act on something that is no longer true, or commit out of order.
        let may_race =
            about.access == Access::Commit || (about.access == Access::Write && about.follows_read);
        // Each way has a half at which it tells most. At a reply, the callee has done its work.
        let (weight, best_phase) = match self {
            // Only this leaves the caller unsure whether its write has happened.
            Self::Reset if (phase, about.access) == (Phase::Reply, Access::Commit) => return 4.0,
            Self::Reset => return 1.0,
            Self::Unavailable | Self::RateLimit => (1.0, Phase::Request),
            Self::Hold if may_race => (2.0, Phase::Request),
            Self::Hold | Self::LongHold => (0.2, Phase::Request),
            // Nothing else makes the caller give up on a call.
            Self::Lose if about.protocol.is_between_services() => (2.0, Phase::Request),
            Self::Lose | Self::Outage | Self::Resets => (0.2, Phase::Request),
            // A stop tells most when the caller has just fetched its work, and least when that work is done.
            Self::Restart(End::Caller) if about.access == Access::Commit => (0.3, Phase::Request),
            Self::Restart(End::Caller) if may_race => (2.0, Phase::Request),
            Self::Restart(End::Caller) => (1.0, Phase::Request),
            Self::Restart(End::Callee) => (0.3, Phase::Request),
            Self::Kill(_) => (0.7, Phase::Reply),
        };
        if phase == best_phase || about.is_one_way { weight } else { weight / 5.0 }
    }
}

/// How much is at stake at a call.
fn importance(about: &Known) -> f64 {
    let of_access = match about.access {
        Access::Commit => 1.0,
        Access::Write => 0.8,
        Access::Read => 0.15,
        Access::Session => 0.08,
    };
    match about.protocol {
        // Both ends are probably the user's code, and no transaction spans them.
        protocol if protocol.is_between_services() => 4.0 * of_access,
        // Each of several turns counts as a write.
        Protocol::Other => 0.4 * of_access,
        _ => of_access,
    }
}

/// A way at a point.
#[derive(Clone, Copy)]
pub(super) struct AtCall<'a> {
    way: Way,
    point: &'a CallPoint,
    pub(super) about: &'a Known,
    /// How many calls pass first, where they have no names.
    turn: u32,
    /// How often it has been tried.
    round: u32,
}

impl<'a> AtCall<'a> {
    fn all(known: &'a Knowledge) -> impl Iterator<Item = Self> {
        known.calls.0.iter().flat_map(|(point, about)| {
            let turns = 0..if about.protocol == Protocol::Other { TURNS } else { 1 };
            turns.flat_map(move |turn| Way::ALL.map(|way| Self { way, point, about, turn, round: 0 }))
        })
    }

    /// Whether a fault there would hold up others.
    pub(super) fn is_rare(self) -> bool {
        self.about.cause.is_some() || self.about.interval_s > RARE_S
    }

    /// Whether both are at one call, or at its reply.
    pub(super) fn is_same_call(self, other: Self) -> bool {
        *self.point == CallPoint { phase: self.point.phase, ..other.point.clone() }
    }

    /// Whether it takes time.
    pub(super) fn lasts(self) -> bool {
        !matches!(self.way, Way::Unavailable | Way::RateLimit | Way::Reset)
    }

    pub(super) fn order_in_lane(self) -> (Way, Phase) {
        (self.way, self.point.phase)
    }

    /// Those that it may end, one at a time so that a replica can take over; or else the first of its callers.
    fn members(self, known: &Knowledge) -> Vec<Member> {
        let (call, cluster) = (&self.point.call, &known.base.cluster);
        match self.way {
            Way::Kill(End::Callee) | Way::Restart(End::Callee) => cluster.members_named(&call.callee),
            Way::Kill(End::Caller) | Way::Restart(End::Caller) => cluster.members_named(&call.caller),
            _ => cluster.members_named(&call.caller).into_iter().take(1).collect(),
        }
    }

    /// How many such calls pass first. Calls of one name may come from several places that nothing tells apart.
    fn skip(self) -> u32 {
        let step = self.round % ROUNDS;
        match self.about.protocol {
            Protocol::Other => self.turn + step * TURNS,
            _ if self.is_rare() => 0,
            _ => step,
        }
    }

    fn longest_wait_s(self) -> f64 {
        let intervals = if self.is_rare() { 2 } else { 6 } + self.skip();
        (f64::from(intervals) * self.about.interval_s).clamp(MIN_WAIT_S, MAX_WAIT_S)
    }

    fn length_s(self, first_s: f64) -> f64 {
        first_s * f64::from(1 + self.round % ROUNDS)
    }

    /// Its fault as a trial; `None` if it is impossible, or the user has ruled it out.
    pub(super) fn fault(self, known: &Knowledge, member: &Member) -> Option<Fault> {
        let ((kind, first_s), call) = (self.way.kind(known), &self.point.call);
        let targets = known.inventory.targets(&kind);
        let is_target = |member: &Member| targets.iter().any(|info| info.member == *member);
        let mut members = vec![member.clone()];
        if kind.ends_process() {
            is_target(member).then_some(())?;
        } else {
            members = known.base.cluster.members_named(&call.callee);
            if known.settings.one_node {
                members = vec![members.remove((self.round + self.about.misses) as usize % members.len())];
            }
            let callers = known.base.cluster.members_named(&call.caller);
            members.iter().chain(&callers).any(is_target).then_some(())?;
        }
        let restart_s = if kind.ends_process() { RESTART_S } else { 0.0 };

        let first = CallPoint { call: call.clone(), previous: None, follows: None, phase: Phase::Request };
        let namesakes =
            known.calls.0.range(first..).map(|(other, _)| other).take_while(|other| other.call == *call);
        let has_namesake = || namesakes.into_iter().any(|other| other.previous.is_some());
        let point = CrashPoint {
            previous: self.point.previous.clone().or_else(|| has_namesake().then(String::new)),
            skip: Some(self.skip()).filter(|skip| *skip > 0),
            within: Some(Duration::from_secs((self.longest_wait_s() + 2.0 * restart_s).ceil() as u64)),
            ..CrashPoint::at_call(self.point.clone())
        };
        Some(Fault {
            heal: (!kind.properties().heals_by_itself)
                .then(|| Duration::from_millis((self.length_s(first_s) * 1e3).round() as u64)),
            trigger: Some(Trigger { after: After::Steady, wait: Duration::ZERO }),
            ..Fault::new(kind.at_crash_point(point)?, Target::Members(members))
        })
    }

    fn is_possible(self, known: &Knowledge, kind: &FaultKind) -> bool {
        let spares_members =
            |cause: &Cause| cause.faults.iter().all(|fault| fault.kind.capability().is_of_messages());
        known.uses(kind)
            && (!kind.rejects_call()
                || (self.about.protocol, self.point.phase) == (Protocol::Http, Phase::Request))
            && (!kind.ends_process() || self.about.cause.as_deref().is_none_or(spares_members))
    }
}

/// Lets one of `count` faults wait for as long as their cause may need to lead to all their calls.
pub(super) fn wait_for_cause(fault: &mut Fault, cause: &Cause, count: usize) {
    let within = Duration::from_secs((cause.length_s + 1.0 + 0.5 * count as f64).ceil() as u64);
    let point = CrashPoint { within: Some(within), ..fault.kind.crash_point().clone() };
    // Narrowing the keys takes a moment, in which the call could pass.
    let kind =
        fault.kind.downcast().map_or(fault.kind.clone(), |own| BreakCall { keys: None, ..*own }.into());
    fault.kind = kind.at_crash_point(point).unwrap_or(kind);
}

pub(super) fn candidates<'a>(known: &'a Knowledge, covered: &Covered) -> Vec<Candidate<'a>> {
    let (mut member_goals, mut workers) = (HashMap::new(), HashMap::new());
    let mut all = Vec::new();
    for at_call in AtCall::all(known).filter(|at_call| known.settings.shard.owns(at_call.point)) {
        let AtCall { way, point, about, turn, .. } = at_call;
        let (kind, first_s) = way.kind(known);
        if !at_call.is_possible(known, &kind) {
            continue;
        }
        let own = Goal::WayAtPoint(way, point, turn).id();
        let at_call = AtCall { round: covered.times(own), ..at_call };
        let (importance, call) = (importance(about), &point.call);
        let is_after_error = about.cause.is_some() && way != Way::Reset;
        let weight =
            importance * way.weight(point.phase, about) * if is_after_error { AFTER_ERROR } else { 1.0 };
        let of_point = if about.access >= Access::Write { FIRST_AT_WRITE } else { FIRST_AT_OTHER };
        let link = Goal::WayAtLink(way, point.phase, &call.caller, &call.callee).id();
        let wait_s = match &about.cause {
            Some(cause) => cause.length_s,
            // A rare call may well need something that is not known.
            None if at_call.is_rare() => at_call.longest_wait_s(),
            None => about.interval_s * f64::from(1 + at_call.skip()),
        };
        let is_unprobed = way == Way::Reset
            && (point.phase == Phase::Request || about.is_one_way)
            && about.may_be_required()
            && !known.probed.is_empty()
            && covered.times(Goal::Unprobed(call).id()) == 0
            && !known.probed.contains(&call.to_string());
        for member in at_call.members(known) {
            let ends_caller = matches!(way, Way::Kill(End::Caller) | Way::Restart(End::Caller));
            let is_worker = *workers.entry(member.clone()).or_insert_with(|| !known.is_called(&member));
            let weight = if ends_caller && is_worker { OF_WORKER * weight } else { weight };
            let mut goals =
                vec![(own, weight), (link, weight), (Goal::Point(point, turn).id(), of_point * importance)];
            goals.extend(is_unprobed.then(|| (Goal::Unprobed(call).id(), UNPROBED)));
            if kind.ends_process() && !at_call.is_rare() && known.settings.shard.owns_fault(&kind, &member) {
                let goal = member_goals.entry((kind.name(), member.clone()));
                goals.push(*goal.or_insert_with(|| timed::goal(known, &kind, &member)));
            }
            all.push(Candidate {
                source: Source::AtCall(at_call),
                kind: kind.clone(),
                member,
                goals,
                is_unprobed,
                planned_s: wait_s + at_call.length_s(first_s),
                factor: 0.5_f64.powi(about.misses.min(30).cast_signed()),
            });
        }
    }
    all
}

/// Trials that each aim at one call that these faults may have hit by chance.
pub(crate) fn suspects(known: &Knowledge, faults: &[Fault]) -> Vec<Fault> {
    let is_hit = |name: &String| {
        let members = known.base.cluster.members_named(name);
        faults.iter().flat_map(|fault| fault.target.members()).any(|member| members.contains(member))
    };
    let possible = AtCall::all(known).filter(|at_call| {
        at_call.about.cause.is_none() && at_call.is_possible(known, &at_call.way.kind(known).0)
    });
    let ranked = possible.filter_map(|at_call| {
        let AtCall { way, point, about, .. } = at_call;
        let weight =
            Some(importance(about) * way.weight(point.phase, about)).filter(|weight| *weight >= 0.4)?;
        let mut aimed = at_call.members(known).into_iter().filter_map(|member| at_call.fault(known, &member));
        let (likeness, aimed) = match way {
            Way::Kill(_) | Way::Restart(_) => {
                (0, aimed.find(|aimed| faults.iter().any(|fault| trial::is_alike(fault, aimed)))?)
            }
            _ if !is_hit(&point.call.caller) && !is_hit(&point.call.callee) => return None,
            Way::Reset if point.phase == Phase::Reply && about.access == Access::Commit => (1, aimed.next()?),
            Way::Hold => (2, aimed.next()?),
            _ => (3, aimed.next()?),
        };
        Some((likeness, weight, aimed))
    });
    let mut ranked = Vec::from_iter(ranked);
    ranked.sort_by(|a, b| a.0.cmp(&b.0).then(b.1.total_cmp(&a.1)));
    ranked.truncate(MAX_SUSPECTS);
    // A restart disturbs other calls too, so it explains less.
    ranked.sort_by_key(|(likeness, ..)| if *likeness == 0 { 3 } else { *likeness });
    ranked.into_iter().map(|(.., fault)| fault).collect()
}

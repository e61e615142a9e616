//! Puts faults together into one trial.

use std::time::Duration;

use loadgen_scenario::{After, Fault, Member, Trigger};

use super::{Candidate, Covered, Source, at_calls, cost::Planned};
use crate::hunt::strategy::Context;

/// How many faults at calls share a trial at most. Shrinking tries each on its own.
pub(super) const MAX_FAULTS: usize = 32;
/// Faults that follow one another are expected to take no longer than this, s.
const MAX_LENGTH_S: f64 = 8.0;
/// No fault is taken to be quicker than this, s.
const MIN_TIME_S: f64 = 0.1;
/// How many calls of a server are held at once. More could use up its threads or its pool, and so keep a race from happening.
const MAX_HELD: usize = 3;
/// When the next fault of a lane follows. Immediate retries get through first.
const NEXT: Trigger = Trigger { after: After::Heal, wait: Duration::from_millis(50) };

/// The faults of one lane follow one another, and lanes run side by side. So a stuck service holds up only its own.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Lane<'a> {
    /// A fault whose call is rare, with its number in the trial.
    Own(usize),
    /// The faults at the calls of a member, with the number of the lane if it has several.
    Of(&'a Member, usize),
}

/// A candidate in a trial.
pub(super) struct Part<'a> {
    pub(super) candidate: &'a Candidate<'a>,
    pub(super) faults: Vec<Fault>,
    lane: Lane<'a>,
    /// Its expected time, s.
    own_s: f64,
}

/// A trial that is being put together.
pub(super) struct Draft<'a> {
    pub(super) parts: Vec<Part<'a>>,
    pub(super) covered: Covered,
    gain: f64,
    /// The time before its first fault and after its last heal, s.
    overhead_s: f64,
}

impl<'a> Draft<'a> {
    pub(super) fn new(overhead_s: f64) -> Self {
        Self { parts: Vec::new(), covered: Covered::default(), gain: 0.0, overhead_s }
    }

    fn in_lane(&self, lane: Lane<'a>) -> impl Iterator<Item = &Part<'a>> {
        self.parts.iter().filter(move |part| part.lane == lane)
    }

    fn lane_s(&self, lane: Lane<'a>) -> f64 {
        self.in_lane(lane).map(|part| part.own_s).sum()
    }

    fn length_s(&self) -> f64 {
        self.parts.iter().map(|part| self.lane_s(part.lane)).fold(0.0, f64::max)
    }

    pub(super) fn gain_per_second(&self) -> f64 {
        if self.parts.is_empty() { 0.0 } else { self.gain / (self.overhead_s + self.length_s()) }
    }

    /// The time that a candidate with this time of its own adds. A cause is repeated only once for all that wait for it.
    pub(super) fn added_s(&self, candidate: &Candidate, own_s: f64) -> f64 {
        let shared_s =
            candidate.cause().filter(|_| !self.parts.is_empty()).map_or(0.0, |cause| cause.length_s);
        (own_s - shared_s).max(MIN_TIME_S)
    }

    /// Whether a further fault may join.
    pub(super) fn has_room(&self) -> bool {
        self.parts.first().is_none_or(|Part { candidate, .. }| match candidate.cause() {
            Some(_) => self.parts.len() < MAX_FAULTS / 2 && !candidate.kind.ends_process(),
            None => self.parts.len() < MAX_FAULTS,
        })
    }

    fn lane_for(&self, candidate: &'a Candidate<'a>, context: &Context) -> Lane<'a> {
        // A caller that repeats a call at once would meet both faults, and give up instead of writing twice.
        let same_call = |part: &&Part| {
            part.candidate
                .at_call()
                .zip(candidate.at_call())
                .is_some_and(|(one, other)| one.is_same_call(other))
        };
        if let Some(part) = self.parts.iter().find(same_call).filter(|part| matches!(part.lane, Lane::Own(_)))
        {
            return part.lane;
        }
        let count = match candidate.at_call().filter(|_| !candidate.kind.ends_process()) {
            Some(at_call) if at_call.is_rare() => return Lane::Own(self.parts.len()),
            Some(at_call) if at_call.lasts() && context.known.is_called(&candidate.member) => MAX_HELD,
            _ => 1,
        };
        let lanes = (0..count).map(|number| Lane::Of(&candidate.member, number));
        lanes
            .min_by(|a, b| self.lane_s(*a).total_cmp(&self.lane_s(*b)))
            .unwrap_or(Lane::Own(self.parts.len()))
    }

    /// Adds a candidate, unless it does not fit in, or is ruled out. Returns whether it was added.
    pub(super) fn try_to_add(
        &mut self,
        candidate: &'a Candidate<'a>,
        own_s: f64,
        gain: f64,
        context: &mut Context,
    ) -> bool {
        let faults = match candidate.source {
            Source::Timed(timed) => timed.faults(&candidate.kind, &candidate.member, context),
            Source::AtCall(at_call) => Vec::from_iter(at_call.fault(context.known, &candidate.member)),
        };
        let Some(point) = faults.first().map(|fault| fault.kind.crash_point().call()) else { return false };
        let lane = self.lane_for(candidate, context);
        // A rare call may come only once.
        let is_taken = matches!(lane, Lane::Own(_))
            && (self.parts.iter().any(|part| part.faults[0].kind.crash_point().call() == point)
                || (candidate.cause().is_some() && self.in_lane(lane).next().is_some()));
        let would_drag =
            matches!(lane, Lane::Own(_)) && gain < self.gain_per_second() * (own_s - self.length_s());
        let is_lane_full = self.in_lane(lane).next().is_some()
            && self.lane_s(lane) + own_s > MAX_LENGTH_S.min(context.left.as_secs_f64());
        if is_taken || would_drag || is_lane_full {
            return false;
        }
        self.parts.push(Part { candidate, faults, lane, own_s });
        if !context.allows(&self.faults()) {
            self.parts.pop();
            return false;
        }
        self.gain += gain;
        self.covered.add(candidate.goals.iter().map(|(goal, _)| *goal));
        true
    }

    /// Lane by lane, and then their cause.
    pub(super) fn faults(&self) -> Vec<Fault> {
        let mut parts = Vec::from_iter(&self.parts);
        parts.sort_by_key(|part| (part.lane, part.candidate.at_call().map(at_calls::AtCall::order_in_lane)));
        let (mut faults, mut last_lane) = (Vec::<Fault>::new(), None);
        for part in parts {
            let first = faults.len();
            faults.extend_from_slice(&part.faults);
            if let Some(last_lane) = last_lane.replace(part.lane) {
                faults[first].trigger = (last_lane == part.lane).then_some(NEXT);
            }
        }
        if let Some(cause) = self.parts.first().and_then(|part| part.candidate.cause()) {
            let count = faults.len();
            faults.iter_mut().for_each(|fault| at_calls::wait_for_cause(fault, cause, count));
            faults.extend_from_slice(&cause.faults);
            faults[count].trigger = None;
        }
        faults
    }

    /// What to compare its time with; `None` if that depends on a cause.
    pub(super) fn planned(&self) -> Option<Planned> {
        let longest = self.parts.iter().max_by(|a, b| self.lane_s(a.lane).total_cmp(&self.lane_s(b.lane)))?;
        longest.candidate.cause().is_none().then(|| Planned {
            faults: self.faults(),
            member: longest.candidate.member.clone(),
            length_s: self.length_s(),
            in_a_row: self.in_lane(longest.lane).count(),
        })
    }
}

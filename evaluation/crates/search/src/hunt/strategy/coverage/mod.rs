//! Chooses the trial that covers the most that is new, for each second that it will take.
//!
//! A fault covers several *goals*: its type, its member, its call point, and so on. Each goal has a weight, of which an eighth
//! is left once it has been covered, and a 27th after the second time. The time is that which similar trials have taken. Faults
//! at calls share a trial, and so its recovery, for as long as the next one is worth its own time.

pub(crate) mod at_calls;
mod cost;
mod draft;
mod timed;

use std::{
    collections::{BTreeMap, HashMap},
    hash::{DefaultHasher, Hash, Hasher as _},
    rc::Rc,
};

use loadgen_calls::Phase;
use loadgen_scenario::{
    Fault, Member,
    fault::{CallName, CallPoint, FaultKind},
};

use self::{
    at_calls::{AtCall, Way},
    cost::Costs,
    draft::Draft,
    timed::Timed,
};
use super::{Context, Knowledge, News, Proposal, Strategy};
use crate::hunt::calls::Cause;

/// A fault joins a trial if it gains this share of what the trial does in a second. A later trial would need its own recovery.
const WORTH_JOINING: f64 = 0.15;
/// The same for a further restart, which could cure what the first has broken.
const WORTH_RESTARTING: f64 = 0.5;
/// The gain per second from which on a trial is worth more than those of the other strategies, in an application.
const RICH: f64 = 1.2;
/// After its first fault, a trial is filled from this many of the best candidates.
const SHORTLIST: usize = 400;
/// The weight of each type of fault and of each member.
const BREADTH: f64 = 3.0;

/// Something that a hunt is to cover.
#[derive(Hash)]
enum Goal<'a> {
    Type(&'static str),
    Member(&'a Member),
    TypeAtMember(&'static str, &'a Member),
    /// A type at a member, injected without waiting for a call.
    Timed(&'static str, &'a Member),
    /// With how many calls pass first, where they have no names.
    Point(&'a CallPoint, u32),
    /// A write that the probes had no time for.
    Unprobed(&'a CallName),
    WayAtPoint(Way, &'a CallPoint, u32),
    /// With the caller and the callee.
    WayAtLink(Way, Phase, &'a str, &'a str),
}

/// Stands for a [`Goal`]. A large application has too many to keep their names.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct GoalId(u64);

impl Goal<'_> {
    fn id(&self) -> GoalId {
        let mut hasher = DefaultHasher::new();
        self.hash(&mut hasher);
        GoalId(hasher.finish())
    }
}

/// How often each goal has been covered.
#[derive(Default)]
struct Covered(HashMap<GoalId, u32>);

impl Covered {
    fn times(&self, goal: GoalId) -> u32 {
        self.0.get(&goal).copied().unwrap_or(0)
    }

    fn add(&mut self, goals: impl IntoIterator<Item = GoalId>) {
        goals.into_iter().for_each(|goal| *self.0.entry(goal).or_default() += 1);
    }
}

/// A fault that could come next.
struct Candidate<'a> {
    source: Source<'a>,
    kind: FaultKind,
    /// The member that it hits; or the caller, if it hits only a call.
    member: Member,
    /// With their weights.
    goals: Vec<(GoalId, f64)>,
    /// Whether it resets a write that the probes have left.
    is_unprobed: bool,
    /// How long it waits for its call and lasts, s.
    planned_s: f64,
    /// What its gain is multiplied by, such as the probability that its call comes.
    factor: f64,
}

#[derive(Clone, Copy)]
enum Source<'a> {
    Timed(Timed),
    AtCall(AtCall<'a>),
}

/// Candidates with equal groups may share a trial.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Group {
    /// A timed fault, with its place among the candidates.
    Alone(usize),
    Shared {
        /// The number of the faults that lead to their calls, if those need any.
        cause: Option<usize>,
        /// Their type, unless they may differ.
        kind: Option<&'static str>,
        /// The member that they end. The restart of another one could cure it.
        ended: Option<Member>,
        /// Their caller, if they take time. A reset could undo the race that a hold has caused, and a service that is held
        /// cannot race with another.
        delayed: Option<Member>,
        /// Faults at earlier steps of a flow would keep it from reaching these calls.
        is_unprobed: bool,
    },
}

impl<'a> Candidate<'a> {
    fn at_call(&self) -> Option<AtCall<'a>> {
        match self.source {
            Source::AtCall(at_call) => Some(at_call),
            Source::Timed(_) => None,
        }
    }

    fn cause(&self) -> Option<&'a Rc<Cause>> {
        self.at_call()?.about.cause.as_ref()
    }
}

/// The strategy.
#[derive(Default)]
pub(super) struct MostCoverage {
    covered: Covered,
    costs: Costs,
    /// The faults of its latest proposal, with their goals.
    proposed: Vec<(Fault, Vec<GoalId>)>,
    planned: Option<cost::Planned>,
    /// Whether its latest proposal has gained less than [`RICH`].
    has_slowed: bool,
}

impl MostCoverage {
    /// Whether a member has had no fault.
    fn lacks_member(&self, known: &Knowledge) -> bool {
        timed::pairs(known).any(|(_, member)| self.covered.times(Goal::Member(member).id()) == 0)
    }

    fn candidates<'a>(&self, context: &Context<'a>) -> Vec<Candidate<'a>> {
        let known = context.known;
        let mut all = timed::candidates(known, &self.covered);
        if context.has_calls && !known.settings.is_random {
            all.extend(at_calls::candidates(known, &self.covered));
        }
        // The episodes of a data store favour the common types anyway.
        let of_type = if known.is_store() { 4.0 * BREADTH } else { BREADTH };
        for candidate in &mut all {
            let hits_member = !candidate.kind.capability().is_of_messages();
            // The verdict of a shard counts only its own faults.
            if hits_member && !known.settings.shard.owns_fault(&candidate.kind, &candidate.member) {
                continue;
            }
            let member = hits_member.then(|| (Goal::Member(&candidate.member).id(), BREADTH));
            candidate
                .goals
                .extend(member.into_iter().chain([(Goal::Type(candidate.kind.name()).id(), of_type)]));
        }
        all
    }

    /// What is left of the weights of a candidate's goals, after all trials so far and a part of the next.
    fn gain(&self, candidate: &Candidate, draft: &Covered) -> f64 {
        let left = |(goal, weight): &(GoalId, f64)| {
            weight / f64::from(1 + self.covered.times(*goal) + draft.times(*goal)).powi(3)
        };
        candidate.factor * candidate.goals.iter().map(left).sum::<f64>()
    }

    /// What no trial with faults of this group can exceed, per second.
    fn bound(&self, group: &[&Candidate]) -> f64 {
        let cost = self.costs.of(&group[0].kind, &group[0].member);
        let shortest_s = group.iter().map(|candidate| candidate.planned_s).fold(f64::INFINITY, f64::min);
        let mut gains =
            Vec::from_iter(group.iter().map(|candidate| self.gain(candidate, &Covered::default())));
        gains.sort_by(|a, b| b.total_cmp(a));
        gains.iter().take(draft::MAX_FAULTS).sum::<f64>() / (cost.per_trial_s + shortest_s)
    }

    /// The best trial with faults of one group. It is empty if all are ruled out.
    fn draft<'a>(&self, group: &[&'a Candidate<'a>], context: &mut Context) -> Draft<'a> {
        let cost = |candidate: &Candidate| self.costs.of(&candidate.kind, &candidate.member);
        let (mut draft, ends_process) =
            (Draft::new(cost(group[0]).per_trial_s), group[0].kind.ends_process());
        let mut left = Vec::from_iter(
            group.iter().map(|candidate| (*candidate, candidate.planned_s + cost(candidate).per_fault_s)),
        );

        while draft.has_room() {
            let rate = |(candidate, own_s): &(&Candidate, f64)| {
                self.gain(candidate, &draft.covered) / draft.added_s(candidate, *own_s)
            };
            let mut rated = Vec::from_iter(left.into_iter().map(|entry| (rate(&entry), entry)));
            rated.sort_by(|a, b| b.0.total_cmp(&a.0));
            let (so_far, is_first) = (draft.gain_per_second(), draft.parts.is_empty());
            let least =
                if ends_process { WORTH_RESTARTING * so_far } else { (WORTH_JOINING * so_far).min(RICH) };
            let mut tried = rated.iter().take_while(|(rate, _)| *rate >= least).take(if is_first {
                usize::MAX
            } else {
                SHORTLIST
            });
            let added = tried.position(|&(_, (candidate, own_s))| {
                draft.try_to_add(candidate, own_s, self.gain(candidate, &draft.covered), context)
            });
            let Some(place) = added else { break };
            left = rated.into_iter().skip(place + 1).take(SHORTLIST).map(|(_, entry)| entry).collect();
        }
        draft
    }
}

/// Sorts candidates into those that may share a trial.
fn groups<'a>(candidates: &'a [Candidate<'a>], known: &Knowledge) -> Vec<Vec<&'a Candidate<'a>>> {
    // A finding that is accepted for one type of fault must not cover another.
    let may_mix = known.settings.hunt.accept.iter().all(|accepted| accepted.faults.is_empty());
    let (mut groups, mut causes) = (BTreeMap::<Group, Vec<_>>::new(), Vec::<&Rc<Cause>>::new());
    for (number, candidate) in candidates.iter().enumerate() {
        let cause = candidate.cause().map(|cause| {
            causes.iter().position(|other| Rc::ptr_eq(cause, other)).unwrap_or_else(|| {
                causes.push(cause);
                causes.len() - 1
            })
        });
        let ends = candidate.kind.ends_process();
        let group = match candidate.source {
            Source::Timed(_) => Group::Alone(number),
            Source::AtCall(at_call) => Group::Shared {
                cause,
                kind: (ends || !may_mix).then(|| candidate.kind.name()),
                ended: ends.then(|| candidate.member.clone()),
                delayed: (!ends && at_call.lasts()).then(|| candidate.member.clone()),
                is_unprobed: candidate.is_unprobed,
            },
        };
        groups.entry(group).or_default().push(candidate);
    }
    groups.into_values().collect()
}

impl Strategy for MostCoverage {
    fn propose(&mut self, context: &mut Context) -> Option<Proposal> {
        let candidates = self.candidates(context);
        let mut groups = Vec::from_iter(
            groups(&candidates, context.known).into_iter().map(|group| (self.bound(&group), group)),
        );
        groups.sort_by(|a, b| b.0.total_cmp(&a.0));
        let mut best = Draft::new(0.0);
        for (bound, group) in &groups {
            if *bound <= best.gain_per_second() {
                break;
            }
            best = Some(self.draft(group, context))
                .filter(|next| next.gain_per_second() > best.gain_per_second())
                .unwrap_or(best);
        }
        self.has_slowed = best.gain_per_second() < RICH;
        if best.parts.is_empty() {
            return None;
        }
        let faults = best.faults();
        self.proposed.clear();
        for part in &best.parts {
            let goals = Vec::from_iter(part.candidate.goals.iter().map(|(goal, _)| *goal));
            self.covered.add(goals.iter().copied());
            self.proposed.push((part.faults[0].clone(), goals));
        }
        self.planned = best.planned();
        Some(Proposal::Trials(faults))
    }

    fn hear(&mut self, news: &News, _: &Knowledge) {
        let News::Recovered(faults, status) = news else { return };
        self.costs.learn(faults, status, self.planned.take());
        for (place, fault) in faults.iter().enumerate() {
            let is_same = |own: &Fault| {
                (own.kind.name(), own.kind.crash_point().call(), &own.target)
                    == (fault.kind.name(), fault.kind.crash_point().call(), &fault.target)
            };
            let own = self.proposed.iter().position(|(own, _)| is_same(own));
            match (own.map(|own| self.proposed.remove(own)), status.missed.get(place) == Some(&true)) {
                // A fault whose call did not come has covered nothing.
                (Some((_, goals)), true) => {
                    goals
                        .into_iter()
                        .for_each(|goal| _ = self.covered.0.entry(goal).and_modify(|times| *times -= 1));
                }
                (None, false) => _ = self.covered.0.entry(Goal::Type(fault.kind.name()).id()).or_insert(1),
                _ => {}
            }
        }
    }

    fn is_urgent(&self, known: &Knowledge) -> bool {
        self.lacks_member(known) || !(self.has_slowed || known.is_store())
    }
}

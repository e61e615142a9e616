//! The implied limit `recovered`: after each heal and at the end, each request and flow works as well as before the first fault.

use std::time::Duration;

use loadgen_record::{
    EventKind, Operation,
    limit::Stalls,
    quantity::{counted, percent},
    read::RunDirectory,
};
use loadgen_scenario::{OperationId, OutcomeKind};

use super::{
    Condition, Tally, control_of, ended_by, last_error,
    periods::{self, Health, Period},
    reference_in, tally,
};
use crate::service::{Answers, Confidence, DECIDING_S, Reference, SLOWDOWN, Service, recovery::Recovery};

/// How much of the time before the first fault, and of the end of a period, is compared at most, s.
const COMPARED_S: f64 = 30.0;
/// The resolution of the end of a period, s.
const SLOT_S: f64 = 0.25;
/// A recovery has to be seen for this long, s.
const SEEN_S: f64 = 1.0;
/// A rate that is higher by up to this factor counts as the same.
const ALIKE: f64 = 1.25;
/// Fewer failures do not show that a request never succeeds again.
const MIN_UNANSWERED: u64 = 5;

const TOO_SOON: &str = "the load ended before recovery could be seen";

/// The answers to one kind of request in a period.
struct Seen {
    /// All after the grace period.
    owed: Answers,
    /// Those of its end, slot by slot.
    slots: Vec<Answers>,
}

/// Why a request is not as good as its reference.
struct Lack {
    is_proven: bool,
    service: Service,
    answers: Answers,
    /// How many slots those cover; `None` for all that was owed.
    slots: Option<usize>,
}

fn sum(slots: &[Answers]) -> Answers {
    let mut all = Answers::default();
    slots.iter().for_each(|slot| all.extend(slot));
    all
}

impl Seen {
    /// With `is_strict`, too few answers are a lack too.
    fn lack(&self, reference: &Reference, is_strict: bool) -> Option<Lack> {
        let compare = |answers: &Answers| match reference.compare(answers, Confidence::High) {
            Service::Failing if answers.failed < MIN_UNANSWERED => Service::Suspect,
            service => service,
        };
        if let service @ (Service::Failing | Service::Slow) = compare(&self.owed) {
            return Some(Lack { is_proven: true, service, answers: self.owed.clone(), slots: None });
        }
        let mut recovery = Recovery::lasting(SEEN_S - SLOT_S);
        self.slots
            .iter()
            .zip(0..)
            .for_each(|(slot, place)| recovery.add(slot, SLOT_S * f64::from(place), reference));
        if recovery.is_complete(reference, Confidence::High) {
            return None;
        }
        // Errors before the first success belong to the recovery.
        let first = self.slots.iter().position(|slot| slot.ok > 0).unwrap_or(0);
        let (before, since) = self.slots.split_at(first);
        let shortest = (DECIDING_S / SLOT_S) as usize;
        // An end of each length is compared, since a failure may have begun late.
        let lengths = (0..4).map(|doublings| shortest << doublings).filter(|length| *length < since.len());
        let lacks = lengths.chain([since.len()]).map(|length| {
            let end = &since[since.len() - length..];
            let (answers, beginning) = (sum(end), sum(&end[..length / 3]));
            let service = compare(&answers);
            let has_lasted =
                length >= shortest && reference.compare(&beginning, Confidence::High) > Service::TooFew;
            let is_proven = service > Service::Suspect
                && has_lasted
                && !recovery.is_complete(reference, Confidence::Likely);
            Lack { is_proven, service, answers, slots: Some(length) }
        });
        let worst = lacks.max_by_key(|lack| (lack.is_proven, lack.service))?;
        let (all, is_sudden) = (sum(since), sum(before).failed > 0 && SLOT_S * (since.len() as f64) < SEEN_S);
        let is_open = worst.service > Service::Suspect
            || (all.ok == 0 && all.failed > 0)
            || is_sudden
            || recovery.is_stalling(reference)
            || reference.suspects(&all)
            || (is_strict && compare(&all) != Service::AsGood);
        is_open.then_some(worst)
    }
}

/// What a run compares.
struct Comparison<'a> {
    run: &'a RunDirectory,
    stalls: &'a Stalls,
    /// The requests that were sent, and the flows.
    kinds: Vec<OperationId>,
    /// The answers in the warm period before the first fault.
    warm: Tally,
    control: Option<Result<&'a RunDirectory, &'a str>>,
    /// The lowest rate before the first fault.
    warm_rate: f64,
    /// When the run healed what was left after the load, s.
    last_heal_s: f64,
}

impl<'a> Comparison<'a> {
    fn new(run: &'a RunDirectory, stalls: &'a Stalls, periods: &[Period]) -> Self {
        let first_s = if periods.len() > 1 { periods[0].to_s } else { 0.0 };
        let phases = run.phases();
        let warmups = phases.warmups().into_iter().map(|(_, to_s)| to_s);
        // It leaves out an earlier, lower rate too.
        let alike =
            phases.alike(first_s).into_iter().map(|(from_s, _)| from_s).find(|from_s| *from_s <= first_s);
        let starts = warmups.chain(alike).filter(|from_s| first_s - from_s >= DECIDING_S);
        let from_s = starts.fold((first_s - COMPARED_S).max(0.0), f64::max);
        let heals = run.events.iter().filter(|event| event.event == EventKind::Heal);
        Self {
            run,
            stalls,
            kinds: run.totals().kinds.into_iter().chain(run.scenario.load.flows.keys().copied()).collect(),
            warm: tally(run, ended_by(run, (from_s, first_s), first_s), &Stalls::default()),
            control: control_of(run),
            warm_rate: rate_at(run, from_s).min(rate_at(run, first_s)),
            last_heal_s: heals
                .map(|heal| heal.invoked_s)
                .filter(|at_s| *at_s >= run.end_s())
                .fold(f64::INFINITY, f64::min),
        }
    }

    fn reference(&self, kind: Option<OperationId>, period: &Period) -> Reference {
        let Self { run, warm, .. } = self;
        // A higher rate may overload on purpose.
        let is_alike =
            period.health == Health::Whole && rate_at(run, period.to_s - SLOT_S) <= ALIKE * self.warm_rate;
        let usual = warm.get(&kind).filter(|usual| usual.ok > 0 && (is_alike || self.is_strict()));
        match usual.zip(kind) {
            Some((usual, kind)) => Reference::of(usual.clone(), kind, &run.scenario),
            None => Reference::error_rate(0.5),
        }
    }

    fn is_strict(&self) -> bool {
        let pass = &self.run.scenario.pass;
        pass.error_tolerance.or(pass.latency_tolerance).is_some() && !self.run.scenario.faults.is_empty()
    }

    /// A success counts as a failure if it took far too long, or had to wait for the end of the load.
    fn in_time(&self, mut one: Operation) -> Operation {
        let Some(done_s) = one.done_s().filter(|done_s| done_s - one.due_s() > SLOT_S) else { return one };
        let Some(usual_s) = self.warm.get(&Some(one.kind)).and_then(|usual| usual.quantile_s(0.75)) else {
            return one;
        };
        let least_s = if done_s > self.last_heal_s { SLOT_S } else { DECIDING_S };
        if done_s - one.due_s() > least_s.max(SLOWDOWN * usual_s) {
            one.outcome = OutcomeKind::Unknown;
        }
        one
    }

    /// An outage in which requests waited, and that was not followed by enough load.
    fn late_outage(&self, last: &Period) -> Option<Condition> {
        let is_late = |one: &Operation| {
            one.done_s() > Some(last.to_s - SEEN_S)
                && self.in_time(*one).outcome != one.outcome
                && !self.stalls.disturbs(one)
        };
        let waited = self
            .run
            .rows()
            .due_between(last.to_s - COMPARED_S, last.to_s - DECIDING_S)
            .iter()
            .find(is_late)?;
        Some(lacking(true, format!("an outage lasted until {:.1} s: {TOO_SOON}", waited.done_s()?), 1))
    }

    /// The lacks of a period. The end that is compared is its second half, so that the system has the first half to recover.
    fn conditions(&self, period: &Period, is_last: bool) -> Vec<Condition> {
        let Self { run, stalls, .. } = *self;
        let length_s = period.to_s - period.from_s;
        // An outage just before a late heal must not go unnoticed.
        let least_s = (SEEN_S + SLOT_S).min(period.to_s);
        let count =
            ((length_s / 2.0).clamp(DECIDING_S, COMPARED_S).min(length_s).max(least_s) / SLOT_S) as usize;
        let (phases, main) = (run.phases(), run.scenario.load.main_operations());
        let answers = |span_s| {
            // The next fault may have failed what was still in flight.
            let until_s = if is_last { f64::INFINITY } else { period.to_s };
            let own = ended_by(run, span_s, until_s).filter(|one| !phases.is_warmup(one.due_s()));
            tally(run, own.map(|one| self.in_time(one)), stalls)
        };
        let from_s = |slots: usize| period.to_s - SLOT_S * slots as f64;
        let slots = Vec::from_iter((0..count).rev().map(|left| answers((from_s(left + 1), from_s(left)))));
        let has_owed = period.to_s - period.owed_s >= DECIDING_S;
        let owed = if has_owed && period.from_s > 0.0 {
            answers((period.owed_s, period.to_s))
        } else {
            Tally::new()
        };
        let conditions = self.kinds.iter().copied().map(Some).chain([None]).filter_map(|kind| {
            let of = |tally: &Tally| tally.get(&kind).cloned().unwrap_or_default();
            let seen = Seen { owed: of(&owed), slots: slots.iter().map(of).collect() };
            let name = kind.map_or("the load", |kind| run.scenario.operation_name(kind));
            let is_main = kind.is_none_or(|kind| main.contains(&kind));
            if sum(&seen.slots).all() == 0 {
                let last = (is_last && is_main)
                    .then(|| run.rows().reversed().find(|one| kind.is_none_or(|kind| one.kind == kind)));
                let has_failed = last.flatten().is_some_and(|last| {
                    self.in_time(last).outcome != OutcomeKind::Ok && last.due_s() < from_s(count)
                });
                return has_failed.then(|| lacking(true, format!("{name} last failed: {TOO_SOON}"), 0));
            }
            let is_strict = is_last && is_main && kind.is_some() && self.is_strict();
            let mut reference = self.reference(kind, period);
            let mut lack = seen.lack(&reference, is_strict)?;
            let too_soon =
                if is_last { TOO_SOON } else { "the next fault came before recovery could be seen" };
            let mut doubt =
                (period.health == Health::Down || !(is_last || has_owed)).then(|| too_soon.to_owned());
            match self.control {
                Some(Ok(control)) if kind.is_some() => {
                    match reference_in(control, name, (from_s(count), period.to_s)) {
                        Ok(controlled) if period.health == Health::Whole => {
                            reference = controlled;
                            lack = seen.lack(&reference, is_strict)?;
                        }
                        Ok(_) => {}
                        Err(why) => doubt = Some(why),
                    }
                }
                // Each kind has its own reference there.
                Some(Ok(_)) => lack.is_proven = false,
                Some(Err(why)) => doubt = Some(why.to_owned()),
                None => {}
            }
            // The last one of a rare request may well have fallen into a fault.
            if !(lack.is_proven || (is_last && is_main)) {
                return None;
            }
            let answers = Answers { error: last_error(run, kind), ..lack.answers };
            let service = lack.service.max(Service::TooFew);
            let detail = reference.describe(name, &answers, service, Duration::MAX)?.detail;
            let since_s = lack.slots.map_or(period.owed_s, from_s);
            let doubt = doubt.or((!lack.is_proven).then(|| TOO_SOON.to_owned()));
            let so = doubt.as_deref().unwrap_or("it never recovered");
            Some(lacking(
                doubt.is_some(),
                format!("{name} from {since_s:.1} s on: {detail}; {so}"),
                answers.all(),
            ))
        });
        conditions.collect()
    }
}

fn lacking(unseen: bool, shown: String, samples: u64) -> Condition {
    Condition { holds: false, unseen, value: None, shown, samples }
}

fn rate_at(run: &RunDirectory, at_s: f64) -> f64 {
    run.scenario.load.rate_at(Duration::from_secs_f64(at_s.max(0.0)))
}

/// Judges the periods after heals that are long enough, and the last one.
pub fn recovered(run: &RunDirectory, stalls: &Stalls) -> Condition {
    let periods = periods::of(run);
    let (comparison, last) = (Comparison::new(run, stalls, &periods), periods.len() - 1);
    let judged = Vec::from_iter(periods.iter().enumerate().filter(|&(place, period)| {
        place == last
            || (place > 0 && period.health == Health::Whole && period.to_s - period.from_s >= DECIDING_S)
    }));
    let (samples, usual) = (judged.len() as u64, &comparison.warm[&None]);
    let mut shown = counted(samples, "period");
    if usual.all() > 0 {
        shown +=
            &format!(", against an error rate of {} before the first fault", percent(usual.error_rate()));
    }
    let lacks = judged.into_iter().flat_map(|(place, period)| comparison.conditions(period, place == last));
    let lacks = lacks.chain(comparison.late_outage(&periods[last]));
    Condition::worst(lacks.chain([Condition { holds: true, unseen: false, value: None, shown, samples }]))
}

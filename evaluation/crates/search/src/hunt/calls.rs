//! The call points that a hunt knows, and those that it has broken. No I/O.

use std::{
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
    time::Duration,
};

use loadgen_calls::{Access, MAX_GAP, Phase, Protocol, name};
use loadgen_record::{calls::CallCount, quantity::counted, trials::TrialRecord};
use loadgen_run::search::Status;
use loadgen_scenario::{
    Fault,
    fault::{CLIENTS, CallPoint, Capability},
};
use serde::{Serialize, Serializer};
use serde_json::json;

/// Names with values that were not recognised must not fill the memory of a long hunt.
const MAX_POINTS: usize = 4000;
/// A longer fault is not repeated for the sake of the calls that follow it.
const MAX_CAUSE: Duration = Duration::from_secs(6);

/// A call for which this many faults in a row have waited in vain cannot be broken.
const MAX_MISSES: u32 = 2;

/// A call has a place of its own after another one if it follows this share of those.
const USUALLY: f64 = 0.8;
/// A call follows one of its own name on purpose if at most this share comes alone of those that would by chance.
const MAX_ALONE: f64 = 0.75;
/// The least share of the calls of one name that such a place has.
const MIN_SHARE: f64 = 0.2;

/// Faults after which a call has come that otherwise does not.
#[derive(Debug, PartialEq)]
pub(crate) struct Cause {
    /// A trial.
    pub(crate) faults: Vec<Fault>,
    /// How long it has lasted until the system worked again, s.
    pub(crate) length_s: f64,
}

/// What is known of a call point.
#[derive(Debug, Default)]
pub(crate) struct Known {
    pub(crate) protocol: Protocol,
    pub(crate) access: Access,
    /// Whether the call before it in its transaction is a read.
    pub(crate) follows_read: bool,
    /// The mean time between two such calls.
    pub(crate) interval_s: f64,
    /// If the call only follows errors, the faults that have led to it most often for their time.
    pub(crate) cause: Option<Rc<Cause>>,
    /// How often in a row a fault has waited for the call in vain.
    pub(crate) misses: u32,
    /// Whether it has come since the first fault of a run. If not, it may only fill a cache at the start. `None` before any trial.
    has_recurred: Option<bool>,
    /// Whether it is a message that gets no reply, or a delivery.
    pub(crate) is_one_way: bool,
    /// How often it has come with its cause, per second and fault.
    yield_of_cause: f64,
    /// How often it had come at the last look.
    count: u64,
    /// The same for those that came while no fault was active.
    calm_count: u64,
    /// How many of those came in trials in which no request failed.
    without_errors: u64,
    is_regular: bool,
    is_merged: bool,
}

impl Known {
    /// Whether it is a write that comes without a fault, unless it has turned out not to come any more.
    pub(crate) fn may_be_required(&self) -> bool {
        self.access >= Access::Write
            && self.is_regular
            && self.has_recurred != Some(false)
            && self.misses < MAX_MISSES
    }
}

/// The points at which a fault can hit a call between members.
#[derive(Debug, Default)]
pub(crate) struct CallPoints(pub(crate) BTreeMap<CallPoint, Known>);

impl CallPoints {
    /// Takes note of a run that has recovered from these faults. `had_errors` says whether a request has failed in the last trial.
    pub(crate) fn learn(&mut self, status: &Status, faults: &[Fault], had_errors: bool) {
        let trial = faults.get(status.trial.fault_numbers()).unwrap_or_default();
        for (fault, &missed) in trial.iter().zip(&status.missed) {
            if let Some(known) = fault.kind.crash_point().call().and_then(|point| self.0.get_mut(&point)) {
                known.misses = if missed { known.misses + 1 } else { 0 };
            }
        }
        let elapsed_s = status.elapsed_s.max(status.trial.ended_s);
        let reads = BTreeSet::from_iter(
            status.calls.iter().filter(|row| row.access == Access::Read).map(|row| &row.name),
        );
        let mut causes = Causes::new(self, status, trial);
        for row in status.calls.iter().filter(|row| row.caller != CLIENTS && row.count > row.pipelined) {
            let places = places(row, status);
            let phases = row.only.map_or(vec![Phase::Request, Phase::Reply], |only| vec![only]);
            for (phase, (follows, count)) in
                phases.iter().flat_map(|phase| places.iter().map(|place| (*phase, place)))
            {
                let point = CallPoint { follows: follows.clone(), ..row.point(phase) };
                if let Some(known) = self.add(point, row, &mut causes, had_errors) {
                    known.interval_s = elapsed_s / *count as f64;
                    known.follows_read = reads.contains(&row.previous);
                }
            }
        }
    }

    fn add(
        &mut self,
        point: CallPoint,
        row: &CallCount,
        causes: &mut Causes,
        had_errors: bool,
    ) -> Option<&mut Known> {
        if row.merged {
            self.0.retain(|other, _| !covers(&point, other));
        }
        // What has come only once may belong to the set-up.
        let needs_no_fault = causes.trial.faults == 0 && row.count > 1;
        let has_come = row.last_s >= causes.trial.began_s;
        if !self.0.contains_key(&point) {
            let is_covered = self.0.iter().any(|(other, known)| known.is_merged && covers(other, &point));
            let can_come_again =
                needs_no_fault || row.count - row.during_faults > 1 || (has_come && causes.whole.is_some());
            if is_covered || self.0.len() >= MAX_POINTS || !can_come_again {
                return None;
            }
        }
        // A further place of a call comes when that call does.
        let is_regular = |point: &CallPoint| self.0.get(point).is_some_and(|known| known.is_regular);
        let needs_no_fault = needs_no_fault || is_regular(&CallPoint { follows: None, ..point.clone() });
        let known = self.0.entry(point).or_default();
        let count = row.count.saturating_sub(std::mem::replace(&mut known.count, row.count)).max(1);
        let calm_count = row.count - row.during_faults;
        let new_calm = calm_count.saturating_sub(std::mem::replace(&mut known.calm_count, calm_count));
        known.without_errors += if had_errors || !has_come { 0 } else { new_calm };
        let is_frequent = calm_count > 1 && calm_count as f64 >= causes.trial.ended_s;
        known.is_regular |= needs_no_fault || known.without_errors > 1 || is_frequent;
        if known.is_regular {
            known.cause = None;
        } else if has_come && let Some(cause) = causes.of(row, count <= 2 && known.misses == 0) {
            let rate = count as f64 / cause.length_s.max(1.0) / (cause.faults.len() as f64).sqrt();
            // A cause after which the call has failed to come is replaced sooner. Only a much better one clears the misses.
            if rate * f64::from(1 + known.misses) > known.yield_of_cause {
                known.misses = if rate > 2.0 * known.yield_of_cause { 0 } else { known.misses };
                (known.cause, known.yield_of_cause) = (Some(cause), rate);
            }
        }
        known.has_recurred = known.has_recurred.max((causes.trial.faults > 0).then_some(has_come));
        known.is_merged |= row.merged;
        (known.protocol, known.is_one_way) = (row.protocol, row.only.is_some());
        known.access =
            known.access.max(if row.empty == row.count { row.access.min(Access::Read) } else { row.access });
        Some(known)
    }
}

/// What may have caused the calls of a trial.
struct Causes<'a> {
    trial: &'a TrialRecord,
    /// All its faults, if they can be repeated.
    whole: Option<Rc<Cause>>,
    /// Single ones, by their numbers.
    single: BTreeMap<usize, Rc<Cause>>,
}

impl<'a> Causes<'a> {
    fn new(points: &CallPoints, Status { trial, .. }: &'a Status, faults: &[Fault]) -> Self {
        let can_repeat = |fault: &Fault| {
            let known = fault.kind.crash_point().call().and_then(|point| points.0.get(&point));
            matches!(fault.kind.capability(), Capability::Calls | Capability::Process | Capability::Requests)
                && !fault.target.members().is_empty()
                && fault.heal <= Some(MAX_CAUSE)
                && known.is_none_or(|known| known.cause.is_none())
        };
        // A second restart could cure what a fault at the call has broken.
        let faults =
            faults.iter().find(|fault| fault.kind.ends_process()).map_or(faults, std::slice::from_ref);
        let whole = (!faults.is_empty() && faults.iter().all(can_repeat))
            .then(|| Rc::new(Cause { faults: faults.to_vec(), length_s: trial.ended_s - trial.began_s }));
        Self { trial, whole, single: BTreeMap::new() }
    }

    /// A call that has come once or twice is probably the direct answer to a fault at its caller just before it.
    fn of(&mut self, row: &CallCount, is_direct: bool) -> Option<Rc<Cause>> {
        let whole = self.whole.as_ref()?;
        let place = row.last_fault.and_then(|number| number.checked_sub(self.trial.first_fault));
        let hits_caller = |place: &usize| {
            let point = whole.faults.get(*place).and_then(|fault| fault.kind.crash_point().call());
            point.is_some_and(|point| point.call.caller == row.caller)
        };
        let is_direct = is_direct && whole.faults.len() > 1 && row.count == row.during_faults;
        let Some(place) = place.filter(|place| is_direct && hits_caller(place)) else {
            return Some(whole.clone());
        };
        let fault = whole.faults[place].clone();
        let length_s = 1.0 + fault.heal.unwrap_or_default().as_secs_f64();
        Some(self.single.entry(place).or_insert(Rc::new(Cause { faults: vec![fault], length_s })).clone())
    }
}

/// The places in the code from which a kind of call comes, each with its count. `None` stands for whichever comes first.
///
/// In a transaction, [`CallCount::previous`] already tells them apart. Reads of a database are too many to matter one by one.
fn places(row: &CallCount, status: &Status) -> Vec<(Option<String>, u64)> {
    let (call, mut places) = (row.point(Phase::Request).call, vec![(None, row.count)]);
    let matters = row.access == Access::Commit || row.protocol.is_between_services();
    if !matters || !row.previous.is_empty() || row.protocol == Protocol::Other {
        return places;
    }
    let count_of = |name: &str| {
        let same = |other: &&CallCount| {
            (&other.caller, &other.callee, &*other.name) == (&row.caller, &row.callee, name)
        };
        status.calls.iter().filter(same).map(|other| other.count).sum::<u64>() as f64
    };
    let least = (MIN_SHARE * row.count as f64).max(3.0);
    let own =
        status.sequences.iter().filter(|sequence| sequence.call == call && sequence.count as f64 >= least);
    // With random arrivals, that many would follow no call of their own name.
    let per_second = row.count as f64 / status.elapsed_s.max(1.0);
    let alone_by_chance = row.count as f64 * (-MAX_GAP.as_secs_f64() * per_second).exp();
    let own = own.filter(|sequence| match sequence.follows == row.name {
        true => (row.count.saturating_sub(sequence.count) as f64) < MAX_ALONE * alone_by_chance,
        false => sequence.count as f64 >= USUALLY * count_of(&sequence.follows),
    });
    let own = Vec::from_iter(own.map(|sequence| (Some(sequence.follows.clone()), sequence.count)));
    let rest = row.count.saturating_sub(own.iter().map(|(_, count)| count).sum());
    let repeats = own.iter().any(|(follows, _)| follows.as_ref() == Some(&row.name));
    if repeats || own.len() > 1 || rest as f64 >= least {
        places.extend(own);
    }
    places
}

/// Whether one point stands for another, among others.
fn covers(wide: &CallPoint, narrow: &CallPoint) -> bool {
    let previous = |point: &CallPoint| point.previous.clone().unwrap_or_default();
    wide != narrow
        && (&wide.call.caller, &wide.call.callee, wide.phase)
            == (&narrow.call.caller, &narrow.call.callee, narrow.phase)
        && (wide.follows.is_none() == narrow.follows.is_none())
        && name::matches(&wide.call.name, &narrow.call.name)
        && name::matches(&previous(wide), &previous(narrow))
        && wide
            .follows
            .as_ref()
            .zip(narrow.follows.as_ref())
            .is_none_or(|(wide, narrow)| name::matches(wide, narrow))
}

/// What has happened at each call point of a shard.
#[derive(Debug, Default)]
pub(crate) struct CallCoverage(BTreeMap<CallPoint, PointCoverage>);

#[derive(Debug, Default)]
struct PointCoverage {
    access: Access,
    /// Whether it is a write that keeps coming without a fault, and that the hunt may break.
    is_required: bool,
    /// How often each type of fault took effect there.
    faults: BTreeMap<&'static str, u64>,
}

impl CallCoverage {
    /// Keeps these points. If the hunt `may_break` calls, a pass requires their writes.
    pub(crate) fn update<'a>(
        &mut self,
        own: impl Iterator<Item = (&'a CallPoint, &'a Known)>,
        may_break: bool,
    ) {
        let kept = own.map(|(point, known)| {
            let earlier = self.0.remove(point).unwrap_or_default();
            let is_required = may_break && known.may_be_required();
            (point.clone(), PointCoverage { access: known.access, is_required, ..earlier })
        });
        self.0 = kept.collect();
    }

    pub(crate) fn add(&mut self, fault: &Fault) {
        if let Some(covered) = fault.kind.crash_point().call().and_then(|point| self.0.get_mut(&point)) {
            *covered.faults.entry(fault.kind.name()).or_default() += 1;
        }
    }

    /// The writes that a pass requires to be broken, at their request or their reply, and that were not.
    pub(crate) fn unbroken_writes(&self) -> Vec<String> {
        let calls = |which: fn(&PointCoverage) -> bool| {
            BTreeSet::from_iter(self.0.iter().filter(|(_, one)| which(one)).map(|(point, _)| &point.call))
        };
        let (required, broken) = (calls(|one| one.is_required), calls(|one| !one.faults.is_empty()));
        required.difference(&broken).map(ToString::to_string).collect()
    }

    /// How many were broken, and how many there are.
    pub(crate) fn counts(&self) -> (usize, usize) {
        self.counts_from(Access::Session)
    }

    /// The same for those that do at least this.
    pub(crate) fn counts_from(&self, least: Access) -> (usize, usize) {
        let points = self.0.values().filter(|point| point.access >= least);
        (points.clone().filter(|point| !point.faults.is_empty()).count(), points.count())
    }

    /// `112 of 120 call points were broken, by 300 faults; 60 of the 62 at writes`; `None` if there are none.
    pub(crate) fn describe(&self) -> Option<String> {
        let (broken, _) = self.counts();
        let faults = counted(self.0.values().flat_map(|point| point.faults.values()).sum(), "fault");
        let (broken_writes, writes) = self.counts_from(Access::Write);
        let of_writes =
            if writes > 0 { format!("; {broken_writes} of the {writes} at writes") } else { String::new() };
        let all = counted(self.0.len() as u64, "call point");
        let unnamed =
            self.0.keys().map(|point| &point.call).filter(|call| name::UNNAMED.contains(&&*call.name));
        let links =
            BTreeSet::from_iter(unnamed.map(|call| format!("from {} to {}", call.caller, call.callee)));
        let note = match Vec::from_iter(links).join(", ") {
            links if links.is_empty() => links,
            links => format!("; calls in TLS or an unknown protocol cannot be told apart: {links}"),
        };
        (!self.0.is_empty()).then(|| format!("{broken} of {all} were broken, by {faults}{of_writes}{note}"))
    }
}

impl Serialize for CallCoverage {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().map(|(point, PointCoverage { access, faults, .. })| {
            let CallPoint { call, previous, follows, phase } = point;
            json!({
                "call": call.to_string(), "previous": previous, "follows": follows, "phase": phase, "access": access, "faults": faults
            })
        }))
    }
}

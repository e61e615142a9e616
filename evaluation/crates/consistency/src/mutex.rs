//! A linearizable lock. It has so few states that no search is needed.

use std::collections::{BTreeMap, HashMap};

use crate::{
    Type,
    findings::Findings,
    history::{NONE, Op},
    object::Object,
    value::Atoms,
};

pub(crate) fn check(object: &Object, findings: &mut Findings) {
    let ops: Vec<&Op> = object.ops.iter().copied().filter(|op| op.outcome != Type::Fail).collect();
    match tenures(object, &ops) {
        Some(tenures) => check_tenures(object, &tenures, findings),
        None => check_alternation(object, &ops, findings),
    }
    findings.checked += ops.iter().filter(|op| op.is_ok()).count() as u64;
}

/// The event before which an operation has taken effect; [`NONE`] is later than all.
fn deadline(op: &Op) -> u32 {
    if op.is_ok() { op.end } else { NONE }
}

fn report<'h>(
    object: &Object,
    findings: &mut Findings,
    is_acquire: bool,
    ops: impl IntoIterator<Item = &'h Op>,
) {
    let (name, what) = if is_acquire {
        ("two holders", "was acquired while it was held")
    } else {
        ("not held", "was released by a client that did not hold it")
    };
    findings.add(name, || {
        (format!("The lock{} {what}.", object.of_key()), ops.into_iter().map(|op| object.show(op)).collect())
    });
}

/// The operations with one token.
#[derive(Default)]
struct Tenure<'h> {
    acquire: Option<&'h Op>,
    releases: Vec<&'h Op>,
}

/// `None` unless each operation has a token, and no two acquires have the same.
fn tenures<'h>(object: &Object, ops: &[&'h Op]) -> Option<Vec<Tenure<'h>>> {
    let mut atoms = Atoms::default();
    let mut places = HashMap::new();
    let mut tenures = Vec::new();
    for op in ops {
        let token = Some(object.argument(op)).filter(|token| !token.is_null())?;
        let place = *places.entry(atoms.of(&token)).or_insert(tenures.len());
        tenures.resize_with(places.len(), Tenure::default);
        if object.f(op) == "release" {
            tenures[place].releases.push(op);
        } else if tenures[place].acquire.replace(op).is_some() {
            return None;
        }
    }
    Some(tenures)
}

/// Tenures have an order unless two must each precede the other, like the zones of Gibbons and Korach.
fn check_tenures(object: &Object, tenures: &[Tenure], findings: &mut Findings) {
    /// A tenure began before the event `from`, and ended after the event `until`.
    struct Zone<'h> {
        from: u32,
        until: u32,
        ops: [Option<&'h Op>; 2],
    }
    let mut zones = Vec::new();
    for Tenure { acquire, releases } in tenures {
        let done: Vec<&Op> = releases.iter().copied().filter(|op| op.is_ok()).collect();
        if done.len() > 1 || done.iter().any(|op| acquire.is_none_or(|acquire| op.end < acquire.begin)) {
            report(object, findings, false, acquire.iter().copied().chain(done));
        } else if let Some(acquire) = acquire {
            let release = done.first().or(releases.first()).copied();
            zones.push(Zone {
                from: deadline(acquire).min(release.map_or(NONE, deadline)),
                until: release.map_or(NONE, |release| release.begin.max(acquire.begin)),
                ops: [Some(acquire), release],
            });
        }
    }
    zones.sort_by_key(|zone| zone.from);
    // For each prefix of the zones, the one that lasts longest.
    let mut longest: Vec<&Zone> = Vec::new();
    let mut reported = NONE;
    for (at, zone) in zones.iter().enumerate() {
        let earlier = zones[..at].partition_point(|other| other.from < zone.until);
        // A lock that was lost counts once, and not once for each later holder.
        if let Some(holder) = longest[..earlier].last().filter(|holder| zone.from < holder.until)
            && std::mem::replace(&mut reported, holder.from) != holder.from
        {
            report(object, findings, true, holder.ops.into_iter().chain(zone.ops).flatten());
        }
        longest.push(longest.last().copied().filter(|other| other.until > zone.until).unwrap_or(zone));
    }
}

/// Knossos's model, in which anybody may release. Each operation takes effect as late as it can. If it needs the opposite
/// one first, it takes that with the earliest deadline.
fn check_alternation(object: &Object, ops: &[&Op], findings: &mut Findings) {
    let mut events: Vec<_> = ops.iter().flat_map(|op| [(op.begin, *op), (deadline(op), *op)]).collect();
    events.sort_by_key(|(event, _)| *event);
    let mut pending = [BTreeMap::new(), BTreeMap::new()];
    let mut is_held = false;
    let mut recent = [None; 2];
    for (event, op) in events.into_iter().filter(|(event, _)| *event != NONE) {
        let is_acquire = object.f(op) == "acquire";
        let urgency = (deadline(op), op.begin);
        if event == op.begin {
            pending[usize::from(is_acquire)].insert(urgency, op);
        } else if pending[usize::from(is_acquire)].remove(&urgency).is_some() {
            if is_held == is_acquire {
                let Some((_, opposite)) = pending[usize::from(!is_acquire)].pop_first() else {
                    return report(object, findings, is_acquire, recent.into_iter().flatten().chain([op]));
                };
                recent[1] = Some(opposite);
            }
            is_held = is_acquire;
            recent = [recent[1], Some(op)];
        }
    }
}

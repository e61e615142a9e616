//! A set must keep every element whose `add` was acknowledged, and must not invent any.

use std::collections::HashMap;

use crate::{
    CheckError, Options, Type,
    analysis::Findings,
    history::{NONE, Op},
    object::Object,
    value::{Atom, Atoms, elements, show},
};

#[derive(Default)]
struct Element<'h> {
    /// The first `add` that did not fail, or else one that did.
    add: Option<&'h Op>,
    /// The `add` that was acknowledged first.
    acknowledged: Option<&'h Op>,
    /// The invocation of the last read that has it.
    read_at: Option<u32>,
    /// Whether it was reported as unexpected, as a duplicate, and as lost. Later reads would only repeat that.
    is_unexpected: bool,
    is_duplicate: bool,
    is_lost: bool,
}

pub(crate) fn check(object: &Object, _: &Options, findings: &mut Findings) -> Result<(), CheckError> {
    let (mut atoms, mut all) = (Atoms::default(), HashMap::<Atom, Element>::new());
    let of_key = object.of_key();
    for &op in object.ops.iter().filter(|op| object.f(op) == "add") {
        let element = all.entry(atoms.written(&object.argument(op))).or_default();
        if element.add.is_none_or(|add| add.outcome == Type::Fail) {
            element.add = Some(op);
        }
        if op.is_ok() && element.acknowledged.is_none_or(|first| op.end < first.end) {
            element.acknowledged = Some(op);
        }
    }
    let mut acknowledged: Vec<(&Op, Atom)> =
        all.iter().filter_map(|(atom, element)| Some((element.acknowledged?, *atom))).collect();
    acknowledged.sort_unstable_by_key(|(add, _)| add.end);

    let reads = || object.ops.iter().copied().filter(|op| op.is_ok() && object.f(op) == "read");
    let (last, mut stale, mut is_complete) = (reads().next_back(), 0, true);
    // The last read, and those beside it that began after all adds: a run reads all nodes at once.
    let is_final = |read: &Op| {
        let is_late = acknowledged.last().is_none_or(|(add, _)| add.end < read.begin);
        last.is_some_and(|last| last.begin == read.begin || (is_late && last.begin < read.end))
    };
    for read in reads() {
        let result = object.result(read);
        let values = elements(&result).ok_or_else(|| object.error(read, "a read must return a list"))?;
        let mut due = acknowledged.partition_point(|(add, _)| add.end < read.begin);
        for value in values {
            atoms.expect_written_type(value).map_err(|problem| object.error(read, problem))?;
            let element = all.entry(atoms.of(value)).or_default();
            let add = element.add;
            let example = |what: &str| {
                let operations = add.into_iter().chain([read]).map(|op| object.show(op)).collect();
                (format!("A read{of_key} has {}{what}.", show(value)), operations)
            };
            if element.read_at.replace(read.begin) == Some(read.begin) {
                if !std::mem::replace(&mut element.is_duplicate, true) {
                    findings.add("duplicate", || example(" more than once"));
                }
                continue;
            }
            due -= usize::from(element.acknowledged.map_or(NONE, |add| add.end) < read.begin);
            let why = match add {
                None => ", which nobody added",
                Some(add) if add.outcome == Type::Fail => ", although adding it failed",
                Some(add) if add.begin > read.end => " before anybody added it",
                Some(_) => continue,
            };
            if !std::mem::replace(&mut element.is_unexpected, true) {
                findings.add("unexpected", || example(why));
            }
        }
        findings.checked += 1;
        stale += u64::from(due > 0);
        if is_final(read) {
            for (add, atom) in acknowledged.iter().take_while(|(add, _)| add.end < read.begin) {
                let element = all.entry(*atom).or_default();
                if element.read_at != Some(read.begin) && !std::mem::replace(&mut element.is_lost, true) {
                    is_complete = false;
                    findings.add("lost", || {
                        let element = atoms.show(*atom);
                        let why =
                            format!("Adding {element} was acknowledged, but the last read{of_key} lacks it.");
                        (why, vec![object.show(add), object.show(read)])
                    });
                }
            }
        }
    }

    let due = last.map_or(0, |last| acknowledged.partition_point(|(add, _)| add.end < last.begin));
    findings.checked += due as u64;
    if due < acknowledged.len() {
        let unread = acknowledged.len() - due;
        findings.undecided = Some(format!("no final read{of_key}: none began after the last {unread} adds"));
    }
    if is_complete && stale > 0 {
        findings.remark =
            Some(format!("stale reads{of_key}, which lack an element that came back later: {stale}"));
    }
    Ok(())
}

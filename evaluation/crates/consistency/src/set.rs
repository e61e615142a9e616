//! A set must keep every element whose `add` was acknowledged, and must not invent any. Each element is followed through
//! all reads, as in Jepsen's `set-full`.

use std::{collections::HashMap, mem::replace};

use crate::{
    CheckError, Diagnosis, Options, Type,
    findings::Findings,
    history::Op,
    object::Object,
    value::{Atom, Atoms, elements, show},
};

/// What is asked of a set.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Rules {
    /// `set-full`: an element that was read must stay too, and the last adds need not be read.
    is_full: bool,
    /// No read may be stale.
    is_linearizable: bool,
    /// The last read may be from a replica that was still behind, and so proves no loss.
    no_final_read: bool,
}

impl Rules {
    pub fn full(options: &Options) -> Self {
        Self { is_full: true, is_linearizable: options.linearizable, no_final_read: options.no_final_read }
    }
}

#[derive(Default)]
struct Element<'h> {
    /// The first `add` that did not fail, or else one that did.
    add: Option<&'h Op>,
    /// The `add` that was acknowledged first.
    acknowledged: Option<&'h Op>,
    /// Of the reads that have it, the one that completed first.
    first_read: Option<&'h Op>,
    /// The invocation of the last read that has it.
    read_at: Option<u32>,
    /// A read that should have had it. One after `first_read` is preferred.
    missed: Option<&'h Op>,
    /// The next read that had it.
    returned: Option<&'h Op>,
    /// The final reads that should have had it, one of each node.
    lost: Vec<&'h Op>,
    is_watched: bool,
    /// Whether it was reported as unexpected, and as a duplicate. Later reads would only repeat that.
    is_unexpected: bool,
    is_duplicate: bool,
}

impl<'h> Element<'h> {
    /// The operation because of which this read should have the element, if it lacks it.
    fn missed_by(&self, read: &Op, rules: Rules) -> Option<&'h Op> {
        let seen = self.first_read.filter(|_| rules.is_full && !self.is_unexpected);
        let known = self.acknowledged.into_iter().chain(seen).find(|op| op.end < read.begin);
        known.filter(|_| self.read_at != Some(read.begin))
    }

    fn was_seen_before(&self, read: &Op) -> bool {
        self.first_read.is_some_and(|first| first.end < read.begin)
    }
}

struct Set<'o, 'h> {
    object: &'o Object<'h>,
    rules: Rules,
    atoms: Atoms,
    all: HashMap<Atom, Element<'h>>,
    /// What the next read is searched for. A missing element leaves until it is read again, which keeps the work linear.
    watched: Vec<Atom>,
}

pub(crate) fn check(object: &Object, rules: Rules, findings: &mut Findings) -> Result<(), CheckError> {
    let mut set = Set { object, rules, atoms: Atoms::default(), all: HashMap::new(), watched: Vec::new() };
    let acknowledged = set.add_all();
    let reads = || object.ops.iter().copied().filter(|op| op.is_ok() && object.f(op) == "read");
    let last = reads().next_back().filter(|_| !rules.no_final_read);
    let mut due = 0;
    for read in reads() {
        for (_, atom) in acknowledged[due..].iter().take_while(|(add, _)| add.end < read.begin) {
            set.watch(*atom);
            due += 1;
        }
        set.note_present(read, findings)?;
        set.note_missing(read);
        // The last read, and those beside it that began after all adds: a run reads all nodes at once.
        if last.is_some_and(|last| {
            last.begin == read.begin || (due == acknowledged.len() && last.begin < read.end)
        }) {
            for element in set.all.values_mut().filter(|element| element.missed_by(read, rules).is_some()) {
                if element.lost.iter().all(|other| object.history.node(other) != object.history.node(read)) {
                    element.lost.push(read);
                }
            }
        }
        findings.checked += 1;
    }
    findings.checked += due as u64;

    let of_key = object.of_key();
    let mut remarks = set.report(findings);
    match acknowledged.len() - due {
        _ if rules.no_final_read => findings.undecided = Some("no final read was answered".to_owned()),
        0 => {}
        unread if rules.is_full && due > 0 => {
            remarks.push(format!("adds{of_key} after the last read: {unread}"));
        }
        unread => {
            findings.undecided =
                Some(format!("no final read{of_key}: none began after the last {unread} adds"));
        }
    }
    if !remarks.is_empty() {
        findings.remark = Some(remarks.join("; "));
    }
    Ok(())
}

impl<'h> Set<'_, 'h> {
    /// Notes all adds, and returns the acknowledged ones in that order.
    fn add_all(&mut self) -> Vec<(&'h Op, Atom)> {
        let object = self.object;
        for &op in object.ops.iter().filter(|op| object.f(op) == "add") {
            let element = self.all.entry(self.atoms.written(&object.argument(op))).or_default();
            if element.add.is_none_or(|add| add.outcome == Type::Fail) {
                element.add = Some(op);
            }
            if op.is_ok() && element.acknowledged.is_none_or(|first| op.end < first.end) {
                element.acknowledged = Some(op);
            }
        }
        let mut acknowledged: Vec<_> =
            self.all.iter().filter_map(|(atom, element)| Some((element.acknowledged?, *atom))).collect();
        acknowledged.sort_unstable_by_key(|(add, _)| add.end);
        acknowledged
    }

    fn watch(&mut self, atom: Atom) -> &mut Element<'h> {
        let element = self.all.entry(atom).or_default();
        if !replace(&mut element.is_watched, true) {
            self.watched.push(atom);
        }
        element
    }

    fn note_present(&mut self, read: &'h Op, findings: &mut Findings) -> Result<(), CheckError> {
        let object = self.object;
        let result = object.result(read);
        // Showing a read takes as long as parsing it.
        let shown = std::cell::LazyCell::new(|| object.show(read));
        for value in elements(&result).ok_or_else(|| object.error(read, "a read must return a list"))? {
            self.atoms.expect_written_type(value).map_err(|problem| object.error(read, problem))?;
            let atom = self.atoms.of(value);
            let element = self.watch(atom);
            let add = element.add;
            let example = |what: &str| {
                let operations = add.map(|op| object.show(op)).into_iter().chain([shown.clone()]).collect();
                (format!("A read{} has {}{what}.", object.of_key(), show(value)), operations)
            };
            if element.read_at.replace(read.begin) == Some(read.begin) {
                if !replace(&mut element.is_duplicate, true) {
                    findings.add_wrong("duplicate", object, read, || example(" more than once"));
                }
                continue;
            }
            element.first_read = element.first_read.filter(|first| first.end < read.end).or(Some(read));
            element.returned = element.returned.or(element.missed.and(Some(read)));
            let why = match add {
                None => ", which nobody added",
                Some(add) if add.outcome == Type::Fail => ", although adding it failed",
                Some(add) if add.begin > read.end => " before anybody added it",
                Some(_) => continue,
            };
            if !replace(&mut element.is_unexpected, true) {
                findings.add_wrong("unexpected", object, read, || example(why));
            }
        }
        Ok(())
    }

    fn note_missing(&mut self, read: &'h Op) {
        self.watched.retain(|atom| {
            let element = self.all.entry(*atom).or_default();
            let has_vanished = element.read_at != Some(read.begin) && element.was_seen_before(read);
            let is_missed = element.missed_by(read, self.rules).is_some();
            if is_missed
                && element.missed.is_none_or(|earlier| has_vanished && !element.was_seen_before(earlier))
            {
                element.missed = Some(read);
                element.returned = None;
            }
            element.is_watched = !is_missed && !has_vanished;
            element.is_watched
        });
    }

    /// Reports each element that a read has missed. Returns remarks on those that the rules allow.
    fn report(&self, findings: &mut Findings) -> Vec<String> {
        let of_key = self.object.of_key();
        let mut missing: Vec<_> = self
            .all
            .iter()
            .filter_map(|(atom, one)| Some((*atom, one, one.lost.first().copied().or(one.missed)?)))
            .collect();
        missing
            .sort_unstable_by_key(|(_, one, _)| (one.acknowledged.is_none(), one.add.map(|add| add.begin)));
        let mut shown = HashMap::new();
        let mut stale = 0;
        let mut back = 0;
        for (atom, element, read) in missing {
            let is_back = element.was_seen_before(read) && element.returned.is_some();
            let (name, what) = if !element.lost.is_empty() {
                ("lost", format!("the last read{of_key} lacks it"))
            } else if !self.rules.is_linearizable {
                stale += 1;
                back += u64::from(is_back);
                continue;
            } else if is_back {
                ("back again", format!("it vanished from the set{of_key} and came back"))
            } else {
                ("stale", format!("a later read{of_key} lacks it"))
            };
            let acknowledged =
                element.acknowledged.filter(|add| add.end < read.begin && name != "back again");
            let lost = element.lost.first().and(acknowledged.or(element.add));
            let reads = std::iter::once(read).chain(element.lost.iter().skip(1).copied());
            findings.add_diagnosed(
                name,
                || Diagnosis::new(self.object, reads, lost),
                || {
                    let value = self.atoms.show(atom);
                    let (known, why) = match acknowledged {
                        Some(add) => {
                            ([Some(add), None], format!("Adding {value} was acknowledged, but {what}."))
                        }
                        None => ([element.add, element.first_read], format!("{value} was read, but {what}.")),
                    };
                    let returned = element.returned.filter(|_| element.lost.is_empty());
                    let ops = known.into_iter().chain([Some(read), returned]).flatten();
                    (
                        why,
                        ops.map(|op| shown.entry(op.begin).or_insert_with(|| self.object.show(op)).clone())
                            .collect(),
                    )
                },
            );
        }
        let back = if back > 0 {
            format!(", of which {back} had been read before and came back")
        } else {
            String::new()
        };
        Vec::from_iter(
            (stale > 0).then(|| format!("elements missing from stale reads{of_key}: {stale}{back}")),
        )
    }
}

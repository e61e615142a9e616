//! Transactions on lists, checked as in Kingsbury and Alvaro's *Elle*, against the phenomena of Adya's thesis.
//!
//! Elements are unique, so a read shows who wrote each version of a list, and in which order. Some anomalies show in a
//! single read or a pair. The others are cycles of the [`dependencies`] between transactions.

mod dependencies;
mod lists;

use std::collections::{HashMap, HashSet};

use self::lists::{Lists, Read, Version};
use crate::{CheckError, Diagnosis, Level, Type, findings::Findings, history::NONE, object::Object};

pub(crate) fn check(object: &Object, level: Level, findings: &mut Findings) -> Result<(), CheckError> {
    let lists = Lists::of(object)?;
    if lists.reads.is_empty() {
        return Ok(());
    }
    let mut check = Check {
        object,
        lists: &lists,
        level,
        findings,
        is_committed: object.ops.iter().map(|op| op.is_ok()).collect(),
        is_ordered: vec![true; lists.roots.len()],
    };
    check.versions();
    check.duplicates();
    if check.level.forbids_g1() {
        lists.reads.iter().for_each(|read| check.read(read));
    }
    if check.level.forbids_g_single() {
        check.lost_updates();
    }
    check.cycles();
    findings.checked += object.ops.iter().filter(|op| op.is_ok()).count() as u64;
    Ok(())
}

struct Check<'a> {
    object: &'a Object<'a>,
    lists: &'a Lists,
    level: Level,
    findings: &'a mut Findings,
    /// For each transaction, whether it is known to have committed.
    is_committed: Vec<bool>,
    /// For each key, whether its reads agree on one order of distinct elements. Other keys give no dependencies.
    is_ordered: Vec<bool>,
}

impl Check<'_> {
    /// Reports an anomaly of some transactions. `explain` gets the key of a version and its last element in words.
    fn report(
        &mut self,
        name: &'static str,
        transactions: &[u32],
        version: &Version,
        explain: impl FnOnce(String, String) -> String,
    ) {
        let Self { object, lists, .. } = *self;
        // The reader comes last. Of two readers that contradict each other, either may be wrong.
        let reader = transactions.last().filter(|_| !matches!(name, "incompatible-order" | "lost-update"));
        let answer = reader.and_then(|reader| object.ops.get(*reader as usize)).copied();
        self.findings.add_diagnosed(
            name,
            || Diagnosis::new(object, answer, None),
            || {
                let ops = transactions.iter().filter_map(|transaction| object.ops.get(*transaction as usize));
                let why = explain(lists.show_key(version.key), lists.atoms.show(version.element));
                (why, ops.map(|op| object.show(op)).collect())
            },
        );
    }

    /// Examines the last element of each version.
    fn versions(&mut self) {
        let lists = self.lists;
        for (number, version) in lists.versions.iter().enumerate().filter(|(_, one)| one.parent != NONE) {
            let first = lists.version(version.parent).child;
            if first != number as u32
                && std::mem::replace(&mut self.is_ordered[version.key as usize], false)
                && self.level.forbids_g1()
            {
                let other = lists.version(first);
                self.report(
                    "incompatible-order",
                    &[other.witness, version.witness],
                    version,
                    |key, element| {
                        let (at, other) = (version.length, lists.atoms.show(other.element));
                        format!("Element {at} of {key} is {other} in one read and {element} in another.")
                    },
                );
            }
            let Some(append) = lists.append(version.append) else {
                self.report("unexpected", &[version.witness], version, |key, element| {
                    format!("A read of {key} has {element}, which nobody appended to it.")
                });
                continue;
            };
            if !self.level.forbids_g1() || append.version != number as u32 {
                continue;
            }
            let both = [append.transaction, version.witness];
            if self.object.ops[append.transaction as usize].outcome == Type::Fail {
                self.report("G1a", &both, version, |key, element| {
                    format!("A read of {key} has {element}, which a transaction appended that failed.")
                });
                continue;
            }
            self.is_committed[append.transaction as usize] = true;
            if let Some(previous) = lists.append(append.previous).filter(|one| one.version > append.version) {
                self.report("internal", &both, version, |key, element| {
                    let previous = lists.atoms.show(previous.element);
                    format!("A transaction appended {previous} and then {element} to {key}, but a read has {element} without {previous} before it.")
                });
            }
        }
    }

    /// Looks for an element twice in one read, on the keys where an element ends two versions.
    fn duplicates(&mut self) {
        let lists = self.lists;
        let is_repeated = |(number, version): &(usize, &Version)| {
            lists.append(version.append).is_some_and(|append| append.version != *number as u32)
        };
        let mut suspect: HashSet<u32> =
            lists.versions.iter().enumerate().filter(is_repeated).map(|(_, one)| one.key).collect();
        for read in &lists.reads {
            let last = lists.version(read.version);
            if !suspect.contains(&last.key) {
                continue;
            }
            let mut seen = HashSet::new();
            let prefixes = std::iter::successors(Some(last), |one| lists.versions.get(one.parent as usize));
            if let Some(twice) = prefixes.take(last.length as usize).find(|one| !seen.insert(one.element)) {
                suspect.remove(&last.key);
                self.is_ordered[last.key as usize] = false;
                let writer = lists.append(twice.append).map_or(NONE, |append| append.transaction);
                self.report("duplicate", &[writer, read.transaction], twice, |key, element| {
                    format!("A read of {key} has {element} more than once.")
                });
            }
        }
    }

    /// The version that a read found without the appends of its own transaction; `None` if it does not end with those.
    fn external(&self, read: &Read) -> Option<u32> {
        let (mut version, mut own) = (read.version, read.own);
        while let Some(append) = self.lists.append(own) {
            let last = Some(self.lists.version(version)).filter(|last| last.append == own)?;
            (version, own) = (last.parent, append.previous);
        }
        Some(version)
    }

    fn read(&mut self, read: &Read) {
        let (lists, reader) = (self.lists, read.transaction);
        let Some(external) = self.external(read) else {
            return self.report("internal", &[reader], lists.version(read.version), |key, _| {
                format!("A read of {key} does not end with what its own transaction had appended.")
            });
        };
        let version = lists.version(external);
        let earlier = lists.reads.get(read.earlier as usize).and_then(|earlier| self.external(earlier));
        if self.level.forbids_g_single() && earlier.is_some_and(|earlier| earlier != external) {
            self.report("internal", &[reader], version, |key, _| {
                format!("Two reads of {key} in one transaction differ by more than its own appends.")
            });
        }
        if let Some(append) =
            lists.append(version.append).filter(|one| one.transaction != reader && !one.is_final)
        {
            self.report("G1b", &[append.transaction, reader], version, |key, element| {
                format!("A read of {key} ends with {element}, after which the transaction that appended it appended more.")
            });
        }
        if let Some(next) = lists.append(read.next).filter(|next| next.version <= read.version)
            && self.is_ordered[version.key as usize]
        {
            self.report("future-read", &[reader], lists.version(next.version), |key, element| {
                format!("A read of {key} has {element} before its own transaction appended it.")
            });
        }
    }

    /// Two transactions that read the same version and append to it form a G-single, in whichever order they appended. So
    /// this needs no later read.
    fn lost_updates(&mut self) {
        let lists = self.lists;
        let mut updaters = HashMap::new();
        for read in lists.reads.iter().filter(|read| read.own == NONE && read.next != NONE) {
            if let Some(other) = updaters.insert(read.version, read.transaction) {
                self.report(
                    "lost-update",
                    &[other, read.transaction],
                    lists.version(read.version),
                    |key, _| {
                        format!("Two transactions read the same version of {key}, and both appended to it.")
                    },
                );
            }
        }
    }
}

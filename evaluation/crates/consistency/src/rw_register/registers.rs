//! The versions of the registers, who wrote and read each, and the anomalies that need no order of versions.

use std::collections::{BTreeMap, HashMap};

use serde_json::Value;

use crate::{
    CheckError, Level, Type,
    findings::Findings,
    history::{NONE, Op},
    object::Object,
    value::{Atom, Atoms},
};

const SHAPE: &str = r#"a transaction must be a list of ["w", key, value] and ["r", key, value] (for "append", try list-append)"#;

/// A value of a key.
pub(super) struct Version {
    key: Atom,
    value: Atom,
    /// [`NONE`] for the initial null, and for a value that nobody wrote.
    pub writer: u32,
    /// Whether its writer has overwritten it.
    is_intermediate: bool,
    /// The transactions that read it and do not write the key.
    pub readers: Vec<u32>,
    /// Those that read it and then write the key.
    pub updaters: Vec<u32>,
}

/// What a transaction did with a key.
#[derive(Default)]
pub(super) struct Access {
    /// The committed versions of others that it read.
    pub read: Vec<usize>,
    /// Its last write.
    pub written: Option<usize>,
}

struct Step {
    is_write: bool,
    key: usize,
    version: usize,
}

/// A key is known by the number of its initial version.
#[derive(Default)]
pub(super) struct Registers {
    pub versions: Vec<Version>,
    /// For each transaction, sorted by key.
    pub accesses: Vec<Vec<(usize, Access)>>,
    /// For each transaction, whether it is known to have committed.
    pub is_committed: Vec<bool>,
    pub has_reads: bool,
    atoms: Atoms,
    numbers: HashMap<(Atom, Atom), usize>,
}

impl Registers {
    pub fn of(object: &Object, level: Level, findings: &mut Findings) -> Result<Self, CheckError> {
        let mut registers =
            Self { is_committed: object.ops.iter().map(|op| op.is_ok()).collect(), ..Self::default() };
        let mut all = Vec::new();
        for (op, transaction) in object.ops.iter().zip(0..) {
            all.push(
                registers.add_writes(object, op, transaction).map_err(|problem| object.error(op, problem))?,
            );
        }
        for ((op, steps), transaction) in object.ops.iter().zip(all).zip(0..) {
            let added = registers.add_reads(object, &steps, transaction, level, findings);
            added.map_err(|problem| object.error(op, problem))?;
        }
        Ok(registers)
    }

    fn version(&mut self, key: &Value, value: &Value) -> usize {
        let key = self.atoms.of(key);
        let value = self.atoms.of(value);
        *self.numbers.entry((key, value)).or_insert_with(|| {
            self.versions.push(Version {
                key,
                value,
                writer: NONE,
                is_intermediate: false,
                readers: Vec::new(),
                updaters: Vec::new(),
            });
            self.versions.len() - 1
        })
    }

    fn steps(&mut self, transaction: &Value, has_results: bool) -> Option<Vec<Step>> {
        let step = |step: &Value| {
            let (is_write, key, value) = match step.as_array()?.as_slice() {
                [f, key, value] if f == "w" || f == "write" => (true, key, value),
                [f, key, value] if f == "r" || f == "read" => (false, key, value),
                [f, key] if f == "r" && !has_results => (false, key, &Value::Null),
                _ => return None,
            };
            if is_write {
                self.atoms.written(value);
            }
            Some(Step { is_write, key: self.version(key, &Value::Null), version: self.version(key, value) })
        };
        transaction.as_array()?.iter().map(step).collect()
    }

    /// Returns the steps of the transaction, without reads that have no result.
    fn add_writes(&mut self, object: &Object, op: &Op, transaction: u32) -> Result<Vec<Step>, String> {
        let mut steps = self.steps(&object.result(op), op.is_ok()).ok_or(SHAPE)?;
        let request = |step: &Step| if step.is_write { step.version } else { step.key };
        let asked = self.steps(&object.argument(op), false);
        if asked.is_some_and(|asked| !asked.iter().map(request).eq(steps.iter().map(request))) {
            return Err("the result must repeat the micro-operations of the invocation".to_owned());
        }
        steps.retain(|step| step.is_write || op.is_ok());
        let mut last = HashMap::new();
        for step in steps.iter().filter(|step| step.is_write) {
            let writer = std::mem::replace(&mut self.versions[step.version].writer, transaction);
            if writer != NONE || step.version == step.key {
                return Err(format!(
                    "values must be unique, but {} is written again",
                    self.show(step.version)
                ));
            }
            if let Some(previous) = last.insert(step.key, step.version) {
                self.versions[previous].is_intermediate = true;
            }
        }
        Ok(steps)
    }

    fn add_reads(
        &mut self,
        object: &Object,
        steps: &[Step],
        transaction: u32,
        level: Level,
        findings: &mut Findings,
    ) -> Result<(), String> {
        let mut report = |registers: &Self, name, version, other, what: &str| {
            findings.add_wrong(name, object, object.ops[transaction as usize], || {
                let ops = [transaction, other].into_iter().filter_map(|at| object.ops.get(at as usize));
                (
                    format!("A transaction read {}{what}.", registers.show(version)),
                    ops.map(|op| object.show(op)).collect(),
                )
            });
        };
        let mut accesses = BTreeMap::<usize, Access>::new();
        for &Step { is_write, key, version } in steps {
            let access = accesses.entry(key).or_default();
            if is_write {
                access.written = Some(version);
                continue;
            }
            self.has_reads = true;
            let Version { writer, value, is_intermediate, .. } = self.versions[version];
            let (name, what) = if writer == NONE && version != key {
                self.atoms.expect_written_type(&self.atoms.value(value))?;
                ("unexpected", ", which nobody wrote")
            } else if !level.forbids_g1() || access.written.or(access.read.last().copied()) == Some(version) {
                continue;
            } else if access.written.is_some() {
                ("internal", ", and not its own last write")
            } else if writer == transaction {
                ("future-read", " before it wrote that itself")
            } else if object.ops.get(writer as usize).is_some_and(|op| op.outcome == Type::Fail) {
                ("G1a", ", whose writer failed")
            } else if is_intermediate {
                ("G1b", ", which its writer overwrote before it committed")
            } else if level.forbids_g_single() && !access.read.is_empty() {
                ("internal", " after it had read another value")
            } else {
                access.read.push(version);
                if let Some(is_committed) = self.is_committed.get_mut(writer as usize) {
                    *is_committed = true;
                }
                continue;
            };
            report(self, name, version, writer, what);
        }
        for access in accesses.values() {
            for &version in &access.read {
                if access.written.is_none() {
                    self.versions[version].readers.push(transaction);
                    continue;
                }
                if let Some(other) =
                    self.versions[version].updaters.last().filter(|_| level.forbids_g_single())
                {
                    report(self, "lost-update", version, *other, " and overwrote it, and so did another");
                }
                self.versions[version].updaters.push(transaction);
            }
        }
        self.accesses.push(accesses.into_iter().collect());
        Ok(())
    }

    pub fn show_value(&self, version: usize) -> String {
        self.atoms.show(self.versions[version].value)
    }

    /// `5 in key 3`.
    pub fn show(&self, version: usize) -> String {
        format!("{} in key {}", self.show_value(version), self.atoms.show(self.versions[version].key))
    }
}

//! What defines a standard workload.

use rand::{Rng, RngExt as _};
use serde_json::Value;

use super::{Model, SPECS};
use crate::OperationKind;

/// All that the generator, a run and `try` know about a workload. Its checker has the same name.
#[derive(Debug, Clone, Copy)]
pub struct ModelSpec {
    pub(super) name: &'static str,
    pub(crate) functions: &'static [Function],
    /// See [`Model::probe`].
    pub(super) probe: Option<OperationKind>,
    /// The keys of `[workload]` that it takes.
    pub(super) settings: &'static [&'static str],
    /// The default of `workload.keys`.
    pub(crate) keys: u32,
    /// The default of `workload.operations_per_key`.
    pub(crate) operations_per_key: u32,
    /// What its operations act on.
    pub objects: Objects,
    /// What a run does after the load.
    pub ending: Ending,
    /// Whether each key is checked for linearizability, which holds whichever node a client asks.
    pub has_linearizable_keys: bool,
    /// Whether a read returns everything that was ever added, in any order.
    pub reads_all_elements: bool,
    /// Whether a release needs the token of an earlier acquisition.
    pub has_tokens: bool,
    /// The state that `setup` creates, if the system does not start empty.
    pub setup: Option<fn(&Workload) -> Value>,
    /// Whether the probe may return this before the load.
    pub is_initial: fn(&Workload, &Value) -> bool,
    /// The operations of `try`.
    pub trial: fn(&Workload) -> Vec<TrialStep>,
}

impl ModelSpec {
    /// One object that starts as `null`, and that `read` reads.
    pub(super) const DEFAULT: Self = Self {
        name: "",
        functions: &[],
        probe: Some(OperationKind::Read),
        settings: &[],
        keys: 4,
        operations_per_key: 100,
        objects: Objects::One,
        ending: Ending::Read,
        has_linearizable_keys: false,
        reads_all_elements: false,
        has_tokens: false,
        setup: None,
        is_initial: |_, read| read.is_null(),
        trial: |_| Vec::new(),
    };

    /// That of a model.
    pub fn of(model: Model) -> &'static Self {
        &SPECS[model as usize]
    }

    /// Whether a checker examines its answers.
    pub fn is_checked(&self) -> bool {
        self.probe.is_some()
    }

    /// Its operation that is recorded under this kind.
    pub fn function(&self, kind: OperationKind) -> Option<&'static Function> {
        self.functions.iter().find(|function| function.kind == kind)
    }

    pub(crate) fn takes(&self, key: &str) -> bool {
        key == "name" || self.settings.contains(&key)
    }

    pub(super) fn mix(&self) -> Vec<(OperationKind, u32)> {
        let mut mix = Vec::from_iter(self.functions.iter().map(|function| (function.kind, function.weight)));
        mix.sort_by_key(|&(kind, _)| (Some(kind) != self.probe, kind));
        mix
    }
}

/// What the operations of a workload act on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Objects {
    /// One object, which has no key.
    One,
    /// One key each.
    Keys,
    /// The keys in the steps of their argument.
    Transactions,
}

/// How a run uses the probe after the load.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// It reads the state at every node.
    Read,
    /// It takes the messages that are left.
    Drain,
    /// It only shows that the nodes answer.
    Probe,
}

/// An operation of a workload. Those with the same name may only differ in weight and argument.
#[derive(Debug, Clone, Copy)]
pub struct Function {
    pub(crate) name: &'static str,
    /// The kind under which it is recorded. Only reads, gets and transactions have a result.
    pub(crate) kind: OperationKind,
    weight: u32,
    /// Whether a healthy system may decline it.
    pub is_conditional: bool,
    /// Draws its argument.
    pub argument: fn(&mut Draw) -> Value,
}

impl Function {
    pub(super) const fn new(name: &'static str, kind: OperationKind, weight: u32) -> Self {
        Self { name, kind, weight, is_conditional: false, argument: |_| Value::Null }
    }

    pub(super) const fn with(self, argument: fn(&mut Draw) -> Value) -> Self {
        Self { argument, ..self }
    }

    pub(super) const fn conditional(self) -> Self {
        Self { is_conditional: true, ..self }
    }

    pub(crate) fn all() -> impl Iterator<Item = &'static Self> {
        SPECS.iter().flat_map(|spec| spec.functions)
    }

    /// The operation with this name, of any workload.
    pub fn named(name: &str) -> Option<&'static Self> {
        Self::all().find(|function| function.name == name)
    }

    /// Whether the system answers it with a value.
    pub fn has_result(&self) -> bool {
        matches!(self.kind, OperationKind::Read | OperationKind::Get | OperationKind::Txn)
    }
}

/// What an operation is drawn from.
pub struct Draw<'a> {
    /// The settings.
    pub workload: &'a Workload,
    /// The number of the operation, which is unique in its run.
    pub op: u64,
    /// Its random numbers.
    pub rng: &'a mut dyn Rng,
}

impl Draw<'_> {
    /// Draws one of the keys that are in use. Checked workloads move on to new ones.
    pub fn key(&mut self) -> u32 {
        let Workload { model, keys, operations_per_key, .. } = *self.workload;
        let spec = ModelSpec::of(model);
        let uses = match spec.objects {
            _ if !spec.is_checked() => 0,
            Objects::Transactions => self.op * (MAX_STEPS + 1) / 2,
            Objects::One | Objects::Keys => self.op,
        };
        let generation = uses / u64::from(operations_per_key) / u64::from(keys);
        (generation * u64::from(keys)) as u32 + self.rng.random_range(0..keys)
    }

    /// Draws a small amount to add or to transfer.
    pub(super) fn amount(&mut self) -> u32 {
        self.rng.random_range(1..=5)
    }
}

/// An operation of `try`, with its outcome on a system that has only seen those before it.
#[derive(Debug, Clone)]
pub struct TrialStep {
    /// Its name.
    pub f: &'static str,
    /// Its argument.
    pub argument: Value,
    /// How it must end.
    pub answer: Answer,
    /// What it must return, if that is known.
    pub result: Option<Value>,
}

pub(super) fn accepted(f: &'static str, argument: impl Into<Value>) -> TrialStep {
    TrialStep { f, argument: argument.into(), answer: Answer::Ok, result: None }
}

pub(super) fn declined(f: &'static str, argument: impl Into<Value>) -> TrialStep {
    TrialStep { answer: Answer::Fail, ..accepted(f, argument) }
}

pub(super) fn returns(f: &'static str, result: impl Into<Value>) -> TrialStep {
    TrialStep { result: Some(result.into()), ..accepted(f, ()) }
}

pub(super) fn is_empty(list: &Value) -> bool {
    list.is_null() || list.as_array().is_some_and(Vec::is_empty)
}

/// A workload with its settings. Each model uses some of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Workload {
    /// The operations and their rules.
    pub model: Model,
    /// How many keys are in use at a time.
    pub keys: u32,
    /// After how many operations a key is replaced by a new one, on average. That bounds the work of the checker.
    pub operations_per_key: u32,
    /// The name of the isolation level that the system promises.
    pub isolation: &'static str,
    /// The number of accounts.
    pub accounts: u32,
    /// The sum of their balances.
    pub total: u32,
    /// Whether a queue may deliver a message more than once.
    pub duplicates: bool,
    /// Whether a stale read of a set is a failure.
    pub linearizable: bool,
}

/// The maximum number of reads and writes in a transaction.
pub(super) const MAX_STEPS: u64 = 4;

/// How an operation has ended, in Jepsen's words.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Answer {
    /// It has taken effect.
    Ok,
    /// It has not, and never will.
    Fail,
    /// It may have, or still may.
    Info,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_with_the_same_name_mean_the_same() {
        for function in Function::all() {
            let first = Function::named(function.name).unwrap();
            assert_eq!((function.kind, function.is_conditional), (first.kind, first.is_conditional));
        }
    }

    #[test]
    fn try_performs_exactly_the_operations_of_each_workload() {
        for spec in SPECS {
            let table = if spec.name == "commands" { "workload" } else { "client" };
            let text = format!(
                "version = 1\nnode.command = ['a']\n{table}.command = ['b']\nworkload.name = '{}'\n\
                 load.stages = [{{ for = '1s', rate = 1 }}]",
                spec.name
            );
            let workload = *crate::Scenario::parse(&text, "a.toml").unwrap().cluster.workload().unwrap();
            let tried =
                std::collections::BTreeSet::from_iter((spec.trial)(&workload).iter().map(|step| step.f));
            assert_eq!(tried, spec.functions.iter().map(|function| function.name).collect());
            assert!(spec.probe.is_none_or(|kind| spec.function(kind).is_some()), "{}", spec.name);
        }
    }
}

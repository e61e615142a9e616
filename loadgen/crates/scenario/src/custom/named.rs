//! Requests that have the user's own names and weights.
//!
//! The kinds of operations are released, and cannot grow. So each name is recorded under one of them.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, PoisonError},
};

use veil_types::text::folded;

use super::Model;
use crate::{
    OperationKind::{self, *},
    document::{Invalid, Item},
};

/// The kinds that mean nothing special to a run or its analysis, in their order.
const KINDS: [OperationKind; 20] = [
    Register, Seal, Discover, View, Grant, Request, Group, Inbox, Session, Approve, Revoke, Read, Write, Cas,
    Get, Put, Append, Add, Transfer, Txn,
];
/// The name under which the rarest requests are reported together, if there are more names than kinds.
const OTHER: &str = "other";
/// Limits and `summary.json` have these words where they also have names.
const RESERVED: &str =
    "other offered ok failed unknown shed mean p50 p90 p95 p99 p999 max memory cpu open_files disk";
const MAX_NAME: usize = 64;

/// What the operations of a scenario are called.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct OperationNames {
    model: Option<Model>,
    /// The user's own names, in the order of [`KINDS`].
    own: &'static [&'static str],
}

impl OperationNames {
    pub(super) fn new(model: Model, named: Option<&NamedRequests>) -> Self {
        Self { model: Some(model), own: named.map_or(&[], |named| named.names) }
    }

    /// The name of the operation that is recorded under this kind.
    pub fn of(self, kind: OperationKind) -> &'static str {
        match self.own().find(|(own, _)| *own == kind) {
            Some((_, name)) => name,
            None => self.model.map_or(kind.name(), |model| model.function(kind)),
        }
    }

    /// The user's own names, with their kinds. A standard workload has none.
    pub fn own(self) -> impl Iterator<Item = (OperationKind, &'static str)> + Clone {
        KINDS.into_iter().zip(self.own.iter().copied())
    }

    /// Only the user's own names, for the files in which standard workloads have fixed ones.
    #[must_use]
    pub fn only_own(self) -> Self {
        Self { model: None, ..self }
    }

    /// The kind under which an operation of this name is recorded, whatever its case.
    pub fn kind(self, name: &str) -> Option<OperationKind> {
        let name = folded(name);
        if !self.own.is_empty() {
            return self.own().find(|(_, own)| folded(own) == name).map(|(kind, _)| kind);
        }
        let renamed = super::RENAMED.iter().find(|(.., own)| *own == name).map(|(_, kind, _)| *kind);
        OperationKind::KNOWN.into_iter().find(|kind| kind.name() == name).or(renamed)
    }
}

/// The requests of a load test.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedRequests {
    /// In the order of [`KINDS`].
    names: &'static [&'static str],
    /// The requests that are recorded under each kind, with their weights.
    pub by_kind: BTreeMap<OperationKind, Vec<(&'static str, u32)>>,
}

impl NamedRequests {
    pub(super) fn new(
        requests: &BTreeMap<&'static str, super::Request>,
        is_operation: impl Fn(&str) -> bool,
    ) -> Self {
        let all = requests.iter().filter(|(name, _)| is_operation(name));
        let mut own: Vec<_> = all.map(|(name, request)| (*name, request.weight.unwrap_or(1))).collect();
        let mut others = Vec::new();
        if own.len() > KINDS.len() {
            own.sort_by_key(|(_, weight)| Reverse(*weight));
            others = own.split_off(KINDS.len() - 1);
            own.sort_unstable();
        }
        let names = own.iter().map(|(name, _)| *name).chain((!others.is_empty()).then_some(OTHER));
        let names = intern_all(names.collect());
        let groups = own.into_iter().map(|request| vec![request]).chain([others]);
        Self {
            names,
            by_kind: KINDS.into_iter().zip(groups).filter(|(_, group)| !group.is_empty()).collect(),
        }
    }

    /// The default weight of each kind.
    pub(crate) fn mix(&self) -> BTreeMap<OperationKind, u32> {
        let weight = |group: &[(&str, u32)]| group.iter().map(|(_, weight)| u64::from(*weight)).sum::<u64>();
        self.by_kind.iter().map(|(kind, group)| (*kind, weight(group).min(1_000_000) as u32)).collect()
    }
}

/// Checks the name of a request, which limits, options and files will contain.
pub(super) fn check_name(item: &Item, name: &str, taken: &[&str]) -> Result<&'static str, Invalid> {
    let is_plain = name.starts_with(char::is_alphanumeric)
        && name.chars().all(|c| c.is_alphanumeric() || "_-".contains(c));
    if !is_plain || name.chars().count() > MAX_NAME {
        let expected = format!("up to {MAX_NAME} letters, digits, _ and -, such as list_orders");
        return Err(item.invalid("is not a valid name", expected));
    }
    if RESERVED.split(' ').any(|word| word == folded(name)) {
        return Err(item.invalid("is the name of a metric", format!("another name, such as get_{name}")));
    }
    match taken.iter().find(|other| folded(other) == folded(name)) {
        Some(other) => Err(item.invalid(format!("there already is a request {other}"), "another name")),
        None => Ok(intern(name)),
    }
}

/// Names are static in the released API. Each is allocated once.
pub(super) fn intern(name: &str) -> &'static str {
    static NAMES: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    let name = names.get(name).copied().unwrap_or_else(|| name.to_owned().leak());
    names.insert(name);
    name
}

fn intern_all(names: Vec<&'static str>) -> &'static [&'static str] {
    static LISTS: Mutex<BTreeSet<&[&str]>> = Mutex::new(BTreeSet::new());
    let mut lists = LISTS.lock().unwrap_or_else(PoisonError::into_inner);
    let list = lists.get(&names[..]).copied().unwrap_or_else(|| names.leak());
    lists.insert(list);
    list
}

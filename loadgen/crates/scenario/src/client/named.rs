//! The table of a run's operations, and requests that have the user's own names and weights.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, PoisonError},
};

use veil_types::text::folded;

use crate::{
    OperationId, OperationKind,
    document::{Invalid, Item, intern},
    workload::{Function, Model},
};

/// Limits and `summary.json` have these words where they also have names.
const RESERVED: &str =
    "other offered ok failed unknown shed mean p50 p90 p95 p99 p999 max memory cpu open_files disk";
const MAX_NAME: usize = 64;

/// The table of a run's operations: the name of each [`OperationId`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct OperationNames {
    model: Option<Model>,
    /// The user's own names.
    own: &'static [&'static str],
}

impl OperationNames {
    pub(crate) fn new(model: Model, named: Option<&NamedRequests>) -> Self {
        Self { model: Some(model), own: named.map_or(&[], |named| named.names) }
    }

    /// The name of an operation.
    pub fn of(self, operation: impl Into<OperationId>) -> &'static str {
        let operation = operation.into();
        match operation.built_in() {
            Some(kind) => self.model.map_or(kind.name(), |model| model.function(kind)),
            // A history can be read without its scenario.
            None => operation.own_index().and_then(|index| self.own.get(index)).unwrap_or(&"unnamed"),
        }
    }

    /// The user's own operations. A standard workload has none.
    pub fn own(self) -> impl ExactSizeIterator<Item = (OperationId, &'static str)> + Clone {
        self.own.iter().enumerate().map(|(index, name)| (OperationId::own(index), *name))
    }

    /// Only the user's own names, for the files in which standard workloads have fixed ones.
    #[must_use]
    pub fn only_own(self) -> Self {
        Self { model: None, ..self }
    }

    /// The operation with exactly this name. With own operations, the built-in ones do not count.
    pub fn exactly(self, name: &str) -> Option<OperationId> {
        match self.own {
            [] => OperationKind::KNOWN.into_iter().find(|kind| self.of(*kind) == name).map(Into::into),
            own => own.iter().position(|own| *own == name).map(OperationId::own),
        }
    }

    /// The operation with this name, as a user may type it.
    pub fn find(self, name: &str) -> Option<OperationId> {
        let name = folded(name);
        if !self.own.is_empty() {
            return self.own().find(|(_, own)| folded(own) == name).map(|(id, _)| id);
        }
        let renamed = Function::named(&name).map(|function| function.kind);
        OperationKind::KNOWN.into_iter().find(|kind| kind.name() == name).or(renamed).map(Into::into)
    }
}

/// The requests of a load test.
#[derive(Debug, Clone, Default, Eq)]
pub struct NamedRequests {
    pub(super) names: &'static [&'static str],
    /// The names of the flows and requests, as the file orders them.
    pub(crate) written: Vec<String>,
    /// The requests of each operation, with their weights. Only a migrated scenario gives one several.
    pub by_operation: BTreeMap<OperationId, Vec<Weighted>>,
}

/// The order in the file does not change the load.
impl PartialEq for NamedRequests {
    fn eq(&self, other: &Self) -> bool {
        (self.names, &self.by_operation) == (other.names, &other.by_operation)
    }
}

/// The name of a request, and its weight.
type Weighted = (&'static str, u32);

impl NamedRequests {
    /// Makes an operation of each request.
    pub(crate) fn new(requests: impl IntoIterator<Item = Weighted>) -> Self {
        Self::grouped(requests.into_iter().map(|request| (request.0, vec![request])))
    }

    /// Makes an operation of each named group.
    pub(crate) fn grouped(groups: impl Iterator<Item = (&'static str, Vec<Weighted>)>) -> Self {
        let (names, groups): (Vec<_>, Vec<_>) = groups.unzip();
        Self {
            names: intern_all(names),
            written: Vec::new(),
            by_operation: (0..).map(OperationId::own).zip(groups).collect(),
        }
    }

    /// The default weight of each operation.
    pub(crate) fn mix(&self) -> BTreeMap<OperationId, u32> {
        let weight = |group: &[Weighted]| group.iter().map(|(_, weight)| u64::from(*weight)).sum::<u64>();
        self.by_operation.iter().map(|(id, group)| (*id, weight(group).min(1_000_000) as u32)).collect()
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
    let is_alike = |other: &&&str| match other.is_ascii() && name.is_ascii() {
        true => other.eq_ignore_ascii_case(name),
        false => folded(other) == folded(name),
    };
    match taken.iter().find(is_alike) {
        Some(other) => Err(item.invalid(format!("there already is a request {other}"), "another name")),
        None => Ok(intern(name)),
    }
}

fn intern_all(names: Vec<&'static str>) -> &'static [&'static str] {
    static LISTS: Mutex<BTreeSet<&[&str]>> = Mutex::new(BTreeSet::new());
    let mut lists = LISTS.lock().unwrap_or_else(PoisonError::into_inner);
    let list = lists.get(&names[..]).copied().unwrap_or_else(|| names.leak());
    lists.insert(list);
    list
}

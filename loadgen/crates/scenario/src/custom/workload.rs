//! `[workload]`: one of Jepsen's standard workloads, with its settings.

use toml::Table;

use crate::{
    OperationKind::{self, Add, Append, Cas, Get, Put, Read, Transfer, Txn, Write},
    document::{Invalid, Item},
    keys::{ISOLATIONS, MODELS, WORKLOAD},
};

/// The operations of a workload, and the rules for their answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Model {
    /// Linearizable registers.
    CasRegister,
    /// Linearizable strings.
    KeyValue,
    /// A set that keeps its elements.
    Set,
    /// A counter.
    Counter,
    /// Accounts with a constant total.
    Bank,
    /// Transactions on lists.
    ListAppend,
    /// Reads and writes, whose answers are not checked.
    Load,
}

impl Model {
    /// In the order of their names.
    #[doc(hidden)]
    pub const ALL: [Self; 7] = [
        Self::CasRegister,
        Self::KeyValue,
        Self::Set,
        Self::Counter,
        Self::Bank,
        Self::ListAppend,
        Self::Load,
    ];

    /// The name used in scenarios.
    pub fn name(self) -> &'static str {
        MODELS[self as usize]
    }

    /// Its operations with their default weights.
    pub fn mix(self) -> &'static [(OperationKind, u32)] {
        match self {
            Self::CasRegister => &[(Read, 2), (Write, 1), (Cas, 1)],
            Self::KeyValue => &[(Get, 3), (Put, 1), (Append, 2)],
            // A read returns all elements, so it is left to the end.
            Self::Set => &[(Read, 0), (Add, 1)],
            Self::Counter => &[(Read, 1), (Add, 1)],
            Self::Bank => &[(Read, 1), (Transfer, 1)],
            Self::ListAppend => &[(Txn, 1)],
            Self::Load => &[(Read, 1), (Write, 1)],
        }
    }

    /// The operation with which a run reads the state, whatever the mix is; `None` if nothing is checked.
    pub fn reading(self) -> Option<OperationKind> {
        (self != Self::Load).then(|| self.mix()[0].0)
    }

    /// Whether it has one object, and no keys.
    pub fn has_one_object(self) -> bool {
        matches!(self, Self::Set | Self::Counter | Self::Bank)
    }

    /// The keys of its settings.
    fn settings(self) -> &'static [&'static str] {
        match self {
            Self::CasRegister | Self::KeyValue => &["keys", "operations_per_key"],
            Self::Set | Self::Counter => &[],
            Self::Bank => &["accounts", "total"],
            Self::ListAppend => &["keys", "operations_per_key", "isolation"],
            Self::Load => &["keys"],
        }
    }
}

/// A workload with its settings. Each model uses some of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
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
}

impl Workload {
    /// The values of [`Self::isolation`].
    #[doc(hidden)]
    pub const ISOLATIONS: &[&str] = &ISOLATIONS;

    pub(super) fn read(item: &Item) -> Result<Self, Invalid> {
        let section = item.section(&WORKLOAD)?;
        let name = section.need("name", "a workload, such as name = \"cas-register\"")?;
        let model = name.choice(&Model::ALL.map(|model| (model.name(), model)), &[])?;
        let mut unused = WORKLOAD.known[1..].iter().filter(|key| !model.settings().contains(key));
        if let Some(item) = unused.find_map(|key| section.get(key)) {
            return Err(item.invalid(format!("cannot be combined with {}", model.name()), "no such key"));
        }
        let count = |key, least, default| {
            section.get(key).map_or(Ok(default), |item| item.integer_u32(least..=1_000_000))
        };
        let isolation =
            section.get("isolation").map(|item| item.choice(&ISOLATIONS.map(|name| (name, name)), &[]));
        Ok(Self {
            model,
            keys: count("keys", 1, if model == Model::Load { 1000 } else { 4 })?,
            operations_per_key: count(
                "operations_per_key",
                1,
                if model == Model::ListAppend { 32 } else { 100 },
            )?,
            isolation: isolation.unwrap_or(Ok("strict-serializable"))?,
            accounts: count("accounts", 2, 5)?,
            total: count("total", 1, 100)?,
        })
    }

    pub(super) fn to_table(self) -> Table {
        let all: [(&str, toml::Value); 6] = [
            ("name", self.model.name().into()),
            ("keys", self.keys.into()),
            ("operations_per_key", self.operations_per_key.into()),
            ("isolation", self.isolation.into()),
            ("accounts", self.accounts.into()),
            ("total", self.total.into()),
        ];
        let own = all.into_iter().filter(|(key, _)| *key == "name" || self.model.settings().contains(key));
        own.map(|(key, value)| (key.to_owned(), value)).collect()
    }
}

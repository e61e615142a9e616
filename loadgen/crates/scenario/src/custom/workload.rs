//! `[workload]`: one of Jepsen's standard workloads, with its settings.

use toml::Table;

use crate::{
    OperationKind::{self, Add, Append, Cas, Get, Put, Read, Transfer, Txn, Write},
    document::{Invalid, Section},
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
    /// A queue that delivers every message.
    #[doc(hidden)]
    Queue,
    /// Transactions on registers.
    #[doc(hidden)]
    RwRegister,
    /// A generator of IDs.
    #[doc(hidden)]
    UniqueIds,
    /// A lock.
    #[doc(hidden)]
    Mutex,
}

/// The operations that are recorded under the nearest kind, with their own names.
pub(crate) const RENAMED: [(Model, OperationKind, &str); 5] = [
    (Model::Queue, Add, "enqueue"),
    (Model::Queue, Get, "dequeue"),
    (Model::UniqueIds, Get, "generate"),
    (Model::Mutex, Cas, "acquire"),
    (Model::Mutex, Put, "release"),
];

impl Model {
    /// In the order of their names.
    #[doc(hidden)]
    pub const ALL: [Self; 11] = [
        Self::CasRegister,
        Self::KeyValue,
        Self::Set,
        Self::Counter,
        Self::Bank,
        Self::ListAppend,
        Self::Load,
        Self::Queue,
        Self::RwRegister,
        Self::UniqueIds,
        Self::Mutex,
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
            // A read returns all elements, so generators send ever fewer of them.
            Self::Set => &[(Read, 1), (Add, 9)],
            Self::Counter => &[(Read, 1), (Add, 1)],
            Self::Bank => &[(Read, 1), (Transfer, 1)],
            Self::ListAppend | Self::RwRegister => &[(Txn, 1)],
            // Only messages that wait in the queue can be lost.
            Self::Queue => &[(Get, 2), (Add, 3)],
            Self::UniqueIds => &[(Get, 1)],
            Self::Mutex => &[(Put, 1), (Cas, 3)],
            Self::Load => &[(Read, 1), (Write, 1)],
        }
    }

    /// The operation with which a run reads the state, whatever the mix is; `None` if there is no such read.
    pub fn reading(self) -> Option<OperationKind> {
        self.probe().filter(|_| !matches!(self, Self::Queue | Self::UniqueIds | Self::Mutex))
    }

    /// The operation that a run sends before and after the load, whatever the mix is; `None` if nothing is checked.
    #[doc(hidden)]
    pub fn probe(self) -> Option<OperationKind> {
        (self != Self::Load).then(|| self.mix()[0].0)
    }

    /// The name of its operation that is recorded under this kind.
    #[doc(hidden)]
    pub fn function(self, kind: OperationKind) -> &'static str {
        let own = RENAMED.iter().find(|(model, recorded, _)| *model == self && *recorded == kind);
        own.map_or(kind.name(), |(.., name)| name)
    }

    /// Whether its operations are transactions.
    #[doc(hidden)]
    pub fn has_transactions(self) -> bool {
        matches!(self, Self::ListAppend | Self::RwRegister)
    }

    /// Whether it has one object, and no keys.
    pub fn has_one_object(self) -> bool {
        matches!(self, Self::Set | Self::Counter | Self::Bank | Self::Queue | Self::UniqueIds | Self::Mutex)
    }

    /// The keys of its settings.
    fn settings(self) -> &'static [&'static str] {
        match self {
            Self::CasRegister | Self::KeyValue => &["keys", "operations_per_key"],
            Self::Set => &["linearizable"],
            Self::Counter | Self::UniqueIds | Self::Mutex => &[],
            Self::Queue => &["duplicates"],
            Self::Bank => &["accounts", "total"],
            Self::ListAppend | Self::RwRegister => &["keys", "operations_per_key", "isolation"],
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
    /// Whether a queue may deliver a message more than once.
    #[doc(hidden)]
    pub duplicates: bool,
    /// Whether a stale read of a set is a failure.
    #[doc(hidden)]
    pub linearizable: bool,
}

impl Workload {
    /// The values of [`Self::isolation`].
    #[doc(hidden)]
    pub const ISOLATIONS: &[&str] = &ISOLATIONS;

    /// Reads `[workload]`. Without a name, it is `default`, if there is one.
    pub(super) fn read(section: &Section, default: Option<Model>) -> Result<Self, Invalid> {
        let model = match (section.need("name", "a workload, such as name = \"cas-register\""), default) {
            (Err(_), Some(model)) => model,
            (name, _) => name?.choice(&Model::ALL.map(|model| (model.name(), model)), &[])?,
        };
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
                if model.has_transactions() { 32 } else { 100 },
            )?,
            isolation: isolation.unwrap_or(Ok("strict-serializable"))?,
            accounts: count("accounts", 2, 5)?,
            total: count("total", 1, 100)?,
            linearizable: section.get("linearizable").map_or(Ok(false), |item| item.boolean())?,
            duplicates: section.get("duplicates").map_or(Ok(true), |item| item.boolean())?,
        })
    }

    pub(super) fn to_table(self) -> Table {
        let all: [(&str, toml::Value); 7] = [
            ("name", self.model.name().into()),
            ("keys", self.keys.into()),
            ("operations_per_key", self.operations_per_key.into()),
            ("isolation", self.isolation.into()),
            ("accounts", self.accounts.into()),
            ("total", self.total.into()),
            ("duplicates", self.duplicates.into()),
        ];
        let own = all.into_iter().filter(|(key, _)| *key == "name" || self.model.settings().contains(key));
        let own = own.chain(self.linearizable.then(|| ("linearizable", true.into())));
        own.map(|(key, value)| (key.to_owned(), value)).collect()
    }
}

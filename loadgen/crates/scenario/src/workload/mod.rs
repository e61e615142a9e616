//! `[workload]`: one of Jepsen's standard workloads, with its settings.

mod commands;
mod models;

use toml::Table;

use self::commands::CommandKeys;
pub use self::{
    commands::Commands,
    models::{Answer, Draw, Ending, Function, Model, ModelSpec, NO_TOKEN, Objects, TrialStep, Workload},
};
use crate::{
    document::Invalid,
    keys::{format::*, table},
};

table! {
    WorkloadKeys "workload" "`[workload]`" write(workload: Workload) {
        /// the [workload](../testing/your-own-system.md#workloads)
        name: Option<Model> = choice(&Model::ALL, Model::name).optional().by_default("`load` for named requests")
            => workload.model.name();
        /// the number of keys in use at a time
        keys: Option<u32> = count(1..=1_000_000).optional() => workload.keys;
        /// operations after which a key is replaced by a new one
        operations_per_key: Option<u32> = count(1..=1_000_000).optional() => workload.operations_per_key;
        /// `list-append`, `rw-register`: the [level](../testing/checkers.md#isolation-levels) that must hold
        isolation: &'static str = word(Workload::ISOLATIONS).or("strict-serializable") => workload.isolation;
        /// `set`: a stale read fails the run
        linearizable: bool = flag().or_omitted(false) => workload.linearizable;
        /// `bank`: the number of accounts
        accounts: u32 = count(2..=1_000_000).or(5) => workload.accounts;
        /// `bank`: the sum of their balances
        total: u32 = count(1..=1_000_000).or(100) => workload.total;
        /// `queue`: whether a message may be delivered more than once
        duplicates: bool = flag().or(true) => workload.duplicates;
        /// whether members, clients and commands get a file for [assertions](../testing/commands.md#assertions)
        assertions: bool = flag().or(true);
        ..CommandKeys::table().keys.clone()
    }
}

/// Whether a workload takes a key that [`Workload`] has no field for.
pub(crate) fn is_verbatim(model: Model, key: &str) -> bool {
    key == "assertions" || (model == Model::Commands && CommandKeys::table().names().contains(&key))
}

impl Workload {
    /// The values of [`Self::isolation`].
    pub const ISOLATIONS: &[&str] = &[
        "read-uncommitted",
        "read-committed",
        "repeatable-read",
        "snapshot-isolation",
        "serializable",
        "strict-serializable",
        "strong-session-read-committed",
        "strong-session-snapshot-isolation",
        "strong-session-serializable",
        "strong-snapshot-isolation",
        "strong-serializable",
    ];

    /// Reads `[workload]`. Without a name, it is `default`, if there is one.
    pub(crate) fn read(keys: &WorkloadKeys, default: Option<Model>) -> Result<Self, Invalid> {
        let Some(model) = keys.name()?.or(default) else {
            return Err(keys.invalid("name", "missing", "a workload, such as name = \"cas-register\""));
        };
        let spec = ModelSpec::of(model);
        let mut unused = WorkloadKeys::table()
            .names()
            .into_iter()
            .filter(|key| !spec.takes(key) && !is_verbatim(model, key));
        if let Some(item) = unused.find_map(|key| keys.get(key)) {
            return Err(item.invalid(format!("cannot be combined with {}", model.name()), "no such key"));
        }
        Ok(Self {
            model,
            keys: keys.keys()?.unwrap_or(spec.keys),
            operations_per_key: keys.operations_per_key()?.unwrap_or(spec.operations_per_key),
            isolation: keys.isolation()?,
            accounts: keys.accounts()?,
            total: keys.total()?,
            linearizable: keys.linearizable()?,
            duplicates: keys.duplicates()?,
        })
    }

    pub(crate) fn to_table(self) -> Table {
        let mut table: Table = WorkloadKeys::write(self).to_string().parse().unwrap_or_default();
        table.retain(|key, _| ModelSpec::of(self.model).takes(key));
        table
    }
}

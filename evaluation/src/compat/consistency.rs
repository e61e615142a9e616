//! The released, exhaustive types of `consistency`, which have six models and six isolation levels.

use std::{fmt, str::FromStr};

use evaluation_consistency::{self as checker, Analysis, CheckError, History, UnknownName, by_name};
use serde_json::Value;

/// Six of the models of [`checker::Model`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Model {
    /// Linearizable registers with `read`, `write` and `cas`.
    CasRegister,
    /// Linearizable strings with `get`, `put` and `append`.
    KeyValue,
    /// A set that keeps every acknowledged `add`.
    Set,
    /// A counter whose every `read` lies between the certain and the possible sum.
    Counter,
    /// Accounts whose total no `transfer` changes.
    Bank,
    /// Transactions that read and append to lists, at an [`Isolation`] level.
    ListAppend,
}

impl Model {
    /// The values that [`Event::f`](checker::Event::f) can have.
    pub fn functions(self) -> &'static [&'static str] {
        checker::Model::from(self).functions()
    }
}

/// Six of the levels of [`checker::Isolation`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum Isolation {
    /// Forbids G0.
    ReadUncommitted,
    /// Forbids G1a, G1b and G1c.
    ReadCommitted,
    /// Forbids all cycles of dependencies on items. Lists have no others, so this is as strict as serializable.
    RepeatableRead,
    /// Forbids all cycles without two adjacent anti-dependencies. PostgreSQL calls this level repeatable read.
    SnapshotIsolation,
    /// Forbids all cycles of dependencies.
    Serializable,
    /// Forbids all cycles of dependencies and real-time order.
    #[default]
    StrictSerializable,
}

macro_rules! subset {
    ($type:ident: $($variant:ident)*) => {
        impl $type {
            /// All variants.
            pub const ALL: [Self; 6] = [$(Self::$variant),*];

            /// Its name in scenarios and on the command line.
            pub fn name(self) -> &'static str {
                checker::$type::from(self).name()
            }
        }

        impl From<$type> for checker::$type {
            fn from(released: $type) -> Self {
                match released {
                    $($type::$variant => Self::$variant),*
                }
            }
        }

        impl FromStr for $type {
            type Err = UnknownName;

            fn from_str(text: &str) -> Result<Self, UnknownName> {
                by_name(text, &Self::ALL, Self::name)
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                out.pad(self.name())
            }
        }
    };
}

subset!(Model: CasRegister KeyValue Set Counter Bank ListAppend);
subset!(Isolation: ReadUncommitted ReadCommitted RepeatableRead SnapshotIsolation Serializable StrictSerializable);

/// Four of the options of [`checker::Options`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Options {
    /// `list-append`: the level that the system promises.
    pub isolation: Isolation,
    /// `bank`: the sum of all balances. The default is that of the first read.
    pub total: Option<i64>,
    /// `bank`: whether a balance may be negative.
    pub negative_balances: bool,
    /// `cas-register`: what a register holds at first.
    pub initial: Value,
}

/// [`checker::check`] for the six models of [`Model`].
pub fn check(history: &History, model: Model, options: &Options) -> Result<Analysis, CheckError> {
    let mut all = checker::Options::default();
    all.isolation = options.isolation.into();
    all.total = options.total;
    all.negative_balances = options.negative_balances;
    all.initial = options.initial.clone();
    checker::check(history, model.into(), &all)
}

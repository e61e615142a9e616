//! The standard workloads. To add one, write its file, like `counter.rs`, and list it here.

mod bank;
mod cas_register;
mod commands;
mod counter;
mod key_value;
mod list_append;
mod load;
mod mutex;
mod queue;
mod rw_register;
mod set;
mod spec;
mod transactions;
mod unique_ids;

use std::sync::LazyLock;

pub use self::{
    mutex::NO_TOKEN,
    spec::{Answer, Draw, Ending, Function, ModelSpec, Objects, TrialStep, Workload},
};
use crate::OperationKind;

macro_rules! models {
    ($($(#[$about:meta])* $model:ident $module:ident,)*) => {
        /// The operations of a workload, and the rules for their answers.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Model {
            $($(#[$about])* $model,)*
        }

        impl Model {
            /// In the order in which messages list them.
            pub const ALL: [Self; SPECS.len()] = [$(Self::$model),*];
        }

        const SPECS: &[ModelSpec] = &[$($module::SPEC),*];
    };
}

models! {
    /// Linearizable registers.
    CasRegister cas_register,
    /// Linearizable strings.
    KeyValue key_value,
    /// A set that keeps its elements.
    Set set,
    /// A counter.
    Counter counter,
    /// Accounts with a constant total.
    Bank bank,
    /// Transactions on lists.
    ListAppend list_append,
    /// Reads and writes, whose answers are not checked.
    Load load,
    /// A queue that delivers every message.
    Queue queue,
    /// Transactions on registers.
    RwRegister rw_register,
    /// A generator of IDs.
    UniqueIds unique_ids,
    /// A lock.
    Mutex mutex,
    /// The user's own programs.
    Commands commands,
}

impl Model {
    /// The name used in scenarios.
    pub fn name(self) -> &'static str {
        ModelSpec::of(self).name
    }

    /// Its operations with their default weights.
    pub fn mix(self) -> &'static [(OperationKind, u32)] {
        static MIXES: LazyLock<Vec<Vec<(OperationKind, u32)>>> =
            LazyLock::new(|| SPECS.iter().map(ModelSpec::mix).collect());
        &MIXES[self as usize]
    }

    /// The operation with which a run reads the state, whatever the mix is; `None` if there is no such read.
    pub fn reading(self) -> Option<OperationKind> {
        self.probe().filter(|_| ModelSpec::of(self).ending == Ending::Read)
    }

    /// The operation that a run sends before and after the load, whatever the mix is; `None` if nothing is checked.
    pub fn probe(self) -> Option<OperationKind> {
        ModelSpec::of(self).probe
    }

    /// The name of its operation that is recorded under this kind.
    pub fn function(self, kind: OperationKind) -> &'static str {
        ModelSpec::of(self).function(kind).map_or(kind.name(), |function| function.name)
    }

    /// Whether it has one object, and no keys.
    pub fn has_one_object(self) -> bool {
        ModelSpec::of(self).objects == Objects::One
    }
}

//! Scenario keys. Each is one row of a `table!`, beside the code that checks how the keys of its table combine. The
//! parser, the writer, the JSON Schema and the reference page all use that row.

pub(crate) mod format;
mod schema;
mod table;
mod write;

use serde_json::Value;

pub use self::{schema::schema, table::Table};
pub(crate) use self::{
    table::{name_of, table},
    write::{Entries, Raw, ToToml, one_per_line},
};
use crate::{
    custom::{actions, client, node, request, timeouts, workload},
    tables::{self, chaos, cluster, fault, hosts, load, pass, system},
};

/// The default of a key that must be given.
pub(crate) const REQUIRED: &str = "required";

/// A key of a scenario.
#[derive(Debug, Clone, Default)]
pub struct Key {
    /// Its name.
    pub name: &'static str,
    /// The JSON Schema of its value.
    pub schema: Value,
    /// Its default, in TOML or in words; empty if it has none.
    pub default: String,
    /// What it means, in Markdown.
    pub about: String,
    scope: Option<Scope>,
    omits_default: bool,
    written_after: Option<&'static str>,
}

impl Key {
    /// What is written for this value; `None` if the key is left out.
    pub(crate) fn write(&self, value: &dyn ToToml) -> Option<String> {
        value.to_toml().filter(|text| !self.omits_default || *text != self.default)
    }
}

/// What a key configures. A scenario without that refuses the key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    VeilNodes,
    ResourceLimits,
    Compose,
    ClientProgram,
    Http,
}

/// All tables, from the top down.
pub fn tables() -> Vec<&'static Table> {
    vec![
        tables::RootKeys::table(),
        cluster::ClusterKeys::table(),
        hosts::HostKeys::table(),
        cluster::SlowDiskKeys::table(),
        cluster::CoordinatorKeys::table(),
        system::EtcdKeys::table(),
        system::MariaDbKeys::table(),
        system::GaleraKeys::table(),
        load::LoadKeys::table(),
        load::StageKeys::table(),
        fault::FaultKeys::table(),
        chaos::ChaosKeys::table(),
        pass::PassKeys::table(),
        node::NodeKeys::table(),
        node::SingleKeys::table(),
        actions::ReplaceKeys::table(),
        node::UpgradeKeys::table(),
        actions::OwnFaultKeys::table(),
        node::ReadyKeys::table(),
        client::ClientKeys::table(),
        timeouts::TimeoutKeys::table(),
        request::DataKeys::table(),
        request::RequestKeys::table(),
        request::ResponseKeys::table(),
        workload::WorkloadKeys::table(),
    ]
}

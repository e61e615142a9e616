//! Scenario keys. Each is one row of a `table!`, beside the code that checks how the keys of its table combine. The
//! parser, the writer, the JSON Schema and the reference page all use that row.

pub(crate) mod format;

mod table;
mod write;

use serde_json::Value;

pub use self::table::Table;
pub(crate) use self::{
    table::{name_of, table},
    write::{Entries, Raw, ToToml, one_per_line},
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
    pub(crate) scope: Option<Scope>,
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

//! The secrets of a user's own system.

use std::collections::BTreeMap;

use loadgen_cluster::compose::ComposeOptions;

use super::Custom;
use crate::secrets::{DISCOVERED, Secrets, Tables};

impl Custom {
    fn tables(&self) -> Tables<'_> {
        Tables { verbatim: &self.verbatim, is_running: self.node.is_running() }
    }

    /// The same system, with environment variables in the place of its secrets when it is written.
    pub(crate) fn redacted(&self) -> Self {
        Self { verbatim: self.tables().redacted(), ..self.clone() }
    }

    /// The environment variables that a redacted copy of its scenario needs.
    pub(crate) fn secret_variables(&self) -> BTreeMap<String, String> {
        self.tables().variables()
    }

    /// Its secrets, and those that it takes from the environment.
    #[doc(hidden)]
    pub fn secrets(&self) -> Secrets {
        self.tables().secrets()
    }

    /// Adds the secrets of its Compose project to its [own](Self::secrets). `config` is the resolved configuration, or null.
    #[doc(hidden)]
    pub fn discover_secrets(&mut self, project: &ComposeOptions, config: &serde_json::Value) {
        let found = self.secrets().of_project(project, config);
        let vars = self.verbatim.entry("vars").or_insert_with(|| toml::Table::new().into());
        if let Some(vars) = vars.as_table_mut() {
            vars.insert(DISCOVERED.to_owned(), found.into());
        }
    }
}

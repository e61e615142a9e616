//! The secrets of a user's own system.

use std::collections::BTreeMap;

use loadgen_cluster::{compose::ComposeOptions, mask::Mask};

use super::UserSystem;
use crate::secrets::{DISCOVERED, Secrets, Tables};

impl UserSystem {
    fn tables(&self) -> Tables<'_> {
        Tables { verbatim: &self.verbatim, is_running: self.node.is_running() }
    }

    /// Puts environment variables in the place of its secrets, for when it is written.
    pub(crate) fn redact(&mut self) {
        self.verbatim = self.tables().redacted();
    }

    /// The environment variables that a redacted copy of its scenario needs.
    pub(crate) fn secret_variables(&self) -> BTreeMap<String, String> {
        self.tables().variables()
    }

    /// Its secrets, and those that it takes from the environment.
    pub fn secrets(&self) -> Secrets {
        self.tables().secrets()
    }

    /// What must not be in the output of its programs, also before Compose has resolved its project.
    pub fn mask(&self) -> Mask {
        let mut secrets = self.secrets().with_inherited();
        if let Ok(Some(project)) = self.compose() {
            self.secrets()
                .of_project(&project, &serde_json::Value::Null)
                .iter()
                .for_each(|secret| secrets.add(secret));
        }
        secrets.into_mask()
    }

    /// Whether the data of its nodes may have secrets, or come from the user's volumes.
    pub fn has_private_data(&self) -> bool {
        self.node.source.project().is_some() || !self.secrets().is_empty()
    }

    /// Adds the secrets of its Compose project to its [own](Self::secrets). `config` is the resolved configuration.
    pub fn discover_secrets(&mut self, project: &ComposeOptions, config: &serde_json::Value) {
        let found = self.secrets().of_project(project, config);
        let vars = self.verbatim.entry("vars").or_insert_with(|| toml::Table::new().into());
        if let Some(vars) = vars.as_table_mut() {
            vars.insert(DISCOVERED.to_owned(), found.into());
        }
    }
}

//! Keeps the secrets of a scenario out of its run directory.

use std::{
    fs::DirBuilder,
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
    sync::Arc,
};

use loadgen_cluster::{
    DriverError,
    compose::{ComposeOptions, ConfigListener},
    mask::Mask,
    sdk,
    work::{self, WorkFolder},
};
use loadgen_scenario::{Scenario, UserSystem};
use parking_lot::Mutex;
use serde_json::Value;

use crate::RunError;

/// While it exists, a run directory has a [`Mask`], and a [work folder](work) for what cannot be masked.
pub struct Redaction {
    run: PathBuf,
    _work: Option<WorkFolder>,
}

impl Redaction {
    /// Begins to mask what is stored in the directory `run`.
    ///
    /// # Errors
    /// If the work folder cannot be created.
    pub fn new(scenario: &Scenario, run: &Path) -> Result<Self, RunError> {
        let create = |system: &UserSystem| {
            let folder = WorkFolder::create(run)?;
            DirBuilder::new().mode(0o700).create(sdk::root(run))?;
            system.mask().register(run);
            Ok(folder)
        };
        let work = scenario.cluster.user_system().map(create).transpose();
        let _work = work.map_err(|source| RunError::Folder { path: work::of(run), source })?;
        Ok(Self { run: run.to_owned(), _work })
    }

    /// A text without the secrets that are known by now.
    pub fn text(&self, text: &str) -> String {
        Mask::of(&self.run).redact(text)
    }

    /// The same for an error, which may quote a log.
    pub(crate) fn error(&self, error: RunError) -> RunError {
        let message = veil_env::os_error::with_causes(&error);
        let redacted = self.text(&message);
        if redacted == message { error } else { DriverError::new(redacted).into() }
    }
}

impl Drop for Redaction {
    fn drop(&mut self) {
        Mask::release(&self.run);
    }
}

/// Adds the secrets of a Compose project to those of its run.
#[derive(Debug)]
pub(crate) struct SecretDiscovery {
    system: Mutex<UserSystem>,
    project: ComposeOptions,
    run: PathBuf,
}

impl SecretDiscovery {
    pub(crate) fn new(system: &UserSystem, project: &ComposeOptions, run: &Path) -> Arc<Self> {
        Self { system: system.clone().into(), project: project.clone(), run: run.to_owned() }.into()
    }

    /// The system, with the secrets that were found.
    pub(crate) fn system(&self) -> UserSystem {
        self.system.lock().clone()
    }
}

impl ConfigListener for SecretDiscovery {
    fn resolved(&self, config: &Value) {
        let mut system = self.system.lock();
        system.discover_secrets(&self.project, config);
        system.mask().register(&self.run);
    }
}

//! Why a hunt or a replay cannot be carried out.

use std::{
    io,
    path::{Path, PathBuf},
};

use crate::child::ChildError;
use evaluation_report::{ReportError, ci::JunitError};
use loadgen_console::PrintError;
use loadgen_record::read::RunDirectoryError;
use loadgen_scenario::{ScenarioError, UnknownService};

pub(crate) type Result<T, E = HuntError> = std::result::Result<T, E>;

/// Why a hunt or a replay cannot be carried out.
#[derive(Debug, thiserror::Error)]
pub enum HuntError {
    /// An option names this type of fault, and only those exist.
    #[error("there is no fault {name:?}; expected one of {known}", name = .0, known = .1.join(", "))]
    UnknownFault(String, Vec<&'static str>),
    /// An option asks for this type of fault, which has that obstacle.
    #[error("cannot inject {0}: {1}")]
    CannotInject(String, String),
    /// The options exclude every fault that is possible.
    #[error("no fault is left to inject; `evaluation run` runs without faults")]
    NoFault,
    /// `--nodes` was given.
    #[error("--nodes: this command only takes running nodes from node.address or --url")]
    ExistingNodes,
    /// This option cannot be honoured, for that reason.
    #[error("{0} would have no effect: {1}")]
    NoEffect(String, &'static str),
    /// A saved scenario takes secrets from these variables.
    #[error("the scenario was saved without its secrets; set {} to the values in your own scenario", .0.join(", "))]
    MissingSecrets(Vec<String>),
    /// No rule for data was learned, for this reason.
    #[error("{0}")]
    NothingLearned(String),
    /// This file of rules may have the user's changes.
    #[error("{0} exists; name another file with --to, or replace it with --force")]
    Exists(PathBuf),
    /// This file or folder cannot be written.
    #[error("{0}")]
    File(PathBuf, #[source] io::Error),
    /// The run of this process has failed.
    #[error(transparent)]
    Run(Box<dyn std::error::Error + Send + Sync>),
    /// The scenario is invalid.
    #[error(transparent)]
    Scenario(#[from] ScenarioError),
    /// `node.targets` is wrong.
    #[error(transparent)]
    Targets(#[from] UnknownService),
    /// The process of a run has no result.
    #[error(transparent)]
    Child(#[from] ChildError),
    /// A run cannot be read.
    #[error(transparent)]
    RunDirectory(#[from] RunDirectoryError),
    /// A report cannot be made.
    #[error(transparent)]
    Report(#[from] ReportError),
    /// The JUnit file cannot be written.
    #[error(transparent)]
    Junit(#[from] JunitError),
    /// The result cannot be printed.
    #[error(transparent)]
    Print(#[from] PrintError),
    /// A message or a summary is no valid JSON.
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    /// A finding cannot be written as TOML.
    #[error(transparent)]
    Toml(#[from] toml::ser::Error),
    /// The operating system has refused something else.
    #[error(transparent)]
    Io(#[from] io::Error),
}

pub(crate) fn at(path: &Path) -> impl FnOnce(io::Error) -> HuntError {
    |error| HuntError::File(path.to_owned(), error)
}

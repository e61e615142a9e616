//! Learns rules from the databases of a system, and checks them.
//!
//! A [`Learner`] compares the rows before and after a load without faults, and proposes what held. A [`Checker`] runs the
//! queries of such rules whenever the system has come to rest. The idea is that of Daikon, Acto and Sieve.
//!
//! For probes, a [`Tracker`] gives the [`Effect`] of a single request, and an [`Expectation`] judges that effect.
//!
//! Servers are read through their own command-line clients, so that no port has to be open and no password known.

mod capture;
mod catalog;
mod checker;
mod client;
mod discover;
mod effect;
mod expectation;
mod journal;
mod learner;
mod propose;
mod schema;
mod sql;
#[cfg(test)]
mod tests;
mod tracker;
mod violations;
mod writes;

use std::{io, path::PathBuf, time::Duration};

use futures_util::future::LocalBoxFuture;
use loadgen_cluster::{
    DriverError,
    exec::{Exec, Host, Sink},
};
use loadgen_scenario::{rules::Database, template::Template};

pub use self::{
    checker::{Checker, Patience},
    effect::Effect,
    expectation::{Deviation, Expectation, Judgement},
    learner::{Learned, Learner},
    tracker::{Snapshot, Tracker},
    violations::Violation,
};

/// A running system, as far as its databases are concerned.
pub trait Access {
    /// Its containers, if it has any.
    fn containers(&self) -> Option<&dyn Exec>;

    /// The container of a database; `None` for this machine.
    ///
    /// # Errors
    /// If there is no such service.
    fn host(&self, database: &Database) -> Result<Option<Host>, DriverError>;

    /// The path of a database's file.
    ///
    /// # Errors
    /// If the template cannot be filled in.
    fn path(&self, database: &Database, file: &Template) -> Result<PathBuf, DriverError>;

    /// Runs the command of a database with further words, and returns its exit code.
    fn run<'a>(
        &'a self,
        database: &'a Database,
        words: &'a [String],
        input: &'a [u8],
        sink: Sink<'a>,
    ) -> LocalBoxFuture<'a, Result<i32, DriverError>>;

    /// How long one call of a database may take.
    fn timeout(&self) -> Duration;

    /// Whether the run is to end.
    fn is_stopped(&self) -> bool;
}

/// Why a database cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum DataError {
    /// Its client cannot connect, or its file cannot be opened.
    #[error("cannot read the database {database}: {reason}")]
    Unreachable {
        /// Its label.
        database: String,
        /// What the client has said.
        reason: String,
    },
    /// It has refused a query.
    #[error("a query of the database {database} has failed: {reason}")]
    Query {
        /// Its label.
        database: String,
        /// The index of the query in its call.
        index: usize,
        /// What the client has said.
        reason: String,
    },
    /// The query of a rule cannot be used.
    #[error("rule.{name}.query: {reason}")]
    Rule {
        /// The name of the rule.
        name: String,
        /// What is wrong with it.
        reason: String,
    },
    /// There is nothing to learn from.
    #[error("{0}")]
    Nothing(String),
    /// The driver has failed.
    #[error(transparent)]
    Driver(#[from] DriverError),
    /// A temporary file cannot be used.
    #[error("cannot use a temporary file: {0}")]
    Io(#[from] io::Error),
}

type Result<T, E = DataError> = std::result::Result<T, E>;

/// A value as text; `None` for `NULL`.
type Cell = Option<String>;
type Row = Vec<Cell>;

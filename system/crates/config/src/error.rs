//! Why a configuration cannot be used.

use std::path::PathBuf;

use veil_crypto::identity::InvalidKey;
use veil_directory::Refusal;
use veil_env::network::address::NoAddress;

/// Why a configuration cannot be used.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub enum ConfigError {
    /// The file cannot be read.
    #[error("{path}: {source}")]
    Io { path: PathBuf, source: std::io::Error },
    /// The file is not valid TOML, or a key is unknown or missing.
    #[error("{path}: {reason}")]
    Syntax {
        path: PathBuf,
        /// The error, with line and column.
        reason: Box<toml::de::Error>,
    },
    /// A value in the file is invalid.
    #[error("{path}: {problem}")]
    In { path: PathBuf, problem: Box<ConfigError> },
    /// A value is invalid.
    #[error("{field} is {value}: expected {expected}")]
    Value {
        field: &'static str,
        value: String,
        /// What is allowed.
        expected: &'static str,
    },
    /// An address is malformed or cannot be used here.
    #[error("{field}: {source}")]
    Address {
        field: &'static str,
        /// The problem with the address.
        source: NoAddress,
    },
    /// The same address is used for two purposes.
    #[error("{field} and {other} are both {value}: expected different addresses")]
    SameAddress {
        /// One of the keys.
        field: &'static str,
        value: String,
        other: &'static str,
    },
    /// The database for the log cannot be used. Its address may contain a password and is not repeated.
    #[error("store: {0}")]
    Store(String),
    /// A quota has an invalid value.
    #[error(transparent)]
    Quota(Refusal),
    /// The file with the cluster's keys cannot be read.
    #[error(
        "{path}: {source}{}",
        advice(source, "`veil cluster init` makes a cluster key, and all nodes need the same")
    )]
    NoClusterKey { path: PathBuf, source: std::io::Error },
    /// The file does not contain the keys of a cluster.
    #[error("{path}: {source}; `veil cluster init` makes a cluster key, and all nodes need the same")]
    BadClusterKey {
        path: PathBuf,
        /// The problem. The content may be secret and is not repeated.
        source: InvalidKey,
    },
}

impl ConfigError {
    /// The error for an invalid value of `field`.
    pub(crate) fn value(field: &'static str, value: impl ToString, expected: &'static str) -> Self {
        Self::Value { field, value: value.to_string(), expected }
    }
}

/// What to do about a file that cannot be read, to follow the error. `remake` is for one that is missing, or no text.
pub(crate) fn advice(error: &std::io::Error, remake: &str) -> String {
    match error.kind() {
        std::io::ErrorKind::NotFound | std::io::ErrorKind::InvalidData => format!("; {remake}"),
        std::io::ErrorKind::PermissionDenied => {
            "; the account that runs the node has to read it: check the owner and mode of the file and its folder".to_owned()
        }
        _ => String::new(),
    }
}

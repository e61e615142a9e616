//! The errors of scenarios.

use std::{io, path::PathBuf};

use crate::document::Invalid;

/// Why a scenario cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ScenarioError {
    /// The file cannot be opened or read.
    #[error("{}: cannot be read: {source}", path.display())]
    Read {
        /// The scenario file.
        path: PathBuf,
        /// The error of the system.
        source: io::Error,
    },
    /// The path of the folder of images is not UTF-8, so a scenario cannot contain it.
    #[error("load.images: the path of the folder is not UTF-8, and a scenario is text: {}", path.display())]
    NotText {
        /// The folder of photos that the scenario names.
        path: PathBuf,
    },
    /// Something in the file is invalid.
    #[error(transparent)]
    Invalid(#[from] Invalid),
    /// A command-line option is invalid, or a limit cannot be meant.
    #[error("{option}: {key}: {wrong}; expected {expected}")]
    Option {
        /// The option or the limit, as typed.
        option: String,
        /// The key of the scenario that it changes.
        key: String,
        /// What is wrong with its value, in words.
        wrong: String,
        /// What would have been right.
        expected: String,
    },
    /// The file is invalid in combination with the command-line options.
    #[error("with these options: {key}: {wrong}; expected {expected}")]
    Options {
        /// The key of the scenario.
        key: String,
        /// What is wrong with its value, in words.
        wrong: String,
        /// What would have been right.
        expected: String,
    },
    /// The scenario stands for several runs, but this command carries out a single one.
    #[error(
        "the scenario has `matrix` or `repeat` and stands for {runs} runs, so use `evaluation run`, or add --once for a single run"
    )]
    Several {
        /// The number of runs.
        runs: usize,
    },
    /// The driver cannot inject a fault.
    #[error("{key}: {fault} is not available with the {driver} driver: {reason}")]
    Unavailable {
        /// The offending key, such as `fault[2]`, in order of time.
        key: String,
        /// The fault's name.
        fault: &'static str,
        /// The driver's name.
        driver: &'static str,
        /// What the machine or the driver lacks.
        reason: &'static str,
    },
    /// The driver needs hosts, and the scenario has none.
    #[error(
        "cluster.hosts: missing; expected the hosts on which nodes are placed, such as \
         [{{ engine = \"ssh://root@10.0.0.2\", address = \"10.0.0.2\" }}]"
    )]
    NoHosts,
    /// Load generators on other hosts cannot read a folder of this machine.
    #[error(
        "load.images: a folder cannot be combined with from = \"inside\" and the hosts driver: the hosts do not have it"
    )]
    NoFolderThere,
    /// The load or a check needs this machine.
    #[error("{key}: {what} is not available with the kubernetes driver; use the docker driver for that")]
    NotInPods {
        /// The key that asks for it.
        key: &'static str,
        /// What it asks for.
        what: &'static str,
    },
    /// The driver's nodes are not on loopback.
    #[error(
        "cluster.tls: false is not available with the {driver} driver: plain TCP is for nodes on loopback alone"
    )]
    NotOnLoopback {
        /// The driver's name.
        driver: &'static str,
    },
    /// The driver's nodes have no separate network.
    #[error(
        "load.from: \"inside\" is not available with the {driver} driver: its nodes share this machine's addresses"
    )]
    NoInside {
        /// The driver's name.
        driver: &'static str,
    },
    /// The feature is not available in a simulation, which is a single process in which work with pixels takes no
    /// time.
    #[error("{key}: {what} is not available with the simulated driver: everything runs in one process")]
    NotSimulated {
        /// The key of the scenario.
        key: &'static str,
        /// The unavailable feature.
        what: &'static str,
    },
    /// Peers are processes on this machine, which containers cannot reach.
    #[error(
        "load.from: \"inside\" cannot be combined with fetch, story or thumbnail in load.mix: peers are outside of \
         the containers"
    )]
    NoPeersInside,
}

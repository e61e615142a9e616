//! What a scenario says about its Compose project, and what a run finds out about its services.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use veil_types::NodeId;

/// The Compose project of which a run starts a private copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ComposeOptions {
    /// Its files, in the order in which they are merged; at least one.
    pub files: Vec<PathBuf>,
    /// Whether these are all. Otherwise, an override file and `COMPOSE_FILE` apply.
    pub is_exact: bool,
    /// The service of each node. A repeated name stands for the next replica.
    pub services: Vec<String>,
    /// Environment variables for Compose.
    pub env: BTreeMap<String, String>,
    /// What replaces writable bind mounts and external resources.
    pub external: External,
    /// The ports at which the scenario's client may connect to this machine.
    pub local_ports: Vec<u16>,
    /// How long each command of Compose, and each copy, may take.
    pub timeout: Duration,
}

/// What a run gets for writable bind mounts, and for external volumes and networks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum External {
    /// The originals.
    Shared,
    /// Private ones with the same content.
    Copy,
    /// Private ones that are empty. Single files are copied.
    Empty,
}

/// A part of a member on which faults act.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// A process that keeps running.
    Process,
    /// A network namespace of its own.
    Network,
    /// A volume.
    Volume,
    /// Volumes that belong to the run, and that no other member writes to.
    PrivateData,
}

/// A part that a member lacks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MissingPart {
    /// The node or service.
    pub member: NodeId,
    /// What it lacks.
    pub part: Part,
    /// The cause, and the remedy if there is one.
    pub reason: String,
}

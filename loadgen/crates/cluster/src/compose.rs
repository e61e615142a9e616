//! What a scenario says about its Compose project, and what a run finds out about its services.

use std::{collections::BTreeMap, fmt::Debug, path::PathBuf, time::Duration};

use veil_types::NodeId;

use crate::DriverError;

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
    /// The ports at which the scenario's client and commands may connect to this machine.
    pub local_ports: Vec<u16>,
    /// Whether the scenario runs programs of its own, whose addresses are unknown.
    pub has_programs: bool,
    /// How long each command of Compose, and each copy, may take.
    pub timeout: Duration,
    /// Whether the copy can reach other hosts.
    pub egress: Egress,
    /// The services that may have settings which open the copy, such as the host's network or Docker's socket.
    pub unconfined: Vec<String>,
}

/// Gets the resolved configuration of a project before anything is built, started or logged, since that has its secrets.
pub trait ConfigListener: Debug + Send + Sync {
    /// Takes what `compose config` has printed.
    fn resolved(&self, config: &serde_json::Value);
}

/// Whether the containers of a run can reach other hosts, and the servers of this machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Egress {
    /// The scenario allows it.
    Allowed,
    /// The scenario does not allow it.
    Denied,
    /// `VEIL_DOCKER_INTERNAL` forbids it, whatever the scenario says.
    Confined,
}

impl Egress {
    /// What the environment imposes on all runs.
    pub fn imposed() -> Option<Self> {
        std::env::var_os("VEIL_DOCKER_INTERNAL").is_some_and(|value| value == "1").then_some(Self::Confined)
    }

    /// The setting that closes the networks, if one does.
    pub fn closed_by(self) -> Option<&'static str> {
        match self {
            Self::Allowed => None,
            Self::Denied => Some("node.egress is false"),
            Self::Confined => Some("VEIL_DOCKER_INTERNAL=1 overrides node.egress"),
        }
    }

    /// Adds closed networks as a possible cause to the error of a service that did not start.
    pub fn explain(self, error: DriverError) -> DriverError {
        let Some(why) = self.closed_by() else { return error };
        DriverError::new(format!(
            "{error}\nnote: the services cannot reach other hosts or this machine, because {why}; a service that \
             downloads something when it starts, or uses a server outside the project, needs node.egress = true"
        ))
    }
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
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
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
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct MissingPart {
    /// The node or service.
    pub member: NodeId,
    /// What it lacks.
    pub part: Part,
    /// The cause, and the remedy if there is one.
    pub reason: String,
}

//! Open-loop load and scheduled faults for a Veil cluster.
//!
//! A [`scenario`] defines what happens and when. A [`run`] carries it out with one or several load [`generator`]s, and
//! records it in a run directory, whose parts are the types in [`record`].
//!
//! This crate is the `loadgen` program, and a facade over the crates in `crates/`.

#[doc(hidden)]
#[expect(deprecated, reason = "they are named here")]
mod deprecated;

pub use loadgen_cluster::{access, link, pool};
pub use loadgen_console::{self as say, signals};
pub use loadgen_peer as peer;
pub use loadgen_photos as photos;
pub use loadgen_record::{calls, interval, limit, quantity, statistics};
pub use loadgen_run::{injection, observe};
pub use loadgen_scenario::history_checks;
pub use loadgen_workload::arrival;

/// Starts and stops the nodes of a run, and disturbs them and their links.
pub mod cluster {
    pub use loadgen_cluster::{
        ClockControl, Cluster, Containers, Description, DiskControl, Driver, DriverError, DriverFuture,
        FIRST_DATABASE, FIRST_PEER, FirstRun, Host, LinkControl, LinkNeeds, MachineControl, NodeControl,
        NodeLimits, NodeState, NodeStates, Server, SlowDisk, StartOptions, WrongClock, process_name,
    };
    pub use loadgen_docker::DockerCluster;
    pub use loadgen_drivers::{
        PeerOptions, PeerProcesses, ProcessCluster, ServerOptions, ServerProcesses, SimulatedCluster,
        first_panic, in_simulation,
    };
    pub use loadgen_run::{cli::node as child, start_cluster as start};

    #[cfg(not(doc))]
    pub use crate::deprecated::cluster::*;
}

/// Systems other than Veil, under the same load and the same faults.
pub mod systems {
    pub use loadgen_run::{Started, SystemOptions, start_servers as start};
    pub use loadgen_systems::{AttemptError, Held, Store, StoreClient, SystemError, connect};
}

// The modules below also have names of earlier releases. `doc(hidden)` would not hide the re-exports behind a glob.

/// The `loadgen` program, and the parts that it shares with the `evaluation` program.
pub mod cli {
    pub use loadgen_run::cli::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::cli::*;
}

/// The faults that a scenario can inject.
pub mod fault {
    pub use loadgen_scenario::fault::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::fault::*;
}

/// A load generator.
pub mod generator {
    pub use loadgen_workload::generator::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::generator::*;

    /// A clock that all processes of a machine share.
    pub mod clock {
        pub use loadgen_workload::generator::clock::*;

        #[cfg(not(doc))]
        pub use crate::deprecated::generator::clock::*;
    }
}

/// The live view of a run.
pub mod live {
    pub use loadgen_run::live::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::live::*;
}

/// The run directory.
pub mod record {
    pub use loadgen_record::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::record::*;
}

/// Carries out a scenario, and records it.
pub mod run {
    pub use loadgen_run::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::run::*;
}

/// What happens in a run, and when.
pub mod scenario {
    pub use loadgen_scenario::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::scenario::*;
}

/// The operations of simulated users.
pub mod workload {
    pub use loadgen_workload::*;

    #[cfg(not(doc))]
    pub use crate::deprecated::workload::*;
}

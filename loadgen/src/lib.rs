//! Open-loop load and scheduled faults for a Veil cluster.
//!
//! A [`scenario`] defines what happens and when. A [`run`] carries it out with one or several load [`generator`]s, and
//! records it in a run directory, whose parts are the types in [`record`].
//!
//! This crate is the `loadgen` program, and a facade over the crates in `crates/`.

pub use loadgen_cluster::{access, link, pool};
pub use loadgen_console::{self as say, signals};
pub use loadgen_peer as peer;
pub use loadgen_photos as photos;
pub use loadgen_record::{calls, interval, limit, quantity, statistics};
pub use loadgen_run::{self as run, injection, observe};
pub use loadgen_scenario::{self as scenario, fault, history_checks};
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

    #[deprecated = "use `in_simulation`"]
    pub use self::in_simulation as in_a_world;
}

/// Systems other than Veil, under the same load and the same faults.
pub mod systems {
    pub use loadgen_run::{Started, SystemOptions, start_servers as start};
    pub use loadgen_systems::{AttemptError, Held, Store, StoreClient, SystemError, connect};
}

// The modules below add the released names of what was renamed. An enum or a function keeps its old name by `pub use`,
// because a type alias cannot be used to import variants.

/// The `loadgen` program, and the parts that it shares with the `evaluation` program.
pub mod cli {
    pub use loadgen_run::cli::*;

    #[deprecated = "use `execute`"]
    pub use self::execute as play;
}

/// A load generator.
pub mod generator {
    pub use loadgen_workload::generator::*;

    /// A clock that all processes of a machine share.
    pub mod clock {
        pub use loadgen_workload::generator::clock::*;

        /// The released name of [`ClockMismatch`].
        #[deprecated = "use `ClockMismatch`"]
        pub type ForeignClock = ClockMismatch;
    }
}

/// The live view of a run.
pub mod live {
    pub use loadgen_run::live::*;

    #[deprecated = "use `DisplayMode`"]
    pub use self::DisplayMode as Shown;
}

/// The run directory.
pub mod record {
    pub use loadgen_record::*;

    #[deprecated = "use `untrusted`"]
    pub use self::untrusted as foreign;
}

/// The operations of simulated users.
pub mod workload {
    pub use loadgen_workload::*;

    /// The released name of [`WorkloadState`].
    #[deprecated = "use `WorkloadState`"]
    pub type World = WorkloadState;
}
